// A line between a page and the broker that can be frozen: what is sent meanwhile waits, and arrives when it is
// thawed, as behind a router that was away for a moment. It can also be slow.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export class Line {
  #server;
  #sockets = new Set();
  #frozen = false;
  #cut = false;
  #losesAnswers = false;
  #held;  // answers, and the functions that pass them on
  // Of new connections, in each direction.
  delayMs = 0;
  bytesPerSecond = Infinity;
  // Counted in all connections.
  connections = 0;
  bytesUp = 0;
  bytesDown = 0;

  // To the WebSocket port that `url` names.
  static async to(url) {
    const line = new Line();
    const { hostname, port } = new URL(url);
    line.#server = createServer({ allowHalfOpen: true }, (near) => {
      if (line.#cut) return near.destroy();
      ++line.connections;
      const far = connect({ host: hostname, port, allowHalfOpen: true });
      for (const [from, to] of [[near, far], [far, near]]) {
        line.#sockets.add(from);
        const pass = line.#carrier(to);
        from.on("data", (bytes) => {
          line[from === near ? "bytesUp" : "bytesDown"] += bytes.length;
          if (from === far && line.#held) line.#held.push({ bytes, pass });
          else if (from === near || !line.#losesAnswers) pass(bytes);
        });
        from.on("end", () => pass(null));
        from.on("error", () => to.destroy());
        from.on("close", () => line.#sockets.delete(from));
        if (line.#frozen) from.pause();
      }
    });
    line.#server.listen(0, "127.0.0.1");
    await once(line.#server, "listening");
    return line;
  }

  get url() { return `ws://127.0.0.1:${this.#server.address().port}`; }

  freeze() {
    this.#frozen = true;
    for (const socket of this.#sockets) socket.pause();
  }

  thaw() {
    this.#frozen = false;
    for (const socket of this.#sockets) socket.resume();
  }

  // As after a network change: the open connections pass nothing and report nothing, and new ones work.
  strand() {
    for (const socket of this.#sockets) socket.write = socket.end = () => {};
  }

  // Until cut(): what the page sends still arrives, but nothing comes back.
  loseAnswers() {
    this.#losesAnswers = true;
  }

  // Until releaseAnswers(): what the page sends still arrives, but the answers wait.
  holdAnswers() {
    this.#held ??= [];
  }

  get heldText() { return this.#held.map(({ bytes }) => bytes).join(""); }

  releaseAnswers() {
    for (const { bytes, pass } of this.#held ?? []) pass(bytes);
    this.#held = undefined;
  }

  // Ends all connections, and each new one at once.
  cut() {
    this.#cut = true;
    this.#losesAnswers = false;
    this.#held = undefined;
    for (const socket of this.#sockets) socket.destroy();
  }

  heal() {
    this.#cut = false;
  }

  close() {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  // Returns the function that passes bytes to a socket, or null for their end.
  #carrier(to) {
    const { delayMs, bytesPerSecond } = this, write = (bytes) => bytes ? to.write(bytes) : to.end();
    if (delayMs === 0 && bytesPerSecond === Infinity) return write;
    to.setNoDelay();
    let queue = Promise.resolve();
    return (bytes) => {
      const delay = sleep(delayMs);
      queue = queue.then(async () => {
        await delay;
        if (!bytes || bytesPerSecond === Infinity) return write(bytes);
        for (let at = 0; at < bytes.length && !to.destroyed; at += 2048) {
          const piece = bytes.subarray(at, at + 2048);
          await sleep(piece.length / bytesPerSecond * 1000);
          write(piece);
        }
      });
    };
  }
}
