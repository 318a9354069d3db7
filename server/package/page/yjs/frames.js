// The messages of SUBJECT.edits. Each is an update of Yjs (version 1), or a part of a large one:
//
//   0, update
//   1, id of the update (8 bytes), index of the part (2), number of parts (2), bytes of the part        numbers are big-endian
//
// A message may be stored several times. The messages of a state, which compact() has written, have the header Yjs-State with
// the first sequence that the state covers.
/** @import { Message } from "../types.js" */

export const kPartBytes = 64 * 1024, kStateHeader = "Yjs-State";
const kMaxParts = 1024, kWhole = 0, kPart = 1, kHeadBytes = 13;

/** @param {string} subject */
export function checkDocument(subject) {
  if (typeof subject !== "string" || !/^[^\s\p{Cc}.*>]+(\.[^\s\p{Cc}.*>]+)*$/u.test(subject)) throw new TypeError(`"${subject}" must be a subject without wildcards`);
}

/** @param {Uint8Array} left @param {Uint8Array} right */
export const areEqual = (left, right) => left.length === right.length && left.every((byte, index) => byte === right[index]);

/** @param {ArrayLike<number>[]} pieces */
export function join(pieces) {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}

/** @param {Uint8Array} bytes */
export const split = (bytes) =>
  Array.from({ length: Math.ceil(bytes.length / kPartBytes) }, (_, index) => bytes.subarray(index * kPartBytes, (index + 1) * kPartBytes));

/** @param {Uint8Array} update */
export function framesOf(update) {
  if (update.length <= kPartBytes) return [join([[kWhole], update])];
  const parts = split(update), count = parts.length, id = crypto.getRandomValues(new Uint8Array(8));
  if (count > kMaxParts) throw new RangeError(`An edit is larger than ${kMaxParts * kPartBytes} bytes.`);
  return parts.map((part, index) => join([[kPart], id, [index >> 8, index & 255, count >> 8, count & 255], part]));
}

/** Names the large update to which a message belongs. Undefined: it belongs to none. @param {Message} message */
export const keyOf = ({ sender, data }) => data[0] === kPart ? `${sender} ${data.subarray(1, 9).join(".")}` : undefined;

/** The first sequence that a state covers. 0: the message belongs to no state. @param {Message} message */
export const stateFromOf = ({ headers }) => Number(headers.get(kStateHeader)) || 0;

/** Joins the parts of updates, which may come in any order, and repeatedly. */
export class Assembler {
  /** @type {Map<string, Map<number, Uint8Array>>} */ #parts = new Map();
  /** @type {Set<string>} */ #finished = new Set();

  /** The keys of the updates that lack a part. */
  get incomplete() { return [...this.#parts.keys()]; }

  /** Returns the update that the message completes. Throws if it is malformed. @param {Message} message */
  add(message) {
    const { data } = message, key = keyOf(message), index = data[9] << 8 | data[10], count = data[11] << 8 | data[12];
    if (data[0] === kWhole) return data.slice(1);  // a view would keep the socket's buffer
    if (key === undefined || data.length <= kHeadBytes || index >= count || count > kMaxParts) throw new TypeError("It has an unknown format.");
    if (this.#finished.has(key)) return undefined;
    const parts = this.#parts.get(key) ?? new Map();
    this.#parts.set(key, parts.set(index, data.slice(kHeadBytes)));
    if (parts.size < count) return undefined;
    this.#parts.delete(key);
    this.#finished.add(key);
    return join([...parts].sort(([a], [b]) => a - b).map(([, part]) => part));
  }
}
