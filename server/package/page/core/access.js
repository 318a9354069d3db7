// Access: decides whether the server's refusal of a subject is final, and until then asks the login service for the subject.
// Gate: the refusal of one feed or subscription.
/** @import { Account, StoredLogin } from "./account.js" */
/** @import { Session } from "./session.js" */
import { isForbidden, reasonOf } from "./errors.js";
import { kMaxSubjects, roomOf, SubjectList } from "./subject_list.js";
import { moment } from "./timing.js";
import { describeClaims } from "./token.js";

/** @typedef {{ subject: string, wantedAt: number }} Wish `wantedAt`: the moment() at which the page began to use the subject. */

export class Access {
  /** Undefined without the option `askForSubjects`. */ list;
  /** @type {Set<{ room: string, session: Session, login: StoredLogin }>} */ #waiting = new Set();
  /** @type {WeakSet<Error>} */ #excess = new WeakSet();
  /** @type {Session | undefined} */ #gathering;
  #page;

  /** @param {boolean} asks @param {{ account(): Account | undefined, open(): string[] }} page */
  constructor(asks, page) {
    this.#page = page;
    this.list = asks ? new SubjectList({ open: () => page.open().flatMap((each) => roomOf(each) ?? []), wanted: () => this.#wanted() }) : undefined;
  }

  /** Records a use of the subject. @param {string} subject @returns {Wish} */
  wish(subject) {
    this.list?.use(roomOf(subject) ?? subject);
    return { subject, wantedAt: moment() };
  }

  /**
   * Resolves with true when another attempt is due: the permissions have changed, or the session has ended.
   * Resolves with false for a final refusal, and for all other errors.
   * @param {unknown} error @param {Wish} wish @param {Session} session @param {StoredLogin | undefined} login The session's at the attempt.
   */
  async mayRetry(error, { subject, wantedAt }, session, login) {
    if (!isForbidden(error) || !login || roomOf(error.subject) !== roomOf(subject)) return false;
    const room = roomOf(subject);
    if (session.login !== login || !room || !this.list) return session.login !== login && session.loginAfter(login);
    // An earlier renewal does not count, because the user may have been invited since.
    const isNamed = login.subjects?.includes(room);
    if (isNamed && Number(login.askedAt) > wantedAt) return false;
    if (!isNamed && this.list.openIn(login).length >= kMaxSubjects) {
      this.#excess.add(error);
      return false;
    }
    const waiter = { room, session, login };
    this.#waiting.add(waiter);
    this.#renewSoon(session);
    return session.loginAfter(login).finally(() => this.#waiting.delete(waiter));
  }

  /** Adds the likely causes and the remedy, because the server gives no reason. @template T @param {T} error */
  explain(error) {
    const user = this.#page.account()?.user;
    if (!user || !isForbidden(error)) return error;
    error.message += this.#excess.has(error) ? `. The page cannot ask the login service for more than ${kMaxSubjects} open subjects. Close some, and call renew().`
      : `. The permissions may need a claim that the token lacks. It has ${describeClaims(user)}. Call renew() once the user has been given access.`;
    return error;
  }

  #wanted() { return [...this.#waiting].flatMap(({ room, session, login }) => session.isOpen && session.login === login ? room : []); }

  /** A PONG follows the refusals of all that was sent before, so they share the renewal. @param {Session} session */
  async #renewSoon(session) {
    if (this.#gathering === session) return;
    this.#gathering = session;
    const count = () => new Set(this.#wanted()).size;
    for (let before = 0; await session.sleep(0) && count() > before && before < kMaxSubjects; await session.ping()) before = count();
    if (this.#gathering === session) this.#gathering = undefined;
    if (count() > 0) this.#page.account()?.renewUnlessPaused();
  }
}

export class Gate {
  /** @type {Error | undefined} */ error;  // the final refusal, until the server accepts the subject
  wish;
  #reason = "";
  #access;
  #changed;

  /** @param {Access} access @param {string} subject @param {(error: Error | undefined) => void} changed Called when `error` has changed. */
  constructor(access, subject, changed) {
    this.#access = access;
    this.#changed = changed;
    this.wish = access.wish(subject);
  }

  /** As in Access. @param {unknown} error @param {Session} session @param {StoredLogin | undefined} login */
  mayRetry(error, session, login) { return this.#access.mayRetry(error, this.wish, session, login); }

  /**
   * Handles a refused subscription. Resolves with true when the reader should start again.
   * @param {Error} error @param {Session} session @param {StoredLogin | undefined} login @param {() => boolean} isCurrent
   */
  async refused(error, session, login, isCurrent) {
    if (!await this.mayRetry(error, session, login) && isCurrent()) {
      const reason = reasonOf(error);
      if (!this.error || reason !== this.#reason) {
        this.#access.explain(error);
        this.#reason = reason;
        this.#changed(this.error = error);
      }
      if (reason) return false;  // the session repeats such a subscription
      await session.loginAfter(login);
    }
    return session.isOpen && isCurrent();
  }

  /** The server has accepted the subject, or another user has signed in. */
  open() {
    if (this.error) this.#changed(this.error = undefined);
  }
}
