// SubjectList: chooses the subjects that a renewal names to the login service. Each login records its list, most recently used first.
/** @import { StoredLogin } from "./account.js" */

export const kMaxSubjects = 200;

/** The subject whose permission decides. Undefined for the server's own requests, such as bans. @param {string} subject */
export function roomOf(subject) {
  const room = subject.replace(/^\$PIPIT\.(PRESENCE|COUNT|(LAST|AFTER|BEFORE\.[^.]+)\.[^.]+)\./, "");
  return room.startsWith("$PIPIT.") ? undefined : room;
}

export class SubjectList {
  /** @type {Set<string>} */ #used = new Set();  // since the last renewal, oldest first
  #page;

  /** @param {{ open(): string[], wanted(): string[] }} page `wanted`: the refused subjects that wait for a renewal. */
  constructor(page) { this.#page = page; }

  get isWanted() { return this.#page.wanted().length > 0; }

  /** @param {string} subject */
  use(subject) {
    this.#used.delete(subject);
    this.#used.add(subject);
    if (this.#used.size > 2 * kMaxSubjects) this.#used = new Set([...this.#used].slice(-kMaxSubjects));
  }

  /** The subjects of a login that are open in this tab. @param {StoredLogin | undefined} login */
  openIn(login) {
    const open = new Set(this.#page.open());
    return login?.subjects?.filter((subject) => open.has(subject)) ?? [];
  }

  /** @param {StoredLogin} newest The login that is renewed. @param {StoredLogin | undefined} active The one that this tab uses. */
  next(newest, active) {
    const known = newest.subjects ?? [], used = [...this.#used].reverse().filter((subject) => known.includes(subject));
    this.#used.clear();
    return [...new Set([...this.openIn(active), ...this.#page.wanted(), ...this.openIn(newest), ...used, ...known])].slice(0, kMaxSubjects);
  }
}
