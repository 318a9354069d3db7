// Outbox: the messages of `send` that wait for a stream. Each is stored once, and one that is refused does not stop later ones.
/** @import { StoredMessage, Waiting } from "../types.js" */
/** @import { Access, Wish } from "./access.js" */
/** @import { Session } from "./session.js" */
/** @import { UnsentStore } from "./store.js" */
import { InvalidArgumentError, NoRespondersError, PermissionViolationError } from "@nats-io/nats-core";
import { codeOf, errCodeOf, isForbidden, lacksHistory, textOf } from "./errors.js";
import { fromBase64, kEnd, kMaxCount, randomId, toBase64 } from "./messages.js";
import { backoffMs, kLongestTimerMs, kSlowestBytesPerMs, sleep } from "./timing.js";

const kMaxWaiting = 1000, kMaxWaitingSize = 1_000_000;  // characters and bytes
const kClockMarginMs = 60_000;  // between the login service and the stream's server
const kAccountFull = 10002, kServerFull = 10023, kStoreFailed = 10077, kRollupFailed = 10111, kIncrementMissing = 10169;  // JetStream's err_code
const kMayBeCounted = "The increment may have been counted, and the counter's history is too short to tell.";

export class SendError extends Error {
  isExpired = false;

  /** @param {string} message @param {Waiting} unsent */
  constructor(message, unsent, isDiscarded = false) {
    super(message);
    this.name = "SendError";
    this.unsent = unsent;
    this.isDiscarded = isDiscarded;
  }
}

/**
 * @typedef {object} Entry A message that waits.
 * @property {string} id
 * @property {string} owner
 * @property {string} subject
 * @property {string} text
 * @property {Uint8Array} [data] In place of the text. The storage has it as `base64`.
 * @property {boolean} [isUnordered]
 * @property {Record<string, string>} [headers]
 * @property {number} [deadline] It is not sent from this time of the page's clock on.
 * @property {ReturnType<typeof setTimeout>} [timer] For the deadline.
 * @property {boolean} [mayBeStored] It may have been sent since `checked`.
 * @property {boolean} [isOnlyInMemory] The storage has refused it, or there is none.
 * @property {number} time When it was written, by the page's clock. It differs from those of this tab's other entries.
 * @property {number} checked It was not stored before this time of the page's clock.
 * @property {number} since It was not stored before this time of the server's clock.
 * @property {Wish} wish
 * @property {string} [error]
 * @property {(seq: number) => void} [resolve]
 * @property {(error: SendError) => void} [reject]
 */

/** @param {Pick<Entry, "id" | "subject" | "text" | "data" | "headers" | "deadline" | "time" | "error" | "mayBeStored">} entry @returns {Waiting} */
export const waitingOf = ({ id, subject, text, data, headers, deadline, time, error, mayBeStored }) => ({
  id, subject, text, ...data && { data }, ...headers && { headers: { ...headers } }, ...deadline !== undefined && { deadline: new Date(deadline) },
  time: new Date(time), error, ...mayBeStored && { mayBeStored },
});
/** @param {Pick<Entry, "text" | "data" | "headers">} entry */
const sizeOf = ({ text, data, headers }) => (data ?? text).length + (headers ? JSON.stringify(headers).length : 0);
/**
 * A tab with an earlier SDK would send bytes as an empty text, and ignore headers and deadlines, so it must not find such entries.
 * @param {Pick<Entry, "id" | "data" | "headers" | "deadline">} entry
 */
const nameOf = ({ id, data, headers, deadline }) => `${headers || deadline !== undefined ? "unsent" : data ? "waiting-bytes" : "waiting"} ${id}`;
const isCondition = (/** @type {string} */ header) => header.startsWith("Nats-Expected-");

/** Whether a retry would fail in the same way. @param {unknown} error @param {Entry} entry */
function isFinal(error, { headers = {} }) {
  if (error instanceof PermissionViolationError || error instanceof InvalidArgumentError) return true;
  // A cluster names no sequence while another write is in progress.
  if (textOf(error).startsWith("wrong last sequence")) return /\d/.test(textOf(error)) && Object.keys(headers).some(isCondition);
  switch (errCodeOf(error)) {
    case kAccountFull: return false;
    case kRollupFailed: return true;
    case kStoreFailed: return /^(message too? large|a subject must have)/.test(textOf(error));  // older versions of nats-server write "to"
    default: return codeOf(error) === 400 || codeOf(error) === 412;
  }
}

/** Whether a temporary error proves that the attempt stored nothing. A timeout or a failing disk does not. @param {unknown} error */
function isRefusal(error) {
  if (errCodeOf(error) === kStoreFailed) return textOf(error).startsWith("maximum ");
  if (isForbidden(error)) return error.operation === "publish";
  return error instanceof NoRespondersError || codeOf(error) === 429 || [kAccountFull, kServerFull].includes(errCodeOf(error));
}

/**
 * Whether a counter's total may include an attempt that its history no longer shows.
 * @param {Entry} entry @param {StoredMessage | undefined} oldest The oldest message that a search has read.
 */
function mayBeCounted({ headers, mayBeStored, since }, oldest) {
  if (!mayBeStored || !headers?.["Nats-Incr"]) return false;
  return !oldest || (oldest.seq > 1 && oldest.time.getTime() >= since);
}

/**
 * The newest messages of a subject, from a history that has reached the stream's sequence `last`.
 * @param {Session} session @param {string} subject @param {number | undefined} last Undefined: the stream has not named it.
 */
async function readNewest(session, subject, last) {
  if (last === undefined) return session.before(subject, kEnd - 1, 50);  // a front-end server first catches up with its hub
  const batch = await session.before(subject, last + 1, 50);
  if (batch.messages.at(-1)?.seq === last || (!batch.partial && batch.through >= last)) return batch;
  // If the search has not reached it, only a later message shows that the stream has removed this one.
  const later = await session.before(subject, kEnd, 50);
  if (!later.partial && Number(later.messages.at(-1)?.seq) >= last) return later;
  throw new Error("The server's copy of the history is behind.");
}

/** @typedef {{ session: Session, ids: Set<string>, searches: Map<string, Promise<void>> }} Sending The sends and searches in progress. */

/** Each entry has a key of its own in the storage, so tabs do not overwrite each other. Two may send the same entry. */
export class Outbox {
  /** @type {Map<string, Entry>} */ #entries = new Map();  // of all logins, by their ids
  /** @type {string | undefined} */ #owner;
  /** @type {Sending | undefined} */ #sending;
  #store;
  #windowMs;
  #page;
  #lastTime = 0;

  /** @param {UnsentStore} store @param {number} windowMs @param {{ changed(): void, report(error: unknown): void, access: Access }} page */
  constructor(store, windowMs, page) {
    this.#store = store;
    this.#windowMs = windowMs;
    this.#page = page;
  }

  get own() { return [...this.#entries.values()].filter(({ owner }) => owner === this.#owner); }
  get isOnlyInMemory() { return this.own.some(({ isOnlyInMemory }) => isOnlyInMemory); }

  /** How many messages of a user wait, here or in the storage. @param {string} user */
  count(user) {
    const known = [...this.#entries.values()].filter((entry) => entry.owner === user && !this.#isSettledElsewhere(entry));
    return new Set([...known, ...this.#storedOf(user)].map(({ id }) => id)).size;
  }

  /** @param {string | undefined} owner Undefined: nobody is signed in. */
  setOwner(owner) {
    this.#owner = owner;
    this.#sending = undefined;
    this.#load();
  }

  close() {
    for (const { timer } of this.#entries.values()) clearTimeout(timer);
  }

  /** @param {string | undefined} user @returns {(Entry & { base64?: string })[]} */
  #storedOf(user) { return [...this.#store.list("waiting"), ...this.#store.list("unsent ")].filter(({ owner }) => owner === user); }

  #load() {
    for (const { base64, ...entry } of this.#storedOf(this.#owner).sort((a, b) => a.time - b.time)) {
      if (!this.#entries.has(entry.id)) {
        const data = base64 === undefined ? undefined : fromBase64(base64);
        this.#entries.set(entry.id, { ...entry, data, mayBeStored: true, wish: this.#page.access.wish(entry.subject) });
      }
      this.#lastTime = Math.max(this.#lastTime, entry.time);
    }
    for (const name of this.own.map(nameOf)) if (this.#store.discardedAt(name)) this.drop(name);
    for (const entry of this.own) this.#checkDeadline(entry);
    this.#page.changed();
  }

  /** @param {Session} session A session of the current user. */
  resume(session) {
    this.#load();  // another tab may have been closed while offline
    this.#sending = { session, ids: new Set(), searches: new Map() };
    for (const subject of new Set(this.own.map((entry) => entry.subject))) this.#send(subject);
  }

  /**
   * @param {string} subject @param {string | Uint8Array} payload @param {Pick<Entry, "isUnordered" | "headers" | "deadline">} extras
   * @param {number} serverTime @returns {Promise<number>}
   */
  add(subject, payload, extras, serverTime) {
    const { text = "", data } = typeof payload === "string" ? { text: payload } : { data: payload };
    const id = randomId();
    const checked = Date.now(), time = this.#lastTime = Math.max(checked, this.#lastTime + 1), owner = this.#owner, own = this.own;
    const unsent = waitingOf({ id, subject, text, data, time, ...extras });
    if (owner === undefined) throw new SendError("Nobody is signed in.", unsent);
    if (own.length >= kMaxWaiting || own.reduce((sum, entry) => sum + sizeOf(entry), sizeOf(unsent)) > kMaxWaitingSize)
      throw new SendError("Too much is waiting to be sent.", unsent);
    const entry = { id, owner, subject, text, time, checked, since: serverTime - kClockMarginMs, ...extras };
    const previous = own.filter((each) => each.subject === subject).at(-1);
    const stored = { ...entry, base64: data && toBase64(data) };
    const isOnlyInMemory = !this.#store.set(nameOf({ ...entry, data }), stored, previous && nameOf(previous));
    return new Promise((resolve, reject) => {
      const added = { ...entry, data, isOnlyInMemory, resolve, reject, wish: this.#page.access.wish(subject) };
      this.#entries.set(id, added);
      this.#checkDeadline(added);
      this.#page.changed();
      this.#send(subject);
    });
  }

  /** The history proves as well as an acknowledgement that a message is stored. @param {StoredMessage} message */
  saw({ id, sender, subject, seq }) {
    const entry = this.#entries.get(id);
    // Others can see the id of an attempt, and use it themselves.
    if (entry?.subject === subject && (sender === entry.owner || !sender || !entry.owner)) this.#settle(entry, seq);
  }

  /** Returns whether the message is certain not to arrive. @param {string} id */
  discard(id) {
    const entry = this.#entries.get(id);
    if (!entry || entry.owner !== this.#owner) return false;
    // Another tab may be sending whatever has been in a storage. No storage can rule that out, because tabs see each other's changes late.
    const mayBeStored = entry.mayBeStored || !entry.isOnlyInMemory;
    this.#store.discard(nameOf(entry));
    entry.reject ??= () => {};
    this.#settle(entry, new SendError("The message was discarded.", waitingOf({ ...entry, mayBeStored }), true));
    return !mayBeStored;
  }

  /** Another tab has discarded an entry, or has settled one that a sign-out moved here. @param {string} name */
  drop(name) {
    const entry = [...this.#entries.values()].find((each) => nameOf(each) === name);
    if (!entry) return;
    entry.reject ??= () => {};
    this.#settle(entry, new SendError("Another tab has sent or discarded the message.", waitingOf({ ...entry, mayBeStored: true }), true));
  }

  /** Rejects the entry if its deadline has passed, and otherwise sets its timer. Returns whether it may be sent. @param {Entry} entry */
  #checkDeadline(entry) {
    if (entry.deadline === undefined) return true;
    clearTimeout(entry.timer);
    const leftMs = entry.deadline - Date.now();
    if (leftMs > 0) {
      entry.timer = setTimeout(() => this.#checkDeadline(entry) || this.#send(entry.subject), Math.min(leftMs, kLongestTimerMs));
    } else if (entry.reject || entry.owner === this.#owner) {  // `onError` must not show the message to another user
      const error = Object.assign(new SendError("The message was not acknowledged before its deadline.", waitingOf(entry)), { isExpired: true });
      this.#settle(entry, this.#isSettledElsewhere(entry) ? 0 : error);
    }
    return leftMs > 0;
  }

  /** Whether the tab that wrote the entry has settled it. @param {Entry} entry */
  #isSettledElsewhere(entry) { return !entry.resolve && this.#store.isRemoved(nameOf(entry)); }

  /** @param {Entry} entry @param {number | SendError} outcome The stored sequence, or the error that ends the retries. */
  #settle(entry, outcome) {
    if (!this.#entries.delete(entry.id)) return;
    clearTimeout(entry.timer);
    this.#store.set(nameOf(entry), undefined);
    this.#page.changed();
    if (typeof outcome === "number") entry.resolve?.(outcome);
    else (entry.reject ?? this.#page.report)(outcome);
  }

  /** Starts the entries of a subject that need not wait for earlier ones. @param {string} subject */
  #send(subject) {
    const sending = this.#sending;
    if (!sending?.session.isOpen) return;
    for (const [index, entry] of this.own.filter((each) => each.subject === subject).entries())
      if ((index === 0 || entry.isUnordered) && !sending.ids.has(entry.id)) this.#repeat(sending, entry);
  }

  /** Sends an entry until it is settled, or the session ends. @param {Sending} sending @param {Entry} entry */
  async #repeat({ session, ids, searches }, entry) {
    const { id, subject } = entry;
    ids.add(id);
    // Each attempt checks the deadline, because timers are late in a hidden tab or on a device that has slept.
    for (let failures = 0, hasSearched = false; session.isOpen && this.#entries.has(id) && this.#checkDeadline(entry);) {
      const { login } = session;
      try {
        if (this.#store.discardedAt(nameOf(entry))) {
          this.drop(nameOf(entry));
        } else if (this.#isSettledElsewhere(entry)) {
          this.#settle(entry, 0);
        } else if (this.#arrivesInWindow(entry)) {
          await this.#attempt(session, entry);
        } else if (searches.has(subject)) {
          await searches.get(subject);
        } else {
          const others = this.own.filter((each) => each.subject === subject && each !== entry);
          const search = this.#search(session, [entry, ...others]).finally(() => searches.delete(subject));
          searches.set(subject, search.catch(() => {}));  // its error is that of this entry
          await search;
        }
      } catch (error) {
        if (!session.isOpen || !this.#entries.has(id)) break;
        if (await this.#page.access.mayRetry(error, entry.wish, session, login)) continue;
        if (isFinal(error, entry) && textOf(error).startsWith("wrong last") && !hasSearched) {
          // A stream checks conditions before ids, so an earlier attempt of this very message may have made the condition fail.
          entry.checked = 0;
          hasSearched = true;
        } else if (isFinal(error, entry)) {
          this.#settle(entry, new SendError(textOf(this.#page.access.explain(error)), waitingOf(entry)));
        } else {
          hasSearched = false;
          entry.error = textOf(error);
          this.#page.changed();
          await session.sleep(backoffMs(failures++));
        }
      }
    }
    ids.delete(id);
    queueMicrotask(() => this.#send(subject));
  }

  /** @param {Session} session @param {Entry} entry */
  async #attempt(session, entry) {
    const { mayBeStored } = entry;
    entry.mayBeStored = true;
    if (!mayBeStored) this.#page.changed();
    try {
      this.#settle(entry, await this.#publish(session, entry));
    } catch (error) {
      if (session.isOpen && isRefusal(error)) entry.mayBeStored &&= mayBeStored;
      if (!entry.mayBeStored) this.#page.changed();
      throw error;
    }
  }

  /** Whether the stream would still know the id of an earlier attempt, even after an upload on the slowest supported link. @param {Entry} entry */
  #arrivesInWindow(entry) {
    const ageMs = Math.abs(Date.now() - entry.checked), bytes = entry.mayBeStored ? this.own.reduce((sum, each) => sum + sizeOf(each), 0) : 0;
    return ageMs <= this.#windowMs / 2 && ageMs + bytes / kSlowestBytesPerMs <= this.#windowMs;
  }

  /** @param {Session} session @param {Entry} entry @returns {Promise<number>} */
  #publish(session, { subject, text, data, id, headers }) { return session.store(subject, data ?? text, { "Nats-Msg-Id": id, ...headers }); }

  /**
   * Looks for the entries of one subject in its history, because the stream may have forgotten their ids. That includes entries
   * which this tab has never sent, for another tab may have.
   * @param {Session} session @param {Entry[]} entries
   */
  async #search(session, entries) {
    const [first] = entries, began = Date.now(), since = Math.min(...entries.map((entry) => entry.since));
    // A front-end server's copy may lack the newest messages. The stream itself names its last one when it refuses a wrong expectation.
    // Counters forbid expectations beside an increment.
    const headers = Object.fromEntries(Object.entries(first.headers ?? {}).filter(([name]) => !isCondition(name) && name !== "Nats-Incr"));
    headers["Nats-Expected-Last-Subject-Sequence"] = String(kEnd);
    let last;
    try {
      return this.#settle(first, await this.#publish(session, { ...first, headers }));
    } catch (error) {
      const named = /^wrong last sequence: (\d+)/.exec(textOf(error));
      if (named) last = Number(named[1]);
      else if (errCodeOf(error) !== kIncrementMissing) throw error;  // a replicated counter checks this before the expectation
    }
    let newestTime = since;
    /** @type {StoredMessage | undefined} */ let oldest;
    for (let before = last === 0 ? 0 : kEnd, failures = 0; before > 1;) {
      try {
        const { messages, more } = await (before === kEnd ? readNewest(session, first.subject, last) : session.before(first.subject, before, kMaxCount));
        for (const message of messages) {
          this.saw(message);
          newestTime = Math.max(newestTime, message.time.getTime() - kClockMarginMs);
        }
        oldest = messages[0] ?? oldest;
        before = more && Number(messages[0]?.time) >= since ? messages[0].seq : 0;
        failures = 0;
      } catch (error) {
        if (lacksHistory(error)) break;
        if (!session.isOpen || failures > 5) throw error;
        await sleep(backoffMs(failures++));
      }
    }
    // On a slow link a search takes longer than the window. Its result must still allow an attempt, or it would repeat for ever.
    const checked = Math.max(began, Date.now() - this.#windowMs / 4);
    for (const entry of entries) {
      if (last === 0 || !mayBeCounted(entry, oldest)) Object.assign(entry, { checked, since: Math.max(entry.since, newestTime), mayBeStored: false });
      else if (entry === first) this.#settle(entry, new SendError(kMayBeCounted, waitingOf(entry)));
    }
  }
}
