// The latest value of each subject. types.d.ts says what it promises.
/** @import { Msg } from "@nats-io/nats-core" */
/** @import { Pipit, StoredMessage, Subscription } from "../types.js" */
import { internalsOf } from "../core/internals.js";
import { messageOf } from "../core/messages.js";
import { markOpaque } from "../core/opaque.js";

const kCaughtUpStatus = 204, kFullPassStatus = 205, kNoStream = "0";
const kBehindAfterMs = 5000;

const isDeletion = (/** @type {StoredMessage} */ { headers }) => headers.has("Nats-Marker-Reason") || /^(DEL|PURGE)$/.test(headers.get("KV-Operation"));

/** @typedef {{ listener(subjects: string[]): unknown, isLate: boolean }} Watcher A late one still waits for its first call. */

export class Latest {
  static { markOpaque(this, "Latest"); }

  #pipit;
  #subject;
  /** @type {Subscription | undefined} */ #feed;
  /** @type {Set<Watcher>} */ #watchers = new Set();
  /** @type {Map<string, StoredMessage>} */ #values = new Map();  // hidden while it is loading
  /** @type {Set<string> | undefined} */ #unseen;  // during a full pass: the subjects that it has not brought yet
  /** @type {string | undefined} */ #stream;  // the id of the stream that the values belong to
  #newest = 0;  // the highest sequence that has arrived; a front-end server waits until its copy has it
  /** @type {number | undefined} */ #behindAt;  // when a load stops hiding its values
  /** @type {ReadonlyMap<string, StoredMessage> | undefined} */ #copy;  // made only if the page asks
  /** @type {Set<string> | undefined} */ #changed;  // while a notification is due
  /** @type {"loading" | "behind" | "loaded"} */ #stage = "loading";  // behind: the values are visible, and may be incomplete
  /** @type {Error | undefined} */ #error;

  /** @param {Pipit} pipit @param {string} subject */
  constructor(pipit, subject) {
    this.#pipit = pipit;
    this.#subject = subject;
  }

  get values() { return this.#copy ??= new Map(this.#stage === "loading" ? [] : this.#values); }
  get isLoaded() { return this.#stage === "loaded"; }
  get error() { return this.#error; }

  watch = (/** @type {(subjects: string[]) => unknown} */ listener) => {
    const watcher = { listener, isLate: this.#stage !== "loading" || this.#error !== undefined };
    this.#feed ??= this.#follow();
    this.#watchers.add(watcher);
    if (watcher.isLate) this.#begin(watcher).catch(internalsOf(this.#pipit).report);
    return () => {
      if (!this.#watchers.delete(watcher) || this.#watchers.size > 0) return;
      this.#feed?.stop();
      this.#feed = this.#error = undefined;
      this.#reset();  // nothing would remove them when the login changes
    };
  };

  /** Gives all subjects to a listener that comes after they were loaded. @param {Watcher} watcher */
  async #begin(watcher) {
    await undefined;
    watcher.isLate = false;
    if (this.#watchers.has(watcher)) await watcher.listener([...this.values.keys()]);
  }

  #follow() {
    return internalsOf(this.#pipit).listen(this.#subject, {
      served: () => `$PIPIT.AFTER.${this.#newest}+latest.${this.#subject}`,
      receive: (message, session) => {
        if (!message.headers?.code) session.storedAt = performance.now();
        this.#receive(message);
      },
      reset: () => this.#reset(),
      onRefusal: (error) => {
        this.#error = error;
        this.#notify([]);
      },
    });
  }

  /** @param {Msg} raw */
  #receive(raw) {
    // The client's get() copies and searches all names each time.
    const fields = new Map(raw.headers), header = (/** @type {string} */ name) => fields.get(name)?.[0] ?? "";
    const status = raw.headers?.code;
    if (status === kFullPassStatus) return this.#beginFullPass(header("Pipit-Stream"));
    if (status === kCaughtUpStatus) return this.#endPass(Number(header("Pipit-First-Sequence")));
    const message = Object.assign(messageOf(raw), { seq: Number(header("Nats-Sequence")), time: new Date(header("Nats-Time-Stamp")), gap: false });
    const { subject, seq, time } = message, old = this.#values.get(subject);
    this.#unseen?.delete(subject);
    this.#newest = Math.max(this.#newest, seq);
    // A stream that was restored from a copy of its files gives old sequences to new messages.
    if (old?.seq === seq && Number(old.time) === Number(time)) return undefined;
    internalsOf(this.#pipit).saw(message);
    const hasChanged = isDeletion(message) ? this.#values.delete(subject) : this.#values.set(subject, message);
    if (this.#stage !== "loading") return hasChanged ? this.#notify([subject]) : undefined;
    this.#behindAt ??= performance.now() + kBehindAfterMs;
    return performance.now() >= this.#behindAt ? this.#show("behind") : undefined;
  }

  /** @param {string} stream */
  #beginFullPass(stream) {
    if (stream === kNoStream && this.#stream === undefined)
      internalsOf(this.#pipit).report(Object.assign(new Error(`"${this.#subject}" has no history, because there is no such stream`), { code: 404 }));
    if (stream !== this.#stream) this.#reset();
    this.#stream = stream;
    this.#unseen = new Set(this.#values.keys());
  }

  /** @param {number} firstSeq The stream has no earlier message. */
  #endPass(firstSeq) {
    const removed = [];
    for (const { subject, seq } of this.#values.values()) if (seq < firstSeq || this.#unseen?.has(subject)) removed.push(subject);
    for (const subject of removed) this.#values.delete(subject);
    this.#unseen = undefined;
    if (this.#stage !== "loading" && removed.length > 0) this.#notify(removed);
    if (this.#stage !== "loaded" && this.#stream !== kNoStream) this.#show("loaded");
  }

  /** @param {"behind" | "loaded"} stage */
  #show(stage) {
    this.#stage = stage;
    this.#notify([...this.#values.keys()]);
  }

  #reset() {
    if (this.#stage !== "loading") this.#notify([...this.#values.keys()]);
    this.#values.clear();
    this.#stage = "loading";
    this.#unseen = this.#stream = this.#behindAt = undefined;
    this.#newest = 0;
  }

  /** @param {string[]} subjects */
  #notify(subjects) {
    const isDue = this.#changed !== undefined, changed = this.#changed ??= new Set();
    for (const subject of subjects) changed.add(subject);
    this.#copy = undefined;
    if (isDue) return;
    queueMicrotask(() => {
      this.#changed = undefined;
      for (const watcher of [...this.#watchers]) {
        (async () => this.#watchers.has(watcher) && !watcher.isLate && watcher.listener([...changed]))().catch(internalsOf(this.#pipit).report);
      }
    });
  }
}
