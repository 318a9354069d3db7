// Writer: passes the edits of one document to the SDK's queue. One update is in flight at a time, and later edits are merged
// while they wait. So the last edit waits for one acknowledgement at most, and a long time offline makes few messages.
/** @import { Pipit } from "../types.js" */
import { mergeUpdates } from "yjs";
import { internalsOf } from "../core/internals.js";
import { framesOf, kPartBytes } from "./frames.js";

export class Writer {
  #pipit;
  #subject;
  #owner;
  /** @type {{ update: Uint8Array, edits: number }[]} */ #merging = [];
  /** @type {{ update: Uint8Array, stored: Promise<void> }[]} */ #queued = [];  // already in the SDK's queue, ahead of #merging
  #isStuck = false;  // an edit is too large, and later ones must not pass it

  /**
   * @param {Pipit} pipit @param {string} subject
   * @param {{ author(): string | undefined, mayQueue(): boolean, stored(seqs: number[], frames: Uint8Array[]): void, changed(): void,
   *           report(error: unknown): void }} owner
   */
  constructor(pipit, subject, owner) {
    this.#pipit = pipit;
    this.#subject = `${subject}.edits`;
    this.#owner = owner;
  }

  /** The updates that the stream has not acknowledged. */
  get unsaved() { return [...this.#queued, ...this.#merging].map(({ update }) => update); }

  /** The module may also have edits from before a reload. */
  get isSaved() {
    return this.#merging.length + this.#queued.length === 0 && !internalsOf(this.#pipit).edits.has(this.#owner.author(), this.#subject) &&
      !this.#pipit.waiting.some(({ subject }) => subject === this.#subject);
  }

  /** Whether some edits exist only in this object. */
  get hasUnqueued() { return this.#merging.length > 0; }

  /** Whether the unsaved edits would fit into one message. */
  get keepsUp() { return this.unsaved.reduce((sum, { length }) => sum + length, 0) <= kPartBytes; }

  /** @param {Uint8Array} update */
  add(update) {
    if (this.#merging.length === 0) queueMicrotask(() => this.resume());
    let newest = { update, edits: 1 };
    // Only neighbours of similar size are merged, so each edit is copied a logarithmic number of times.
    for (let last; (last = this.#merging.at(-1)) && last.edits <= newest.edits && last.update.length + newest.update.length <= kPartBytes;) {
      this.#merging.pop();
      newest = { update: mergeUpdates([last.update, newest.update]), edits: last.edits + newest.edits };
    }
    this.#merging.push(newest);
    this.#owner.changed();
  }

  /** Call it when `mayQueue` may have become true. */
  resume() {
    if (this.#queued.length === 0) this.#passNext();
  }

  /** Passes all edits to the module, whose storage keeps them over a reload. Resolves with true when they are stored. */
  async flush() {
    while (this.#passNext());
    if (this.#merging.length > 0) return false;
    await this.#queued.at(-1)?.stored;
    return true;
  }

  /** Passes on the edits that fit into one message, or one large edit. Returns whether it did. */
  #passNext() {
    if (this.#merging.length === 0 || this.#isStuck || !this.#owner.mayQueue()) return false;
    let count = 1, bytes = this.#merging[0].update.length;
    while (count < this.#merging.length && (bytes += this.#merging[count].update.length) <= kPartBytes) ++count;
    try {
      this.#pass(mergeUpdates(this.#merging.slice(0, count).map(({ update }) => update)));
      this.#merging.splice(0, count);
    } catch (error) {
      this.#isStuck = true;
      this.#owner.report(error);
    }
    return !this.#isStuck;
  }

  /** @param {Uint8Array} update */
  #pass(update) {
    const frames = framesOf(update);
    const stored = internalsOf(this.#pipit).edits.add(this.#subject, frames, this.#owner.author()).then((seqs) => {
      this.#queued.shift();
      this.#owner.stored(seqs, frames);
      this.resume();
      this.#owner.changed();
    });
    this.#queued.push({ update, stored });
  }
}
