// A line between a page and the broker that can be frozen: what is sent meanwhile waits, and arrives when it is
// thawed, as behind a router that was away for a moment.
import { once } from "node:events";
import { connect, createServer } from "node:net";

export class Line {
  #server;
  #sockets = new Set();
  #frozen = false;
  #cut = false;
  #losesAnswers = false;

  // To the WebSocket port that `url` names.
  static async to(url) {
    const line = new Line();
    const { hostname, port } = new URL(url);
    line.#server = createServer({ allowHalfOpen: true }, (near) => {
      if (line.#cut) return near.destroy();
      const far = connect({ host: hostname, port, allowHalfOpen: true });
      for (const [from, to] of [[near, far], [far, near]]) {
        line.#sockets.add(from);
        from.on("data", (bytes) => { if (from === near || !line.#losesAnswers) to.write(bytes); });
        from.on("end", () => to.end());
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

  // Until cut(): what the page sends still arrives, but nothing comes back.
  loseAnswers() {
    this.#losesAnswers = true;
  }

  // Ends all connections, and each new one at once.
  cut() {
    this.#cut = true;
    this.#losesAnswers = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  heal() {
    this.#cut = false;
  }

  close() {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
