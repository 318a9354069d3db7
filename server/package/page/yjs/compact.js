// compact(): replaces the stored edits of a document by one update, its state. types.d.ts says what it promises.
//
// It removes only messages that it has read and put into the state, and only after it has read the state back. So at each
// moment the stream has every edit, by itself or in a state, whatever editors and other runs do meanwhile.
//
// A document at its max_msgs_per_subject has no room for the state. The state then goes to the subject SUBJECT.edits.backup of
// the same stream, and moves back after the purge. Pages do not read that subject, so each run first finishes such a move.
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
const kEmptyUpdate = new Uint8Array(2);
const kSubjectFull = "maximum messages per subject exceeded";  // all limits of a stream share one error code
const kRemedy = "remove max_msgs_per_subject and discard_new_per_subject together from the stream of edits, and run compact again.";
const kUnfinished = `A large edit lacks a part, so it and all later edits stay for up to a day. If the document is full, ${kRemedy}`;

/** Adds the reason and the remedy to the error of a full document. @param {unknown} cause @param {string} why */
const explainFull = (cause, why) => textOf(cause) !== kSubjectFull ? cause
  : new Error(`It is full (${kSubjectFull}), and ${why}. To make room, ${kRemedy}`, { cause });

/** @param {number} removed @param {boolean} isComplete False: an unfinished edit has limited the purge. @returns {CompactResult} */
const resultOf = (removed, isComplete) => ({ removed, isComplete, ...!isComplete && { reason: kUnfinished } });

/** @param {Pipit} pipit @param {string} subject @param {CompactOptions} [options] @returns {Promise<CompactResult>} */
export async function compact(pipit, subject, options = {}) {
  checkDocument(subject);
  try {
    return await new Compaction(pipit, subject, options).run();
  } catch (cause) {
    throw Object.assign(new Error(`The document ${subject} was not compacted: ${textOf(cause)}`, { cause }), { code: codeOf(cause) || undefined });
  }
}

class Compaction {
  #pipit;
  #subject;
  #edits;
  #backup;
  #options;

  /** @param {Pipit} pipit @param {string} subject @param {CompactOptions} options */
  constructor(pipit, subject, options) {
    this.#pipit = pipit;
    this.#subject = subject;
    this.#edits = `${subject}.edits`;
    this.#backup = `${subject}.edits.backup`;
    this.#options = options;
  }

  async run() {
    // The backup subject is optional, so the stream or the user's permissions may lack it.
    const lastBackup = await lastSeqOf(this.#pipit, this.#backup).catch((error) => {
      if (/^Permissions Violation/i.test(textOf(error))) return undefined;
      throw error;
    });
    try {
      const isRestored = !lastBackup || await this.#restore(), result = await this.#replace(this.#edits);
      return { ...result, isComplete: result.isComplete && isRestored };
    } catch (error) {
      if (lastBackup === undefined || textOf(error) !== kSubjectFull) throw explainFull(error, `the stream or this user's permissions lack ${this.#backup}`);
    }
    const result = await this.#replace(this.#backup).catch((error) => { throw explainFull(error, `so is ${this.#backup}`); });
    const isRestored = await this.#restore().catch((error) => {
      throw explainFull(error, `unfinished or new edits leave no room for its state, which waits in ${this.#backup}`);
    });
    // An earlier run's backup may contain text that has since been deleted.
    return { ...result, isComplete: isRestored && result.isComplete && !lastBackup };
  }

  /** Stores the state on `target`, and removes the edits and snapshots that it covers. @param {string} target */
  async #replace(target) {
    const pipit = this.#pipit, edits = this.#edits, { snapshotStream = "SNAPSHOTS", gc = true } = this.#options;
    // A snapshot that has been begun by now has no edits beyond those that are read next.
    const snapshots = await Promise.all(["snapshot", "parts"].map(async (kind) => ({ kind, last: await lastSeqOf(pipit, `${this.#subject}.${kind}`) })));
    const purgeSnapshots = async () => {
      for (const { kind, last } of snapshots) if (last) await this.#purge(snapshotStream, `${this.#subject}.${kind}`, last + 1);
    };
    const { stream, messages } = await read(pipit, edits, 0, kEnd), newest = messages.at(-1);
    if (!newest) return { removed: 0, isComplete: true };
    const { state, unfinished } = stateOf(messages, gc);

    // Another state would only add to the stream if it replaced nothing, or nothing but a state.
    const likelyEnd = endOfPurge(messages, unfinished, [], Math.max(Date.now(), newest.time.getTime()));
    const replaced = messages.filter(({ seq }) => seq < likelyEnd);
    if (isAtMostAState(replaced, unfinished)) {
      if (likelyEnd > newest.seq) await purgeSnapshots();
      return resultOf(0, likelyEnd > newest.seq);
    }

    const frames = framesOf(state), isBackup = target !== edits;
    if (isBackup && frames.length >= replaced.length) throw new Error(`It is full, and its state is as large as the edits that it can replace. To make room, ${kRemedy}`);
    const acks = await this.#store(target, frames, isBackup ? undefined : { [kStateHeader]: String(messages[0].seq) });
    const [first, ...later] = await this.#readBack(edits, newest.seq, acks, stream);
    if (first?.seq !== newest.seq) return { removed: 0, isComplete: false };  // another run has removed all that this one has read
    const storedAt = timeOfCopies(isBackup ? await this.#readBack(target, acks[0].seq, acks, stream) : later, acks, frames);
    if (Number(first.time) !== Number(newest.time) || !storedAt) throw new Error("Its stream does not have the state that it has acknowledged.");

    const end = endOfPurge(messages, unfinished, later, storedAt);
    await purgeSnapshots();  // first, so that no snapshot is left that names a removed edit
    return resultOf(await this.#purge(acks[0].stream, edits, end), end > newest.seq);
  }

  /**
   * Moves the states of the backup subject to the edits, and returns whether none is left. They travel without kStateHeader,
   * because another run would remove the first parts of an unfinished state, although the edits that it covers are gone.
   */
  async #restore() {
    const { stream, messages } = await read(this.#pipit, this.#backup, 0, kEnd), assembler = new Assembler();
    if (messages.length === 0) return true;
    const frames = messages.flatMap((message) => assembler.add(message) ?? []).flatMap(framesOf);
    // Only an acknowledgement gives the stream's name and time, which the removal of an abandoned backup needs.
    if (frames.length === 0) frames.push(...framesOf(kEmptyUpdate));
    const acks = await this.#store(this.#edits, frames);
    const storedAt = timeOfCopies(await this.#readBack(this.#edits, acks[0].seq, acks, stream), acks, frames);
    if (!storedAt) return false;  // another run may have compacted them already; the next run repeats the move
    const end = endOfPurge(messages, new Set(assembler.incomplete), [], storedAt);
    if (end > messages[0].seq) await this.#purge(acks[0].stream, this.#backup, end);
    return end > messages[messages.length - 1].seq;
  }

  /** @param {string} subject @param {Uint8Array[]} frames @param {Record<string, string>} [headers] */
  async #store(subject, frames, headers) {
    const acks = [];
    for (const frame of frames) acks.push(await storeOnce(this.#pipit, subject, frame, headers));
    return acks;
  }

  /** Reads up to the last of `acks`. @param {string} subject @param {number} from @param {{ seq: number }[]} acks @param {string} stream */
  async #readBack(subject, from, acks, stream) {
    const back = await read(this.#pipit, subject, from, acks[acks.length - 1].seq + 1);
    if (back.stream !== stream) throw new Error("Its stream was replaced.");
    return back.messages;
  }

  /** Removes the messages before a sequence. @param {string} stream @param {string} filter @param {number} seq @returns {Promise<number>} */
  async #purge(stream, filter, seq) {
    const { domain } = this.#options;
    const { text } = await this.#pipit.request(`$JS.${domain ? `${domain}.` : ""}API.STREAM.PURGE.${stream}`, JSON.stringify({ filter, seq }));
    const { purged, error } = JSON.parse(text);
    if (error) throw Object.assign(new Error(`${stream} refuses the purge: ${error.description}`), { code: error.code });
    return purged;
  }
}

/**
 * The time at which the stream stored the first frame. 0: `messages` lack one of the acknowledged frames.
 * @param {StoredMessage[]} messages @param {{ seq: number }[]} acks @param {Uint8Array[]} frames
 */
function timeOfCopies(messages, acks, frames) {
  const copies = acks.map((ack) => messages.find(({ seq }) => seq === ack.seq));
  return copies.every((copy, index) => copy && areEqual(copy.data, frames[index])) ? Number(copies[0]?.time) : 0;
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

/** 0: the subject has no messages. Undefined: it has no history. @param {Pipit} pipit @param {string} subject */
async function lastSeqOf(pipit, subject) {
  try {
    return (await readBefore(pipit, subject, kEnd, 1)).messages[0]?.seq ?? 0;
  } catch (error) {
    if (codeOf(error) === 404) return undefined;
    throw error;
  }
}

/**
 * The messages from the sequence `from` to just before `end`, oldest first. Unlike a feed, these requests tell whether a front-end server's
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
