// Reader: brings the stored edits into a document.
//
// It resumes from a mark: the last edit that it has read, or that of a snapshot. It reads the marked edit again. If that is
// now a different edit, the stream was recreated, purged or restored, and the reader reloads the document. After each such load
// it uploads the content that the stream lacks, so editors restore lost edits.
// The same holds for the page's newest edit, if the connection ended between its acknowledgement and its reading.
// A feed does not report a purge, so while edits arrive, an editor also asks whether an earlier mark is still stored.
// compact() purges, too, but it first stores a state with all that it removes. A reader that meets a gap only has to read on to it.
/** @import { Pipit, StoredMessage } from "../types.js" */
/** @import { Schedule } from "./schedule.js" */
/** @import { Head, Mark } from "./snapshots.js" */
import { applyUpdate, applyUpdateV2, Doc, encodeStateAsUpdate, encodeStateVector, transact } from "yjs";
import { reasonOf } from "../core/errors.js";
import { internalsOf } from "../core/internals.js";
import { areEqual, Assembler, keyOf, kPartBytes, stateFromOf } from "./frames.js";
import { headOf, readSnapshot } from "./snapshots.js";

const kVerifyAfterMs = 5000;

/**
 * @typedef {object} Owner
 * @property {boolean} isReadOnly
 * @property {unknown} origin Of the transactions.
 * @property {() => void} changed The document has new edits, or `isSynced` has changed.
 * @property {() => Uint8Array[]} unsaved The updates that this page is about to store.
 * @property {() => void} compared A load has ended, and has passed to `lacks` what it had to.
 * @property {(update: Uint8Array) => void} lacks The stream lacks this part of the document.
 * @property {(what: string, cause?: unknown) => void} report
 */

export class Reader {
  isSynced = false;
  #pipit;
  #subject;
  #doc;
  #schedule;
  #owner;
  /** @type {Mark | undefined} */ #mark;
  /** @type {Mark | undefined} */ #verified;  // an earlier mark; all edits up to it were stored when it was set
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;  // of #verify()
  /** @type {Head & { id: string, seq: number } | undefined} */ #head;  // of the newest snapshot, unless that is unusable
  /** @type {Head & { id: string } | undefined} */ #source;  // of the snapshot with which the last load began
  /** @type {{ seq: number, frame: Uint8Array } | undefined} */ #ownEdit;  // the newest that was acknowledged since the last load
  #unusableId = "";
  /** @type {{ state?: Uint8Array, updates: Uint8Array[], hasMore: boolean } | undefined} */ #load;  // what it has read, and what this page stores anyway
  /** @type {Uint8Array[]} */ #unapplied = [];
  #assembler = new Assembler();
  #wasLoaded = false;
  #hasSnapshots = false;
  /** @type {"none" | "new" | "reported"} */ #gap = "none";  // the stream has removed edits that no state has brought yet
  #stopHeads = () => {};
  #reading = new AbortController();

  /**
   * @param {Pipit} pipit @param {string} subject @param {Doc} doc
   * @param {Schedule} schedule It learns of all edits and snapshots. @param {Owner} owner
   */
  constructor(pipit, subject, doc, schedule, owner) {
    this.#pipit = pipit;
    this.#subject = subject;
    this.#doc = doc;
    this.#schedule = schedule;
    this.#owner = owner;
  }

  /** Whether it loads the document again, and does not know yet what the stream has lost. */
  get isInDoubt() { return this.#wasLoaded && Boolean(this.#load?.hasMore); }

  /** What a snapshot of the document may claim now. Undefined: none may be written. @returns {Omit<Head, "parts" | "size"> | undefined} */
  get claim() {
    if (!this.isSynced || !this.#mark || !this.#hasSnapshots || this.#gap !== "none" || this.#unapplied.length > 0) return undefined;
    return { mark: this.#mark, incomplete: [...this.#source?.incomplete ?? [], ...this.#assembler.incomplete] };
  }

  /** For an update from another provider. True: the load will find out which part of it the stream lacks. */
  comparesLater() {
    if (this.#load) this.#load.hasMore = true;
    return this.#load !== undefined || !this.#wasLoaded;
  }

  /** This page is going to store an update, so a load need not pass it on. @param {Uint8Array} update */
  willStore(update) { this.#load?.updates.push(update); }

  /** The stream has acknowledged an update of this page. @param {number[]} seqs @param {Uint8Array[]} frames */
  stored(seqs, frames) {
    for (const [index, seq] of seqs.entries()) if (seq > (this.#ownEdit?.seq ?? 0)) this.#ownEdit = { seq, frame: frames[index] };
  }

  /** Call it when the page is online. */
  start() {
    let hasBegun = false, wasForbidden = false;
    const begin = () => {
      if (!hasBegun) this.#begin();
      hasBegun = true;
    };
    this.#head = undefined;
    this.#hasSnapshots = true;
    this.#stopHeads = this.#pipit.follow(`${this.#subject}.snapshot`, {
      last: 1,
      onMessage: (message) => this.#receiveHead(message),
      onLoaded: () => {
        if (wasForbidden && !this.isSynced) hasBegun = false;  // the user has been given access
        begin();
      },
      onRefusal: (error) => {
        if (error) wasForbidden = !reasonOf(error);
        else this.#hasSnapshots = true;
      },
      onReset: () => { this.#head = undefined; },
      onError: (error) => {
        if (!wasForbidden) this.#stopHeads();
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
      if (id !== this.#unusableId) this.#head = { ...headOf(message), id, seq: message.seq };
      if (this.#head) this.#schedule.sawSnapshot(this.#head.mark.seq, this.#head.size);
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
    if (this.#load && this.#source && !this.#load.state) this.#mark = undefined;  // a disconnect interrupted the snapshot download
    if (this.#mark && !(head && this.#schedule.prefersSnapshot(head.mark.count - this.#mark.count, head.parts.length))) return this.#follow(signal);
    this.#load = { updates: this.#owner.unsaved(), hasMore: encodeStateVector(this.#doc).length > 1 };
    this.#schedule.restart(head?.mark.seq ?? 0, head?.size ?? 0);
    this.#assembler = new Assembler();
    this.#mark = head?.mark;
    this.#verified = this.#ownEdit = undefined;
    this.#source = head;
    this.#follow(signal, head && this.#applySnapshot(head, this.#load, signal));
  }

  /** @param {Head & { seq: number }} head @param {{ state?: Uint8Array }} load @param {AbortSignal} signal */
  async #applySnapshot(head, load, signal) {
    try {
      const state = await readSnapshot(this.#pipit, this.#subject, head, signal);
      signal.throwIfAborted();
      this.#transact(() => applyUpdateV2(this.#doc, state));
      load.state = state;
    } catch (error) {
      if (signal.aborted) return;
      // It is not an error if compact() has removed the snapshot, or the edit that it names.
      const isStored = await Promise.all([this.#isStored("snapshot", head.seq), this.#isStored("edits", head.mark.seq)]);
      if (signal.aborted) return;
      this.#loadAgain();
      if (!isStored.includes(false)) this.#owner.report("has an unreadable snapshot", error);
    }
  }

  /** Loads the document without the snapshot with which the last load began. */
  #loadAgain() {
    if (this.#source) this.#unusableId = this.#source.id;
    if (this.#head?.id === this.#unusableId) this.#head = undefined;
    this.#mark = undefined;
    internalsOf(this.#pipit).edits.forgetParts(`${this.#subject}.edits`);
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
    // The state that fills a gap may be newer than the end at which the feed is loaded. A new feed has a new end.
    let hasSkipped = false, wasSynced = false;
    const readOn = () => {
      stop();
      if (!signal.aborted) this.#follow(signal, snapshot);
    };
    const { stop } = this.#pipit.follow(`${this.#subject}.edits`, {
      after: expected ? expected.seq - 1 : 0,
      onMessage: (message) => {
        if (unread && message.seq >= unread.seq) {
          if (message.seq !== unread.seq || !areEqual(message.data, unread.frame)) return loadAgain();
          unread = undefined;
        }
        if (!expected) {
          if (this.#source?.incomplete.includes(keyOf(message) ?? "")) return loadAgain();  // its other parts come before the mark
          hasSkipped ||= message.headers.has("Pipit-Gap");
          // A running subscription also reports the purges of other documents. Only a new one shows that the marked edit is gone.
          const hasLostMark = message.gap && Number(message.headers.get("Nats-Last-Sequence")) < (this.#mark?.seq ?? 0);
          if (hasLostMark) this.#gap = "new";  // a snapshot of this page could replace one that has the removed edits
          this.#receive(message);
          return hasLostMark && readOn();
        }
        // Browsers may round the nanoseconds of a time differently.
        if (message.seq !== expected.seq || Math.abs(message.time.getTime() - expected.time) > 1) return loadAgain();
        expected = undefined;
      },
      onLoaded: () => expected || unread ? loadAgain() : hasSkipped ? readOn() : afterSnapshot(() => this.#finishLoad(signal)),
      onReset: () => this.#pipit.state.name === "online" && loadAgain(),  // otherwise the login has changed
      onError: (error) => this.#owner.report("cannot be read", error),
      onRefusal: (error) => {
        if (!error) return wasSynced && readOn();
        wasSynced ||= this.isSynced;
        this.isSynced = false;
        return this.#owner.changed();
      },
    });
    signal.addEventListener("abort", stop);
  }

  /** @param {StoredMessage} message */
  #receive(message) {
    this.#mark = { seq: message.seq, time: message.time.getTime(), count: (this.#mark?.count ?? 0) + 1 };
    this.#schedule.sawEdit(message.seq, message.data.length);
    try {
      const update = this.#assembler.add(message), stateFrom = update && stateFromOf(message);
      if (stateFrom) this.#receiveState(this.#mark, stateFrom, update.length);
      if (update) this.#load?.updates.push(update);
      if (update && this.#unapplied.push(update) === 1 && this.isSynced) queueMicrotask(() => this.#apply());
    } catch (error) {
      this.#owner.report("has an unreadable edit", error);
    }
    this.#verifySoon();
  }

  /** @param {Mark} mark Of its last part. @param {number} from The first sequence that it covers. @param {number} size */
  #receiveState(mark, from, size) {
    mark.count = Math.ceil(size / kPartBytes);  // matches the count of pages that open the document later
    this.#gap = "none";
    this.#schedule.sawState(mark.seq, size);
    if (this.#verified && this.#verified.seq >= from) this.#verified = mark;  // the purge that follows loses nothing
  }

  /** @param {AbortSignal} signal */
  #finishLoad(signal) {
    this.#apply(false);
    const load = this.#load;
    this.#load = undefined;
    this.#wasLoaded = true;
    if (load?.hasMore) this.#compare(load);
    this.#owner.compared();
    if (this.#gap === "new") {
      this.#gap = "reported";
      this.#owner.report("may lack edits that its stream has removed");
    }
    this.isSynced = !signal.aborted;
    this.#verifySoon();
    this.#owner.changed();
  }

  #verifySoon() {
    if (!this.isSynced || this.#owner.isReadOnly) return;
    const old = this.#verified ??= this.#mark;
    if (old && old !== this.#mark) this.#timer ??= setTimeout(() => this.#verify(this.#reading.signal), kVerifyAfterMs);
  }

  /** After a purge, new edits build on edits that other pages cannot read. @param {AbortSignal} signal */
  async #verify(signal) {
    const old = this.#verified, next = this.#mark, isStored = old && old !== next ? await this.#isStored("edits", old.seq) : undefined;
    if (signal.aborted) return;
    this.#timer = undefined;
    if (old === this.#verified && isStored === false) {
      this.#head = undefined;  // its mark or its parts were purged, too
      return this.#loadAgain();
    }
    if (old === this.#verified && isStored) this.#verified = next;
    this.#verifySoon();
  }

  /** Resolves with undefined if the server does not say. @param {"edits" | "snapshot"} kind @param {number} seq */
  #isStored(kind, seq) {
    return internalsOf(this.#pipit).before(`${this.#subject}.${kind}`, seq + 1, 1).then(({ messages }) => messages[0]?.seq === seq, () => undefined);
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
