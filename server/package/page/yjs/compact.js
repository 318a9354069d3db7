// compact(): replaces the stored edits of a document by one update, its state. types.d.ts says what it promises.
//
// It removes only messages that it has read and put into the state, and only after it has read the state back. So at each
// moment the stream has every edit, by itself or in a state, whatever editors and other runs do meanwhile.
/** @import { Pipit, StoredMessage } from "../types.js" */
/** @import { CompactOptions, CompactResult } from "./types.js" */
import { applyUpdate, Doc, encodeStateAsUpdate, transact } from "yjs";
import { kUnfinishedLifeMs } from "../core/edit_queue.js";
import { codeOf, textOf } from "../core/errors.js";
import { internalsOf } from "../core/internals.js";
import { kEnd, kMaxCount } from "../core/messages.js";
import { backoffMs, sleep } from "../core/timing.js";
import { areEqual, Assembler, checkDocument, framesOf, keyOf, kStateHeader, stateFromOf } from "./frames.js";
import { storeOnce } from "./snapshots.js";

const kAttempts = 6;  // of a read that the server asks to repeat

/** @param {Pipit} pipit @param {string} subject @param {CompactOptions} [options] @returns {Promise<CompactResult>} */
export async function compact(pipit, subject, { domain, snapshotStream = "SNAPSHOTS", gc = true } = {}) {
  checkDocument(subject);
  const edits = `${subject}.edits`;
  /** Removes the messages before a sequence. @param {string} stream @param {string} filter @param {number} seq @returns {Promise<number>} */
  const purge = async (stream, filter, seq) => {
    const { text } = await pipit.request(`$JS.${domain ? `${domain}.` : ""}API.STREAM.PURGE.${stream}`, JSON.stringify({ filter, seq }));
    const { purged, error } = JSON.parse(text);
    if (error) throw Object.assign(new Error(`${stream} refuses the purge: ${error.description}`), { code: error.code });
    return purged;
  };
  try {
    // A snapshot that has been begun by now has no edits beyond those that are read next.
    const snapshots = await Promise.all(["snapshot", "parts"].map(async (kind) => ({ kind, last: await lastSeqOf(pipit, `${subject}.${kind}`) })));
    const purgeSnapshots = async () => {
      for (const { kind, last } of snapshots) if (last > 0) await purge(snapshotStream, `${subject}.${kind}`, last + 1);
    };
    const { stream, messages } = await read(pipit, edits, 0, kEnd), newest = messages.at(-1);
    if (!newest) return { removed: 0, isComplete: true };
    const { state, unfinished } = stateOf(messages, gc);

    // Another state would only add to the stream if it replaced nothing, or nothing but a state.
    const likelyEnd = endOfPurge(messages, unfinished, [], Math.max(Date.now(), newest.time.getTime()));
    if (isAtMostAState(messages.filter(({ seq }) => seq < likelyEnd), unfinished)) {
      if (likelyEnd > newest.seq) await purgeSnapshots();
      return { removed: 0, isComplete: likelyEnd > newest.seq };
    }

    const frames = framesOf(state), acks = [];
    for (const frame of frames) acks.push(await storeOnce(pipit, edits, frame, { [kStateHeader]: String(messages[0].seq) }));
    const back = await read(pipit, edits, newest.seq, acks[acks.length - 1].seq + 1), [first, ...later] = back.messages;
    if (back.stream !== stream) throw new Error("Its stream was replaced.");
    if (first?.seq !== newest.seq) return { removed: 0, isComplete: false };  // another run has removed all that this one has read
    const copies = acks.map((ack) => later.find(({ seq }) => seq === ack.seq));
    if (Number(first.time) !== Number(newest.time) || !copies.every((copy, index) => copy && areEqual(copy.data, frames[index])))
      throw new Error("Its stream does not have the state that it has acknowledged.");

    const end = endOfPurge(messages, unfinished, later, Number(copies[0]?.time));
    await purgeSnapshots();  // first, so that no snapshot is left that names a removed edit
    return { removed: await purge(acks[0].stream, edits, end), isComplete: end > newest.seq };
  } catch (cause) {
    throw Object.assign(new Error(`The document ${subject} was not compacted: ${textOf(cause)}`, { cause }), { code: codeOf(cause) || undefined });
  }
}

/** @param {Pipit} pipit @param {string} subject @param {number} seq @param {number} count */
async function readBefore(pipit, subject, seq, count) {
  for (let failures = 0; ; await sleep(backoffMs(failures))) {
    try {
      return await internalsOf(pipit).before(subject, seq, count);
    } catch (error) {
      if ((codeOf(error) !== 429 && codeOf(error) !== 503) || ++failures === kAttempts) throw error;
    }
  }
}

/** 0: the subject has no messages, or no history. @param {Pipit} pipit @param {string} subject */
async function lastSeqOf(pipit, subject) {
  try {
    return (await readBefore(pipit, subject, kEnd, 1)).messages[0]?.seq ?? 0;
  } catch (error) {
    if (codeOf(error) === 404) return 0;
    throw error;
  }
}

/**
 * The messages from the sequence `from` to just before `end`, oldest first. Unlike a feed, these requests tell whether a front's
 * copy lacks some.
 * @param {Pipit} pipit @param {string} subject @param {number} from @param {number} end
 */
async function read(pipit, subject, from, end) {
  const pages = [];
  for (let before = end, stream; ;) {
    const batch = await readBefore(pipit, subject, before, Math.min(kMaxCount, before - from));
    if (batch.partial) throw new Error("The front-end server's copy of its edits may have a gap.");
    if (batch.stream !== (stream ??= batch.stream)) throw new Error("Its stream was replaced.");
    pages.push(batch.messages.filter(({ seq }) => seq >= from));
    before = batch.more ? batch.messages[0].seq : 0;
    if (before <= from) return { stream, messages: pages.reverse().flat() };
  }
}

/** Yjs encodes the updates whose predecessors are missing, too. @param {StoredMessage[]} messages @param {boolean} gc */
function stateOf(messages, gc) {
  const doc = new Doc({ gc }), assembler = new Assembler();
  try {
    transact(doc, () => {
      for (const message of messages) {
        try {
          const update = assembler.add(message);
          if (update) applyUpdate(doc, update);
        } catch (cause) {
          throw new Error(`The edit with the sequence ${message.seq} is unreadable: ${textOf(cause)}`, { cause });
        }
      }
    }, null, false);
    return { state: encodeStateAsUpdate(doc), unfinished: new Set(assembler.incomplete) };
  } finally {
    doc.destroy();
  }
}

/** @param {StoredMessage[]} messages @param {Set<string | undefined>} unfinished */
const isAtMostAState = (messages, unfinished) => messages.every((message) =>
  stateFromOf(message) > 0 && !unfinished.has(keyOf(message)) && (keyOf(message) ?? message.seq) === (keyOf(messages[0]) ?? messages[0].seq));

/**
 * The first sequence that has to stay.
 * @param {StoredMessage[]} messages Those from which the state was built.
 * @param {Set<string | undefined>} unfinished The keys of the edits among them that lack a part.
 * @param {StoredMessage[]} later All that followed them until `now`. @param {number} now By the clock of the stream.
 */
function endOfPurge(messages, unfinished, later, now) {
  // A state that is still unfinished has replaced nothing so far. So this run has read all that it covers, and need not wait for it.
  const continued = new Set(later.map(keyOf));
  const mayGoOn = (/** @type {StoredMessage} */ message) => !stateFromOf(message) && now - message.time.getTime() < kUnfinishedLifeMs;
  const needed = messages.findIndex((message) => unfinished.has(keyOf(message)) && (continued.has(keyOf(message)) || mayGoOn(message)));
  if (needed < 0) return messages[messages.length - 1].seq + 1;
  // The rest of a finished edit would look unfinished to the next run, so all its parts stay if one does.
  const staying = new Set(messages.slice(needed).map(keyOf));
  let end = needed;
  for (let index = needed - 1; index >= 0; --index) {
    const key = keyOf(messages[index]);
    if (key !== undefined && staying.has(key) && !unfinished.has(key)) while (end > index) staying.add(keyOf(messages[--end]));
  }
  return messages[end].seq;
}
