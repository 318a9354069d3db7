// Account: gets, renews and stores the token.
/** @import { Login, Options, User } from "../types.js" */
/** @import { Store } from "./store.js" */
/** @import { TokenTimes } from "./token.js" */
import { textOf } from "./errors.js";
import { familyOf, LoginChannel } from "./login_channel.js";
import { randomId } from "./messages.js";
import { backoffMs, kLongestTimerMs, kMaxRetryMs, kRequestMs, sleep } from "./timing.js";
import { claimError, timesOf, userOf } from "./token.js";

/** @typedef {Login & TokenTimes & { family?: string, renewals?: number }} StoredLogin */

/** True for identical values, and for plain objects with identical fields. @param {any} a @param {any} b */
const isSameProof = (a, b) => a === b || ([a, b].every((proof) => proof?.constructor === Object) &&
                                          Object.keys({ ...a, ...b }).every((key) => a[key] === b[key]));

/** Whether another tab has ended the login deliberately, by signOut() or by clearing the storage. @param {StorageEvent} event */
export const isSignOut = ({ key, newValue }) => key === null || newValue === "null";

export class Account {
  /** @type {User | undefined} */ user;
  /** @type {StoredLogin | undefined} */ login;
  #service;
  #store;
  #changed;
  #report;
  /** @type {Map<string, string>} */ #failures = new Map();  // the last reported message of each step that still fails
  /** @type {string | undefined} */ #untriedToken;  // this tab has fetched it, and the server has not accepted it yet
  /** @type {(() => void) | undefined} */ #releaseLock;  // of the last renewal
  /** @type {LoginChannel | undefined} */ #channel;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  /** @type {number | undefined} */ #renewing;  // `renewAt` of the login whose renewal is under way; it names a login in all tabs
  /** @type {{ proof: unknown, answer: Promise<Account["login"]> } | undefined} */ #signingIn;  // until the calling code has ended
  #signIns = 0;
  #isClosed = false;

  /** @param {NonNullable<Options["login"]>} service @param {Store} store @param {() => void} changed @param {(error: unknown) => void} report */
  constructor(service, store, changed, report) {
    this.#report = report;
    this.#service = service;
    this.#store = store;
    this.#changed = changed;
    if (store.exists && !store.isShared && "BroadcastChannel" in globalThis) this.#channel = new LoginChannel((login) => this.#keep(login));
  }

  load() {
    try {
      this.#use(this.#store.get("login") ?? undefined);
      if (this.login) this.#channel?.ask();
    } catch {
      this.#forget();  // the value is damaged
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

  /** Until load(). A browser evicts a page from its back/forward cache if the page gets a broadcast or holds a lock. */
  suspend() {
    this.#channel?.setLogin(undefined);
    this.#releaseLock?.();
  }

  /**
   * For a page that will miss storage events. Returns a function that tells whether any page has since signed out or cleared the
   * storage: both remove a marker, which an expired login leaves.
   */
  watchSignOut() {
    const marker = this.#store.get("cached") ?? randomId();
    this.#store.set("cached", marker);
    return () => this.#store.get("cached") !== marker;
  }

  /** The server has accepted the token. */
  accepted() {
    this.#untriedToken = undefined;
    this.#failures.delete("connect");
  }

  /** The server has refused the token. Expiry, logouts and key rotation are routine, and are not reported. @param {string} text */
  refused(text) {
    const { token, expiresAt = 0 } = this.login ?? {}, isFresh = token === this.#untriedToken && Date.now() < expiresAt - kRequestMs;
    const reason = /: token: (.*)/.exec(text)?.[1] ?? (isFresh && text === "Authorization Violation" && "its log names the cause");
    if (reason) this.#reportOnce("connect", new Error(`The server refuses the login service's token: ${reason}`));
    this.renew();
  }

  signOut() {
    this.#store.set("cached", undefined);
    // For isSignOut() in other tabs. Unlike a further key, this value fits into a full storage, because it replaces the login.
    if (this.#store.isShared) this.#store.set("login", null);
    this.#forget();
  }

  #forget() {
    ++this.#signIns;
    this.#signingIn = undefined;
    this.#keep(undefined);
  }

  /** A session may be good for only one renewal, so one tab asks, and the others get its answer from the storage or the channel. */
  async renew() {
    const old = this.login;
    if (!old || this.#renewing === old.renewAt) return;
    this.#renewing = old.renewAt;
    clearTimeout(this.#timer);
    const isCurrent = () => this.login?.renewAt === old.renewAt;
    await this.#channel?.settle();
    const release = await this.#store.lock(`renewal ${old.renewAt}`);
    const login = isCurrent() && !this.#isReplaced(old) ? await this.#askToRenew(old) : old;
    const renewed = login === old ? old : login && { ...login, session: login.session ?? old.session, family: familyOf(old), renewals: (old.renewals ?? 0) + 1 };
    if (renewed && renewed !== old) this.#channel?.announce(renewed);
    this.#releaseLock = release;
    // The answer must reach the next holder of the lock before the lock does.
    if (release) setTimeout(release, login !== old && (this.#store.isShared || renewed) ? kRequestMs : 0);
    else if (!login && (this.#store.isShared || this.#channel?.hasPeers)) await sleep(kMaxRetryMs);  // another tab may be about to get its answer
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
    this.#channel?.setLogin(undefined);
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

  /** The SDK retries, so it reports a failure only when its cause changes. @param {string} step @param {Error} error */
  #reportOnce(step, error) {
    if (this.#isClosed || this.#failures.get(step) === error.message) return;
    this.#failures.set(step, error.message);
    this.#report(error);
  }

  /** Resolves with `old` after a failure. @param {StoredLogin} old */
  async #askToRenew(old) {
    try {
      return await this.#ask({ session: old.session }, old);
    } catch (cause) {
      // Without a network, the login service is not at fault.
      if (globalThis.navigator?.onLine !== false) this.#reportOnce("ask", new Error(`The login cannot be renewed: ${textOf(cause)}`, { cause }));
      return old;
    }
  }

  /** @param {unknown} proof @param {StoredLogin} [old] @returns {Promise<Account["login"]>} */
  async #ask(proof, old) {
    const answer = typeof this.#service === "string" ? await this.#post(this.#service, proof) : await this.#service(proof);
    if (!answer) return undefined;
    const { token, session } = answer, { iat = 0 } = userOf(token).claims;
    if (typeof iat !== "number") this.#reportOnce("iat", claimError("iat", iat, "number"));  // the server accepts such a token
    this.#failures.delete("ask");
    this.#untriedToken = token;
    return { token, session, ...timesOf(token, old) };
  }

  /** @param {string} url @param {unknown} proof @returns {Promise<Login | null>} */
  async #post(url, proof) {
    const fail = (/** @type {string} */ what) => (/** @type {Error} */ cause) => {
      if (cause.name === "TimeoutError") throw new DOMException("The login service did not answer in time.", cause.name);
      throw new TypeError(`The login service ${what}.`, { cause });
    };
    const answer = await fetch(url, { method: "POST", body: JSON.stringify(proof ?? {}), signal: AbortSignal.timeout(kRequestMs) })
      .catch(fail("is unreachable, or its CORS headers do not allow this page"));
    if (answer.status === 401 || answer.status === 403) return null;
    if (!answer.ok) throw new Error(`The login service answered with ${answer.status}.`);
    return answer.json().catch(fail("did not answer with JSON"));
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
    this.#channel?.setLogin(login);
    clearTimeout(this.#timer);
    // Tabs without locks rarely renew at the same time.
    if (login) this.#timer = setTimeout(() => this.renew(), Math.min(login.renewAt - Date.now(), kLongestTimerMs) * (1 - Math.random() / 10));
    this.#changed();
  }
}
