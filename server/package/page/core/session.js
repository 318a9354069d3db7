// Session: the time from a connect to the next disconnect. Its requests and subscriptions never carry over to a later connection.
/** @import { Msg, NatsConnection, QueuedIterator, Subscription as NatsSubscription } from "@nats-io/nats-core" */
/** @import { Gate } from "./access.js" */
/** @import { StoredLogin } from "./account.js" */
/** @import { StoredMessage } from "../types.js" */
import { headers, TimeoutError } from "@nats-io/nats-core";
import { reasonOf, textOf } from "./errors.js";
import { storedMessageOf } from "./messages.js";
import { backoffMs, kLongestTimerMs, kRequestMs, kSendMs } from "./timing.js";

const kHistoryRequests = 8;  // at a time; the server refuses more than 16

/**
 * @typedef {<A extends unknown[]>(handler: ((...values: A) => unknown) | undefined, ...values: A) => void} Call Calls the page.
 * @typedef {{ resume(session: Session): void, suspend?(): void, reset?(): void, stop(): void, subject?: string, gate: Gate }} Reader
 * @typedef {{ stream: string, messages: StoredMessage[], more: boolean, partial: boolean, through: number }} Batch
 *   `through` is the last sequence that the server has searched.
 */

export class Session {
  isOpen = true;
  storedAt = performance.now();  // when a stored message last arrived
  /** @type {StoredLogin | undefined} */ login;  // it decides on all that is sent from now on
  /** @type {StoredLogin | undefined} */ #confirmed;  // the last one that the server has accepted
  /** @type {Set<() => void>} */ #onLogin = new Set();
  #nats;
  #willSend;
  /** @type {Set<() => void>} */ #onEnd = new Set();
  /** @type {Set<() => void>} */ #onAdvance = new Set();
  /** @type {Map<NatsSubscription, (error: Error) => void>} */ #attempts = new Map();  // open subscriptions, oldest first, and how each fails
  /** @type {Promise<unknown>[]} */ #historyTurns = Array(kHistoryRequests).fill(Promise.resolve());

  /** @param {NatsConnection} nats @param {(size: number) => void} willSend Called before each request. */
  constructor(nats, willSend) {
    this.#nats = nats;
    this.#willSend = willSend;
  }

  end() {
    this.isOpen = false;
    for (const end of this.#onEnd) end();
  }

  /** Returns the function that cancels this. @param {() => void} end */
  atEnd(end) {
    if (this.isOpen) this.#onEnd.add(end);
    else end();
    return () => { this.#onEnd.delete(end); };
  }

  /**
   * Resolves with `isOpen`, at once when the session ends.
   * @param {number} ms @param {boolean} endsAtLogin It also ends when the server accepts a renewal. @returns {Promise<boolean>}
   */
  sleep(ms, endsAtLogin = false) {
    return new Promise((resolve) => {
      if (!this.isOpen) return resolve(false);
      const end = () => {
        clearTimeout(timer);
        this.#onEnd.delete(end);
        this.#onLogin.delete(end);
        resolve(this.isOpen);
      };
      const timer = ms < Infinity ? setTimeout(end, ms) : undefined;
      this.#onEnd.add(end);
      if (endsAtLogin) this.#onLogin.add(end);
    });
  }

  /** @param {StoredLogin | undefined} login @param {Promise<unknown>} [accepted] For a renewal: resolves when the server has accepted it. */
  setLogin(login, accepted) {
    this.login = login;
    if (!accepted) this.#confirmed = login;
    accepted?.then(() => {
      this.#confirmed = login;
      for (const listener of [...this.#onLogin]) listener();
    }, () => {});
  }

  /** Resolves with `isOpen` when the server has accepted the present login, or a later one. */
  async loginAccepted() {
    for (const earlier = this.login; this.isOpen && this.#confirmed !== earlier && this.#confirmed !== this.login;) await this.sleep(Infinity, true);
    return this.isOpen;
  }

  /** Resolves with true when the server has accepted a later login, or the session has ended. @param {StoredLogin | undefined} login */
  async loginAfter(login) {
    while (this.isOpen && this.login === login) await this.sleep(Infinity, true);
    await this.loginAccepted();
    return true;
  }

  /** Resolves when all that the server has written so far has arrived, or the connection is lost. */
  ping() { return this.#nats.flush().catch(() => {}); }

  /** Replaces each subscription whose subject has changed, so that it names the present position of its feed. */
  advance() {
    for (const advance of this.#onAdvance) advance();
  }

  /**
   * Returns the function that unsubscribes. A refusal for lack of a permission ends the subscription; after others, which name a
   * reason, it is tried again. `refused` also gets the login of the attempt.
   * @param {() => string} subject @param {(message: Msg) => void} receive @param {(error: Error, login: StoredLogin | undefined) => void} refused
   * @param {Gate} gate Opened when the server accepts the subscription.
   */
  subscribe(subject, receive, refused, gate) {
    /** @type {NatsSubscription | undefined} */ let subscription;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
    let isStopped = false;
    /** @param {Error} error @param {StoredLogin | undefined} login */
    const fail = (error, login) => {
      unsubscribe(subscription);
      if (reasonOf(error)) timer = setTimeout(start, backoffMs(Infinity));
      refused(error, login);
    };
    const unsubscribe = (/** @type {NatsSubscription | undefined} */ ending) => {
      if (ending && this.#attempts.delete(ending)) ending.unsubscribe();
    };
    const start = () => {
      if (isStopped || this.#nats.isClosed() || this.#nats.isDraining()) return;
      const { login } = this;
      /** @type {NatsSubscription} */ const own = subscription = this.#nats.subscribe(subject(), { callback: (error, message) => {
        if (!error) {
          gate.open();  // its handler may unsubscribe
          if (!own.isClosed()) receive(message);
          return;
        }
        // A refusal names only the subject, and the client ends the oldest subscription of it. A limit refuses the newest.
        const newest = reasonOf(error) ? [...this.#attempts.keys()].filter((each) => each.getSubject() === own.getSubject()).at(-1) : own;
        this.#attempts.get(newest ?? own)?.(error);
        if (this.#attempts.has(own)) restart(own);
      } });
      // A refusal that arrives before the server has accepted this login is for an earlier subscription.
      this.#attempts.set(own, (error) => login === this.login && login !== this.#confirmed ? restart(own) : fail(error, login));
      if (gate.error) this.#nats.flush().then(() => own.isClosed() || gate.open(), () => {});
    };
    /** Replaces a subscription that another one's refusal has hit. @param {NatsSubscription} ended */
    const restart = (ended) => {
      unsubscribe(ended);
      this.loginAccepted().then((isOpen) => isOpen && start());
    };
    const advance = () => {
      const old = subscription;
      if (!old || old.isClosed() || old.getSubject() === subject()) return;
      start();  // first, so that the user stays present
      unsubscribe(old);
    };
    const stop = () => {
      this.#onEnd.delete(stop);
      this.#onAdvance.delete(advance);
      clearTimeout(timer);
      isStopped = true;
      unsubscribe(subscription);
    };
    this.#onEnd.add(stop);
    this.#onAdvance.add(advance);
    start();
    return stop;
  }

  /**
   * Resolves with the reply. Rejects at once when the session ends. Transfer time does not count: the first PONG proves that
   * the server has read the request, and the second that no reply is on its way.
   * @param {string} subject @param {string | Uint8Array} data @param {Record<string, string> | undefined} fields @param {number} timeoutMs
   */
  async exchange(subject, data, fields, timeoutMs) {
    const offline = () => new Error("The page is offline.");
    if (!this.isOpen) throw offline();
    const list = fields && headers();
    for (const [name, value] of Object.entries(fields ?? {})) list?.set(name, value);
    this.#willSend(data.length);
    // Unlike request(), this can be cancelled.
    const replies = /** @type {QueuedIterator<Msg>} */ (
      await this.#nats.requestMany(subject, data, { headers: list, strategy: "count", maxMessages: 1, maxWait: kLongestTimerMs }));
    /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
    let isOver = false;
    const pingAfter = (/** @type {number} */ ms, /** @type {() => void} */ then) => {
      if (!isOver) timer = setTimeout(() => this.#nats.flush().then(then, () => {}), ms);
    };
    pingAfter(timeoutMs * 0.1, () => pingAfter(timeoutMs * 0.9, () => replies.stop(new TimeoutError())));
    const cancel = this.atEnd(() => replies.stop(offline()));
    try {
      for await (const reply of replies) return reply;
      throw offline();
    } finally {
      isOver = true;
      clearTimeout(timer);
      cancel();
    }
  }

  /**
   * Resolves with the JSON of the answer. Rejects with its error, which has a `code` and JetStream's `errCode`, and like exchange().
   * @param {string} subject @param {string | Uint8Array} data @param {Record<string, string>} [fields] @returns {Promise<any>}
   */
  async request(subject, data = "", fields, timeoutMs = kRequestMs) {
    /** @type {any} */ const answer = (await this.exchange(subject, data, fields, timeoutMs)).json();
    if (answer.error) throw Object.assign(new Error(answer.error.description), { code: answer.error.code, errCode: answer.error.err_code });
    return answer;
  }

  /**
   * Resolves with the sequence that a stream has given the message. Rejects like request().
   * @param {string} subject @param {string | Uint8Array} data @param {Record<string, string>} [fields] @returns {Promise<number>}
   */
  async store(subject, data, fields) {
    const { seq } = await this.request(subject, data, fields, kSendMs);
    if (!(seq > 0)) throw new Error("The reply is not a stream's acknowledgement.");
    return seq;
  }

  /** The last `count` messages before `seq`. @param {string} subject @param {number} seq @param {number} count @returns {Promise<Batch>} */
  async before(subject, seq, count) {
    /** A renewal interrupts the request, whichever subjects it changes. @returns {Promise<any>} */
    const ask = () => this.request(`$PIPIT.BEFORE.${seq}.${count}.${subject}`)
      .catch((error) => textOf(error).startsWith("the permissions have changed") ? ask() : Promise.reject(error));
    const asked = Promise.resolve(this.#historyTurns.shift()).then(ask);
    this.#historyTurns.push(asked.catch(() => {}));
    const { stream, messages, more, partial = false, through } = await asked;
    return { stream, messages: messages.map(storedMessageOf), more, partial, through };
  }
}
