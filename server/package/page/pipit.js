// The module for web pages. types.d.ts says what it promises.
//
//   Account     gets, renews and stores the token
//   Connection  keeps one identity connected. Each time online is a Session, to which all requests and subscriptions belong
//   HubCheck    finds another front when this one has lost its hub
//   History     a feed: its position in the stream
//   Outbox      the messages that wait
//   Pipit       joins them
//
// Pages copy this file, or pipe it into a bundler, so it imports no other file of the package. What can be built on its
// exports is an entry of its own: latest/ and yjs/.
/** @import { Msg, NatsConnection, QueuedIterator, Subscription as NatsSubscription, WsConnectionOptions } from "@nats-io/nats-core" */
/** @import { Feed, FollowOptions, Login, Message, Options, Person, RequestOptions, SendOptions, State } from "./types.js" */
/** @import { StoredMessage, Subscription, User, Waiting } from "./types.js" */
import { headers, InvalidArgumentError, NoRespondersError, PermissionViolationError, TimeoutError } from "@nats-io/nats-core";
import { tokenAuthenticator, wsconnect } from "@nats-io/nats-core";

const kPingAfterMs = 10_000, kPongWithinMs = 15_000, kRequestMs = 10_000, kSendMs = 5000, kMaxRetryMs = 5000, kBannedRetryMs = 10_000;
const kPingAfterBytes = 16_384, kSlowestBytesPerMs = 2;  // of an upload
const kLongestTimerMs = 2 ** 31 - 1;
const kMaxWaiting = 1000, kMaxWaitingSize = 1_000_000;  // characters and bytes
const kMaxCount = 1000;  // of $PIPIT.BEFORE
const kHistoryRequests = 8;  // at a time; the server refuses more than 16
const kClockMarginMs = 60_000;  // between the login service and the stream's server
const kEnd = Number.MAX_SAFE_INTEGER;  // a sequence that no stream reaches

/**
 * @typedef {<A extends unknown[]>(handler: ((...values: A) => unknown) | undefined, ...values: A) => void} Call Calls the page.
 * @typedef {{ resume(session: Session): void, suspend?(): void, reset?(): void, stop(): void, subject?: string }} Reader
 * @typedef {{ stream: string, messages: StoredMessage[], more: boolean }} Batch
 */

const sleep = (/** @type {number} */ ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
const backoffMs = (/** @type {number} */ failures) => Math.min(250 * 2 ** failures, kMaxRetryMs) * (0.5 + Math.random() / 2);
const fromBase64 = (/** @type {string} */ text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
const toBase64 = (/** @type {Uint8Array} */ bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
const decode = (/** @type {Uint8Array} */ bytes) => new TextDecoder().decode(bytes);
const textOf = (/** @type {unknown} */ error) => error instanceof Error ? error.message : String(error);
const codeOf = (/** @type {any} */ error) => Number(error?.code);
/** Whether the server has no history of a subject for this user. */
const lacksHistory = (/** @type {unknown} */ error) =>
  error instanceof PermissionViolationError || error instanceof NoRespondersError || codeOf(error) === 404;

/** @param {string} subject @param {boolean} mayHaveWildcards */
function checkSubject(subject, mayHaveWildcards) {
  if (typeof subject !== "string" || !/^[^\s.]+(\.[^\s.]+)*$/.test(subject)) throw new TypeError(`"${subject}" is no subject`);
  if (!mayHaveWildcards && /(^|\.)[*>](\.|$)/.test(subject)) throw new TypeError(`"${subject}" must not have wildcards`);
}

/** @param {number} count */
function checkCount(count) {
  if (!Number.isInteger(count) || count < 1 || count > kMaxCount) throw new RangeError(`a count is from 1 to ${kMaxCount}`);
}

/** @param {number | undefined} value @param {string} name */
function checkNatural(value, name) {
  if (value !== undefined && !(Number.isInteger(value) && value >= 0 && value < kEnd)) throw new RangeError(`${name} is a whole number from 0 on`);
}

/** Copies bytes, because the page may use its buffer again. @param {string | Uint8Array} data */
function payloadOf(data) {
  if (typeof data === "string") return data;
  if (data instanceof Uint8Array) return new Uint8Array(data);
  throw new TypeError("A message is a string or a Uint8Array.");
}

/** True for identical values, and for plain objects with identical fields. @param {any} a @param {any} b */
const isSameProof = (a, b) => a === b || ([a, b].every((proof) => proof?.constructor === Object) &&
                                          Object.keys({ ...a, ...b }).every((key) => a[key] === b[key]));

/** @param {Pick<Msg, "subject" | "data" | "headers">} message @returns {Message} */
function messageOf({ subject, data, headers: fields = headers() }) {
  return { subject, sender: fields.get("Pipit-User"), id: fields.get("Nats-Msg-Id"), text: decode(data), data, headers: fields };
}

/** @param {any} json A message in the answer to $PIPIT.BEFORE. @returns {StoredMessage} */
function storedMessageOf({ subject, seq, time, headers: lists = {}, data, base64 }) {
  const fields = headers();
  for (const [name, values] of Object.entries(lists)) for (const value of values) fields.append(name, value);
  const bytes = base64 === undefined ? new TextEncoder().encode(data) : fromBase64(base64);
  return { ...messageOf({ subject, data: bytes, headers: fields }), seq, time: new Date(time), gap: false };
}

/** @param {string} token @returns {User} */
function userOf(token) {
  try {
    const claims = JSON.parse(decode(fromBase64(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))));
    if (typeof claims.sub === "string" && claims.iss && claims.exp > 0) return { id: `${claims.iss}#${claims.sub}`, claims };
  } catch { /* reported below */ }
  throw new TypeError("The login has no JWT with iss, sub and exp.");
}

/** The claims that can decide what a connection may do, as text. @param {string} token */
const grantOf = (token) => JSON.stringify({ ...userOf(token).claims, iat: 0, nbf: 0, exp: 0, jti: 0 });

/** What the server makes of `_INBOX.{{claim(sub)}}`. @param {string} sub */
function inboxOf(sub) {
  const escaped = () => sub.replace(/[/%]|:(?=\.)|=$/g, encodeURIComponent).replaceAll(".", "//");
  return `_INBOX.${sub.includes(".") ? escaped() : sub}`;
}

/** JSON values in the page's storage. A storage that is blocked or full is reported, and the page goes on without it. */
class Store {
  /** @type {Options["storage"]} */ #storage;
  #prefix;
  #report;

  /** @param {Options} options @param {(error: unknown) => void} report */
  constructor({ storage, storageKey, login, nats }, report) {
    this.#prefix = `${storageKey ?? "pipit"} `;
    this.#report = report;
    // With a cookie or a token that the module does not know, the next user would send the waiting messages.
    if (login ?? nats?.user ?? storageKey) this.#storage = this.#attempt(() => storage === undefined ? globalThis.sessionStorage : storage);
  }

  /** @param {string} name */
  get(name) { return this.#attempt(() => JSON.parse(this.#storage?.getItem(this.#prefix + name) ?? "null")); }

  /** The values whose names begin with `start`. @param {string} start */
  list(start) {
    const keys = Array.from({ length: this.#storage?.length ?? 0 }, (_, index) => this.#storage?.key(index) ?? "");
    return keys.filter((key) => key.startsWith(this.#prefix + start)).flatMap((key) => this.get(key.slice(this.#prefix.length)) ?? []);
  }

  /** A value that does not fit removes the old one, which may be another user's login. @param {string} name @param {unknown} value */
  set(name, value) {
    const key = this.#prefix + name;
    const isKept = value !== undefined && this.#attempt(() => { this.#storage?.setItem(key, JSON.stringify(value)); return true; });
    if (!isKept) this.#attempt(() => this.#storage?.removeItem(key));
  }

  /** Whether other tabs use the storage. Their changes arrive here with a delay. */
  get isShared() { return Boolean(this.#storage && this.#attempt(() => this.#storage === globalThis.localStorage)); }

  /**
   * Waits for a lock of all tabs, and resolves with the function that releases it. Resolves with undefined if the browser has
   * no locks, or the holder hangs.
   * @param {string} name @returns {Promise<(() => void) | undefined>}
   */
  lock(name) {
    return new Promise((resolve) => {
      if (!this.#storage || !globalThis.navigator?.locks) return resolve(undefined);
      const hold = () => new Promise((release) => { resolve(() => release(undefined)); });
      navigator.locks.request(this.#prefix + name, { signal: AbortSignal.timeout(3 * kRequestMs) }, hold).catch(() => resolve(undefined));
    });
  }

  /** Whether another tab has changed this value. @param {StorageEvent} event @param {string} name */
  isChangedBy({ storageArea, key }, name) { return storageArea === this.#storage && (key === null || key === this.#prefix + name); }

  /** @template T @param {() => T} act */
  #attempt(act) {
    try {
      return act();
    } catch (error) {
      this.#report(error);
      return undefined;
    }
  }
}

class Account {
  /** @type {User | undefined} */ user;
  /** @type {Login & { renewAt: number, clockMs: number } | undefined} */ login;
  #service;
  #store;
  #changed;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  /** @type {number | undefined} */ #renewing;  // `renewAt` of the login whose renewal is under way; it names a login in all tabs
  /** @type {{ proof: unknown, answer: Promise<Account["login"]> } | undefined} */ #signingIn;  // until the calling code has ended
  #signIns = 0;
  #isClosed = false;

  /** @param {NonNullable<Options["login"]>} service @param {Store} store @param {() => void} changed */
  constructor(service, store, changed) {
    this.#service = service;
    this.#store = store;
    this.#changed = changed;
  }

  load() {
    try {
      this.#use(this.#store.get("login") ?? undefined);
    } catch {
      this.signOut();  // the value is damaged
    }
  }

  /** React's StrictMode calls twice, and a proof may be good for only one request. @param {unknown} proof */
  async signIn(proof) {
    if (!this.#signingIn || !isSameProof(this.#signingIn.proof, proof)) {
      ++this.#signIns;
      this.#signingIn = { proof, answer: this.#ask(proof) };
      queueMicrotask(() => { this.#signingIn = undefined; });
    }
    const number = this.#signIns, login = await this.#signingIn.answer;
    if (number !== this.#signIns) throw new Error("The sign-in was cancelled.");
    if (!login) throw Object.assign(new Error("The sign-in was refused."), { code: 401 });
    this.#keep(login);
    return userOf(login.token);
  }

  signOut() {
    ++this.#signIns;
    this.#signingIn = undefined;
    this.#keep(undefined);
  }

  /** A session may be good for only one renewal, so one tab asks, and the others find its answer in the storage. */
  async renew() {
    const old = this.login;
    if (!old || this.#renewing === old.renewAt) return;
    this.#renewing = old.renewAt;
    clearTimeout(this.#timer);
    const isCurrent = () => this.login?.renewAt === old.renewAt;
    const release = await this.#store.lock(`renewal ${old.renewAt}`);
    const login = isCurrent() && !this.#isReplaced(old) ? await this.#ask({ session: old.session }).catch(() => old) : old;
    const renewed = login && { ...login, session: login.session ?? old.session };
    // The next holder of the lock must find the answer in its copy of the storage.
    if (release) setTimeout(release, login !== old && this.#store.isShared ? kRequestMs : 0);
    else if (!login && this.#store.isShared) await sleep(kMaxRetryMs);  // another tab may be about to store its answer
    if (this.#isClosed && renewed && this.#store.get("login")?.renewAt === old.renewAt) this.#store.set("login", renewed);
    if (this.#renewing === old.renewAt) this.#renewing = undefined;
    if (!isCurrent()) return;
    clearTimeout(this.#timer);
    if (this.#isReplaced(old)) this.load();
    else if (login === old) this.#timer = setTimeout(() => this.renew(), backoffMs(Infinity));
    else this.#keep(renewed);
  }

  close() {
    this.#isClosed = true;
    ++this.#signIns;
    this.login = undefined;
    clearTimeout(this.#timer);
  }

  /** Whether the storage has another login of the same user. @param {NonNullable<Account["login"]>} old */
  #isReplaced(old) {
    const stored = this.#store.get("login");
    try {
      return stored.renewAt !== old.renewAt && userOf(stored.token).id === userOf(old.token).id;
    } catch {
      return false;  // it has none, or a damaged one
    }
  }

  /** @param {unknown} proof */
  async #ask(proof) {
    const answer = typeof this.#service === "string" ? await this.#post(this.#service, proof) : await this.#service(proof);
    if (!answer) return undefined;
    // The page's clock may be wrong, so the token's life is measured by its own times.
    const now = Date.now(), { exp, iat = now / 1000 } = userOf(answer.token).claims;
    return { token: answer.token, session: answer.session, renewAt: now + Math.max((exp - iat) * 800, 1000), clockMs: iat * 1000 - now };
  }

  /** @param {string} url @param {unknown} proof @returns {Promise<Login | null>} */
  async #post(url, proof) {
    const answer = await fetch(url, { method: "POST", body: JSON.stringify(proof ?? {}), signal: AbortSignal.timeout(kRequestMs) });
    if (answer.status === 401 || answer.status === 403) return null;
    if (!answer.ok) throw new Error(`The login service answered with ${answer.status}.`);
    return answer.json();
  }

  /** @param {Account["login"]} login */
  #keep(login) {
    this.#store.set("login", login);
    this.#use(login);
  }

  /** @param {Account["login"]} login */
  #use(login) {
    this.user = login && userOf(login.token);
    this.login = login;
    clearTimeout(this.#timer);
    // Tabs without locks rarely renew at the same time.
    if (login) this.#timer = setTimeout(() => this.renew(), Math.min(login.renewAt - Date.now(), kLongestTimerMs) * (1 - Math.random() / 10));
    this.#changed();
  }
}

/** From a connect to the next disconnect. Nothing of it is repeated or answered on a later connection. */
class Session {
  isOpen = true;
  storedAt = performance.now();  // when a stored message last arrived
  #nats;
  /** @type {Set<() => void>} */ #onEnd = new Set();
  /** @type {Set<() => void>} */ #onAdvance = new Set();
  /** @type {Promise<unknown>[]} */ #historyTurns = Array(kHistoryRequests).fill(Promise.resolve());

  /** @param {NatsConnection} nats */
  constructor(nats) { this.#nats = nats; }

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

  /** Resolves with `isOpen`, at once when the session ends. @param {number} ms @returns {Promise<boolean>} */
  sleep(ms) {
    return new Promise((resolve) => {
      const timer = setTimeout(() => { cancel(); resolve(true); }, ms);
      const cancel = this.atEnd(() => { clearTimeout(timer); resolve(false); });
    });
  }

  /** Replaces each subscription whose subject has changed, so that it names the present position of its feed. */
  advance() {
    for (const advance of this.#onAdvance) advance();
  }

  /**
   * Returns the function that unsubscribes. `refused` is called once. A refusal for lack of a permission is final; after
   * others, which name a reason, the subscription is tried again.
   * @param {() => string} subject @param {(message: Msg) => void} receive @param {(error: Error) => void} refused
   */
  subscribe(subject, receive, refused) {
    /** @type {NatsSubscription | undefined} */ let subscription;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
    const start = () => {
      if (this.#nats.isClosed() || this.#nats.isDraining()) return;
      subscription = this.#nats.subscribe(subject(), { callback: (error, message) => {
        if (!error) return receive(message);
        const isFirst = timer === undefined;
        if (/"\)?: /.test(error.message)) timer = setTimeout(start, backoffMs(Infinity));
        if (isFirst) refused(error);
      } });
    };
    const advance = () => {
      const old = subscription;
      if (!old || old.isClosed() || old.getSubject() === subject()) return;
      start();  // first, so that the user stays present
      old.unsubscribe();
    };
    const stop = () => {
      this.#onEnd.delete(stop);
      this.#onAdvance.delete(advance);
      clearTimeout(timer);
      subscription?.unsubscribe();
    };
    this.#onEnd.add(stop);
    this.#onAdvance.add(advance);
    start();
    return stop;
  }

  /**
   * Resolves with the reply. Rejects at once when the session ends. Time on the line does not count: the first PONG proves that
   * the server has read the request, and the second that no reply is on its way.
   * @param {string} subject @param {string | Uint8Array} data @param {Record<string, string> | undefined} fields @param {number} timeoutMs
   */
  async exchange(subject, data, fields, timeoutMs) {
    const offline = () => new Error("The page is offline.");
    if (!this.isOpen) throw offline();
    const list = fields && headers();
    for (const [name, value] of Object.entries(fields ?? {})) list?.set(name, value);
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
   * Resolves with the JSON of the answer. Rejects with its error, which has a `code`, and like exchange().
   * @param {string} subject @param {string | Uint8Array} data @param {Record<string, string>} [fields] @returns {Promise<any>}
   */
  async request(subject, data = "", fields, timeoutMs = kRequestMs) {
    /** @type {any} */ const answer = (await this.exchange(subject, data, fields, timeoutMs)).json();
    if (answer.error) throw Object.assign(new Error(answer.error.description), { code: answer.error.code });
    return answer;
  }

  /** The last `count` messages before `seq`. @param {string} subject @param {number} seq @param {number} count @returns {Promise<Batch>} */
  async before(subject, seq, count) {
    const asked = Promise.resolve(this.#historyTurns.shift()).then(() => this.request(`$PIPIT.BEFORE.${seq}.${count}.${subject}`));
    this.#historyTurns.push(asked.catch(() => {}));
    const { stream, messages, more } = await asked;
    return { stream, messages: messages.map(storedMessageOf), more };
  }
}

/**
 * Looks for a better front during one session. A front gives the history before a sequence that its copy lacks only after it
 * has asked its hub, and answers 503 without one.
 */
class HubCheck {
  #session;
  #nats;
  #options;
  /** @type {Set<string>} */ #withoutHistory = new Set();

  /** @param {Session} session @param {NatsConnection} nats @param {WsConnectionOptions} options */
  constructor(session, nats, options) {
    this.#session = session;
    this.#nats = nats;
    this.#options = options;
  }

  /**
   * Resolves with the host and port of a front that has the hub, once this one has lost it. Resolves with undefined when the
   * session ends.
   * @param {() => string[]} subjects Those that the page follows, or fails to send to.
   */
  async betterFront(subjects) {
    const session = this.#session, others = this.#nats.getServers().filter(({ listen }) => listen !== this.#nats.getServer());
    let failures = 0, confirmedAt = 0, next = Math.floor(Math.random() * others.length);
    // If the hub itself is down, all pages search in vain, so the pauses grow up to 40 s.
    while (others.length > 0 && await session.sleep(kMaxRetryMs * 2 ** Math.min(Math.max(failures - 2, 0), 3))) {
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
      const { src, listen } = others[next++ % others.length];
      if (await this.#hasHub(src, subject) && session.isOpen) return listen;
    }
    return undefined;
  }

  /** Asks over a connection of its own, so that the page keeps its front meanwhile. @param {string} url @param {string} subject */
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

class Connection {
  /** @type {NatsConnection | undefined} */ nats;
  /** @type {Session | undefined} */ session;
  /** @type {Omit<State, "user">} */ state = { name: "connecting" };
  /** Sends a ping now, and gives up the socket if nothing arrives. */ probe = () => {};
  #owner;
  #isClosed = false;
  #failures = 0;
  /** @type {string | undefined} */ #refusal;  // why the server has ended this attempt or session
  /** @type {State["ban"]} */ #ban;
  /** @type {WebSocket | undefined} */ #socket;
  /** @type {string | undefined} */ #nextServer;  // host and port for the next attempt

  /**
   * @param {NonNullable<Options["nats"]>} options
   * @param {{ changed(): void, tokenRefused(): void, call: Call, report(error: unknown): void, serverTime(): number,
   *           subjects(): string[] }} owner
   */
  constructor(options, owner) {
    this.#owner = owner;
    this.#run({
      timeout: kRequestMs, maxPingOut: Infinity, ...options,
      reconnect: true, maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, waitOnFirstConnect: false,
      reconnectDelayHandler: () => this.#delayMs(), wsFactory: async (url) => this.#open(url),
      reconnectToServer: (servers, info) => {
        const chosen = servers.find(({ listen }) => listen === this.#nextServer);
        this.#nextServer = undefined;
        return chosen ?? options.reconnectToServer?.(servers, info) ?? null;
      },
    });
  }

  close() {
    this.#isClosed = true;
    this.session?.end();
    this.nats?.close();
  }

  /** @param {string} why */
  reconnect(why) {
    this.#refusal = why;
    this.nats?.reconnect().catch(() => {});
  }

  /**
   * Logs in again on the open socket, which then outlasts the old token. Returns false if that is not possible.
   * A server that does not know `keep_subscriptions` drops them, so they follow in the same write. The client has no public
   * list of them.
   * @param {string} token
   */
  renew(token) {
    const table = /** @type {any} */ (this.nats)?.protocol?.subscriptions;
    if (!table?.all || this.#socket?.readyState !== WebSocket.OPEN) return false;
    this.session?.advance();
    this.nats?.flush().catch(() => {});  // writes what the client has buffered
    /** @type {(NatsSubscription & { queue?: string })[]} */ const subscriptions = table.all();
    const lines = subscriptions.filter((each) => !each.isDraining()).map((each) => `SUB ${each.getSubject()} ${each.queue ?? ""} ${each.getID()}\r\n`);
    const login = { user: "", auth_token: token, keep_subscriptions: true };
    this.#socket.send(new TextEncoder().encode(`CONNECT ${JSON.stringify(login)}\r\n${lines.join("")}`));
    return true;
  }

  /** Repeats the first connect, because the client's own repetition cannot be stopped and hides refusals. @param {WsConnectionOptions} options */
  async #run(options) {
    await undefined;  // React's StrictMode closes its first instance at once
    for (; !this.#isClosed; await sleep(this.#delayMs())) {
      try {
        this.nats = await wsconnect(options);
        if (this.#isClosed) return this.nats.close();
        this.nats.setServers([options.servers ?? []].flat());  // the client has dropped those that failed before its first connect
        this.#guard(this.nats);
        const statuses = this.nats.status();
        this.#connected(this.nats, options);
        for await (const status of statuses) {
          if (status.type === "error") this.#refused(status.error);
          else if (status.type === "disconnect") this.#lost();
          else if (status.type === "reconnect") this.#connected(this.nats, options);
        }
      } catch (error) {
        if (this.#failures === 0 && (error instanceof TypeError || error instanceof InvalidArgumentError)) this.#owner.report(error);
        this.#refused(error);
      }
      this.#lost();
    }
  }

  /** The client stops reading for good when a callback throws, also one that the page has given it. @param {NatsConnection} nats */
  #guard(nats) {
    const subscribe = nats.subscribe.bind(nats);
    nats.subscribe = (subject, options = {}) => {
      const { callback } = options;
      return subscribe(subject, callback ? { ...options, callback: (...values) => { this.#owner.call(callback, ...values); } } : options);
    };
  }

  #delayMs() { return this.#ban ? kBannedRetryMs : backoffMs(this.#failures); }

  /** The client reports one reconnect for each attempt that it took. @param {NatsConnection} nats @param {WsConnectionOptions} options */
  #connected(nats, options) {
    if (this.session || this.#isClosed) return;
    this.session = new Session(nats);
    new HubCheck(this.session, nats, options).betterFront(this.#owner.subjects).then((server) => {
      if (server === undefined) return;
      this.#nextServer = server;
      this.reconnect("The front has lost its hub.");
    });
    this.#failures = 0;
    this.#refusal = this.#ban = undefined;
    this.state = { name: "online" };
    this.#owner.changed();
  }

  /** @param {unknown} error */
  #refused(error) {
    const text = textOf(error);
    if (this.#isClosed || !/^(Authorization Violation|User Authentication|maximum .*connections)/.test(text)) return;
    this.#refusal = text;
    const [, until, reason = ""] = /: banned until ([^,\s]+)(?:, reason: (\S+))?$/.exec(text) ?? [];
    if (until) this.#ban = { until: new Date(until), reason: decodeURIComponent(reason) };
    else if (!text.startsWith("maximum ")) this.#owner.tokenRefused();
  }

  #lost() {
    if (this.#isClosed) return;
    this.session?.end();
    const error = this.#refusal;
    this.session = this.#refusal = undefined;
    if (this.#ban && !error?.includes(": banned") && this.#ban.until.getTime() < this.#owner.serverTime()) this.#ban = undefined;
    // The end of a token may take two refusals to overcome: that of the session, and that of an attempt before the renewal.
    const isRenewing = ++this.#failures <= 2 && error !== undefined && this.state.name !== "offline";
    this.state = this.#ban ? { name: "banned", ban: this.#ban } : isRenewing ? { name: "connecting" } : { name: "offline", error };
    this.#owner.changed();
  }

  /**
   * Opens a socket that notices a silent cut. The client's own pings would take a slow download for one. Also, the client waits
   * for the end of a socket that it closes, which a browser reports only after a handshake or a long time.
   *
   * A page cannot see how far an upload has come. So pings follow the data, and each gets the time that the slowest line needs
   * for the bytes before it.
   * @param {string} url
   */
  #open(url) {
    let socket;
    try {
      socket = this.#socket = new WebSocket(url);
    } catch (error) {
      this.#owner.report(error);  // such as ws:// in an https:// page; no later attempt would do better
      this.#lost();
      throw error;
    }
    /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
    let isProbing = false, isOver = false, bytesSincePing = 0;
    /** @type {number[]} */ const bytesBeforePings = [];  // those without an answer
    const ping = () => {
      bytesBeforePings.push(bytesSincePing);
      bytesSincePing = 0;
      this.nats?.flush().then(() => bytesBeforePings.shift(), () => {});
    };
    const wait = (/** @type {() => void} */ then, /** @type {number} */ ms) => {
      clearTimeout(timer);
      if (!isOver) timer = setTimeout(then, ms);
    };
    const probe = () => {
      if (isProbing || !this.session) return;
      isProbing = true;
      ping();
      wait(() => socket.close(), Math.max(kPongWithinMs, bytesBeforePings[0] / kSlowestBytesPerMs));
    };
    const over = () => { isOver = true; clearTimeout(timer); };
    socket.addEventListener("message", () => { isProbing = false; wait(probe, kPingAfterMs); });
    socket.addEventListener("close", over);
    socket.addEventListener("error", over);
    const send = socket.send.bind(socket), close = socket.close.bind(socket);
    socket.send = (/** @type {ArrayBuffer} */ bytes) => {
      send(bytes);
      bytesSincePing += bytes.byteLength;
      if (bytesSincePing > kPingAfterBytes && this.session && !isOver) ping();
    };
    socket.close = () => {
      over();
      close();
      queueMicrotask(() => socket.onclose?.(/** @type {CloseEvent} */ ({ wasClean: true })));
    };
    this.probe = probe;
    return { socket, encrypted: url.startsWith("wss:") };
  }
}

/** @implements {Reader} */
class History {
  more = false;
  subject;
  #options;
  #page;
  /** @type {Session | undefined} */ #session;
  /** @type {{ stream: string, oldest: number, newest: number, time: number } | undefined} */ #position;  // 0 in an empty room
  /** @type {(() => void) | undefined} */ #unsubscribe;
  #turn = 0;  // changes when answers that are under way no longer count
  #after;  // the sequence after which it begins; undefined: it begins with the last messages
  #end = 0;  // it is loaded at this sequence
  #isLoaded = false;

  /**
   * @param {string} subject @param {FollowOptions & { last: number }} options
   * @param {{ call: Call, report(error: unknown): void, saw(message: StoredMessage): void }} page
   */
  constructor(subject, options, page) {
    this.subject = subject;
    this.#after = options.after;
    this.#options = options;
    this.#page = page;
  }

  /**
   * A subscription says nothing until there is a message. So a request first tells whether the room is empty, or whether the
   * stream is still the one of the position. If it fails, the subscription waits for the stream or gives the reason.
   * @param {Session} session
   */
  async resume(session) {
    this.#session = session;
    const turn = ++this.#turn, isCurrent = () => turn === this.#turn && session.isOpen;
    for (let failures = 0; isCurrent(); await session.sleep(backoffMs(failures++))) {
      try {
        if (this.#position) await this.#check(session, this.#position, isCurrent);
        if (isCurrent() && !this.#isLoaded) await this.#load(session, isCurrent);
      } catch (error) {
        if (isCurrent() && !this.#isLoaded) {
          if (codeOf(error) === 429 || codeOf(error) === 503) continue;  // only an answer can tell when the feed is loaded
          this.#page.call(this.#options.onError, error);
        }
      }
      if (isCurrent()) this.#subscribe(session);
      return;
    }
  }

  reset() {
    const hadPosition = this.#position !== undefined;
    this.#forget();
    if (!hadPosition) return;
    this.#after = this.#options.after === undefined ? undefined : 0;
    this.#page.call(this.#options.onReset);
  }

  stop() {
    this.#forget();
    this.#session = undefined;
  }

  /** @param {number} count */
  async older(count) {
    checkCount(count);
    const session = this.#session, position = this.#position, oldest = position?.oldest ?? 0;
    if (!position || !this.more) return [];
    if (!session?.isOpen) throw new Error("The page is offline.");
    const batch = await session.before(this.subject, oldest || position.newest + 1, count);
    if (position !== this.#position || position.oldest !== oldest || batch.stream !== position.stream) return [];
    position.oldest = batch.messages[0]?.seq ?? oldest;
    this.more = batch.more;
    return batch.messages;
  }

  /**
   * Starts again if the position belongs to another stream, or too many messages follow it.
   * @param {Session} session @param {{ stream: string, newest: number, time: number }} known @param {() => boolean} isCurrent
   */
  async #check(session, known, isCurrent) {
    const { stream, messages } = await session.before(this.subject, known.newest + 1, 1), { skipAfter } = this.#options;
    if (!isCurrent()) return;
    // A stream that was restored from a copy of its files gives old sequences to new messages.
    if (stream !== known.stream || Number(messages[0]?.time) > known.time) this.#restart();
    else if (this.#isLoaded && skipAfter !== undefined && await this.#hasMoreThan(skipAfter, session, known.newest) && isCurrent()) this.#restart(true);
  }

  /**
   * Whether more than `limit` messages follow a sequence. Other subjects use sequences, too, so it may have to count.
   * @param {number} limit @param {Session} session @param {number} after
   */
  async #hasMoreThan(limit, session, after) {
    for (let before = kEnd, count = 1, found = 0; ; count *= 8) {
      const { messages, more } = await session.before(this.subject, before, Math.min(count, limit + 1 - found, kMaxCount));
      found += messages.filter(({ seq }) => seq > after).length;
      before = messages[0]?.seq ?? 0;
      if (found > limit) return true;
      if (!more || found + (before - 1 - after) <= limit) return false;
    }
  }

  /** Gets the last messages, or learns where the stored ones end. @param {Session} session @param {() => boolean} isCurrent */
  async #load(session, isCurrent) {
    const after = this.#position?.newest ?? this.#after;
    const askForNewest = () => session.before(this.subject, kEnd, after === undefined ? this.#options.last : 1);
    let batch = await askForNewest();
    if (after && (batch.messages[0]?.seq ?? 0) < after) {
      await session.before(this.subject, after + 1, 1);  // a front answers when its copy has reached the sequence
      batch = await askForNewest();
    }
    if (!isCurrent()) return;
    const newest = batch.messages.at(-1);
    if (!this.#position) this.more = after === undefined ? batch.more : after > 0 && newest !== undefined;
    const position = this.#position ??= { stream: batch.stream, oldest: 0, newest: after ?? 0, time: newest?.time.getTime() ?? 0 };
    this.#end = newest?.seq ?? 0;
    if (after === undefined) for (const message of batch.messages) if (position === this.#position) this.#deliver(position, message);
    this.#reportLoaded();
  }

  #reportLoaded() {
    if (this.#isLoaded || !this.#position || this.#position.newest < this.#end) return;
    this.#isLoaded = true;
    this.#page.call(this.#options.onLoaded);
  }

  #forget() {
    ++this.#turn;
    this.#unsubscribe?.();
    this.#position = this.#unsubscribe = undefined;
    this.more = this.#isLoaded = false;
    this.#end = 0;
  }

  #restart(skipsAhead = false) {
    this.reset();
    if (skipsAhead) this.#after = undefined;
    if (this.#session?.isOpen) this.resume(this.#session);
  }

  /** @param {Session} session */
  #subscribe(session) {
    const subject = () => {
      const after = this.#position?.newest ?? this.#after;
      return `$PIPIT.${after === undefined ? `LAST.${this.#options.last}` : `AFTER.${after}`}.${this.subject}`;
    };
    const { onError } = this.#options, refused = onError ? (/** @type {Error} */ error) => this.#page.call(onError, error) : this.#page.report;
    this.#unsubscribe?.();
    this.#unsubscribe = session.subscribe(subject, (message) => this.#receive(session, message), refused);
  }

  /** @param {Session} session @param {Msg} raw */
  #receive(session, raw) {
    const message = messageOf(raw), header = (/** @type {string} */ name) => message.headers.get(name);
    const seq = Number(header("Nats-Sequence")), previous = Number(header("Nats-Last-Sequence")), stream = header("Pipit-Stream");
    const hasStart = this.#position !== undefined || this.#after !== undefined;
    const position = this.#position ??= { stream, oldest: 0, newest: this.#after ?? 0, time: 0 };
    if (hasStart) {
      if (stream !== position.stream || header("Pipit-Gap") === "reset") return this.#restart();
      if (seq <= position.newest) return;
      if (previous > position.newest) return this.#subscribe(session);  // the server has dropped messages for a slow page
    }
    session.storedAt = performance.now();
    if (!position.oldest) this.more = previous > 0;
    // While the stream still has the previous message of the feed, no later one has expired.
    const gap = header("Pipit-Gap") === "removed" && previous < position.newest;
    this.#deliver(position, { ...message, seq, time: new Date(header("Nats-Time-Stamp")), gap });
    this.#reportLoaded();
  }

  /** @param {{ oldest: number, newest: number, time: number }} position @param {StoredMessage} message */
  #deliver(position, message) {
    position.oldest ||= message.seq;
    position.newest = message.seq;
    position.time = Math.max(position.time, message.time.getTime());
    this.#page.saw(message);
    this.#page.call(this.#options.onMessage, message);
  }
}

export class SendError extends Error {
  /** @param {string} message @param {Waiting} unsent */
  constructor(message, unsent, isDiscarded = false) {
    super(message);
    this.name = "SendError";
    this.unsent = unsent;
    this.isDiscarded = isDiscarded;
  }
}

/**
 * @typedef {object} Entry A message that waits.
 * @property {string} id
 * @property {string} owner
 * @property {string} subject
 * @property {string} text
 * @property {Uint8Array} [data] In place of the text. The storage has it as `base64`.
 * @property {boolean} [isUnordered]
 * @property {number} time When it was written, by the page's clock. It differs from those of this tab's other entries.
 * @property {number} checked It was not stored before this time of the page's clock.
 * @property {number} since It was not stored before this time of the server's clock.
 * @property {string} [error]
 * @property {(seq: number) => void} [resolve]
 * @property {(error: SendError) => void} [reject]
 */

/** @param {Pick<Entry, "id" | "subject" | "text" | "data" | "time" | "error">} entry @returns {Waiting} */
const waitingOf = ({ id, subject, text, data, time, error }) => ({ id, subject, text, ...data && { data }, time: new Date(time), error });
const sizeOf = (/** @type {Pick<Entry, "text" | "data">} */ { text, data }) => (data ?? text).length;
/** A tab with an earlier version of the module would send bytes as an empty text, so it must not find them. */
const nameOf = (/** @type {Pick<Entry, "id" | "data">} */ { id, data }) => `waiting${data ? "-bytes" : ""} ${id}`;

/** @typedef {{ session: Session, ids: Set<string>, searches: Map<string, Promise<void>> }} Sending What is under way; searches by subject. */

/** Each entry has a key of its own in the storage, so tabs do not overwrite each other. Two may send the same entry. */
class Outbox {
  /** @type {Map<string, Entry>} */ #entries = new Map();  // of all logins, by their ids
  /** @type {string | undefined} */ #owner;
  /** @type {Sending | undefined} */ #sending;
  #store;
  #windowMs;
  #page;
  #lastTime = 0;

  /** @param {Store} store @param {number} windowMs @param {{ changed(): void, report(error: unknown): void }} page */
  constructor(store, windowMs, page) {
    this.#store = store;
    this.#windowMs = windowMs;
    this.#page = page;
  }

  get own() { return [...this.#entries.values()].filter(({ owner }) => owner === this.#owner); }

  /** @param {string | undefined} owner Undefined: nobody is signed in. */
  setOwner(owner) {
    this.#owner = owner;
    this.#sending = undefined;
    this.#load();
  }

  #load() {
    /** @type {(Entry & { base64?: string })[]} */ const stored = this.#store.list("waiting").filter(({ owner }) => owner === this.#owner);
    for (const { base64, ...entry } of stored.sort((a, b) => a.time - b.time)) {
      if (!this.#entries.has(entry.id)) this.#entries.set(entry.id, base64 === undefined ? entry : { ...entry, data: fromBase64(base64) });
      this.#lastTime = Math.max(this.#lastTime, entry.time);
    }
    this.#page.changed();
  }

  /** @param {Session} session One of the owner. */
  resume(session) {
    this.#load();  // another tab may have been closed while offline
    this.#sending = { session, ids: new Set(), searches: new Map() };
    for (const subject of new Set(this.own.map((entry) => entry.subject))) this.#send(subject);
  }

  /** @param {string} subject @param {string | Uint8Array} payload @param {boolean} isUnordered @param {number} serverTime @returns {Promise<number>} */
  add(subject, payload, isUnordered, serverTime) {
    const { text = "", data } = typeof payload === "string" ? { text: payload } : { data: payload };
    const id = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
    const checked = Date.now(), time = this.#lastTime = Math.max(checked, this.#lastTime + 1), owner = this.#owner, own = this.own;
    const unsent = waitingOf({ id, subject, text, data, time });
    if (owner === undefined) throw new SendError("Nobody is signed in.", unsent);
    if (own.length >= kMaxWaiting || own.reduce((sum, entry) => sum + sizeOf(entry), payload.length) > kMaxWaitingSize)
      throw new SendError("Too much is waiting to be sent.", unsent);
    const entry = { id, owner, subject, text, time, checked, since: serverTime - kClockMarginMs, ...isUnordered && { isUnordered } };
    this.#store.set(nameOf({ id, data }), { ...entry, base64: data && toBase64(data) });
    return new Promise((resolve, reject) => {
      this.#entries.set(id, { ...entry, data, resolve, reject });
      this.#page.changed();
      this.#send(subject);
    });
  }

  /** The history proves as well as an acknowledgement that a message is stored. @param {StoredMessage} message */
  saw({ id, sender, subject, seq }) {
    const entry = this.#entries.get(id);
    // Others can see the id of an attempt, and use it themselves.
    if (entry?.subject === subject && (sender === entry.owner || !sender || !entry.owner)) this.#settle(entry, seq);
  }

  /** @param {string} id */
  discard(id) {
    const entry = this.#entries.get(id);
    if (!entry || entry.owner !== this.#owner) return;
    entry.reject ??= () => {};
    this.#settle(entry, new SendError("The message was discarded.", waitingOf(entry), true));
  }

  /** @param {Entry} entry @param {number | SendError} outcome Its sequence, or why it is given up. */
  #settle(entry, outcome) {
    if (!this.#entries.delete(entry.id)) return;
    this.#store.set(nameOf(entry), undefined);
    this.#page.changed();
    if (typeof outcome === "number") entry.resolve?.(outcome);
    else (entry.reject ?? this.#page.report)(outcome);
  }

  /** Starts the entries of a subject that need not wait for earlier ones. @param {string} subject */
  #send(subject) {
    const sending = this.#sending;
    if (!sending?.session.isOpen) return;
    for (const [index, entry] of this.own.filter((each) => each.subject === subject).entries())
      if ((index === 0 || entry.isUnordered) && !sending.ids.has(entry.id)) this.#repeat(sending, entry);
  }

  /** Sends an entry until it is settled, or the session ends. @param {Sending} sending @param {Entry} entry */
  async #repeat({ session, ids, searches }, entry) {
    const { id, subject } = entry;
    ids.add(id);
    for (let failures = 0; session.isOpen && this.#entries.has(id);) {
      try {
        if (!entry.resolve && !this.#store.get(nameOf(entry))) {
          this.#settle(entry, 0);  // the tab that wrote it has settled it
        } else if (Math.abs(Date.now() - entry.checked) <= this.#windowMs / 2) {
          this.#settle(entry, await this.#publish(session, entry));
        } else if (searches.has(subject)) {
          await searches.get(subject);
        } else {
          const others = this.own.filter((each) => each.subject === subject && each !== entry);
          const search = this.#search(session, [entry, ...others]).finally(() => searches.delete(subject));
          searches.set(subject, search.catch(() => {}));  // its error is that of this entry
          await search;
        }
      } catch (error) {
        if (!session.isOpen || !this.#entries.has(id)) break;
        const isFinal = error instanceof PermissionViolationError || error instanceof InvalidArgumentError ||
          (codeOf(error) === 400 && !textOf(error).startsWith("wrong last sequence"));
        if (isFinal) {
          this.#settle(entry, new SendError(textOf(error), waitingOf(entry)));
        } else {
          entry.error = textOf(error);
          this.#page.changed();
          await session.sleep(backoffMs(failures++));
        }
      }
    }
    ids.delete(id);
    queueMicrotask(() => this.#send(subject));
  }

  /** @param {Session} session @param {Entry} entry @param {Record<string, string>} more @returns {Promise<number>} */
  async #publish(session, { subject, text, data, id }, more = {}) {
    const { seq } = await session.request(subject, data ?? text, { "Nats-Msg-Id": id, ...more }, kSendMs);
    if (!(seq > 0)) throw new Error("The answer is not that of a stream.");
    return seq;
  }

  /**
   * Looks for the entries of one subject in its history, because the stream may have forgotten their ids. That includes entries
   * which this tab has never sent, for another tab may have.
   * @param {Session} session @param {Entry[]} entries
   */
  async #search(session, entries) {
    const [first] = entries, began = Date.now(), since = Math.min(...entries.map((entry) => entry.since));
    // A front's copy may lack the newest messages. The stream itself names its last one when it refuses a wrong expectation.
    let last;
    try {
      return this.#settle(first, await this.#publish(session, first, { "Nats-Expected-Last-Subject-Sequence": String(kEnd) }));
    } catch (error) {
      last = Number(/^wrong last sequence: (\d+)/.exec(textOf(error))?.[1] ?? NaN);
      if (Number.isNaN(last)) throw error;
    }
    let newestTime = since;
    for (let before = last + 1, failures = 0; before > 1;) {
      try {
        const { messages, more } = await session.before(first.subject, before, before > last ? 50 : kMaxCount);
        if (before > last && messages.at(-1)?.seq !== last) throw new Error("The server's copy of the history is behind.");
        for (const message of messages) {
          this.saw(message);
          newestTime = Math.max(newestTime, message.time.getTime() - kClockMarginMs);
        }
        before = more && Number(messages[0]?.time) >= since ? messages[0].seq : 0;
        failures = 0;
      } catch (error) {
        if (lacksHistory(error)) break;
        if (!session.isOpen || failures > 5) throw error;
        await sleep(backoffMs(failures++));
      }
    }
    for (const entry of entries) Object.assign(entry, { checked: began, since: Math.max(entry.since, newestTime) });
  }
}

export class Pipit {
  #options;
  #outbox;
  /** @type {Account | undefined} */ #account;
  /** @type {Connection | undefined} */ #connection;
  /** @type {Session | undefined} */ #session;
  /** @type {string | undefined} */ #owner;  // the identity of the connection
  #sentToken = "";  // in the latest attempt to connect
  /** @type {State} */ #state = { name: "signed out" };
  #stateText = "";
  /** @type {Set<Reader>} */ #readers = new Set();
  /** @type {{ resolve(nats: NatsConnection): void, reject(error: Error): void }[]} */ #awaiting = [];
  #closing = new AbortController();
  #isWaitingChanged = false;
  /** @type {{ own: Waiting[], given: Waiting[] } | undefined} */ #waiting;  // until the next change
  /** @type {Set<{ listener(): unknown }>} */ #watchers = new Set();

  /** @param {Options} options */
  constructor(options = {}) {
    this.#options = options;
    const store = new Store(options, this.#report);
    this.#outbox = new Outbox(store, options.duplicateWindowMs ?? 120_000, { changed: () => this.#waitingChanged(), report: this.#report });
    const listening = { signal: this.#closing.signal };
    // The timers of a hidden tab or a sleeping device are late, so these events ask at once whether the line is alive.
    for (const type of ["online", "offline", "visibilitychange"]) globalThis.addEventListener?.(type, () => this.#connection?.probe(), listening);
    if (options.login === undefined) {
      this.#setOwner(options.nats?.user ?? "");
      return;
    }
    const account = this.#account = new Account(options.login, store, () => this.#setOwner(account.user?.id));
    globalThis.addEventListener?.("storage", (event) => { if (store.isChangedBy(event, "login")) account.load(); }, listening);
    // A page that the browser kept for its Back button has missed those events.
    globalThis.addEventListener?.("pageshow", ({ persisted }) => { if (persisted && options.storage !== null) account.load(); }, listening);
    account.load();
  }

  get state() { return this.#state; }
  get nats() { return this.#connection?.nats; }

  /** React needs the same array until something changes. A page that has sorted or shortened its array gets a new one. */
  get waiting() {
    const { own, given } = this.#waiting ?? { own: this.#outbox.own.map(waitingOf) };
    const isIntact = given?.length === own.length && own.every((each, index) => each === given[index]);
    return (this.#waiting = { own, given: isIntact ? given : [...own] }).given;
  }

  watch = (/** @type {() => unknown} */ listener) => {
    const watcher = { listener };
    this.#watchers.add(watcher);
    return () => { this.#watchers.delete(watcher); };
  };

  /** @param {unknown} [proof] */
  async signIn(proof) {
    this.#closing.signal.throwIfAborted();
    if (!this.#account) throw new TypeError("The option `login` is missing.");
    return this.#account.signIn(proof);
  }

  signOut() {
    if (!this.#closing.signal.aborted) this.#account?.signOut();
  }

  /** @returns {Promise<NatsConnection>} */
  async connected() {
    this.#closing.signal.throwIfAborted();
    return (this.#session && this.nats) ?? new Promise((resolve, reject) => { this.#awaiting.push({ resolve, reject }); });
  }

  /** @param {string} subject @param {FollowOptions} options @returns {Feed} */
  follow(subject, options) {
    const { last = 50 } = options;
    checkSubject(subject, true);
    checkCount(last);
    checkNatural(options.after, "`after`");
    checkNatural(options.skipAfter, "`skipAfter`");
    const history = new History(subject, { ...options, last }, { call: this.#call, report: this.#report, saw: (message) => this.#outbox.saw(message) });
    return { ...this.#add(history), get more() { return history.more; }, older: (count = 50) => history.older(count) };
  }

  /** @param {string} subject @param {string | Uint8Array} data @param {SendOptions} [options] */
  async send(subject, data, options) {
    checkSubject(subject, false);
    return this.#outbox.add(subject, payloadOf(data), options?.ordered === false, this.#serverTime());
  }

  /** @param {string} subject @param {string | Uint8Array} [data] @param {RequestOptions} [options] */
  async request(subject, data = "", { timeoutMs = kRequestMs, headers: fields } = {}) {
    checkSubject(subject, false);
    if (!(timeoutMs > 0 && timeoutMs <= kLongestTimerMs)) throw new RangeError(`\`timeoutMs\` is from 1 to ${kLongestTimerMs}`);
    this.#closing.signal.throwIfAborted();
    const payload = payloadOf(data), owner = this.#owner;
    if (owner === undefined) throw Object.assign(new Error("Nobody is signed in."), { code: 401 });
    if (!this.#session) await this.#until(() => this.#session !== undefined || this.#owner !== owner, timeoutMs);
    if (!this.#session || this.#owner !== owner) throw Object.assign(new Error("The page is offline."), { code: 503 });
    try {
      return messageOf(await this.#session.exchange(subject, payload, fields, timeoutMs));
    } catch (cause) {
      const code = cause instanceof InvalidArgumentError ? 400 : cause instanceof PermissionViolationError ? 403 :
        cause instanceof NoRespondersError ? 503 : 504;
      throw Object.assign(new Error(textOf(cause), { cause }), { code });
    }
  }

  /** @param {string} id */
  discard(id) { this.#outbox.discard(id); }

  /** @param {string} subject @param {(people: Person[], partial: boolean) => unknown} handler */
  presence(subject, handler) {
    /** @type {Map<string, Person>} */ const people = new Map();
    return this.#watchRoom("PRESENCE", subject, handler, { present: [] }, ({ present, joined = [], left = [] }) => {
      if (present) people.clear();
      for (const { id } of left) people.delete(id);
      for (const person of [...present ?? [], ...joined]) people.set(person.id, person);
      return [...people.values()];
    });
  }

  /** @param {string} subject @param {(count: number, partial: boolean) => unknown} handler */
  count(subject, handler) { return this.#watchRoom("COUNT", subject, handler, { count: 0 }, ({ count }) => count); }

  /** @param {string} subject @param {(message: Message) => unknown} handler */
  subscribe(subject, handler) {
    checkSubject(subject, true);
    return this.#listen(subject, (message) => this.#call(handler, messageOf(message)));
  }

  close() {
    const error = new Error("This Pipit is closed.");
    this.#closing.abort(error);
    for (const reader of this.#readers) reader.stop();
    this.#readers.clear();
    for (const { reject } of this.#awaiting.splice(0)) reject(error);
    this.#account?.close();
    this.#account = undefined;
    this.#setOwner(undefined);
  }

  /** @type {Call} */
  #call = (handler, ...values) => {
    if (!this.#closing.signal.aborted) (async () => handler?.(...values))().catch(this.#report);
  };

  /** Deferred, so that `onError` never runs in the middle of a change. */
  #report = (/** @type {unknown} */ error) => {
    const fallback = (/** @type {unknown} */ reported) => { (globalThis.reportError ?? console.error)(reported); };
    Promise.resolve(error).then(this.#options.onError ?? fallback).catch(fallback);
  };

  /** Unlike handlers, watchers also learn of close(). */
  #notify() {
    for (const watcher of [...this.#watchers]) if (this.#watchers.has(watcher)) (async () => watcher.listener())().catch(this.#report);
  }

  /** Resolves when a change makes the condition true, or the time is over. @param {() => boolean} condition @param {number} ms */
  #until(condition, ms) {
    return new Promise((resolve) => {
      const end = () => { clearTimeout(timer); stop(); resolve(undefined); };
      const timer = setTimeout(end, ms), stop = this.watch(() => condition() && end());
    });
  }

  #serverTime() { return Date.now() + (this.#account?.login?.clockMs ?? 0); }

  /** Each identity gets a connection of its own, so nothing of one login can be sent under another. @param {string | undefined} owner */
  #setOwner(owner) {
    const account = this.#account, isOther = owner !== this.#owner;
    if (isOther) {
      this.#connection?.close();
      this.#owner = owner;
      this.#session = this.#connection = undefined;
      this.#outbox.setOwner(owner);
    }
    if (isOther && owner !== undefined) {
      const token = () => this.#owner === owner ? this.#sentToken = account?.login?.token ?? "" : "";
      const credentials = account?.user && { inboxPrefix: inboxOf(account.user.claims.sub), authenticator: tokenAuthenticator(token) };
      this.#connection = new Connection({ servers: this.#options.servers ?? location.origin, ...credentials, ...this.#options.nats }, {
        changed: () => this.#update(), serverTime: () => this.#serverTime(), call: this.#call, report: this.#report,
        subjects: () => [...this.#readers, ...this.#outbox.own.filter(({ error }) => error)].flatMap(({ subject }) => subject ?? []),
        // A token that has been replaced ends in all tabs at once, and a session may be good for only one renewal.
        tokenRefused: () => { if (this.#sentToken === account?.login?.token) account.renew(); },
      });
    }
    this.#update();
    if (isOther) for (const reader of this.#readers) reader.reset?.();
  }

  #update() {
    // Other claims may mean other permissions. A new connection applies them to subscriptions that were refused, too.
    const token = this.#sentToken && this.#account?.login?.token;
    if (token && token !== this.#sentToken && this.#connection?.session) {
      if (grantOf(token) !== grantOf(this.#sentToken)) this.#connection.reconnect("The token has other claims.");
      else if (this.#connection.renew(token)) this.#sentToken = token;
    }
    /** @type {State} */ const state = { name: "signed out", ...this.#connection?.state, user: this.#account?.user };
    const text = JSON.stringify(state);
    if (text !== this.#stateText) {
      [this.#state, this.#stateText] = [state, text];
      queueMicrotask(() => {
        this.#call(this.#options.onState, state);
        this.#notify();
      });
    }
    const session = this.#connection?.session, nats = this.nats;
    if (session === this.#session) return;
    this.#session = session;
    if (session && nats) {
      for (const reader of this.#readers) reader.resume(session);
      this.#outbox.resume(session);
      for (const { resolve } of this.#awaiting.splice(0)) resolve(nats);
    } else {
      for (const reader of this.#readers) reader.suspend?.();
    }
  }

  #waitingChanged() {
    this.#waiting = undefined;
    if (this.#isWaitingChanged) return;
    this.#isWaitingChanged = true;
    queueMicrotask(() => {
      this.#isWaitingChanged = false;
      this.#call(this.#options.onWaiting, this.waiting);
      this.#notify();
    });
  }

  /** @param {Reader} reader @returns {Subscription} */
  #add(reader) {
    this.#closing.signal.throwIfAborted();
    this.#readers.add(reader);
    if (this.#session) reader.resume(this.#session);
    return { stop: () => { if (this.#readers.delete(reader)) reader.stop(); } };
  }

  /** @param {string} subject @param {(message: Msg) => void} receive @param {Pick<Reader, "suspend" | "reset">} more */
  #listen(subject, receive, more = {}) {
    let stop = () => {};
    return this.#add({ ...more, resume: (session) => { stop = session.subscribe(() => subject, receive, this.#report); }, stop: () => stop() });
  }

  /**
   * @template T
   * @param {string} kind @param {string} subject @param {(value: T, partial: boolean) => unknown} handler
   * @param {object} empty The message for an empty room. @param {(json: any) => T} apply
   */
  #watchRoom(kind, subject, handler, empty, apply) {
    checkSubject(subject, false);
    /** @type {T | undefined} */ let value;
    const receive = (/** @type {any} */ json) => this.#call(handler, value = apply(json), Boolean(json.partial));
    return this.#listen(`$PIPIT.${kind}.${subject}`, (message) => receive(message.json()), {
      suspend: () => { if (value !== undefined) this.#call(handler, value, true); },
      reset: () => { if (value !== undefined) receive({ ...empty, partial: true }); },
    });
  }
}
