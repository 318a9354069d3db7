// The latest value of each subject. types.d.ts says what it promises.
/** @import { Feed, Pipit, StoredMessage } from "../types.js" */
import { internalsOf } from "../core/internals.js";
import { markOpaque } from "../core/opaque.js";

const isDeletion = (/** @type {StoredMessage} */ { headers }) => headers.has("Nats-Marker-Reason") || /^(DEL|PURGE)$/.test(headers.get("KV-Operation"));

/** @typedef {{ listener(subjects: string[]): unknown, isLate: boolean }} Watcher A late one still waits for its first call. */

export class Latest {
  static { markOpaque(this, "Latest"); }

  #pipit;
  #subject;
  /** @type {Feed | undefined} */ #feed;
  /** @type {Set<Watcher>} */ #watchers = new Set();
  /** @type {Map<string, StoredMessage>} */ #values = new Map();
  /** @type {ReadonlyMap<string, StoredMessage> | undefined} */ #copy;  // made only if the page asks
  /** @type {Set<string> | undefined} */ #changed;  // while a notification is due
  /** @type {"loading" | "behind" | "loaded"} */ #stage = "loading";  // behind: the values are visible, and may be incomplete
  /** @type {Error | undefined} */ #error;

  /** @param {Pipit} pipit @param {string} subject */
  constructor(pipit, subject) {
    this.#pipit = pipit;
    this.#subject = subject;
  }

  get values() { return this.#copy ??= new Map(this.#values); }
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
      this.#replace(new Map(), "loading");  // nothing would remove them when the login changes
    };
  };

  /** Gives all subjects to a listener that comes after they were loaded. @param {Watcher} watcher */
  async #begin(watcher) {
    await undefined;
    watcher.isLate = false;
    if (this.#watchers.has(watcher)) await watcher.listener([...this.#values.keys()]);
  }

  /** The handlers return the promises of the listeners, whose errors so reach `onError`. */
  #follow() {
    let next = new Map();  // becomes #values when it is complete
    return this.#pipit.follow(this.#subject, {
      after: 0,
      onMessage: (message) => {
        if (isDeletion(message)) next.delete(message.subject);
        else next.set(message.subject, message);
        return this.#stage !== "loading" && this.#notify([message.subject]);
      },
      onRefusal: (error) => {
        this.#error = error;
        return this.#notify([]);
      },
      onLoaded: () => this.#replace(next, "loaded"),
      onBehind: () => this.#replace(next, "behind"),
      onReset: () => {
        next = new Map();
        return this.#replace(new Map(), "loading");
      },
    });
  }

  /** @param {Map<string, StoredMessage>} values @param {"loading" | "behind" | "loaded"} stage */
  #replace(values, stage) {
    if (stage === "loading" && this.#stage === "loading") return undefined;
    const subjects = [...this.#values.keys(), ...values.keys()];
    this.#values = values;
    this.#stage = stage;
    return this.#notify(subjects);
  }

  /** @param {string[]} subjects */
  async #notify(subjects) {
    const isDue = this.#changed !== undefined, changed = this.#changed ??= new Set();
    for (const subject of subjects) changed.add(subject);
    this.#copy = undefined;
    if (isDue) return;
    await undefined;
    this.#changed = undefined;
    await Promise.all([...this.#watchers].map(async (watcher) => this.#watchers.has(watcher) && !watcher.isLate && watcher.listener([...changed])));
  }
}
