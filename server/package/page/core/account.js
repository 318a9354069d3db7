// Account: gets, renews and stores the token.
/** @import { Login, Options, User } from "../types.js" */
/** @import { Store } from "./store.js" */
import { familyOf, LoginChannel } from "./login_channel.js";
import { decode, fromBase64 } from "./messages.js";
import { backoffMs, kLongestTimerMs, kMaxRetryMs, kRequestMs, sleep } from "./timing.js";

/** @typedef {Login & { renewAt: number, clockMs: number, family?: string, renewals?: number }} StoredLogin */

/** True for identical values, and for plain objects with identical fields. @param {any} a @param {any} b */
const isSameProof = (a, b) => a === b || ([a, b].every((proof) => proof?.constructor === Object) &&
                                          Object.keys({ ...a, ...b }).every((key) => a[key] === b[key]));

/** @param {string} token @returns {User} */
function userOf(token) {
  try {
    const claims = JSON.parse(decode(fromBase64(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))));
    if (typeof claims.sub === "string" && claims.iss && claims.exp > 0) return { id: `${claims.iss}#${claims.sub}`, claims };
  } catch { /* reported below */ }
  throw new TypeError("The login has no JWT with iss, sub and exp.");
}

/** The claims that can decide what a connection may do, as text. @param {string} token */
export const grantOf = (token) => JSON.stringify({ ...userOf(token).claims, iat: 0, nbf: 0, exp: 0, jti: 0 });

/** What the server makes of `_INBOX.{{claim(sub)}}`. @param {string} sub */
export function inboxOf(sub) {
  const escaped = () => sub.replace(/[/%]|:(?=\.)|=$/g, encodeURIComponent).replaceAll(".", "//");
  return `_INBOX.${sub.includes(".") ? escaped() : sub}`;
}

/** Whether another tab has ended the login deliberately, by signOut() or by clearing the storage. @param {StorageEvent} event */
export const isSignOut = ({ key, newValue }) => key === null || newValue === "null";

export class Account {
  /** @type {User | undefined} */ user;
  /** @type {StoredLogin | undefined} */ login;
  #service;
  #store;
  #changed;
  /** @type {LoginChannel | undefined} */ #channel;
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

  signOut() {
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
    const login = isCurrent() && !this.#isReplaced(old) ? await this.#ask({ session: old.session }).catch(() => old) : old;
    const renewed = login === old ? old : login && { ...login, session: login.session ?? old.session, family: familyOf(old), renewals: (old.renewals ?? 0) + 1 };
    if (renewed && renewed !== old) this.#channel?.announce(renewed);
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
    this.#channel?.setLogin(login);
    clearTimeout(this.#timer);
    // Tabs without locks rarely renew at the same time.
    if (login) this.#timer = setTimeout(() => this.renew(), Math.min(login.renewAt - Date.now(), kLongestTimerMs) * (1 - Math.random() / 10));
    this.#changed();
  }
}
