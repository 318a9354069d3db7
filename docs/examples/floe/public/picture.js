// Draws the world on a canvas. Screens show more than the server's 30 worlds a second, so birds glide from the previous one to the newest.

export const kBirds = [["Robin", "#ef5b4c"], ["Finch", "#f2a922"], ["Siskin", "#35b06f"], ["Starling", "#9168e8"],
                       ["Linnet", "#ec6fb0"], ["Jay", "#3b82f6"], ["Wren", "#a9744a"], ["Swift", "#546577"]]
  .map(([name, colour]) => ({ name, colour }));
// As in floe.cc.
const kTickMs = 1000 / 30, kSwimMs = 2000, kChargeMs = 1500, kBirdRadius = 80, kBerryRadius = 30;
const kView = 2300;  // the floe, and the water around it

export class Picture {
  #canvas;
  #pen;
  #world;
  #previous;
  #ticket;
  #arrivedAt = 0;
  #frame;

  constructor(canvas) {
    this.#canvas = canvas;
    this.#pen = canvas.getContext("2d");
  }

  show(world, ticket) {
    [this.#previous, this.#world, this.#ticket, this.#arrivedAt] = [this.#world, world, ticket, performance.now()];
    if (this.#frame === undefined) this.#frame = requestAnimationFrame(() => this.#draw());
  }

  #draw() {
    const canvas = this.#canvas, pen = this.#pen, { radius, berries, birds } = this.#world;
    const progress = Math.min((performance.now() - this.#arrivedAt) / kTickMs, 1);
    this.#frame = progress < 1 ? requestAnimationFrame(() => this.#draw()) : undefined;
    const [width, height] = [canvas.clientWidth, canvas.clientHeight].map((size) => Math.round(size * Math.min(devicePixelRatio, 2)));
    if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
    const scale = Math.min(width, height) / kView, style = getComputedStyle(canvas);
    pen.resetTransform();
    pen.clearRect(0, 0, width, height);
    pen.setTransform(scale, 0, 0, scale, width / 2, height / 2);

    this.#disc(0, 14, radius + 60, "#ffffff1c");
    this.#disc(0, 28, radius, style.getPropertyValue("--edge"));
    this.#disc(0, 0, radius, style.getPropertyValue("--ice"));
    for (const part of [0.33, 0.66]) this.#ring(0, 0, radius * part, "#6f9bbd26", 6);
    for (const [x, y] of berries) {
      this.#disc(x + 14, y - kBerryRadius, 15, "#2f9e5b");
      this.#disc(x, y, kBerryRadius, "#c2255c");
      this.#disc(x - 10, y - 10, 7, "#ffffffb0");
    }
    for (const bird of birds) {
      const before = this.#previous?.birds.find(({ seat }) => seat === bird.seat) ?? bird;
      const glides = Math.hypot(bird.place[0] - before.place[0], bird.place[1] - before.place[1]) < 2 * kBirdRadius;
      pen.save();
      pen.translate(...bird.place.map((part, axis) => glides ? before.place[axis] + (part - before.place[axis]) * progress : part));
      this.#bird(bird);
      pen.restore();
    }
  }

  #bird({ seat, ticket, heading, swimMs, chargeMs }) {
    const pen = this.#pen, { name, colour } = kBirds[seat], isOwn = ticket === this.#ticket;
    if (swimMs > 0) {
      const left = swimMs / kSwimMs;
      pen.globalAlpha = left;
      for (const size of [1.4, 2.2]) this.#ring(0, 0, kBirdRadius * (0.8 + size * (1 - left)), "#fff", 10);
      pen.scale(left, left);
    } else {
      this.#disc(0, 14, kBirdRadius, "#12293b2b");
      if (isOwn) this.#ring(0, 0, kBirdRadius + 54, colour, 12, 1 - chargeMs / kChargeMs);
      Object.assign(pen, { font: `${isOwn ? "700 72" : "500 54"}px Inter, system-ui, sans-serif`, textAlign: "center", fillStyle: "#12293b" });
      pen.fillText(isOwn ? "You" : name, 0, -kBirdRadius - (isOwn ? 76 : 48));
    }
    pen.rotate(Math.atan2(heading[1], heading[0]));
    pen.fillStyle = colour;
    pen.fill(new Path2D("M-60 0 L-122 -34 L-108 0 L-122 34 Z"));
    this.#disc(0, 0, kBirdRadius, colour);
    pen.fillStyle = "#0000002b";
    pen.fill(new Path2D("M5 -74 Q-10 -22 -72 -30 Q-48 -80 5 -74 M5 74 Q-10 22 -72 30 Q-48 80 5 74"));
    pen.fillStyle = "#33261a";
    pen.fill(new Path2D("M66 -19 L116 0 L66 19 Z"));
    for (const side of [-30, 30]) {
      this.#disc(38, side, 20, "#fff");
      this.#disc(44, side, 10, "#12293b");
    }
  }

  #disc(x, y, radius, fillStyle) {
    const pen = Object.assign(this.#pen, { fillStyle });
    pen.beginPath();
    pen.arc(x, y, radius, 0, 2 * Math.PI);
    pen.fill();
  }

  #ring(x, y, radius, strokeStyle, lineWidth, part = 1) {
    const pen = Object.assign(this.#pen, { strokeStyle, lineWidth });
    pen.beginPath();
    pen.arc(x, y, radius, -Math.PI / 2, (2 * part - 0.5) * Math.PI);
    pen.stroke();
  }
}
