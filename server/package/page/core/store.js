// Store: JSON values in the page's storage. A storage that is blocked or full is reported, and the page goes on without it.
/** @import { Options } from "../types.js" */
import { kRequestMs } from "./timing.js";

export class Store {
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

  get exists() { return Boolean(this.#storage); }

  /** @param {string} name */
  has(name) { return Boolean(this.#attempt(() => this.#storage?.getItem(this.#prefix + name))); }

  /** @param {string} name */
  get(name) { return this.#attempt(() => JSON.parse(this.#storage?.getItem(this.#prefix + name) ?? "null")); }

  /** The values whose names begin with `start`. @param {string} start */
  list(start) {
    const keys = Array.from({ length: this.#storage?.length ?? 0 }, (_, index) => this.#storage?.key(index) ?? "");
    return keys.filter((key) => key.startsWith(this.#prefix + start)).flatMap((key) => this.get(key.slice(this.#prefix.length)) ?? []);
  }

  /**
   * Returns whether the value is kept. One that does not fit removes the old one, which may be another user's login.
   * @param {string} name @param {unknown} value
   */
  set(name, value) {
    const key = this.#prefix + name;
    const isKept = value !== undefined && this.#attempt(() => { this.#storage?.setItem(key, JSON.stringify(value)); return true; });
    if (!isKept) this.#attempt(() => this.#storage?.removeItem(key));
    return Boolean(isKept);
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
