// Writer: stores the edits of one page. A few messages are under way at a time, and later edits are merged while they wait.
// So the last edit waits for one acknowledgement at most, and a long time offline makes few messages.
/** @import { Pipit } from "../types.js" */
import { mergeUpdates } from "yjs";
import { framesOf, kPartBytes } from "./frames.js";

const kWindow = 4;  // messages
const kFirstRetryMs = 1000, kMaxRetryMs = 60_000;

export class Writer {
  #pipit;
  #subject;
  #owner;
  /** @type {{ update: Uint8Array, edits: number }[]} */ #queue = [];
  /** @type {Uint8Array[]} */ #frames = [];  // they come before the queue
  /** @type {Set<Promise<boolean>>} */ #sending = new Set();
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;  // runs after a refusal
  #failures = 0;
  #isClosed = false;

  /**
   * @param {Pipit} pipit @param {string} subject
   * @param {{ maySend(): boolean, stored(seq: number, frame: Uint8Array): void, changed(): void, report(error: unknown): void }} owner
   */
  constructor(pipit, subject, owner) {
    this.#pipit = pipit;
    this.#subject = `${subject}.edits`;
    this.#owner = owner;
  }

  /** The module may also have edits from before a reload. */
  get isSaved() {
    return this.#queue.length + this.#frames.length + this.#sending.size === 0 && !this.#pipit.waiting.some(({ subject }) => subject === this.#subject);
  }

  /** Whether the waiting edits fit into one message, and nothing was refused. */
  get keepsUp() { return this.#frames.length === 0 && this.#queue.reduce((sum, { update }) => sum + update.length, 0) <= kPartBytes; }

  /** @param {Uint8Array} update */
  add(update) {
    if (this.#queue.length === 0) queueMicrotask(() => this.#send(kWindow));
    let newest = { update, edits: 1 };
    // Only neighbours of similar size are merged, so each edit is copied a logarithmic number of times.
    for (let last; (last = this.#queue.at(-1)) && last.edits <= newest.edits && last.update.length + newest.update.length <= kPartBytes;) {
      this.#queue.pop();
      newest = { update: mergeUpdates([last.update, newest.update]), edits: last.edits + newest.edits };
    }
    this.#queue.push(newest);
    this.#owner.changed();
  }

  /** Ends the pause after a refusal, because the rights may have changed. */
  resume() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#send(kWindow);
  }

  /** Passes all edits to the module, whose storage keeps them over a reload. Resolves with whether they were stored. */
  async flush() {
    this.#send(Infinity);
    return this.#queue.length + this.#frames.length === 0 && (await Promise.all(this.#sending)).every(Boolean);
  }

  /** It goes on only while acknowledgements arrive. */
  close() {
    this.#isClosed = true;
    this.#failures = 0;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** @param {number} limit How many messages may be under way. */
  #send(limit) {
    if (!this.#owner.maySend() || (this.#timer !== undefined && limit === kWindow)) return;
    try {
      for (let frame; this.#sending.size < limit && (frame = this.#nextFrame());) this.#store(frame);
    } catch (error) {
      this.#pause(error);
    }
  }

  #nextFrame() {
    if (this.#frames.length === 0 && this.#queue.length > 0) {
      let count = 1, bytes = this.#queue[0].update.length;
      while (count < this.#queue.length && (bytes += this.#queue[count].update.length) <= kPartBytes) ++count;
      this.#frames = framesOf(mergeUpdates(this.#queue.slice(0, count).map(({ update }) => update)));
      this.#queue.splice(0, count);
    }
    return this.#frames.shift();
  }

  /** A refused message is kept, because later edits depend on it. @param {Uint8Array} frame */
  #store(frame) {
    /** @type {Promise<boolean>} */ const stored = this.#pipit.send(this.#subject, frame, { ordered: false }).then((seq) => {
      this.#sending.delete(stored);
      this.#owner.stored(seq, frame);
      this.#failures = 0;
      this.#send(kWindow);
      this.#owner.changed();
      return true;
    }, (error) => {
      this.#sending.delete(stored);
      this.#frames.unshift(frame);
      this.#pause(error);
      return false;
    });
    this.#sending.add(stored);
  }

  /** @param {unknown} error */
  #pause(error) {
    if (this.#timer !== undefined || (this.#isClosed && this.#failures > 0)) return;
    const delayMs = Math.min(kFirstRetryMs * 2 ** this.#failures++, kMaxRetryMs);
    if (!this.#isClosed) this.#timer = setTimeout(() => this.resume(), delayMs);
    this.#owner.report(error);
  }
}
