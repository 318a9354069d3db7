// HubCheck: finds another front-end server when the current one loses its hub. A request for history beyond a server's copy
// makes that server ask its hub, so a 503 reveals the loss.
/** @import { NatsConnection, WsConnectionOptions } from "@nats-io/nats-core" */
/** @import { Session } from "./session.js" */
import { wsconnect } from "@nats-io/nats-core";
import { codeOf, lacksHistory } from "./errors.js";
import { kEnd } from "./messages.js";
import { kMaxRetryMs, kPingAfterMs, kRequestMs } from "./timing.js";

/** @typedef {{ listen: string, url: string }} Server `listen` is its host and port, which identify it for the client. */

export class HubCheck {
  #session;
  #others;
  #options;
  /** @type {Set<string>} */ #withoutHistory = new Set();

  /** @param {Session} session @param {Server[]} others All but the session's. @param {WsConnectionOptions} options */
  constructor(session, others, options) {
    this.#session = session;
    this.#others = others;
    this.#options = options;
  }

  /**
   * Resolves with a front-end server that reaches the hub, once this one has lost it. Resolves with undefined when the
   * session ends.
   * @param {() => string[]} subjects Those that the page follows, or fails to send to.
   */
  async betterFront(subjects) {
    const session = this.#session, others = this.#others;
    let failures = 0, confirmedAt = 0, { login } = session, next = Math.floor(Math.random() * others.length);
    // If the hub itself is down, all pages search in vain, so the pauses grow up to 40 s.
    while (others.length > 0 && await session.sleep(kMaxRetryMs * 2 ** Math.min(Math.max(failures - 2, 0), 3))) {
      if (login !== session.login) this.#withoutHistory.clear();  // the permissions may have changed
      ({ login } = session);
      const subject = subjects().find((each) => !this.#withoutHistory.has(each));
      const isQuiet = performance.now() - Math.max(session.storedAt, confirmedAt) >= kPingAfterMs;
      const isLost = subject !== undefined && isQuiet && await session.before(subject, kEnd - 1, 1).then(
        () => { confirmedAt = performance.now(); return false; },
        (error) => {
          if (lacksHistory(error)) this.#withoutHistory.add(subject);
          return codeOf(error) === 503;
        });
      failures = isLost ? failures + 1 : 0;
      if (!isLost || failures < 2) continue;  // one failure may be an election in the hub's cluster
      const other = others[next++ % others.length];
      if (await this.#hasHub(other.url, subject) && session.isOpen) return other;
    }
    return undefined;
  }

  /** Asks over a connection of its own, so that the page stays connected meanwhile. @param {string} url @param {string} subject */
  async #hasHub(url, subject) {
    let cancel = () => {};
    const wsFactory = async () => {
      const socket = new WebSocket(url);
      cancel = this.#session.atEnd(() => socket.close());
      return { socket, encrypted: url.startsWith("wss:") };
    };
    /** @type {NatsConnection | undefined} */ let nats;
    try {
      nats = await wsconnect({ ...this.#options, servers: url, reconnect: false, reconnectToServer: undefined, wsFactory });
      /** @type {any} */ const answer = (await nats.request(`$PIPIT.BEFORE.${kEnd - 1}.1.${subject}`, "", { timeout: kRequestMs })).json();
      return !answer.error;
    } catch {
      return false;
    } finally {
      cancel();
      nats?.close();
    }
  }
}
