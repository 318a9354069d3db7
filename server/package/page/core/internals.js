// What the other entries of the package use of a Pipit besides its declared members.
/** @import { EditQueue } from "./edit_queue.js" */
/** @import { Batch } from "./session.js" */
/** @import { Store } from "./store.js" */

/**
 * @typedef {object} Internals
 * @property {Store} store
 * @property {EditQueue} edits
 * @property {(subject: string, seq: number, count: number) => Promise<Batch>} before As in Session. Rejects while offline.
 * @property {(error: unknown) => void} report Passes an error to `onError`.
 */

// A registered symbol, because a page may bundle the entries separately.
export const kInternals = Symbol.for("pipit-page internals");

/** @param {any} pipit @returns {Internals} */
export const internalsOf = (pipit) => pipit[kInternals];
