// Reader: brings the stored edits into a document, and knows when a snapshot is due.
//
// It goes on from a mark: the last edit that it has read, or that of a snapshot. It reads the marked edit again. If that is
// another one now, the stream was recreated, purged or restored, and the reader loads the document anew. After each such load
// it passes on what only the document has, so editors bring back what the stream has lost.
/** @import { Pipit, StoredMessage } from "../types.js" */
/** @import { Head, Mark } from "./snapshots.js" */
import { applyUpdate, applyUpdateV2, Doc, encodeStateAsUpdate, encodeStateVector, transact } from "yjs";
import { Assembler, keyOf } from "./frames.js";
import { headOf, readSnapshot } from "./snapshots.js";

/**
 * @typedef {object} Owner
 * @property {unknown} origin Of the transactions.
 * @property {() => void} changed The document has new edits, or `isSynced` has changed.
 * @property {(update: Uint8Array) => void} lacks The stream lacks this part of the document.
 * @property {(what: string, cause?: unknown) => void} report
 */

export class Reader {
  isSynced = false;
  #pipit;
  #subject;
  #doc;
  #farBehind;
  #owner;
  /** @type {Mark | undefined} */ #mark;
  /** @type {Head & { id: string } | undefined} */ #head;  // of the newest snapshot, unless that is unusable
  /** @type {Head & { id: string } | undefined} */ #source;  // of the snapshot with which the last load began
  #unusableId = "";
  /** @type {{ state?: Uint8Array, updates: Uint8Array[], hasMore: boolean } | undefined} */ #load;  // what it has read so far
  /** @type {Uint8Array[]} */ #unapplied = [];
  #assembler = new Assembler();
  #wasLoaded = false;
  #hasSnapshots = false;
  #hasGap = false;
  #stopHeads = () => {};
  #reading = new AbortController();

  /**
   * @param {Pipit} pipit @param {string} subject @param {Doc} doc
   * @param {number} farBehind From this many missed edits on, it prefers a snapshot. @param {Owner} owner
   */
  constructor(pipit, subject, doc, farBehind, owner) {
    this.#pipit = pipit;
    this.#subject = subject;
    this.#doc = doc;
    this.#farBehind = farBehind;
    this.#owner = owner;
  }

  /** How many stored edits there are, and how many of them the newest snapshot lacks. */
  get counts() {
    const all = this.#mark?.count ?? 0;
    return { all, recent: all - (this.#head?.mark.count ?? 0) };
  }

  /** What a snapshot of the document may claim now. Undefined: none may be written. @returns {Omit<Head, "parts"> | undefined} */
  get claim() {
    if (!this.isSynced || !this.#mark || !this.#hasSnapshots || this.#hasGap || this.#unapplied.length > 0) return undefined;
    return { mark: this.#mark, incomplete: [...this.#source?.incomplete ?? [], ...this.#assembler.incomplete] };
  }

  /** For an update from another provider. True: the load will find out which part of it the stream lacks. */
  comparesLater() {
    if (this.#load) this.#load.hasMore = true;
    return this.#load !== undefined || !this.#wasLoaded;
  }

  /** Call it when the page is online. */
  start() {
    let hasBegun = false;
    const begin = () => {
      if (!hasBegun) this.#begin();
      hasBegun = true;
    };
    this.#head = undefined;
    this.#hasSnapshots = true;
    this.#stopHeads = this.#pipit.follow(`${this.#subject}.snapshot`, {
      last: 1,
      onMessage: (message) => this.#receiveHead(message),
      onLoaded: begin,
      onReset: () => { this.#head = undefined; },
      onError: (error) => {
        this.#stopHeads();
        this.#hasSnapshots = false;
        begin();
        this.#owner.report("has no snapshots", error);
      },
    }).stop;
  }

  stop() {
    this.#stopHeads();
    this.#reading.abort();
    this.isSynced = false;
  }

  /** @param {StoredMessage} message */
  #receiveHead(message) {
    const id = `${message.seq} ${message.time.getTime()}`;
    this.#head = undefined;
    try {
      if (id !== this.#unusableId) this.#head = { ...headOf(message), id };
    } catch (error) {
      this.#unusableId = id;
      this.#owner.report("has an unreadable snapshot", error);
    }
  }

  #begin() {
    this.#reading.abort();
    const { signal } = this.#reading = new AbortController(), head = this.#head;
    this.isSynced = false;
    this.#apply();
    if (signal.aborted) return;
    if (this.#load && this.#source && !this.#load.state) this.#mark = undefined;  // a cut has ended the reading of its snapshot
    if (this.#mark && !(head && head.mark.count - this.#mark.count >= this.#farBehind)) return this.#follow(signal);
    this.#load = { updates: [], hasMore: encodeStateVector(this.#doc).length > 1 };
    this.#assembler = new Assembler();
    this.#mark = head?.mark;
    this.#source = head;
    this.#follow(signal, head && this.#applySnapshot(head, this.#load, signal));
  }

  /** @param {Head} head @param {{ state?: Uint8Array }} load @param {AbortSignal} signal */
  async #applySnapshot(head, load, signal) {
    try {
      const state = await readSnapshot(this.#pipit, this.#subject, head, signal);
      signal.throwIfAborted();
      this.#transact(() => applyUpdateV2(this.#doc, state));
      load.state = state;
    } catch (error) {
      if (signal.aborted) return;
      this.#loadAgain();
      this.#owner.report("has an unreadable snapshot", error);
    }
  }

  /** Loads the document without the snapshot with which the last load began. */
  #loadAgain() {
    if (this.#source) this.#unusableId = this.#source.id;
    if (this.#head?.id === this.#unusableId) this.#head = undefined;
    this.#mark = undefined;
    this.#begin();
  }

  /** The edits arrive while the snapshot is read. @param {AbortSignal} signal @param {Promise<void>} [snapshot] */
  #follow(signal, snapshot) {
    let expected = this.#mark;
    const afterSnapshot = async (/** @type {() => void} */ act) => {
      await snapshot;
      if (!signal.aborted) act();
    };
    const loadAgain = () => {
      stop();
      return afterSnapshot(() => this.#loadAgain());
    };
    const { stop } = this.#pipit.follow(`${this.#subject}.edits`, {
      after: expected ? expected.seq - 1 : 0,
      onMessage: (message) => {
        // Other parts of an incomplete edit come before the mark.
        if (!expected) return this.#source?.incomplete.includes(keyOf(message) ?? "") ? loadAgain() : this.#receive(message);
        // Browsers may round the nanoseconds of a time differently.
        if (message.seq !== expected.seq || Math.abs(message.time.getTime() - expected.time) > 1) return loadAgain();
        expected = undefined;
      },
      onLoaded: () => expected ? loadAgain() : afterSnapshot(() => this.#finishLoad(signal)),
      onReset: () => this.#pipit.state.name === "online" && loadAgain(),  // otherwise the login has changed
      onError: (error) => this.#owner.report("cannot be read", error),
    });
    signal.addEventListener("abort", stop);
  }

  /** @param {StoredMessage} message */
  #receive(message) {
    this.#mark = { seq: message.seq, time: message.time.getTime(), count: (this.#mark?.count ?? 0) + 1 };
    try {
      const update = this.#assembler.add(message);
      if (update) this.#load?.updates.push(update);
      if (update && this.#unapplied.push(update) === 1 && this.isSynced) queueMicrotask(() => this.#apply());
    } catch (error) {
      this.#owner.report("has an unreadable edit", error);
    }
    if (!message.gap) return;
    this.#hasGap = true;  // a snapshot of this page could replace one that has the removed edits
    this.#owner.report("may lack edits that its stream has removed");
  }

  /** @param {AbortSignal} signal */
  #finishLoad(signal) {
    this.#apply(false);
    const load = this.#load;
    this.#load = undefined;
    this.#wasLoaded = true;
    if (load?.hasMore) this.#compare(load);
    this.isSynced = !signal.aborted;
    this.#owner.changed();
  }

  /** Builds the stored document, and passes on what this one adds to it. @param {{ state?: Uint8Array, updates: Uint8Array[] }} load */
  #compare({ state, updates }) {
    const stored = new Doc({ gc: this.#doc.gc });
    transact(stored, () => {
      if (state) applyUpdateV2(stored, state);
      applyEach(stored, updates, () => {});
    }, null, false);
    stored.on("update", (update) => this.#owner.lacks(update));
    applyUpdate(stored, encodeStateAsUpdate(this.#doc, encodeStateVector(stored)));
    stored.destroy();
  }

  /** All in one transaction, so that an editor draws once. */
  #apply(notifies = true) {
    const updates = this.#unapplied.splice(0);
    if (updates.length > 0) this.#transact(() => applyEach(this.#doc, updates, (error) => this.#owner.report("has an unreadable edit", error)));
    if (notifies) this.#owner.changed();
  }

  /** Throws what `change` throws. What the document's observers throw is only reported. @param {() => void} change */
  #transact(change) {
    let isDone = false;
    try {
      transact(this.#doc, () => { change(); isDone = true; }, this.#owner.origin, false);
    } catch (error) {
      if (!isDone) throw error;
      this.#owner.report("has an observer that throws", error);
    }
  }
}

/** @param {Doc} doc @param {Uint8Array[]} updates @param {(error: unknown) => void} failed */
function applyEach(doc, updates, failed) {
  for (const update of updates) {
    try {
      applyUpdate(doc, update);
    } catch (error) {
      failed(error);
    }
  }
}
