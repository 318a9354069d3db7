// EditQueue: the updates of shared documents that wait for their stream. It knows nothing of Yjs, so that a page sends what its
// storage has even if it does not open the document again.
//
// Its rules are the opposite of the outbox's. A repeated update does no harm, so messages have no ids, and nothing is searched.
// But an update without those before it can delete text and fail to insert it again. So for each document:
//
//   - an update is sent only when the stream has all parts of the previous one, and none is skipped;
//   - the storage gets an update only while it has all earlier ones.
/** @import { Waiting } from "../types.js" */
/** @import { Access, Wish } from "./access.js" */
/** @import { Session } from "./session.js" */
/** @import { UnsentStore } from "./store.js" */
import { PermissionViolationError, TimeoutError } from "@nats-io/nats-core";
import { codeOf, isForbidden, textOf } from "./errors.js";
import { fromBase64, randomId, toBase64 } from "./messages.js";
import { backoffMs, kMaxRetryMs } from "./timing.js";

export const kMaxKeptBytes = 1_000_000;  // in the storage, for all documents of a user
/** compact() may remove the parts of an unfinished update at this age. The queue relies on them for half as long. */
export const kUnfinishedLifeMs = 24 * 3_600_000;
const kForbiddenRetryMs = 60_000;  // new permissions usually come with a renewal, which ends the pause

/**
 * @typedef {object} Update
 * @property {string} id
 * @property {string} owner
 * @property {string} subject
 * @property {number} time When it was added, by the page's clock. It is later than those of the updates before it.
 * @property {Uint8Array[]} frames Its messages.
 * @property {number[]} seqs Of the frames that are acknowledged.
 * @property {number} sentAt None of these frames was sent before this time.
 * @property {boolean} [isTooLarge] The storage has refused it.
 * @property {Wish} wish
 * @property {string} [error]
 * @property {boolean} [isForbidden] Its last attempt lacked the permission, and the page has been told.
 * @property {Provider[]} [providers] Those of its document when it was added. While one is open, new edits may build on it.
 * @property {(seqs: number[]) => void} [resolve] Missing if it comes from the storage.
 */

/**
 * @typedef {object} Provider
 * @property {string} subject
 * @property {(error: unknown) => void} refused Receives refusals in place of `onError`.
 * @property {() => void} keepEdits Moves its unsent edits to the storage.
 * @property {(author: string | undefined) => boolean} hasUnqueued Whether it has edits of this author that the queue lacks.
 * @property {() => boolean} isDrafted Whether a draft in the storage has all of those.
 */

const nameOf = (/** @type {Update} */ { id }) => `edits ${id}`;
const sizeOf = (/** @type {Update} */ { frames }) => frames.reduce((sum, { length }) => sum + length, 0);

export class EditQueue {
  /** @type {Map<string, Update>} */ #updates = new Map();  // of all logins, in order, by their ids
  /** @type {string | undefined} */ #owner;
  /** @type {string | undefined} */ #lastOwner;  // stays when the login expires, because its user can still sign out
  /** @type {{ session: Session, subjects: Set<string> } | undefined} */ #sending;
  /** @type {Set<Provider>} */ #providers = new Set();
  /** @type {Set<string | undefined>} */ #signedOut = new Set();  // the users who have signed out deliberately
  #isClosed = false;
  #store;
  #page;
  #tab = randomId();  // with the time, it makes an id
  #lastTime = 0;

  /** @param {UnsentStore} store @param {{ changed(): void, report(error: unknown): void, access: Access }} page */
  constructor(store, page) {
    this.#store = store;
    this.#page = page;
  }

  get owner() { return this.#owner; }
  /** The user who is signed in, or whose login has expired. */
  get author() { return this.#signedOut.has(this.#lastOwner) ? undefined : this.#lastOwner; }
  get lastOwner() { return this.#lastOwner; }
  get hasProviders() { return this.#providers.size > 0; }
  get #own() { return this.#updatesOf(this.#owner); }

  /** Whether a reload would lose edits of the signed-in user, unless keepEdits() can still store them. */
  get isOnlyInMemory() {
    return [...this.#providers].some((provider) => provider.hasUnqueued(this.#owner) && !provider.isDrafted()) ||
      this.#own.some((update) => update.resolve && !this.#store.has(nameOf(update)));
  }

  /** How many documents have unsent edits of an author, here or in the storage. @param {string} author */
  count(author) {
    const stored = (/** @type {string} */ start) => this.#store.list(start).filter(({ owner }) => owner === author);
    const known = this.#updatesOf(author).filter((update) => !this.#isSettledElsewhere(update));
    const edited = [...this.#providers].filter((provider) => provider.hasUnqueued(author));
    const subjects = [...known, ...edited, ...stored("edits ")].map(({ subject }) => subject);
    return new Set([...subjects, ...stored("draft ").map(({ subject }) => `${subject}.edits`)]).size;
  }

  /** @param {string | undefined} author */
  #updatesOf(author) { return [...this.#updates.values()].filter(({ owner }) => owner === author); }

  /** @param {string} subject */
  #providersOf(subject) { return [...this.#providers].filter((provider) => provider.subject === subject); }

  /** Whether updates of a document wait for this author's login or for the stream. @param {string | undefined} author @param {string} subject */
  has(author, subject) { return this.#updatesOf(author).some((update) => update.subject === subject); }

  /** Whether this author's edits may enter the storage. They may after a login has expired. @param {string} author */
  accepts(author) { return !this.#isClosed && !this.#signedOut.has(author); }

  keepEdits() {
    for (const provider of this.#providers) provider.keepEdits();
  }

  /** Stores the user's edits, and accepts no more until the next login, because the page may now clear its storage. */
  signOut() {
    this.keepEdits();
    this.stopAccepting();
  }

  /** Unlike signOut(), it stores nothing: another tab has signed out, and may have cleared the storage already. */
  stopAccepting() { this.#signedOut.add(this.#lastOwner); }

  /** @param {string | undefined} author A user who is signed in. */
  acceptAgain(author) { this.#signedOut.delete(author); }

  close() { this.#isClosed = true; }

  /** @returns {Waiting[]} */
  get waiting() {
    return this.#own.flatMap(({ id, subject, frames, seqs, time, error }) =>
      frames.flatMap((data, index) => seqs[index] ? [] : { id: `${id} ${index}`, subject, text: "", data, time: new Date(time), error }));
  }

  /** @param {string | undefined} owner Undefined: nobody is signed in. */
  setOwner(owner) {
    this.#owner = owner;
    this.#lastOwner = owner ?? this.#lastOwner;
    this.#sending = undefined;
    this.#load();
  }

  /** @param {Session} session A session of the current user. */
  resume(session) {
    this.#sending = { session, subjects: new Set() };
    this.#load();  // another tab may have been closed while offline
  }

  /**
   * Resolves with the sequences of the frames when all are stored, and never rejects. They are sent only while `owner` is signed in.
   * @param {string} subject @param {Uint8Array[]} frames @param {string} owner @returns {Promise<number[]>}
   */
  add(subject, frames, owner = /** @type {string} */ (this.#owner)) {
    const time = this.#lastTime = Math.max(Date.now(), this.#lastTime + 1), id = `${this.#tab} ${time}`;
    return new Promise((resolve) => {
      const providers = this.#providersOf(subject);
      this.#updates.set(id, { id, owner, subject, time, frames, seqs: [], sentAt: 0, providers, resolve, wish: this.#page.access.wish(subject) });
      this.#keep(owner);
      this.#page.changed();
      this.#send(subject);
    });
  }

  /** Discards all updates of a document, unless a provider still builds on them. @param {string} id Of a message in `waiting`. */
  discard(id) {
    const subject = this.waiting.find((message) => message.id === id)?.subject;
    if (subject === undefined || this.#providersOf(subject).length > 0) return;
    this.#load();  // includes later updates from other tabs
    for (const update of this.#own) if (update.subject === subject) this.#store.discard(nameOf(update));
    this.#removeUntil(subject, Infinity);
    this.#keep();
  }

  /**
   * Removes the updates and drafts that a document had at a time. If a later update or an open provider may build on the updates,
   * all of them stay.
   * @param {string} subject @param {number} time
   */
  #removeUntil(subject, time) {
    const updates = this.#own.filter((update) => update.subject === subject);
    if (updates.some((update) => update.time > time || update.providers?.some((provider) => this.#providers.has(provider)))) return;
    for (const update of updates) this.#remove(update);
    for (const draft of this.#store.list("draft "))
      if (draft.owner === this.#owner && `${draft.subject}.edits` === subject && (draft.time ?? 0) <= time) this.#store.set(`draft ${draft.id}`, undefined);
  }

  /** The stream may have lost messages, so a partly stored update is sent again whole. @param {string} subject */
  forgetParts(subject) {
    for (const update of this.#updates.values()) if (update.subject === subject && update.frames.length > 1) update.seqs = [];
  }

  /** Returns the function that removes the provider. @param {Provider} provider */
  register(provider) {
    this.#providers.add(provider);
    for (const update of this.#updates.values()) if (update.subject === provider.subject) update.isForbidden = false;
    return () => { this.#providers.delete(provider); };
  }

  /** Takes over the updates and discards of other tabs, and starts to send. */
  #load() {
    /** @type {(Update & { base64: string[] })[]} */ const stored = this.#store.list("edits ").filter(({ owner }) => owner === this.#owner);
    for (const { base64, ...update } of stored.sort((a, b) => a.time - b.time)) {
      if (!this.#updates.has(update.id))
        this.#updates.set(update.id, { ...update, frames: base64.map(fromBase64), seqs: [], sentAt: 0, wish: this.#page.access.wish(update.subject) });
      this.#lastTime = Math.max(this.#lastTime, update.time);
    }
    for (const update of this.#own) {
      const time = this.#store.discardedAt(nameOf(update));
      if (time && this.#updates.has(update.id)) this.#removeUntil(update.subject, time);
    }
    this.#page.changed();
    for (const { subject } of this.#own) this.#send(subject);
  }

  /** Persists the longest possible prefix of each document's queue. It checks the storage, because the page may have cleared it. */
  #keep(author = this.#owner) {
    if (!this.#store.exists) return;
    const own = this.#updatesOf(author), missing = own.filter((update) => !this.#store.has(nameOf(update))), broken = new Set();
    let room = own.reduce((rest, update) => missing.includes(update) ? rest : rest - sizeOf(update), kMaxKeptBytes);
    for (const update of missing.filter(({ resolve }) => resolve)) {
      const { id, owner, subject, time, frames } = update, fits = !broken.has(subject) && !update.isTooLarge && sizeOf(update) <= room;
      if (fits) {
        const previous = own.slice(0, own.indexOf(update)).filter((each) => each.subject === subject).at(-1);
        const stored = { id, owner, subject, time, base64: frames.map(toBase64) };
        update.isTooLarge = !this.#store.set(nameOf(update), stored, previous && nameOf(previous));
      }
      if (fits && !update.isTooLarge) room -= sizeOf(update);
      else broken.add(subject);
    }
    this.#page.changed();
  }

  /** Sends the updates of a subject until none is left, or the session ends. @param {string} subject */
  async #send(subject) {
    if (!this.#sending || this.#sending.subjects.has(subject)) return;
    const { session, subjects } = this.#sending;
    subjects.add(subject);
    for (let failures = 0, update; session.isOpen && (update = this.#own.find((each) => each.subject === subject));) {
      const { login } = session;
      try {
        // After a refusal, probe with one part, because a full stream would refuse a whole photo again and again.
        await this.#advance(session, update, failures > 0 ? 1 : Infinity);
        failures = 0;
      } catch (error) {
        if (!session.isOpen) break;
        if (!this.#updates.has(update.id)) continue;  // it was discarded
        if (await this.#page.access.mayRetry(error, update.wish, session, login)) continue;
        this.#failed(update, this.#page.access.explain(error));
        const isLasting = error instanceof PermissionViolationError || codeOf(error) === 400;
        await session.sleep(backoffMs(failures++, isLasting ? kForbiddenRetryMs : kMaxRetryMs), isLasting);
      }
    }
    subjects.delete(subject);
  }

  /** Sends up to `count` missing parts together. @param {Session} session @param {Update} update @param {number} count */
  async #advance(session, update, count) {
    if (this.#store.discardedAt(nameOf(update))) this.#load();  // removes it, unless later edits need it
    if (!this.#updates.has(update.id)) return;
    if (this.#isSettledElsewhere(update)) return this.#settle(update);
    const isStale = () => Math.abs(Date.now() - update.sentAt) > kUnfinishedLifeMs / 2;
    if (isStale() || update.seqs.length === 0) Object.assign(update, { seqs: [], sentAt: Date.now() });
    const { subject, frames, seqs } = update, missing = [...frames.keys()].filter((index) => !seqs[index]);
    const results = await Promise.allSettled(missing.slice(0, count).map(async (index) => { seqs[index] = await session.store(subject, frames[index]); }));
    for (const result of results) if (result.status === "rejected") throw result.reason;
    if (missing.length <= count && seqs === update.seqs && !isStale()) this.#settle(update);
  }

  /** Whether another tab has sent or discarded it. @param {Update} update */
  #isSettledElsewhere(update) { return !update.resolve && this.#store.isRemoved(nameOf(update)); }

  /** @param {Update} update */
  #settle(update) {
    this.#remove(update);
    this.#keep();
    update.resolve?.(update.seqs);
  }

  /** @param {Update} update */
  #remove(update) {
    this.#updates.delete(update.id);
    this.#store.set(nameOf(update), undefined);
    this.#page.changed();
  }

  /** @param {Update} update @param {unknown} error */
  #failed(update, error) {
    update.error = textOf(error);
    this.#page.changed();
    const isRepeated = update.isForbidden && isForbidden(error);
    update.isForbidden = isForbidden(error);
    if (isRepeated || error instanceof TimeoutError) return;  // after a timeout, nothing has refused it
    const providers = this.#providersOf(update.subject);
    for (const { refused } of providers) refused(error);
    if (providers.length === 0) this.#page.report(new Error(`An edit for ${update.subject} cannot be saved: ${update.error}`, { cause: error }));
  }
}
