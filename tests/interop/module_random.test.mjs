// Editors change rich text at random, with large pastes and undo, through reloads, cuts, full streams, withdrawn rights, expired logins,
// duplicated tabs and compactions.
// Whatever a page has shown as saved has to be in the document that a new reader opens, unless an editor has deleted it.
// So does text that was typed while a login expired. After the last compaction, no new snapshot may reveal deleted text.
//
//   node --test-reporter=tap module_random.test.mjs [FIRST_SEED [LAST_SEED [STEPS]]]
//
// The seed decides the steps. How far the messages have come at each step is up to the machine.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as yieldOnce, setTimeout as sleep } from "node:timers/promises";
import { Assembler, keyOf } from "../../server/package/page/yjs/frames.js";
import { eventually, within } from "./deadline.mjs";
import { compact, editorOf, start, Y } from "./module_editors.mjs";
import { expireToken, MemoryStorage, RotatingLogins } from "./module_world.mjs";

const [firstSeed = 1, lastSeed = process.argv[2] ? firstSeed : 2, steps = 150] = process.argv.slice(2).map(Number);

// A snapshot lacks a part if it was written while compact() purged.
const isUnexpected = (error) => !/maximum bytes exceeded|Permissions Violation|quota|snapshot: A part of it is missing/.test(error);

// Like a browser's, it has a quota.
class LimitedStorage extends MemoryStorage {
  setItem(key, value) {
    if ([...this].reduce((sum, [name, { length }]) => name === key ? sum : sum + length, value.length) > 300_000) throw new Error("The quota is exceeded.");
    super.setItem(key, value);
  }
}

// A document is a list of paragraphs. Each character that is typed, and each photo, has a name that no other has.
const paragraphsOf = (doc) => doc.getXmlFragment("prose");
const namesIn = (delta) => delta.flatMap(({ insert }) => typeof insert === "string" ? [...insert] : insert.name);
const namesOf = (doc) => new Set(paragraphsOf(doc).toArray().flatMap((paragraph) => namesIn(paragraph.toDelta())));

const deletedTextIn = (doc) => [...doc.store.clients.values()].flat().flatMap(({ deleted, content }) => (deleted && (content?.str ?? content?.embed?.name)) || []);

function cutOut(paragraph, from, count) {
  const cells = paragraph.toDelta().flatMap(({ insert, attributes }) => (typeof insert === "string" ? [...insert] : [insert]).map((one) => ({ insert: one, attributes })));
  paragraph.delete(from, count);
  return cells.slice(from, from + count);
}

async function run(t, seed) {
  let state = Math.imul(seed, 2654435761), named = 0;
  const random = (below) => Math.floor((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32 * below);
  const newName = () => String.fromCharCode(0x4e00 + named++);
  const { world, open, head, backEnd } = await start(t), { config } = await world.ask("$JS.API.STREAM.INFO.EDITS");
  const saved = new Set(), deleted = new Set(), pages = [], editors = [], compactions = [], counts = { readers: 0, removed: 0, expired: 0, duplicated: 0, undone: 0 };
  const logins = new RotatingLogins(), typedAtExpiry = [];

  async function load(user) {
    const doc = new Y.Doc();
    if (user.database) Y.applyUpdate(doc, user.database);
    const nats = { timeout: 10_000 };  // the SDK's default; a cut during a handshake costs this long
    const page = await open(user.isKnown ? null : editorOf(user.name), { doc, login: logins.login, nats, storage: user.storage, snapshotEvery: user.snapshotEvery });
    const note = () => { if (page.provider.saved && !page.isGone) for (const name of namesOf(doc)) saved.add(name); };
    page.provider.on("saved", note);
    user.isKnown = true;
    pages.push(Object.assign(page, { user, note, history: new Y.UndoManager(paragraphsOf(doc), { captureTimeout: 0, trackedOrigins: new Set(["typing"]) }) }));
    return page;
  }

  async function checkNewReader() {
    for (const editor of editors) editor.note();
    const expected = [...saved], reader = await open({ sub: "reader", reads: ["plan"] }, { readOnly: true });
    const names = await within(new Promise((resolve) => { reader.provider.once("sync", () => resolve(namesOf(reader.doc))); }), "the load of a new reader");
    deepEqual(expected.filter((name) => !names.has(name) && !deleted.has(name)), [], `seed ${seed}: saved and lost`);
    deepEqual(reader.errors.filter(isUnexpected), []);
    reader.provider.destroy();
    reader.pipit.close();
    ++counts.readers;
    return reader.doc;
  }

  const limitStream = (bytes) => world.ask("$JS.API.STREAM.UPDATE.EDITS", JSON.stringify({ ...config, max_bytes: bytes }));
  // Each takes an editor, and two numbers from 0 to 1. So a seed gives the same steps, whatever the documents have.
  const edit = (change) => ({ doc }, one, two) => doc.transact(() => {
    const list = paragraphsOf(doc);
    if (list.length === 0) list.push([new Y.XmlText()]);
    const index = Math.floor(one * list.length), paragraph = list.get(index);
    change(paragraph, Math.floor(two * (paragraph.length + 1)), { list, index });
  }, "typing");
  // Enter moves the rest of the paragraph: it is deleted, and inserted again.
  const pressEnter = edit((paragraph, at, { list, index }) => {
    const rest = cutOut(paragraph, at, paragraph.length - at), next = new Y.XmlText();
    list.insert(index + 1, [next]);
    next.applyDelta(rest);
  });
  // A photo gets a paragraph of its own, at the end.
  const paste = (bytes) => edit((paragraph, at, { list }) => {
    const own = new Y.XmlText();
    list.push([own]);
    own.insertEmbed(0, { name: newName(), source: "p".repeat(bytes) });
  });
  async function reload(editor, one, two) {
    if (one < 0.7) editor.emit("pagehide");  // otherwise the browser has crashed
    editor.isGone = true;
    editor.line.cut();
    editor.pipit.close();
    if (editor.user.hasDatabase && two < 0.8) editor.user.database = Y.encodeStateAsUpdate(editor.doc);
    editors[editors.indexOf(editor)] = await load(editor.user);
    editor.doc.destroy();
  }
  async function restore({ line, pipit, user }) {
    line.releaseAnswers();
    line.heal();
    await pipit.signIn(editorOf(user.name));
  }
  // It starts with all edits saved, because an unsent photo could fill the storage.
  async function expireLogin(editor, one, two) {
    const type = edit((paragraph, at) => {
      typedAtExpiry.push(newName());
      paragraph.insert(at, typedAtExpiry.at(-1));
    });
    await limitStream(1e9);
    await restore(editor);
    await eventually(() => editor.provider.synced && editor.provider.saved);
    editor.line.cut();
    for (let count = 0; count < 3; ++count) await type(editor, one, two);
    logins.expire(editor.user.name);
    expireToken(editor.pipit);
    await eventually(() => editor.pipit.state.name === "signed out");
    type(editor, two, one);
    editor.user.isKnown = false;
    await reload(editor, 0, 1);
    ++counts.expired;
  }
  // The new tab gets a copy of the login and of the unsent edits. Its renewal has to reach the original.
  async function duplicateTab(editor) {
    if (editors.length === 5) return;
    await editor.pipit.signIn(editorOf(editor.user.name));
    editor.emit("visibilitychange");
    const twin = await load({ ...editor.user, storage: new MemoryStorage(editor.user.storage) }), { jti } = twin.pipit.state.user.claims;
    editors.push(twin);
    await twin.pipit.connected();
    expireToken(twin.pipit);
    await eventually(() => [editor, twin].every(({ pipit }) => pipit.state.user.claims.jti !== jti));
    ++counts.duplicated;
  }
  // Undoing a new paragraph would also delete what others are typing into it, so only changes within paragraphs are undone.
  function undo({ doc, history }, one) {
    const before = namesOf(doc);
    history.deleteFilter = ({ content }) => !(content instanceof Y.ContentType);
    if (one < 0.75 ? history.undo() : history.redo()) ++counts.undone;
    const after = namesOf(doc);
    for (const name of before) if (!after.has(name)) deleted.add(name);
  }
  const acts = [
    [2, expireLogin],
    [2, duplicateTab],
    [6, undo],
    [30, edit((paragraph, at) => paragraph.insert(at, newName() + newName()))],
    [4, edit((paragraph, at) => paragraph.format(at, Math.min(5, paragraph.length - at), { bold: true }))],
    [4, edit((paragraph, at) => { for (const name of namesIn(cutOut(paragraph, at, Math.min(2, paragraph.length - at)))) deleted.add(name); })],
    [14, pressEnter],
    [3, (editor, one, two) => paste(70_000 + one * 200_000)(editor, one, two)],
    [3, (editor) => editor.emit("visibilitychange")],
    [4, reload],
    // The page ends during the upload of a photo that its storage cannot keep.
    [2, async (editor, one, two) => {
      await paste(1_050_000)(editor, one, two);
      pressEnter(editor, two, one / 2);
      await reload(editor, 0, two);
    }],
    [2, ({ line }) => line.cut()],
    [1, ({ line }) => line.holdAnswers()],
    [6, ({ line }) => { line.releaseAnswers(); line.heal(); }],
    [1, async (_, one) => limitStream((await world.ask("$JS.API.STREAM.INFO.EDITS")).state.bytes + 2_000 + Math.floor(one * 200_000))],
    [3, () => limitStream(1e9)],
    [1, ({ pipit, user }) => pipit.signIn({ sub: user.name, reads: ["plan"] })],
    [3, ({ pipit, user }) => pipit.signIn(editorOf(user.name))],
    [3, async (_, one, two) => {
      const pipit = await backEnd(), request = pipit.request.bind(pipit);
      let left = one < 0.25 ? Math.floor(two * 8) : Infinity;
      pipit.request = (...values) => { if (left-- === 0) pipit.close(); return request(...values); };
      compactions.push(compact(pipit, "doc.plan").then(({ removed }) => { counts.removed += removed; }, ({ message }) => message).finally(() => pipit.close()));
    }],
    [2, checkNewReader],
  ].flatMap(([weight, act]) => Array(weight).fill(act));

  for (const user of [{ name: "ann", snapshotEvery: 15 }, { name: "ben" }, { name: "cy", hasDatabase: true }])
    editors.push(await load({ ...user, storage: user.name === "ann" ? new LimitedStorage() : new MemoryStorage() }));
  for (let step = 0; step < steps; ++step) {
    const act = acts[random(acts.length)], editor = editors[random(editors.length)], pause = random(4);
    await act(editor, random(1000) / 1000, random(1000) / 1000);
    if (pause > 0) await (pause === 1 ? yieldOnce() : sleep(pause * 8));  // lets some messages through
    editor.note();
  }

  await checkNewReader();
  await limitStream(1e9);
  for (const editor of editors) await restore(editor);
  deepEqual((await within(Promise.all(compactions), "the compactions")).filter((text) => text && !/is closed|maximum bytes exceeded/.test(text)), []);
  await eventually(() => editors.every(({ provider }) => provider.synced && provider.saved));
  for (const name of typedAtExpiry) saved.add(name);
  // The author of the next snapshot has deleted text in its undo history, whatever the seed.
  const [ann] = editors, secret = newName();
  for (const change of [(paragraph) => paragraph.insert(0, secret), (paragraph) => paragraph.delete(0, 1)]) edit(change)(ann, 0, 0);
  await eventually(() => ann.provider.saved);
  // An upload that a reload has cut off holds compact() back for a day, so its parts are deleted here.
  const archivist = await backEnd(), assembler = new Assembler(), messages = [];
  await new Promise((onLoaded) => { archivist.follow("doc.plan.edits", { after: 0, onMessage: (message) => messages.push(message), onLoaded }); });
  for (const message of messages) assembler.add(message);
  for (const { seq } of messages.filter((message) => assembler.incomplete.includes(keyOf(message))))
    await world.ask("$JS.API.STREAM.MSG.DELETE.EDITS", JSON.stringify({ seq, no_erase: true }));
  const { removed, isComplete } = await compact(archivist, "doc.plan"), { state: { last_seq: compactedSeq } } = await world.ask("$JS.API.STREAM.INFO.EDITS");
  ok(isComplete);
  counts.removed += removed;
  await eventually(async () => (await head())?.mark.seq > compactedSeq || ann.store("."));
  const guest = await open({ sub: "guest", reads: ["plan"] }, { doc: new Y.Doc({ gc: false }), readOnly: true });
  await eventually(() => guest.provider.synced);
  deepEqual(deletedTextIn(guest.doc), [], `seed ${seed}: deleted and still readable`);
  const last = await checkNewReader(), expected = JSON.stringify([...namesOf(last)]);
  await eventually(() => editors.every(({ doc }) => JSON.stringify([...namesOf(doc)]) === expected));
  equal(last.store.pendingStructs, null, "the stream has an edit without those before it");
  deepEqual(pages.flatMap(({ errors, pipit }) => [...errors, ...pipit.errors]).filter(isUnexpected), []);
  ok(saved.size > 0);
  equal(logins.reused, 0);
  t.diagnostic(`${counts.expired} expired logins, ${counts.duplicated} duplicated tabs, ${counts.undone} steps of undo and redo`);
  t.diagnostic(`${saved.size} of ${named} names saved, ${deleted.size} deleted; ${pages.length} pages, ${counts.readers} readers, ${counts.removed} messages compacted`);
}

for (let seed = firstSeed; seed <= lastSeed; ++seed) test(`nothing that was shown as saved is lost, seed ${seed}`, (t) => run(t, seed));
