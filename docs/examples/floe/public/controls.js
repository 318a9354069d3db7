// The keyboard, and a stick that appears under a finger or the mouse.

const kKeys = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1], KeyA: [-1, 0], KeyD: [1, 0], KeyW: [0, -1], KeyS: [0, 1] };
const kReachPx = 40;

const limited = ([x, y]) => [x, y].map((part) => part / Math.max(Math.hypot(x, y), 1));

export class Controls {
  #keys = new Set();
  #drag;  // {pointerId, from, stick}

  constructor(ring, button, dash) {
    addEventListener("keydown", (event) => {
      if (event.code in kKeys) this.#keys.add(event.code);
      else if (event.code === "Space" && !event.repeat) dash();
    });
    addEventListener("keyup", ({ code }) => this.#keys.delete(code));
    addEventListener("blur", () => this.#keys.clear());

    addEventListener("pointerdown", ({ target, pointerId, clientX, clientY }) => {
      if (target === button) dash();
      if (target.closest("button") || this.#drag) return;
      this.#drag = { pointerId, from: [clientX, clientY], stick: [0, 0] };
      Object.assign(ring, { style: `left: ${clientX}px; top: ${clientY}px`, hidden: false });
    });
    addEventListener("pointermove", ({ pointerId, clientX, clientY }) => {
      if (pointerId !== this.#drag?.pointerId) return;
      const { from } = this.#drag, [x, y] = this.#drag.stick = limited([(clientX - from[0]) / kReachPx, (clientY - from[1]) / kReachPx]);
      ring.style.setProperty("--x", `${x * kReachPx}px`);
      ring.style.setProperty("--y", `${y * kReachPx}px`);
    });
    for (const type of ["pointerup", "pointercancel"])
      addEventListener(type, ({ pointerId }) => { if (pointerId === this.#drag?.pointerId) [this.#drag, ring.hidden] = [undefined, true]; });
  }

  // [x, y], no longer than 1.
  get stick() {
    return this.#drag?.stick ?? limited([...this.#keys].reduce(([x, y], code) => [x + kKeys[code][0], y + kKeys[code][1]], [0, 0]));
  }
}
