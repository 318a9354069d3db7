// Reader: brings the stored edits into a document, and knows when a snapshot is due.
//
// It goes on from a mark: the last edit that it has read, or that of a snapshot. It reads the marked edit again. If that is
// another one now, the stream was recreated, purged or restored, and the reader loads the document anew. After each such load
// it passes on what only the document has, so editors bring back what the stream has lost.
// The same holds for the page's newest edit, if the connection ended between its acknowledgement and its reading.
// A feed does not report a purge, so while edits arrive, an editor also asks whether an earlier mark is still stored.
/** @import { Pipit, StoredMessage } from "../types.js" */
/** @import { Head, Mark } from "./snapshots.js" */
import { applyUpdate, applyUpdateV2, Doc, encodeStateAsUpdate, encodeStateVector, transact } from "yjs";
import { Assembler, keyOf } from "./frames.js";
import { headOf, readSnapshot } from "./snapshots.js";

const kVerifyAfterMs = 5000;

/**
 * @typedef {object} Owner
 * @property {boolean} isReadOnly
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
  /** @type {Mark | undefined} */ #verified;  // an earlier mark; all edits up to it were stored when it was set
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;  // of #verify()
  /** @type {Head & { id: string } | undefined} */ #head;  // of the newest snapshot, unless that is unusable
  /** @type {Head & { id: string } | undefined} */ #source;  // of the snapshot with which the last load began
  /** @type {{ seq: number, frame: Uint8Array } | undefined} */ #ownEdit;  // the newest that was acknowledged since the last load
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

  /** The stream has acknowledged a message of this page. @param {number} seq @param {Uint8Array} frame */
  stored(seq, frame) {
    if (seq > (this.#ownEdit?.seq ?? 0)) this.#ownEdit = { seq, frame };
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
    this.#stopReading();
  }

  #stopReading() {
    this.#reading.abort();
    clearTimeout(this.#timer);
    this.#timer = undefined;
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
    this.#stopReading();
    const { signal } = this.#reading = new AbortController(), head = this.#head;
    this.#apply();
    if (signal.aborted) return;
    if (this.#load && this.#source && !this.#load.state) this.#mark = undefined;  // a cut has ended the reading of its snapshot
    if (this.#mark && !(head && head.mark.count - this.#mark.count >= this.#farBehind)) return this.#follow(signal);
    this.#load = { updates: [], hasMore: encodeStateVector(this.#doc).length > 1 };
    this.#assembler = new Assembler();
    this.#mark = head?.mark;
    this.#verified = this.#ownEdit = undefined;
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
    let expected = this.#mark, unread = expected && this.#ownEdit && this.#ownEdit.seq > expected.seq ? this.#ownEdit : undefined;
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
        if (unread && message.seq >= unread.seq) {
          if (message.seq !== unread.seq || !areEqual(message.data, unread.frame)) return loadAgain();
          unread = undefined;
        }
        // Other parts of an incomplete edit come before the mark.
        if (!expected) return this.#source?.incomplete.includes(keyOf(message) ?? "") ? loadAgain() : this.#receive(message);
        // Browsers may round the nanoseconds of a time differently.
        if (message.seq !== expected.seq || Math.abs(message.time.getTime() - expected.time) > 1) return loadAgain();
        expected = undefined;
      },
      onLoaded: () => expected || unread ? loadAgain() : afterSnapshot(() => this.#finishLoad(signal)),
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
    this.#verifySoon();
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
    this.#verifySoon();
    this.#owner.changed();
  }

  #verifySoon() {
    if (!this.isSynced || this.#owner.isReadOnly) return;
    const old = this.#verified ??= this.#mark;
    if (old && old !== this.#mark) this.#timer ??= setTimeout(() => this.#verify(old, this.#reading.signal), kVerifyAfterMs);
  }

  /** After a purge, new edits build on edits that other pages cannot read. @param {Mark} old @param {AbortSignal} signal */
  async #verify(old, signal) {
    const next = this.#mark;
    const messages = await this.#pipit.request(`$PIPIT.BEFORE.${old.seq + 1}.1.${this.#subject}.edits`)
      .then(({ text }) => JSON.parse(text).messages).catch(() => undefined);
    if (signal.aborted) return;
    this.#timer = undefined;
    if (messages && messages[0]?.seq !== old.seq) {
      this.#head = undefined;  // its mark or its parts were purged, too
      return this.#loadAgain();
    }
    if (messages) this.#verified = next;
    this.#verifySoon();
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

/** @param {Uint8Array} left @param {Uint8Array} right */
function areEqual(left, right) {
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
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
