// Drafts: keeps a whole document in the page's storage while its edits are held back (changes.js), or its provider is disconnected.
// A draft is never sent: it may be an old copy with text that compact() has removed since. The author's next provider of the document
// applies the draft, and its load compares it.
/** @import { Pipit } from "../types.js" */
import { kMaxKeptBytes } from "../core/edit_queue.js";
import { internalsOf } from "../core/internals.js";
import { fromBase64, randomId, toBase64 } from "../core/messages.js";

export class Drafts {
  #internals;
  #subject;
  /** @type {string[]} */ #ids = [];  // of the drafts that the document contains
  #hasTaken = false;

  /** @param {Pipit} pipit @param {string} subject */
  constructor(pipit, subject) {
    this.#internals = internalsOf(pipit);
    this.#subject = subject;
  }

  /** The first call returns the states that earlier pages have left. @param {string | undefined} author */
  take(author) {
    if (this.#hasTaken) return [];
    this.#hasTaken = true;
    const drafts = this.#internals.store.list("draft ").filter(({ owner, subject }) => owner === author && subject === this.#subject);
    this.#ids = drafts.map(({ id }) => id);
    return drafts.map(({ base64 }) => fromBase64(base64));
  }

  /** Replaces the earlier drafts, and returns true, unless the state does not fit. @param {Uint8Array} state @param {string} author */
  keep(state, author) {
    const { store } = this.#internals, id = randomId();
    if (!store.exists || state.length > kMaxKeptBytes) return false;
    const draft = { id, owner: author, subject: this.#subject, time: Date.now(), base64: toBase64(state) };
    if (!store.set(`draft ${id}`, draft)) return false;
    this.clear();
    this.#ids.push(id);
    return true;
  }

  /** Call it when the stream has all of the document. */
  clear() {
    for (const id of this.#ids.splice(0)) this.#internals.store.set(`draft ${id}`, undefined);
  }
}
