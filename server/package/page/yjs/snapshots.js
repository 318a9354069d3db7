// Writes and reads snapshots. A snapshot is the state of a document as an update of version 2, with gzip, whose checksum
// shows damage. Its parts are messages of SUBJECT.parts. When all are stored, a head in SUBJECT.snapshot names them.
/** @import { Pipit, StoredMessage } from "../types.js" */
import { join, kPartBytes, split } from "./frames.js";

const kMaxParts = 64, kMaxStateBytes = 64 << 20;

/**
 * @typedef {{ seq: number, time: number, count: number }} Mark A message of SUBJECT.edits, and how many there are up to it.
 * @typedef {object} Head
 * @property {Mark} mark The snapshot has all edits up to this one.
 * @property {string[]} incomplete Except these large ones, which lacked a part then.
 * @property {number[]} parts Their sequences.
 * @property {number} size Bytes of the state without gzip. Older heads lack it.
 */

const isPositive = (/** @type {unknown} */ value) => Number.isSafeInteger(value) && Number(value) > 0 && Number(value) < Number.MAX_SAFE_INTEGER;

/** Throws if the message is no head. @param {StoredMessage} message @returns {Head} */
export function headOf({ text }) {
  const { mark, incomplete, parts, size } = JSON.parse(text);
  const isValid = Array.isArray(incomplete) && Array.isArray(parts) && parts.length > 0 && parts.length <= kMaxParts &&
    [mark?.seq, mark?.time, mark?.count, ...parts].every(isPositive);
  if (!isValid) throw new TypeError("Its head has an unknown format.");
  return { mark, incomplete, parts, size: isPositive(size) ? size : parts.length * kPartBytes };
}

/** @param {Uint8Array[]} pieces @param {CompressionStream | DecompressionStream} transform */
async function pass(pieces, transform) {
  const reader = new Blob([join(pieces)]).stream().pipeThrough(transform).getReader(), results = [];
  for (let size = 0, next; !(next = await reader.read()).done; results.push(next.value)) {
    if ((size += next.value.length) <= kMaxStateBytes) continue;
    await reader.cancel();
    throw new RangeError(`It is larger than ${kMaxStateBytes} bytes.`);
  }
  return join(results);
}

/**
 * Stores a message by one attempt, and resolves with the acknowledgement.
 * @param {Pipit} pipit @param {string} subject @param {string | Uint8Array} data @param {Record<string, string>} [headers]
 * @returns {Promise<{ stream: string, seq: number }>}
 */
export async function storeOnce(pipit, subject, data, headers) {
  const { stream, seq, error } = JSON.parse((await pipit.request(subject, data, { headers })).text);
  if (!isPositive(seq)) throw new Error(error?.description ?? "The answer is not that of a stream.");
  return { stream, seq };
}

/**
 * Sends one part at a time, so that edits get through between them. Nothing is repeated: the next snapshot takes its place.
 * @param {Pipit} pipit @param {string} subject @param {Omit<Head, "parts" | "size">} head @param {Uint8Array} state @param {AbortSignal} signal
 */
export async function writeSnapshot(pipit, subject, head, state, signal) {
  const store = async (/** @type {string} */ kind, /** @type {string | Uint8Array} */ data) => {
    signal.throwIfAborted();
    return (await storeOnce(pipit, `${subject}.${kind}`, data)).seq;
  };
  const pieces = split(await pass([state], new CompressionStream("gzip"))), parts = [];
  if (state.length > kMaxStateBytes || pieces.length > kMaxParts) throw new RangeError("The document is too large for a snapshot.");
  for (const piece of pieces) parts.push(await store("parts", piece));
  await store("snapshot", JSON.stringify({ ...head, parts, size: state.length }));
}

/** Resolves with the state. @param {Pipit} pipit @param {string} subject @param {Head} head @param {AbortSignal} signal */
export async function readSnapshot(pipit, subject, { parts }, signal) {
  /** @type {Uint8Array[]} */ const pieces = [];
  let stop = () => {};
  await new Promise((resolve, reject) => {
    const missing = () => reject(new Error("A part of it is missing."));
    stop = pipit.follow(`${subject}.parts`, {
      after: parts[0] - 1, onLoaded: missing, onReset: missing, onError: reject,
      onMessage: ({ seq, data }) => {
        if (seq === parts[pieces.length]) pieces.push(data);
        if (pieces.length === parts.length) resolve(undefined);
        else if (seq > parts[pieces.length]) missing();
      },
    }).stop;
    signal.addEventListener("abort", () => reject(signal.reason));
  }).finally(() => stop());
  return pass(pieces, new DecompressionStream("gzip"));
}
