// Drafts: keeps a whole document in the page's storage while its edits are held back (changes.js). A draft is never sent: it may be
// an old copy with text that compact() has removed since. The next provider of the document applies it, and its load compares it.
/** @import { Pipit } from "../types.js" */
import { kMaxKeptBytes } from "../core/edit_queue.js";
import { internalsOf } from "../core/internals.js";
import { fromBase64, randomId, toBase64 } from "../core/messages.js";

/** Requires that the provider's user is signed in, except for clear(). */
export class Drafts {
  #internals;
  #subject;
  /** @type {string[] | undefined} */ #ids;  // of the drafts that the document contains

  /** @param {Pipit} pipit @param {string} subject */
  constructor(pipit, subject) {
    this.#internals = internalsOf(pipit);
    this.#subject = subject;
  }

  /** The first call returns the states that earlier pages have left. */
  take() {
    if (this.#ids) return [];
    const { store, edits } = this.#internals;
    const drafts = store.list("draft ").filter(({ owner, subject }) => owner === edits.owner && subject === this.#subject);
    this.#ids = drafts.map(({ id }) => id);
    return drafts.map(({ base64 }) => fromBase64(base64));
  }

  /** Replaces the earlier drafts, unless the state does not fit. @param {Uint8Array} state */
  keep(state) {
    const { store, edits } = this.#internals, id = randomId();
    if (!store.exists || state.length > kMaxKeptBytes) return;
    if (!store.set(`draft ${id}`, { id, owner: edits.owner, subject: this.#subject, base64: toBase64(state) })) return;
    this.clear();
    this.#ids?.push(id);
  }

  /** Call it when the stream has all of the document. */
  clear() {
    for (const id of this.#ids?.splice(0) ?? []) this.#internals.store.set(`draft ${id}`, undefined);
  }
}
