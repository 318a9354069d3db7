// SharedStore: unsent data in localStorage, where it outlasts its tab. What localStorage refuses, and the data of a user who has
// signed out, is in the tab's sessionStorage.
//
// A tab takes a value that has left localStorage for sent or discarded. So a sign-out leaves a stub in place of each value that it
// moves. The stub names neither the user nor the subject, and it tells the tab that wrote the value to store it again.
//
// The writer and a tab that has moved a value keep their copies when it leaves localStorage, because the page may have cleared the
// storage. So a discard leaves a record, with only its time, which these tabs check before they send a copy.
/** @import { Store } from "./store.js" */
import { randomId } from "./messages.js";

const kUnsent = /^(waiting|unsent|edits|draft|discard)\b/;  // the names of outbox.js, edit_queue.js, drafts.js and discard()
const kMessage = /^(waiting|unsent)\b/;
const kStubLifeMs = 7 * 24 * 3_600_000;

/**
 * @typedef {object} Value
 * @property {string} owner
 * @property {string} subject
 * @property {number} [time] Orders the values of a subject.
 * @property {string} [tab] The id of the tab that wrote it.
 * @property {string} [movedFrom] The name of the shared store to which it returns when its owner signs in.
 */

/** Earlier SDKs skip a value with this owner, too. */
const newStub = () => ({ owner: null, movedAt: Date.now() });
const isStub = (/** @type {string | null | undefined} */ text) => Boolean(text?.startsWith('{"owner":null,'));
/** @param {{ movedAt?: number, discardedAt?: number }} value */
const isExpired = ({ movedAt, discardedAt }) => Math.abs(Date.now() - Number(movedAt ?? discardedAt)) > kStubLifeMs;

/** @param {Iterable<[string, Value]>} entries */
const oldestFirst = (entries) => [...entries].sort(([, a], [, b]) => (a.time ?? 0) - (b.time ?? 0));

/** @param {Store} store @returns {[string, any][]} */
const entriesOf = (store) => store.names.filter((name) => kUnsent.test(name)).map((name) => [name, store.get(name) ?? {}]);

export class SharedStore {
  #shared;
  #tab;
  #tabId;  // in sessionStorage while the tab has unsent data, so that it still knows that data after a reload
  /** @type {Map<string, Value>} */ #written = new Map();  // by this tab, and not yet removed by it
  /** @type {string | undefined} */ #user;
  /** @type {Set<string>} */ #signedOut = new Set();

  /** @param {Store} shared @param {Store} tab */
  constructor(shared, tab) {
    this.#shared = shared;
    this.#tab = tab;
    this.#tabId = tab.get("tab") ?? randomId();
    for (const [name, value] of [...entriesOf(shared), ...this.#entriesOfTab]) {
      if (value.tab === this.#tabId) this.#written.set(name, value);
      else if (isExpired(value)) shared.set(name, undefined);
    }
  }

  get exists() { return this.#shared.exists || this.#tab.exists; }
  get #entriesOfTab() { return entriesOf(this.#tab).filter(([, value]) => !this.#isForeign(value)); }

  /** Applications with other servers have other shared stores, but the same store in the tab. @param {Value} value */
  #isForeign({ movedFrom }) { return movedFrom !== undefined && movedFrom !== this.#shared.name; }

  /** @param {string} name */
  has(name) {
    const text = this.#shared.text(name);
    return Boolean(text && !isStub(text)) || this.#tab.has(name);
  }

  /** Whether a tab has removed the value, and not just moved it. @param {string} name */
  isRemoved(name) { return this.#shared.isRemoved(name) && this.#tab.isRemoved(name); }

  /** The record is smaller than the value or stub that it replaces, so it also fits into a full storage. @param {string} name */
  discard(name) {
    const wasShared = this.#shared.has(name);
    this.set(name, undefined);
    if (wasShared) this.#shared.set(`discard ${name}`, { discardedAt: Date.now() });
  }

  /** When a tab discarded the value, or 0. @param {string} name @returns {number} */
  discardedAt(name) { return this.#shared.get(`discard ${name}`)?.discardedAt ?? 0; }

  /** The values whose names begin with `start`, and stubs, which belong to no user. @param {string} start */
  list(start) { return [...this.#shared.list(start), ...this.#tab.list(start).filter((value) => !this.#isForeign(value))]; }

  /**
   * Returns whether the value is kept.
   * @param {string} name @param {Value | undefined} value
   * @param {string} [previous] The name of a value that must be sent first. If only this tab has it, no other tab gets the new one.
   */
  set(name, value, previous) {
    if (value === undefined) {
      if (this.#written.delete(name) && this.#written.size === 0) this.#tab.set("tab", undefined);
      this.#shared.set(name, undefined);
      return this.#tab.set(name, undefined);
    }
    const stamped = { ...value, tab: this.#tabId };
    const isKept = this.#signedOut.has(value.owner) ? this.#moveToTab(name, stamped) : this.#share(name, stamped, previous);
    if (isKept && !this.#tab.has("tab")) this.#tab.set("tab", this.#tabId);
    if (isKept) this.#written.set(name, stamped);
    return isKept;
  }

  /** Returns the user's moved data to localStorage. @param {string | undefined} user Undefined: nobody is signed in. */
  setUser(user) {
    this.#user = user;
    if (user !== undefined) this.#signedOut.delete(user);
    this.#place(this.#entriesOfTab.filter(([, { owner, movedFrom }]) => movedFrom !== undefined && owner === user));
    this.#place([...this.#written].filter(([name]) => this.#isMovedAway(name)));
  }

  /**
   * Moves a user's data to this tab, and so all that is stored for that user until the next login.
   * @param {string} user @param {boolean} onlyOwn Another tab has signed out, and moves the data of closed tabs.
   */
  signOut(user, onlyOwn) {
    this.#signedOut.add(user);
    const own = [...this.#written].filter(([name]) => !this.isRemoved(name));
    this.#place(new Map([...own, ...onlyOwn ? [] : entriesOf(this.#shared)].filter(([, { owner }]) => owner === user)));
  }

  /**
   * Follows the changes of other tabs.
   * @param {StorageEvent} event @param {(name: string) => void} onSettled Another tab has sent or discarded a message that was moved here.
   */
  changed(event, onSettled) {
    const name = this.#shared.nameIn(event);
    if (!name || !kUnsent.test(name)) return;
    const written = this.#written.get(name);
    if (!event.newValue) {
      // Edits stay: a repeated one does no harm, and later ones that only this tab has depend on it.
      const isMovedHere = kMessage.test(name) && (this.#tab.has(name) || (written && this.#signedOut.has(written.owner)));
      if (!isMovedHere || !isStub(event.oldValue) || isExpired(JSON.parse(String(event.oldValue))) || this.#shared.has(name)) return;
      this.set(name, undefined);
      onSettled(name);
      return;
    }
    if (written && this.#isMovedAway(name)) this.#place([[name, written]]);
    // Its writer has stored it again, and may yet discard it.
    else if (!written && !isStub(event.newValue) && !isStub(this.#shared.text(name))) this.#tab.set(name, undefined);
  }

  /** @param {string} name */
  #isMovedAway(name) { return isStub(this.#shared.text(name)) && !this.#tab.has(name); }

  /** Shares the values of the signed-in user, and moves all others to this tab. @param {Iterable<[string, Value]>} entries */
  #place(entries) {
    /** @type {Map<string, string>} */ const previous = new Map();
    const broken = new Set();  // an edit must not survive a reload without those before it
    for (const [name, value] of oldestFirst(entries)) {
      const { owner, subject } = value, isShared = owner === this.#user && !this.#signedOut.has(owner);
      if (broken.has(subject)) {
        this.#tab.set(name, undefined);
        this.#leaveStub(name);
      } else if (!(isShared ? this.#share(name, value, previous.get(subject)) : this.#moveToTab(name, value))) {
        broken.add(subject);
      }
      previous.set(subject, name);
    }
  }

  /** @param {string} name @param {Value} value @param {string | undefined} previous */
  #share(name, value, previous) {
    const staysInTab = previous !== undefined && this.#tab.has(previous);
    // A refused value must leave its stub: other tabs would take it for sent.
    if (staysInTab || !this.#shared.replace(name, { ...value, movedFrom: undefined })) return this.#tab.set(name, value);
    this.#tab.set(name, undefined);
    return true;
  }

  /** The value leaves localStorage even if the tab has no room for it. @param {string} name @param {Value} value */
  #moveToTab(name, value) {
    const isKept = this.#tab.set(name, { ...value, movedFrom: this.#shared.name });
    this.#leaveStub(name);
    return isKept;
  }

  /** @param {string} name */
  #leaveStub(name) {
    const text = this.#shared.text(name);
    if (text && !isStub(text)) this.#shared.set(name, newStub());
  }
}
