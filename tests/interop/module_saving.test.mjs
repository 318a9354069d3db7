// What the provider for Yjs stores, and when: the queue of edits, `saved`, rights to many documents, and the cost of snapshots.
//
//   node --test-reporter=tap module_saving.test.mjs
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { describe, test } from "node:test";
import { eventually } from "./deadline.mjs";
import { compact, editorOf, Pipit, start, Y } from "./module_editors.mjs";
import { cut, expireToken, kDocuments, kWorkspaces, MemoryStorage, RotatingLogins } from "./module_world.mjs";

const noise = (length) => randomBytes(length).toString("base64").slice(0, length);
const keptIn = (storage) => [...storage.keys()].filter((key) => /^pipit (edits|draft) /.test(key));
// As a rich-text editor does it: the rest of the line is deleted, and inserted again.
const pressEnter = ({ doc, text }, at) => doc.transact(() => {
  const rest = text.toString().slice(at);
  text.delete(at, rest.length);
  text.insert(at, `\n${rest}`);
});
function reload({ emit, line, pipit }) {
  emit("pagehide");
  line.cut();
  pipit.close();
}
function stateOf(words) {
  const doc = new Y.Doc();
  doc.getText().insert(0, words);
  return Y.encodeStateAsUpdate(doc);
}

class SmallStorage extends MemoryStorage {
  setItem(key, value) {
    if (value.length > 100_000) throw new Error("The quota is exceeded.");
    super.setItem(key, value);
  }
}

describe("saving documents", { concurrency: 4 }, () => {
  for (const [bytes, Storage, isKept] of [[500_000, MemoryStorage, true], [1_100_000, MemoryStorage, false], [200_000, SmallStorage, false]]) {
    test(`a reload keeps an unbroken beginning of the edits: a photo of ${bytes} bytes in a ${Storage.name}`, async (t) => {
      const { world, synced } = await start(t), storage = new Storage(), ann = await synced(editorOf("ann"), { storage });
      await ann.store(["Keep this."]);
      await cut(ann.line, ann.pipit);
      await ann.type("!");
      ann.doc.getMap("photos").set("one", noise(bytes));
      pressEnter(ann, 5);
      reload(ann);
      // The page sends them even if it opens no document.
      const again = await world.page(Pipit, null, { storage });
      await eventually(() => again.waiting.length === 0);
      const ben = await synced(editorOf("ben"));
      deepEqual([ben.text.toString(), ben.doc.getMap("photos").size, keptIn(storage)], [isKept ? "Keep \nthis.!" : "Keep this.!", Number(isKept), []]);
      equal(ann.pipit.errors.length, Number(Storage === SmallStorage));
    });
  }

  for (const kind of ["connected", "disconnected", "not yet synced"]) {
    test(`edits before and after a login expires are sent at their author's next login only; the provider is ${kind}`, async (t) => {
      const { world, open, synced } = await start(t), storage = new MemoryStorage(), logins = new RotatingLogins();
      const ann = await (kind === "not yet synced" ? open : synced)(editorOf("ann"), { storage, login: logins.login, connect: kind !== "not yet synced" });
      await ann.pipit.connected();
      await cut(ann.line, ann.pipit);
      ann.provider[kind === "disconnected" ? "disconnect" : "connect"]();
      Y.applyUpdate(ann.doc, stateOf("Notes: "));
      for (const letter of "written on") await ann.type(letter);
      logins.expire("ann");
      expireToken(ann.pipit);
      await eventually(() => ann.pipit.state.name === "signed out");
      ann.type(" the train");
      equal(ann.provider.saved, false);
      reload(ann);
      const ben = await synced(editorOf("ben"), { storage }), senders = new Set();
      deepEqual([ben.provider.saved, await world.stored("EDITS")], [true, 0]);
      reload(ben);
      const again = await open(editorOf("ann"), { storage }), cy = await synced(editorOf("cy"));
      await cy.shows("Notes: written on the train");
      await new Promise((onLoaded) => { cy.pipit.follow("doc.plan.edits", { onMessage: ({ sender }) => senders.add(sender), onLoaded }); });
      deepEqual([...senders], ["login#ann"]);
      await eventually(() => again.provider.saved && keptIn(storage).length === 0);
    });
  }

  test("a provider that never connects keeps one draft over several reloads", async (t) => {
    const { open, synced } = await start(t), storage = new MemoryStorage();
    for (const word of ["one ", "two ", "three"]) {
      const ann = await open(editorOf("ann"), { storage, connect: false });
      await ann.pipit.connected();
      ann.type(word);
      reload(ann);
      equal(keptIn(storage).length, 1);
    }
    await open(null, { storage });
    await (await synced(editorOf("ben"))).shows("one two three");
  });

  for (const login of ["valid", "expired"]) test(`signOut() stores the edits before it, and none afterwards; the login is ${login}`, async (t) => {
    const { synced } = await start(t), storage = new MemoryStorage(), logins = new RotatingLogins();
    const ann = await synced(editorOf("ann"), { storage, login: logins.login });
    await cut(ann.line, ann.pipit);
    if (login === "expired") {
      logins.expire("ann");
      expireToken(ann.pipit);
      await eventually(() => ann.pipit.state.name === "signed out");
    }
    for (const letter of "before") await ann.type(letter);
    ann.pipit.signOut();
    const copy = new MemoryStorage(storage);
    storage.clear();
    await ann.type(" after");
    ann.emit("pagehide");
    ann.provider.destroy();
    equal(storage.size, 0);
    await (await synced(editorOf("ann"), { storage: copy })).shows("before");
  });

  for (const gc of [true, false]) test(`a snapshot has deleted text only without gc, and undo still works; gc is ${gc}`, async (t) => {
    const { synced, head, backEnd } = await start(t), ann = await synced(editorOf("ann"), { doc: new Y.Doc({ gc }), snapshotEvery: 8 });
    const history = new Y.UndoManager(ann.text, { trackedOrigins: new Set(["undoable"]) });
    await ann.store(["secret"]);
    ann.doc.transact(() => ann.text.delete(0, 6), "undoable");
    await eventually(() => ann.provider.saved);
    await compact(await backEnd(), "doc.plan");
    await ann.store("x".repeat(12));
    await eventually(head);
    const guest = await synced(editorOf("guest"), { doc: new Y.Doc({ gc: false }), readOnly: true });
    equal(Buffer.from(Y.encodeStateAsUpdate(guest.doc)).includes("secret"), !gc);
    history.undo();
    await eventually(() => guest.text.toString().includes("secret"));
  });

  test("the parts of an update leave together, and the next update waits for all of them", async (t) => {
    const { world, synced } = await start(t), storage = new MemoryStorage(), ann = await synced(editorOf("ann"), { storage });
    ann.line.holdAnswers();
    await ann.type(noise(1_100_000));
    ann.type("after");
    ann.emit("visibilitychange");
    await eventually(async () => await world.stored("EDITS") === 17);
    ann.pipit.discard(ann.pipit.waiting[0].id);
    deepEqual([ann.pipit.waiting.length, keptIn(storage)], [18, []]);
    ann.line.cut();  // all acknowledgements are lost
    ann.line.heal();
    await eventually(() => ann.provider.saved);
    const ben = await synced(editorOf("ben"));
    ok(ben.text.toString() === ann.text.toString());
    deepEqual([await world.stored("EDITS"), ann.errors, ben.errors], [35, [], []]);
  });

  test("a full stream is reported each time, gets no later edit, and is asked with one part", async (t) => {
    const { world, synced } = await start(t, { ...kDocuments, streams: kDocuments.streams.replace("4GB", "200KB") }), ann = await synced(editorOf("ann"));
    await ann.store(["Keep this."]);
    await ann.doc.getMap("photos").set("one", noise(64 * 1024 * 10));
    pressEnter(ann, 5);
    ann.emit("visibilitychange");
    await eventually(() => ann.errors.length >= 3);
    for (const error of ann.errors) match(error, /cannot be saved: maximum bytes exceeded/);
    ok(ann.line.bytesUp < 64 * 1024 * (12 + ann.errors.length));
    deepEqual([ann.provider.saved, ann.pipit.waiting[0].error], [false, "maximum bytes exceeded"]);
    const ben = await synced(editorOf("ben"));
    equal(ben.text.toString(), "Keep this.");
    const { config } = await world.ask("$JS.API.STREAM.INFO.EDITS");
    await world.ask("$JS.API.STREAM.UPDATE.EDITS", JSON.stringify({ ...config, max_bytes: 1e7 }));
    await ben.shows("Keep \nthis.");
    equal(await world.stored("EDITS"), 13);
  });

  test("without a provider, a refusal goes to onError, and the edits can be discarded", async (t) => {
    const { world, synced } = await start(t), storage = new MemoryStorage(), ann = await synced(editorOf("ann"), { storage });
    await world.ask("$JS.API.STREAM.DELETE.EDITS");
    ann.type("a");
    await eventually(() => /cannot be saved: no responders/.test(ann.errors));
    ann.type("b");
    ann.provider.destroy();
    await eventually(() => /doc.plan.edits cannot be saved: no responders/.test(ann.pipit.errors));
    deepEqual([ann.pipit.waiting.length, keptIn(storage).length], [2, 2]);
    ann.pipit.discard(ann.pipit.waiting[0].id);
    deepEqual([ann.pipit.waiting, keptIn(storage)], [[], []]);
  });

  test("content from elsewhere is not saved before the stream has it, and no edit passes it", async (t) => {
    const { world, open, synced } = await start(t), ben = await synced(editorOf("ben")), storage = new MemoryStorage();
    await ben.store(["Keep this."]);
    const ann = await open(editorOf("ann"), { storage, connect: false });
    await cut(ann.line, ann.pipit);
    ann.provider.connect();
    Y.applyUpdate(ann.doc, Y.encodeStateAsUpdate(new Y.Doc()), "an empty database");
    equal(ann.provider.saved, true);
    const draft = new Y.Doc();
    Y.applyUpdate(draft, Y.encodeStateAsUpdate(ben.doc));
    draft.getText().insert(10, " Draft.");
    Y.applyUpdate(ann.doc, Y.encodeStateAsUpdate(draft), "a database");
    equal(ann.provider.saved, false);
    await pressEnter(ann, 5);
    deepEqual([ann.pipit.waiting, keptIn(storage)], [[], []]);
    reload(ann);
    const again = await open(null, { storage });
    for (const editor of [ben, again]) await editor.shows("Keep \nthis. Draft.");

    const cy = await open(editorOf("cy")), before = await world.stored("EDITS");
    Y.applyUpdate(cy.doc, stateOf("A template."));
    await eventually(() => cy.provider.saved);
    equal(await world.stored("EDITS"), before + 1);
    const reader = await synced(editorOf("dan"), { readOnly: true });
    equal(reader.provider.saved, true);
    reader.type("only here");
    equal(reader.provider.saved, false);
  });

  test("an old copy that is edited offline does not bring deleted text back; disconnect() sends held edits", async (t) => {
    const { open, synced } = await start(t), storage = new MemoryStorage(), ben = await synced(editorOf("ben")), doc = new Y.Doc();
    await ben.store(["secret", " text"]);
    const copy = Y.encodeStateAsUpdate(ben.doc), seen = [];
    ben.text.delete(0, 6);
    await eventually(() => ben.provider.saved);
    ben.pipit.subscribe("doc.plan.edits", ({ text }) => seen.push(text));
    await ben.pipit.nats.flush();
    Y.applyUpdate(doc, copy);
    const ann = await open(editorOf("ann"), { doc, storage });
    ann.line.cut();
    for (const words of [" one", " two"]) {
      ann.type(words);
      ann.emit("visibilitychange");
    }
    equal(keptIn(storage).length, 1);
    ann.line.heal();
    await ben.shows(" text one two");
    await eventually(() => ann.provider.saved && keptIn(storage).length === 0 && seen.length > 0);
    ok(!seen.join().includes("secret"));

    const cy = await open(editorOf("cy"));
    Y.applyUpdate(cy.doc, copy);
    cy.type("!");
    cy.provider.disconnect();
    cy.provider.destroy();
    await eventually(() => ben.text.toString().includes("!"));
  });

  test("an update of another provider is stored when the edit for which it has waited arrives", async (t) => {
    const { world, synced } = await start(t), ann = await synced(editorOf("ann")), ben = await synced(editorOf("ben")), peer = new Y.Doc(), updates = [];
    peer.on("update", (update) => updates.push(update));
    for (const word of ["one ", "two"]) peer.getText().insert(peer.getText().length, word);
    Y.applyUpdate(ann.doc, updates[1], "a peer");
    await world.ask("doc.plan.edits", Uint8Array.of(0, ...updates[0]));
    await ben.shows("one two");
  });

  test("a photo that is pasted before the document has loaded is uploaded once", async (t) => {
    const { world, open } = await start(t), ann = await open(editorOf("ann"));
    ann.type(noise(300_000));
    await eventually(() => ann.provider.synced && ann.provider.saved);
    equal(await world.stored("EDITS"), 5);
  });

  test("an unsent edit that the provider of 0.2.0 has left in the storage arrives", async (t) => {
    const { open, synced } = await start(t), id = "6635616ce3010238fd9b1f0b87eb2e93", time = 1799142448068;
    const unsent = { id, owner: "login#ann", subject: "doc.plan.edits", text: "", time, checked: time, since: time - 60_000, isUnordered: true,
                     base64: "AAEBjvaMyw8ABAEABnVuc2VudAA=" };
    const storage = new MemoryStorage([[`pipit waiting-bytes ${id}`, JSON.stringify(unsent)]]);
    const ben = await synced(editorOf("ben")), ann = await open(editorOf("ann"), { storage });
    for (const editor of [ann, ben]) await editor.shows("unsent");
    await eventually(() => ann.provider.saved && !storage.has(`pipit waiting-bytes ${id}`));
    deepEqual([ann, ben].flatMap(({ errors }) => errors), []);
  });

  test("a token may name 500 documents; one with more is reported, and a shorter one helps", async (t) => {
    const { open, synced } = await start(t), names = Array.from({ length: 700 }, () => randomUUID()), subject = `doc.${names[0]}`;
    const claimsFor = (count) => ({ sub: "ann", reads: names.slice(0, count), edits: names.slice(0, count) });
    const ann = await synced(claimsFor(500), { subject }), { pipit, provider } = await open(claimsFor(700), { subject });
    const tooMany = await open(claimsFor(501), { subject });
    await ann.store("a");
    await eventually(() => pipit.errors.length > 0);
    deepEqual([pipit.state.name, pipit.state.error, pipit.errors], ["offline", "maximum control line exceeded", ["The login is longer than the server's `max_connect_line`."]]);
    await eventually(() => tooMany.pipit.state.error === "Authorization Violation");
    await pipit.signIn(claimsFor(1));
    await eventually(() => provider.synced);
  });

  test("rights by workspace cover all its documents, and new rights reach an open provider", async (t) => {
    const { open, synced } = await start(t, kWorkspaces), subject = `doc.team.${randomUUID()}`, rights = { reads: ["team"], edits: ["team"] };
    const ann = await synced({ sub: "ann", ...rights }, { subject }), ben = await open({ sub: "ben", reads: ["other"], edits: ["other"] }, { subject });
    await ann.store("a");
    await eventually(() => /cannot be read: Permissions Violation/.test(ben.errors));
    await ben.pipit.signIn({ sub: "ben", reads: ["team"] });
    await ben.shows("a");
    ben.type("b");
    await eventually(() => /cannot be saved: Permissions Violation/.test(ben.errors));
    await ben.pipit.signIn({ sub: "ben", ...rights });
    await ann.shows("ab");
  });

  test("a small document gets a snapshot after about 500 keystrokes, from one of its editors", async (t) => {
    const { world, synced, head } = await start(t), editors = await Promise.all(["ann", "ben", "cy"].map((name) => synced(editorOf(name))));
    await Promise.all(editors.map((editor) => editor.store("x".repeat(180))));
    await eventually(head);
    for (const editor of editors) await editor.shows("x".repeat(540));
    const { count } = (await head()).mark;
    ok(count > 450 && count <= 540, `${count}`);
    equal(await world.stored("SNAPSHOTS"), 2);  // a head, and its part
  });

  test("typing beside a photo does not upload it again, until the edits outweigh it", async (t) => {
    const { world, synced, head } = await start(t), ann = await synced(editorOf("ann"));
    await ann.store([noise(200_000), ..."x".repeat(600)]);
    ok(ann.line.bytesUp < 300_000);
    equal(await world.stored("SNAPSHOTS"), 0);
    await ann.store("x".repeat(200));
    await eventually(head);
  });
});
