// Store: JSON values in the page's storage. A storage that is blocked or full is reported, and the page goes on without it.
/** @import { Options } from "../types.js" */
import { textOf } from "./errors.js";
import { kRequestMs } from "./timing.js";

/** Other runtimes may define the storages too, but one for all users of a process. */
const isBrowser = () => Boolean(globalThis.document);

/**
 * Opens the stores of a Pipit, as types.d.ts describes under `storage`.
 * @param {Options} options @param {string[]} servers @param {(error: unknown) => void} report
 */
export function openStores({ storage, loginStorage, storageKey, login, nats }, servers, report) {
  const name = storageKey ?? "pipit";
  // With a cookie or a token that the module does not know, the next user would send the waiting messages.
  const knowsUser = Boolean(login ?? nats?.user ?? storageKey);
  const open = (/** @type {Options["storage"]} */ given) => new Store(() => {
    if (!knowsUser) return undefined;
    return given === undefined && isBrowser() ? globalThis.sessionStorage : given;
  }, name, report);
  const own = open(storage), logins = loginStorage === undefined ? own : open(loginStorage);
  if (!login || storage !== undefined || !isBrowser()) return { unsent: own, logins };
  const reportLoss = (/** @type {unknown} */ cause) => {
    report(new Error(`localStorage is full or blocked, so unsent data is lost when this tab closes: ${textOf(cause)}`, { cause }));
  };
  const local = () => {
    if (!globalThis.localStorage) throw new Error("the browser has disabled it");
    return localStorage;
  };
  // The applications of one origin share localStorage, and must not send each other's data.
  return { unsent: new Store(local, `${name}@${[...servers].sort().join()}`, reportLoss, own), logins };
}

export class Store {
  /** @type {Options["storage"]} */ #storage;
  #prefix;
  #report;
  #fallback;

  /**
   * @param {() => Options["storage"]} open @param {string} name Begins each key. @param {(error: unknown) => void} report
   * @param {Store} [fallback] Gets the values that the storage refuses. Reads include it.
   */
  constructor(open, name, report, fallback) {
    this.#prefix = `${name} `;
    this.#report = report;
    this.#fallback = fallback;
    this.#storage = this.#attempt(open);
  }

  /** @returns {boolean} */
  get exists() { return Boolean(this.#storage ?? this.#fallback?.exists); }

  /** @param {string} name @returns {boolean} */
  has(name) { return Boolean(this.#attempt(() => this.#storage?.getItem(this.#prefix + name)) || this.#fallback?.has(name)); }

  /** @param {string} name @returns {any} */
  get(name) { return this.#attempt(() => JSON.parse(this.#storage?.getItem(this.#prefix + name) ?? "null")) ?? this.#fallback?.get(name); }

  /** The values whose names begin with `start`. @param {string} start @returns {any[]} */
  list(start) {
    const keys = Array.from({ length: this.#storage?.length ?? 0 }, (_, index) => this.#storage?.key(index) ?? "");
    const values = keys.filter((key) => key.startsWith(this.#prefix + start)).flatMap((key) => this.get(key.slice(this.#prefix.length)) ?? []);
    return [...values, ...this.#fallback?.list(start) ?? []];
  }

  /**
   * Returns whether the value is kept. One that does not fit removes the old one, which may be another user's login.
   * @param {string} name @param {unknown} value
   * @param {string} [previous] The name of a value that must be sent first. If only this tab has it, no other tab gets the new one.
   * @returns {boolean}
   */
  set(name, value, previous) {
    const key = this.#prefix + name, storage = this.#storage, staysInTab = previous !== undefined && this.#fallback?.has(previous);
    const isKept = value !== undefined && !staysInTab && storage && this.#attempt(() => { storage.setItem(key, JSON.stringify(value)); return true; });
    if (isKept) return true;
    this.#attempt(() => storage?.removeItem(key));
    return Boolean(this.#fallback?.set(name, value));
  }

  /** Whether other tabs use the storage. Their changes arrive here with a delay. */
  get isShared() {
    try {
      return isBrowser() && Boolean(this.#storage) && this.#storage === globalThis.localStorage;
    } catch {
      return false;  // a blocked localStorage is not this storage
    }
  }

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
