// The provider for Yjs. types.d.ts says what it promises. It joins these parts, and decides when a snapshot is written:
//
//   reader.js      reads a snapshot and the stored edits
//   writer.js      stores the edits of this page
//   cursors.js     shares the awareness
//   frames.js, snapshots.js     the formats
/** @import { Doc, Transaction } from "yjs" */
/** @import { Pipit } from "../types.js" */
/** @import { ProviderEvents, ProviderOptions } from "./types.js" */
import { Awareness } from "y-protocols/awareness";
import { encodeStateAsUpdateV2 } from "yjs";
import { Cursors } from "./cursors.js";
import { Reader } from "./reader.js";
import { writeSnapshot } from "./snapshots.js";
import { Writer } from "./writer.js";

const reportUnhandled = (/** @type {unknown} */ error) => { (globalThis.reportError ?? console.error)(error); };

export class PipitProvider {
  doc;
  awareness;
  roomname;
  shouldConnect;
  #pipit;
  #reader;
  #writer;
  #cursors;
  #isReadOnly;
  #snapshotEvery;
  #snapshotAt;  // each editor draws its own number of recent edits, so that usually only one writes
  #isWritingSnapshot = false;
  #triedAt = -Infinity;  // the count of all edits at the last snapshot; the count starts again after a purge
  /** @type {string | undefined} */ #user;
  /** @type {AbortController | undefined} */ #connection;
  /** @type {{ status: "connecting" | "connected" | "disconnected", synced: boolean, saved: boolean }} */
  #reported = { status: "disconnected", synced: false, saved: true };
  /** @type {{ name: string, listener(value: any): unknown, isOnce: boolean }[]} */ #listeners = [];
  #destroying = new AbortController();
  #isUpdateDue = false;

  /** @param {Pipit} pipit @param {string} subject @param {Doc} doc @param {ProviderOptions} [options] */
  constructor(pipit, subject, doc, { connect = true, awareness, readOnly = false, snapshotEvery = 500 } = {}) {
    if (typeof subject !== "string" || !/^[^\s.*>]+(\.[^\s.*>]+)*$/.test(subject)) throw new TypeError(`"${subject}" is no subject without wildcards`);
    if (!(snapshotEvery >= 1)) throw new RangeError("`snapshotEvery` is at least 1");
    this.doc = doc;
    this.awareness = awareness ?? new Awareness(doc);
    this.roomname = subject;
    this.shouldConnect = connect;
    this.#pipit = pipit;
    this.#isReadOnly = readOnly;
    this.#snapshotEvery = snapshotEvery;
    this.#snapshotAt = snapshotEvery * (1 + Math.random() / 2);
    const changed = () => this.#updateSoon(), report = this.#report;
    this.#writer = new Writer(pipit, subject, {
      maySend: () => this.shouldConnect && this.#isUserSignedIn(), changed, report: (error) => report("cannot be saved", error),
      stored: (seq, frame) => this.#reader.stored(seq, frame),
    });
    this.#reader = new Reader(pipit, subject, doc, snapshotEvery, {
      origin: this, isReadOnly: readOnly, changed, report, lacks: (update) => this.#store(update),
    });
    this.#cursors = new Cursors(pipit, subject, this.awareness, {
      origin: this, report, isOnline: () => pipit.state.name === "online" && this.#isUserSignedIn(),
    });

    // Yjs encodes a transaction only if `update` has a listener, and encoding a snapshot takes as long as reading it.
    const edited = (/** @type {Uint8Array} */ update) => this.#store(update);
    const select = (/** @type {Transaction} */ { origin, local }) => {
      if (origin !== this && (local || !this.#reader.comparesLater())) doc.on("update", edited);
      else doc.off("update", edited);
    };
    const destroy = () => this.destroy(), unwatch = pipit.watch(() => this.#update()), { signal } = this.#destroying;
    doc.on("afterTransactionCleanup", select);
    doc.on("destroy", destroy);
    signal.addEventListener("abort", () => {
      doc.off("afterTransactionCleanup", select);
      doc.off("update", edited);
      doc.off("destroy", destroy);
      unwatch();
      if (!awareness) this.awareness.destroy();
    });
    // A phone may end a hidden page without another event.
    globalThis.addEventListener?.("visibilitychange", () => this.#writer.flush(), { signal });
    globalThis.addEventListener?.("pagehide", () => { this.#writer.flush(); if (this.#connection) this.#cursors.leave(); }, { signal });
    this.#isUserSignedIn();
    this.#updateSoon();  // after the page has added its listeners
  }

  get synced() { return this.#reader.isSynced; }
  get saved() { return this.#writer.isSaved; }
  get wsconnected() { return this.#reported.status === "connected"; }
  get wsconnecting() { return this.#reported.status === "connecting"; }

  /** @template {keyof ProviderEvents} Name @param {Name} name @param {ProviderEvents[Name]} listener */
  on(name, listener) { this.#listeners.push({ name, listener, isOnce: false }); }

  /** @template {keyof ProviderEvents} Name @param {Name} name @param {ProviderEvents[Name]} listener */
  once(name, listener) { this.#listeners.push({ name, listener, isOnce: true }); }

  /** @template {keyof ProviderEvents} Name @param {Name} name @param {ProviderEvents[Name]} listener */
  off(name, listener) { this.#listeners = this.#listeners.filter((each) => each.name !== name || each.listener !== listener); }

  connect() {
    this.#destroying.signal.throwIfAborted();
    this.shouldConnect = true;
    this.#writer.resume();
    this.#updateSoon();
  }

  disconnect() {
    if (this.#destroying.signal.aborted) return;
    this.#writer.flush();
    this.shouldConnect = false;
    this.#update();
  }

  destroy() {
    if (this.#destroying.signal.aborted) return;
    this.#writer.close();
    this.#writer.flush();
    this.#destroying.abort(new Error("This provider is destroyed."));
    this.#update();
    this.#listeners = [];
  }

  /** @param {Uint8Array} update */
  #store(update) {
    if (!this.#isReadOnly) this.#writer.add(update);
  }

  /** The first user becomes the provider's own, so that no edit of one login is sent under another. */
  #isUserSignedIn() {
    const { name, user } = this.#pipit.state, id = user?.id ?? "";
    return name !== "signed out" && id === (this.#user ??= id);
  }

  #updateSoon() {
    if (this.#isUpdateDue) return;
    this.#isUpdateDue = true;
    queueMicrotask(() => {
      this.#isUpdateDue = false;
      this.#update();
    });
  }

  /** Follows the state of the module, and reports what has changed. */
  #update() {
    const name = this.#isUserSignedIn() && this.shouldConnect && !this.#destroying.signal.aborted ? this.#pipit.state.name : "offline";
    if (name === "online" && !this.#connection) {
      this.#connection = new AbortController();
      this.#writer.resume();
      this.#reader.start();
      this.#cursors.start();
    } else if (name !== "online" && this.#connection) {
      this.#connection.abort();
      this.#connection = undefined;
      this.#reader.stop();
      this.#cursors.stop();
    }
    if (this.#connection) this.#writeSnapshotIfDue(this.#connection.signal);
    const before = this.#reported, { synced, saved } = this;
    const { status } = this.#reported = { status: name === "online" ? "connected" : name === "connecting" ? name : "disconnected", synced, saved };
    // A listener may disconnect, and then the rest is out of date.
    const now = this.#reported, isCurrent = () => this.#reported === now;
    if (status !== before.status) this.#emit("status", { status });
    if (synced !== before.synced) for (const event of ["synced", "sync"]) if (isCurrent() || !synced) this.#emit(event, synced);
    if (saved !== before.saved) this.#emit("saved", saved);
  }

  /** @param {AbortSignal} signal */
  async #writeSnapshotIfDue(signal) {
    const { all, recent } = this.#reader.counts;
    const isPaused = this.#isWritingSnapshot || (all >= this.#triedAt && all < this.#triedAt + this.#snapshotEvery);
    if (this.#isReadOnly || recent < this.#snapshotAt || isPaused || !this.#writer.keepsUp) return;
    const { claim } = this.#reader;
    if (!claim) return;
    this.#isWritingSnapshot = true;
    this.#triedAt = all;
    try {
      const state = encodeStateAsUpdateV2(this.doc);
      // The state includes this page's newest edits. Unless they are stored, the editors who have the document open would lack them.
      if (await this.#writer.flush()) await writeSnapshot(this.#pipit, this.roomname, claim, state, signal);
    } catch (error) {
      const { code } = /** @type {{ code?: number }} */ (error);
      if (signal.aborted) this.#triedAt = -Infinity;
      else if (code !== 403 && code !== 503 && code !== 504) this.#report("got no new snapshot", error);  // edits meet these, too
    }
    this.#isWritingSnapshot = false;
    this.#snapshotAt = this.#snapshotEvery * (1 + Math.random() / 2);
    this.#updateSoon();  // the next one may be due already
  }

  /** Deferred, so that no listener runs in the middle of a change. */
  #report = (/** @type {string} */ what, /** @type {unknown} */ cause = undefined) => queueMicrotask(() => {
    const error = new Error(`The document ${this.roomname} ${what}${cause instanceof Error ? `: ${cause.message}` : "."}`, { cause });
    if (!this.#emit("connection-error", error)) reportUnhandled(error);
  });

  /** Returns whether there was a listener. @param {string} name @param {unknown} value */
  #emit(name, value) {
    const called = this.#listeners.filter((each) => each.name === name);
    this.#listeners = this.#listeners.filter((each) => !each.isOnce || each.name !== name);
    for (const { listener } of called) (async () => listener(value))().catch(reportUnhandled);
    return called.length > 0;
  }
}
