// The module for web pages. types.d.ts says what it promises.
//
//   Account     gets, renews and stores the token
//   Connection  keeps one identity connected. Each time online is a Session, to which all requests and subscriptions belong
//   History     a feed: its position in the stream
//   Outbox      the messages that wait
//   Pipit       joins them
/** @import { Msg, NatsConnection, WsConnectionOptions } from "@nats-io/nats-core" */
/** @import { Feed, FollowOptions, Login, Message, Options, Person, State } from "./types.js" */
/** @import { StoredMessage, Subscription, User, Waiting } from "./types.js" */
import { headers, InvalidArgumentError, NoRespondersError, PermissionViolationError, tokenAuthenticator, wsconnect } from "@nats-io/nats-core";

const kPingAfterMs = 10_000, kPongWithinMs = 15_000, kRequestMs = 10_000, kSendMs = 5000, kMaxRetryMs = 5000, kBannedRetryMs = 10_000;
const kMaxWaiting = 1000, kMaxWaitingCharacters = 1_000_000;
const kMaxCount = 1000;  // of $PIPIT.BEFORE
const kHistoryRequests = 8;  // at a time; the server refuses more than 16
const kClockMarginMs = 60_000;  // between the login service and the stream's server
const kEnd = Number.MAX_SAFE_INTEGER;  // a sequence that no stream reaches

/**
 * @typedef {<A extends unknown[]>(handler: ((...values: A) => unknown) | undefined, ...values: A) => void} Call Calls the page.
 * @typedef {{ resume(session: Session): void, suspend?(): void, reset?(): void, stop(): void }} Reader
 * @typedef {{ stream: string, messages: StoredMessage[], more: boolean }} Batch
 */

const sleep = (/** @type {number} */ ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
const backoffMs = (/** @type {number} */ failures) => Math.min(250 * 2 ** failures, kMaxRetryMs) * (0.5 + Math.random() / 2);
const fromBase64 = (/** @type {string} */ text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
const decode = (/** @type {Uint8Array} */ bytes) => new TextDecoder().decode(bytes);
const textOf = (/** @type {unknown} */ error) => error instanceof Error ? error.message : String(error);
const causeOf = (/** @type {any} */ error) => error?.cause;
const codeOf = (/** @type {any} */ error) => Number(error?.code);

/** @param {string} subject @param {boolean} mayHaveWildcards */
function checkSubject(subject, mayHaveWildcards) {
  if (typeof subject !== "string" || !/^[^\s.]+(\.[^\s.]+)*$/.test(subject)) throw new TypeError(`"${subject}" is no subject`);
  if (!mayHaveWildcards && /(^|\.)[*>](\.|$)/.test(subject)) throw new TypeError(`"${subject}" must not have wildcards`);
}

/** @param {number} count */
function checkCount(count) {
  if (!Number.isInteger(count) || count < 1 || count > kMaxCount) throw new RangeError(`a count is from 1 to ${kMaxCount}`);
}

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
  /** @type {object | undefined} */ #renewing;  // the login whose renewal is under way
  #signIns = 0;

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

  /** @param {unknown} proof */
  async signIn(proof) {
    const number = ++this.#signIns;
    const login = await this.#ask(proof);
    if (number !== this.#signIns) throw new Error("The sign-in was cancelled.");
    if (!login) throw Object.assign(new Error("The sign-in was refused."), { code: 401 });
    this.#keep(login);
    return userOf(login.token);
  }

  signOut() {
    ++this.#signIns;
    this.#keep(undefined);
  }

  async renew() {
    const old = this.login;
    if (!old || this.#renewing === old) return;
    this.#renewing = old;
    clearTimeout(this.#timer);
    const login = await this.#ask({ session: old.session }).catch(() => old);
    if (this.login !== old) return;
    this.#renewing = undefined;
    if (login === old) this.#timer = setTimeout(() => this.renew(), backoffMs(Infinity));
    else if (!login && (this.#store.get("login")?.renewAt ?? 0) > old.renewAt) this.load();  // another tab has used up the session
    else this.#keep(login && { ...login, session: login.session ?? old.session });
  }

  close() {
    ++this.#signIns;
    this.login = undefined;
    clearTimeout(this.#timer);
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
    // Tabs that share the login renew at different times, so the first does it for all.
    if (login) this.#timer = setTimeout(() => this.renew(), Math.min(login.renewAt - Date.now(), 2 ** 31 - 1) * (1 - Math.random() / 10));
    this.#changed();
  }
}

/** From a connect to the next disconnect. Nothing of it is repeated or answered on a later connection. */
class Session {
  isOpen = true;
  #nats;
  /** @type {Set<() => void>} */ #onEnd = new Set();
  /** @type {Promise<unknown>[]} */ #historyTurns = Array(kHistoryRequests).fill(Promise.resolve());

  /** @param {NatsConnection} nats */
  constructor(nats) { this.#nats = nats; }

  end() {
    this.isOpen = false;
    for (const end of this.#onEnd) end();
  }

  /**
   * Returns the function that unsubscribes. `refused` is called once. A refusal for lack of a permission is final; after
   * others, which name a reason, the subscription is tried again.
   * @param {() => string} subject @param {(message: Msg) => void} receive @param {(error: Error) => void} refused
   */
  subscribe(subject, receive, refused) {
    /** @type {{ unsubscribe(): void } | undefined} */ let subscription;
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
    const stop = () => {
      this.#onEnd.delete(stop);
      clearTimeout(timer);
      subscription?.unsubscribe();
    };
    this.#onEnd.add(stop);
    start();
    return stop;
  }

  /**
   * Resolves with the JSON of the answer. Rejects with its error, which has a `code`, and at once when the session ends.
   * @param {string} subject @param {string} text @param {Record<string, string>} fields @returns {Promise<any>}
   */
  async request(subject, text = "", fields = {}, timeout = kRequestMs) {
    const list = headers();
    for (const [name, value] of Object.entries(fields)) list.set(name, value);
    /** @type {Msg} */ const reply = await new Promise((resolve, reject) => {
      const lost = () => reject(new Error("The page is offline."));
      if (!this.isOpen) return lost();
      this.#onEnd.add(lost);
      this.#nats.request(subject, text, { headers: list, timeout }).then(resolve, reject).finally(() => this.#onEnd.delete(lost));
    });
    /** @type {any} */ const answer = reply.json();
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

  /**
   * @param {NonNullable<Options["nats"]>} options
   * @param {{ changed(): void, tokenRefused(): void, call: Call, report(error: unknown): void, serverTime(): number }} owner
   */
  constructor(options, owner) {
    this.#owner = owner;
    this.#run({
      timeout: kRequestMs, ...options, reconnect: true, maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, waitOnFirstConnect: false,
      reconnectDelayHandler: () => this.#delayMs(), wsFactory: async (url) => this.#open(url),
    });
  }

  close() {
    this.#isClosed = true;
    this.session?.end();
    this.nats?.close();
  }

  reconnect() {
    this.#refusal = "The token has other claims.";
    this.nats?.reconnect().catch(() => {});
  }

  /** Repeats the first connect, because the client's own repetition cannot be stopped and hides refusals. @param {WsConnectionOptions} options */
  async #run(options) {
    for (; !this.#isClosed; await sleep(this.#delayMs())) {
      try {
        this.nats = await wsconnect(options);
        if (this.#isClosed) return this.nats.close();
        this.nats.setServers([options.servers ?? []].flat());  // the client has dropped those that failed before its first connect
        this.#guard(this.nats);
        const statuses = this.nats.status();
        this.#connected(this.nats);
        for await (const status of statuses) {
          if (status.type === "error") this.#refused(status.error);
          else if (status.type === "disconnect") this.#lost();
          else if (status.type === "reconnect") this.#connected(this.nats);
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

  /** The client reports one reconnect for each attempt that it took. @param {NatsConnection} nats */
  #connected(nats) {
    if (this.session || this.#isClosed) return;
    this.session = new Session(nats);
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
   * @param {string} url
   */
  #open(url) {
    let socket;
    try {
      socket = new WebSocket(url);
    } catch (error) {
      this.#owner.report(error);  // such as ws:// in an https:// page; no later attempt would do better
      this.#lost();
      throw error;
    }
    /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
    let isProbing = false, isOver = false;
    const wait = (/** @type {() => void} */ then, /** @type {number} */ ms) => {
      clearTimeout(timer);
      if (!isOver) timer = setTimeout(then, ms);
    };
    const probe = () => {
      if (isProbing || !this.session) return;
      isProbing = true;
      this.nats?.flush().catch(() => {});
      wait(() => socket.close(), kPongWithinMs);
    };
    const over = () => { isOver = true; clearTimeout(timer); };
    socket.addEventListener("message", () => { isProbing = false; wait(probe, kPingAfterMs); });
    socket.addEventListener("close", over);
    socket.addEventListener("error", over);
    const close = socket.close.bind(socket);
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
  #subject;
  #options;
  #page;
  /** @type {Session | undefined} */ #session;
  /** @type {{ stream: string, oldest: number, newest: number, time: number } | undefined} */ #position;  // 0 in an empty room
  /** @type {(() => void) | undefined} */ #unsubscribe;
  #turn = 0;  // changes when answers that are under way no longer count

  /**
   * @param {string} subject @param {FollowOptions & { last: number }} options
   * @param {{ call: Call, report(error: unknown): void, saw(message: StoredMessage): void }} page
   */
  constructor(subject, options, page) {
    this.#subject = subject;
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
    const turn = ++this.#turn, known = this.#position;
    const batch = await session.before(this.#subject, known ? known.newest + 1 : kEnd, known ? 1 : this.#options.last).catch(() => null);
    const isCurrent = () => turn === this.#turn && session.isOpen;
    if (!isCurrent()) return;
    if (batch && known) {
      // A stream that was restored from a copy of its files gives old sequences to new messages.
      if (batch.stream !== known.stream || Number(batch.messages[0]?.time) > known.time) return this.#restart();
    } else if (batch) {
      this.#position = { stream: batch.stream, oldest: 0, newest: 0, time: 0 };
      this.more = batch.more;
      for (const message of batch.messages) if (turn === this.#turn) this.#deliver(this.#position, message);
      if (turn === this.#turn) this.#page.call(this.#options.onLoaded);
    }
    if (isCurrent()) this.#subscribe(session);
  }

  reset() {
    const hadPosition = this.#position !== undefined;
    this.#forget();
    if (hadPosition) this.#page.call(this.#options.onReset);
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
    const batch = await session.before(this.#subject, oldest, count);
    if (position !== this.#position || position.oldest !== oldest || batch.stream !== position.stream) return [];
    position.oldest = batch.messages[0]?.seq ?? oldest;
    this.more = batch.more;
    return batch.messages;
  }

  #forget() {
    ++this.#turn;
    this.#unsubscribe?.();
    this.#position = this.#unsubscribe = undefined;
    this.more = false;
  }

  #restart() {
    this.reset();
    if (this.#session?.isOpen) this.resume(this.#session);
  }

  /** @param {Session} session */
  #subscribe(session) {
    const from = () => this.#position ? `AFTER.${this.#position.newest}` : `LAST.${this.#options.last}`;
    this.#unsubscribe?.();
    this.#unsubscribe = session.subscribe(() => `$PIPIT.${from()}.${this.#subject}`, (message) => this.#receive(session, message), this.#page.report);
  }

  /** @param {Session} session @param {Msg} raw */
  #receive(session, raw) {
    const message = messageOf(raw), header = (/** @type {string} */ name) => message.headers.get(name);
    const seq = Number(header("Nats-Sequence")), previous = Number(header("Nats-Last-Sequence")), stream = header("Pipit-Stream");
    const known = this.#position, turn = this.#turn;
    if (known) {
      if (stream !== known.stream || header("Pipit-Gap") === "reset") return this.#restart();
      if (seq <= known.newest) return;
      if (previous > known.newest) return this.#subscribe(session);  // the server has dropped messages for a slow page
    }
    const position = this.#position ??= { stream, oldest: 0, newest: 0, time: 0 };
    if (!known) this.more = previous > 0;
    // While the stream still has the previous message of the feed, no later one has expired.
    const gap = header("Pipit-Gap") === "removed" && previous < position.newest;
    this.#deliver(position, { ...message, seq, time: new Date(header("Nats-Time-Stamp")), gap });
    if (!known && turn === this.#turn) this.#page.call(this.#options.onLoaded);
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
 * @property {number} time When it was written, by the page's clock. It differs from those of this tab's other entries.
 * @property {number} checked It was not stored before this time of the page's clock.
 * @property {number} since It was not stored before this time of the server's clock.
 * @property {string} [error]
 * @property {(seq: number) => void} [resolve]
 * @property {(error: SendError) => void} [reject]
 */

/** @param {Pick<Entry, "id" | "subject" | "text" | "time" | "error">} entry @returns {Waiting} */
const waitingOf = ({ id, subject, text, time, error }) => ({ id, subject, text, time: new Date(time), error });

/** Each entry has a key of its own in the storage, so tabs do not overwrite each other. Two may send the same entry. */
class Outbox {
  /** @type {Map<string, Entry>} */ #entries = new Map();  // of all logins, by their ids
  /** @type {string | undefined} */ #owner;
  /** @type {{ session: Session, subjects: Set<string> } | undefined} */ #sending;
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
    /** @type {Entry[]} */ const stored = this.#store.list("waiting ").filter(({ owner }) => owner === this.#owner);
    for (const entry of stored.sort((a, b) => a.time - b.time)) {
      if (!this.#entries.has(entry.id)) this.#entries.set(entry.id, entry);
      this.#lastTime = Math.max(this.#lastTime, entry.time);
    }
    this.#page.changed();
  }

  /** @param {Session} session One of the owner. */
  resume(session) {
    this.#load();  // another tab may have been closed while offline
    this.#sending = { session, subjects: new Set() };
    for (const { subject } of this.own) this.#send(subject);
  }

  /** @param {string} subject @param {string} text @param {number} serverTime @returns {Promise<number>} */
  add(subject, text, serverTime) {
    const id = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
    const checked = Date.now(), time = this.#lastTime = Math.max(checked, this.#lastTime + 1), owner = this.#owner, own = this.own;
    const unsent = waitingOf({ id, subject, text, time });
    if (owner === undefined) throw new SendError("Nobody is signed in.", unsent);
    if (own.length >= kMaxWaiting || own.reduce((sum, entry) => sum + entry.text.length, text.length) > kMaxWaitingCharacters)
      throw new SendError("Too much is waiting to be sent.", unsent);
    const entry = { id, owner, subject, text, time, checked, since: serverTime - kClockMarginMs };
    this.#store.set(`waiting ${id}`, entry);
    return new Promise((resolve, reject) => {
      this.#entries.set(id, { ...entry, resolve, reject });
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
    this.#store.set(`waiting ${entry.id}`, undefined);
    this.#page.changed();
    if (typeof outcome === "number") entry.resolve?.(outcome);
    else (entry.reject ?? this.#page.report)(outcome);
  }

  /** Sends the entries of a subject one by one, so that none overtakes another. @param {string} subject */
  async #send(subject) {
    if (!this.#sending || this.#sending.subjects.has(subject)) return;
    const { session, subjects } = this.#sending;
    subjects.add(subject);
    for (let failures = 0; session.isOpen;) {
      const entries = this.own.filter((each) => each.subject === subject), [entry] = entries;
      if (!entry) break;
      try {
        if (!entry.resolve && !this.#store.get(`waiting ${entry.id}`)) this.#settle(entry, 0);  // the tab that wrote it has settled it
        else if (Math.abs(Date.now() - entry.checked) > this.#windowMs / 2) await this.#search(session, entries);
        else this.#settle(entry, await this.#publish(session, entry));
        failures = 0;
      } catch (error) {
        if (!session.isOpen) break;
        if (!this.#entries.has(entry.id)) continue;
        const isFinal = causeOf(error) instanceof PermissionViolationError || error instanceof InvalidArgumentError ||
          (codeOf(error) === 400 && !textOf(error).startsWith("wrong last sequence"));
        if (isFinal) {
          this.#settle(entry, new SendError(textOf(error), waitingOf(entry)));
        } else {
          entry.error = textOf(error);
          this.#page.changed();
          await sleep(backoffMs(failures++));
        }
      }
    }
    subjects.delete(subject);
  }

  /** @param {Session} session @param {Entry} entry @param {Record<string, string>} more @returns {Promise<number>} */
  async #publish(session, { subject, text, id }, more = {}) {
    const { seq } = await session.request(subject, text, { "Nats-Msg-Id": id, ...more }, kSendMs);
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
        const cause = causeOf(error);
        if (cause instanceof PermissionViolationError || cause instanceof NoRespondersError || codeOf(error) === 404) break;  // no history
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
  get waiting() { return this.#outbox.own.map(waitingOf); }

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
    const history = new History(subject, { ...options, last }, { call: this.#call, report: this.#report, saw: (message) => this.#outbox.saw(message) });
    return { ...this.#add(history), get more() { return history.more; }, older: (count = 50) => history.older(count) };
  }

  /** @param {string} subject @param {string} text */
  async send(subject, text) {
    checkSubject(subject, false);
    if (typeof text !== "string") throw new TypeError("A message is a string.");
    return this.#outbox.add(subject, text, this.#serverTime());
  }

  /** @param {string} id */
  discard(id) { this.#outbox.discard(id); }

  /** @param {string} subject @param {(people: Person[], partial: boolean) => unknown} handler */
  presence(subject, handler) {
    /** @type {Map<string, Person>} */ const people = new Map();
    return this.#watch("PRESENCE", subject, handler, { present: [] }, ({ present, joined = [], left = [] }) => {
      if (present) people.clear();
      for (const { id } of left) people.delete(id);
      for (const person of [...present ?? [], ...joined]) people.set(person.id, person);
      return [...people.values()];
    });
  }

  /** @param {string} subject @param {(count: number, partial: boolean) => unknown} handler */
  count(subject, handler) { return this.#watch("COUNT", subject, handler, { count: 0 }, ({ count }) => count); }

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
        // A token that has been replaced ends in all tabs at once, and a session may be good for only one renewal.
        tokenRefused: () => { if (this.#sentToken === account?.login?.token) account.renew(); },
      });
    }
    this.#update();
    if (isOther) for (const reader of this.#readers) reader.reset?.();
  }

  #update() {
    // A connection keeps the permissions of the token that it began with.
    const token = this.#sentToken && this.#account?.login?.token;
    if (token && this.#connection?.session && grantOf(token) !== grantOf(this.#sentToken)) this.#connection.reconnect();
    /** @type {State} */ const state = { name: "signed out", ...this.#connection?.state, user: this.#account?.user };
    const text = JSON.stringify(state);
    if (text !== this.#stateText) {
      [this.#state, this.#stateText] = [state, text];
      queueMicrotask(() => this.#call(this.#options.onState, state));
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
    if (this.#isWaitingChanged) return;
    this.#isWaitingChanged = true;
    queueMicrotask(() => {
      this.#isWaitingChanged = false;
      this.#call(this.#options.onWaiting, this.waiting);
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
  #watch(kind, subject, handler, empty, apply) {
    checkSubject(subject, false);
    /** @type {T | undefined} */ let value;
    const receive = (/** @type {any} */ json) => this.#call(handler, value = apply(json), Boolean(json.partial));
    return this.#listen(`$PIPIT.${kind}.${subject}`, (message) => receive(message.json()), {
      suspend: () => { if (value !== undefined) this.#call(handler, value, true); },
      reset: () => { if (value !== undefined) receive({ ...empty, partial: true }); },
    });
  }
}
