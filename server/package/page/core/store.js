// Store: JSON values in the page's storage. A storage that is blocked or full is reported, and the page goes on without it.
/** @import { Options } from "../types.js" */
import { textOf } from "./errors.js";
import { SharedStore } from "./shared_store.js";
import { kRequestMs } from "./timing.js";

/** @typedef {Pick<SharedStore, "discard" | "discardedAt" | "exists" | "has" | "isRemoved" | "list" | "set">} UnsentStore */

/** Other runtimes may define the storages too, but one for all users of a process. */
const isBrowser = () => Boolean(globalThis.document);

/**
 * Opens the stores of a Pipit, as types.d.ts describes under `storage`.
 * @param {Options} options @param {string[]} servers @param {(error: unknown) => void} report
 * @returns {{ unsent: UnsentStore, logins: Store }}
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
  if (login && own.isShared) return { unsent: new SharedStore(own, open(undefined)), logins };
  if (!login || storage !== undefined || !isBrowser()) return { unsent: own, logins };
  const reportLoss = (/** @type {unknown} */ cause) => {
    report(new Error(`localStorage is full or blocked, so unsent data is lost when this tab closes: ${textOf(cause)}`, { cause }));
  };
  const local = () => {
    if (!globalThis.localStorage) throw new Error("the browser has disabled it");
    return localStorage;
  };
  // The applications of one origin share localStorage, and must not send each other's data.
  return { unsent: new SharedStore(new Store(local, `${name}@${[...servers].sort().join()}`, reportLoss), own), logins };
}

export class Store {
  /** @type {Options["storage"]} */ #storage;
  #prefix;
  #report;

  /** @param {() => Options["storage"]} open @param {string} name Begins each key. @param {(error: unknown) => void} report */
  constructor(open, name, report) {
    this.#prefix = `${name} `;
    this.#report = report;
    this.#storage = this.#attempt(open);
  }

  get exists() { return Boolean(this.#storage); }
  get name() { return this.#prefix.slice(0, -1); }

  get names() {
    const keys = Array.from({ length: this.#storage?.length ?? 0 }, (_, index) => this.#storage?.key(index) ?? "");
    return keys.filter((key) => key.startsWith(this.#prefix)).map((key) => key.slice(this.#prefix.length));
  }

  /** The value as JSON. @param {string} name */
  text(name) { return this.#attempt(() => this.#storage?.getItem(this.#prefix + name)); }

  /** @param {string} name */
  has(name) { return Boolean(this.text(name)); }

  /** As in SharedStore. @param {string} name */
  isRemoved(name) { return !this.has(name); }

  /** Unlike SharedStore, it keeps no record for other tabs. @param {string} name */
  discard(name) { this.set(name, undefined); }

  discardedAt() { return 0; }

  /** @param {string} name @returns {any} */
  get(name) { return this.#attempt(() => JSON.parse(this.text(name) ?? "null")) ?? undefined; }

  /** The values whose names begin with `start`. @param {string} start @returns {any[]} */
  list(start) { return this.names.filter((name) => name.startsWith(start)).flatMap((name) => this.get(name) ?? []); }

  /**
   * Returns whether the value is kept. One that does not fit removes the old one, which may be another user's login.
   * @param {string} name @param {unknown} value
   */
  set(name, value) {
    if (value !== undefined && this.replace(name, value)) return true;
    this.#attempt(() => this.#storage?.removeItem(this.#prefix + name));
    return false;
  }

  /** Like set(), but a value that does not fit leaves the old one. @param {string} name @param {unknown} value */
  replace(name, value) {
    const storage = this.#storage;
    return Boolean(storage && this.#attempt(() => { storage.setItem(this.#prefix + name, JSON.stringify(value)); return true; }));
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

  /** The name of the value that another tab has changed, if it is in this store. @param {StorageEvent} event */
  nameIn({ storageArea, key }) { return storageArea === this.#storage && key?.startsWith(this.#prefix) ? key.slice(this.#prefix.length) : undefined; }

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
