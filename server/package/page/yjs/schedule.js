// Schedule: decides when this page writes a snapshot.
//
// A page opens a document from a base, which is the newest snapshot or compacted state, and the edits after it. A snapshot is
// due when these take twice the bytes of the document, but at the earliest after one step: about 500 keystrokes. So the uploads
// for snapshots grow with what was typed, and not with what the document has.
//
// All editors read the same edits, so they agree on the edit that completes a step, and only its author looks whether a snapshot
// is due. The other editors check after 25 to 50 % more edits, in case that page has left.
import { kPartBytes } from "./frames.js";

const kHeaderBytes = 250;  // that a reader gets with each message
const kKeystrokeBytes = kHeaderBytes + 20, kStepEdits = 500;

const drawPatience = () => 1.25 + Math.random() / 4;

export class Schedule {
  #every;
  #step;  // like all weights, in edits if `every` is given, and otherwise in bytes
  #base = { seq: 0, size: 0 };
  #stateSeq = 0;  // snapshots from before it are useless
  /** @type {{ seq: number, bytes: number }[]} */ #edits = [];  // after the base
  #weight = 0;  // the total weight of #edits
  /** @type {Set<number>} */ #ownSeqs = new Set();
  #stepSeq = 0;  // of the edit that has completed the last step; 0: this page has looked since
  #patience = drawPatience();
  #lookAt = 0;  // the weight at which this page looks, although it is not the author

  /** @param {number | undefined} every The option `snapshotEvery`. */
  constructor(every) {
    this.#every = every;
    this.#step = every ?? kStepEdits * kKeystrokeBytes;
    this.restart(0, 0);
  }

  /** Whether a snapshot of `parts` messages is cheaper to read than `count` missed edits. @param {number} count @param {number} parts */
  prefersSnapshot(count, parts) { return count >= (this.#every ?? Math.max(kStepEdits, parts * kPartBytes / kKeystrokeBytes)); }

  /** A load begins at this base. @param {number} seq @param {number} size Bytes. */
  restart(seq, size) {
    this.#edits = [];
    this.#stateSeq = 0;
    this.sawSnapshot(seq, size);
  }

  /** @param {number} seq Of the last edit that it has. @param {number} size */
  sawSnapshot(seq, size) {
    if (seq < this.#stateSeq) return;
    this.#base = { seq, size };
    this.#weight = this.#stepSeq = 0;
    this.#patience = drawPatience();
    this.#lookAt = this.#step * this.#patience;
    for (const own of this.#ownSeqs) if (own <= seq) this.#ownSeqs.delete(own);
    for (const edit of this.#edits.splice(0)) this.sawEdit(edit.seq, edit.bytes);
  }

  /** @param {number} seq Of its last part. @param {number} size */
  sawState(seq, size) {
    this.#stateSeq = seq;
    if (seq > this.#base.seq) this.sawSnapshot(seq, size);
  }

  /** @param {number} seq @param {number} bytes */
  sawEdit(seq, bytes) {
    if (seq <= this.#base.seq) return;
    const steps = Math.floor(this.#weight / this.#step);
    this.#edits.push({ seq, bytes });
    this.#weight += this.#every ? 1 : kHeaderBytes + bytes;
    if (Math.floor(this.#weight / this.#step) > steps) this.#stepSeq = seq;
  }

  /** This page has written these messages. @param {number[]} seqs */
  stored(seqs) {
    for (const seq of seqs) this.#ownSeqs.add(seq);
  }

  /** Whether this page should encode the document, and call look(). */
  get hasTurn() { return this.#ownSeqs.has(this.#stepSeq) || this.#weight >= this.#lookAt; }

  /** Returns whether a snapshot is due, and ends the turn. @param {number} size Of the document's state. */
  look(size) {
    const patience = this.#ownSeqs.has(this.#stepSeq) ? 1 : this.#patience;
    this.#stepSeq = 0;
    this.#lookAt = this.#weight + this.#step * this.#patience;
    return this.#every !== undefined || this.#base.size + this.#weight >= 2 * size * patience;
  }

  /** The snapshot was interrupted, so this page looks again as soon as it can. */
  repeat() { this.#lookAt = Math.min(this.#lookAt, Math.max(this.#weight, this.#step)); }
}
