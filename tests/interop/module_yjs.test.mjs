// The provider for Yjs, with the server of the manual. The pages run in Node; module_frameworks.test.mjs has real editors.
//
//   node --test-reporter=tap module_yjs.test.mjs
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { describe, test } from "node:test";
import { framesOf } from "../../server/package/page/yjs/frames.js";
import { eventually } from "./deadline.mjs";
import { editorOf, start, Y } from "./module_editors.mjs";
import { cut, kDocuments, MemoryStorage } from "./module_world.mjs";

describe("the provider for Yjs", { concurrency: 4 }, () => {
  test("the last keystroke waits for one round of acknowledgements", async (t) => {
    const { world, synced } = await start(t), ann = await synced(editorOf("ann")), ben = await synced(editorOf("ben"));
    ann.line.holdAnswers();
    for (let count = 0; count < 200; ++count) await ann.type("x");
    await eventually(() => ann.line.heldText.includes('"seq":1'));
    deepEqual([ann.provider.saved, await world.stored("EDITS")], [false, 1]);
    ann.line.releaseAnswers();
    ann.line.holdAnswers();
    await ben.shows("x".repeat(200));
    ann.line.releaseAnswers();
    await eventually(() => ann.provider.saved);
    equal(await world.stored("EDITS"), 2);
  });

  test("offline work has no count limit, and survives a reload", async (t) => {
    const { world, open, synced } = await start(t), storage = new MemoryStorage();
    const ann = await synced(editorOf("ann"), { storage }), ben = await synced(editorOf("ben"));
    await cut(ann.line, ann.pipit);
    for (let count = 0; count < 10_000; ++count) await ann.type(String(count % 10));
    deepEqual([ann.pipit.waiting.length, ann.events], [1, ["connecting", "connected", true, "disconnected", false]]);
    const written = ann.text.toString();
    ann.provider.destroy();
    ann.pipit.close();
    const again = await open(null, { storage });
    for (const editor of [ben, again]) await editor.shows(written);
    ok(await world.stored("EDITS") < 10);
    deepEqual([ann.errors, again.errors, ben.errors], [[], [], []]);
  });

  test("a page opens a snapshot and the edits after it, also after a long absence; no edit is deleted or hidden", async (t) => {
    const { world, synced, head } = await start(t), options = { snapshotEvery: 20 };
    const ann = await synced(editorOf("ann"), options), ben = await synced(editorOf("ben"), options), cy = await synced(editorOf("cy"), options);
    await cy.store("c");
    await cut(cy.line, cy.pipit);
    cy.type("offline");
    await Promise.all([ann.store("a".repeat(150)), ben.store("b".repeat(150))]);
    await eventually(async () => (await head())?.mark.count > 250);
    equal(await world.stored("EDITS"), 301);
    cy.line.bytesDown = 0;
    cy.line.heal();
    await eventually(() => ann.text.length === 308);
    const dan = await synced(editorOf("dan"), options);
    for (const editor of [ben, cy, dan]) await editor.shows(ann.text.toString());
    for (const { line } of [cy, dan]) ok(line.bytesDown < ann.line.bytesDown / 3, `${line.bytesDown} of ${ann.line.bytesDown}`);
    deepEqual([ann, ben, cy, dan].flatMap(({ errors, pipit }) => [...errors, ...pipit.errors]), []);
  });

  test("a cut while a snapshot is read loses nothing of it", async (t) => {
    const { open, synced, head } = await start(t), ann = await synced(editorOf("ann"), { snapshotEvery: 4 });
    await ann.store("abcdef");
    await eventually(head);
    ann.provider.destroy();
    const ben = await open(editorOf("ben"), { connect: false }), follow = ben.pipit.follow.bind(ben.pipit);
    let hasEdits = false;
    ben.pipit.follow = (subject, options) => subject.endsWith(".parts") ? { stop() {} } :
      follow(subject, { ...options, onLoaded: () => { hasEdits ||= subject.endsWith(".edits"); return options.onLoaded(); } });
    ben.provider.connect();
    await eventually(() => hasEdits);
    equal(ben.provider.synced, false);
    await cut(ben.line, ben.pipit);
    ben.pipit.follow = follow;
    ben.line.heal();
    await eventually(() => ben.provider.synced);
    equal(ben.text.toString(), "abcdef");
  });

  test("a snapshot is not written before the stream has the edits in it", async (t) => {
    const { world, synced, head } = await start(t), ben = await synced(editorOf("ben")), ann = await synced(editorOf("ann"), { snapshotEvery: 2 });
    const { protocol } = ann.pipit.nats, publish = protocol.publish.bind(protocol), held = [];
    protocol.publish = (...values) => values[0] === "doc.plan.edits" ? held.push(values) : publish(...values);
    ann.type("a");
    await ben.store("bbbbb");
    await eventually(() => ann.text.length === 6);
    await ann.pipit.nats.flush();
    equal(await world.stored("SNAPSHOTS"), 0);
    protocol.publish = publish;
    for (const values of held) publish(...values);
    await eventually(head);
  });

  test("an unreadable snapshot falls back to the edits, and is replaced", async (t) => {
    const { world, synced, head } = await start(t), options = { snapshotEvery: 10 }, ann = await synced(editorOf("ann"), options);
    await ann.store("x".repeat(20));
    const good = await eventually(head).then(head);
    ann.provider.destroy();
    await ann.pipit.nats.flush();
    const { seq } = await world.ask("doc.plan.parts", "no gzip");
    const later = { ...good.mark, seq: 20, count: 20, time: 1 };
    for (const [bad, errors] of [["{", 1], [{ ...good, parts: [] }, 1], [{ ...good, parts: [seq] }, 1], [{ ...good, parts: [9999] }, 1], [{ ...good, mark: later }, 0]]) {
      await world.ask("doc.plan.snapshot", typeof bad === "string" ? bad : JSON.stringify(bad));
      const reader = await synced(editorOf("ben"), { readOnly: true });
      deepEqual([reader.text.toString(), reader.errors.filter((text) => /unreadable snapshot/.test(text)).length], ["x".repeat(20), errors]);
      reader.provider.destroy();
    }
    await synced(editorOf("cy"), options);
    await eventually(async () => (await head()).mark.time > 1);
    await world.ask("doc.plan.edits", Uint8Array.of(0, 9, 9, 9));
    const dan = await synced(editorOf("dan"));
    deepEqual([dan.text.length, dan.errors.length, await world.stored("EDITS")], [20, 1, 21]);
    match(dan.errors[0], /unreadable edit/);
  });

  test("an edit may be larger than a message, and a snapshot between its parts hides none", async (t) => {
    const { world, synced, head } = await start(t), ann = new Y.Doc();
    const ben = await synced(editorOf("ben"), { snapshotEvery: 2 }), large = randomBytes(600_000).toString("hex");
    ann.getText().insert(0, large);
    const parts = framesOf(Y.encodeStateAsUpdate(ann));
    for (const part of parts.splice(0, 4)) await world.ask("doc.plan.edits", part);
    for (const value of [1, 2, 3]) {
      ben.doc.getMap("other").set("key", value);
      await eventually(() => ben.provider.saved);
    }
    await eventually(async () => (await head())?.incomplete.length === 1);
    ben.provider.destroy();
    const cy = await synced(editorOf("cy"), { readOnly: true });
    for (const part of parts) await world.ask("doc.plan.edits", part);
    await cy.shows(large);
    const dan = await synced(editorOf("dan"), { snapshotEvery: 2 });
    await dan.shows(large);
    await eventually(async () => (await head()).parts.length > 1);
    const eve = await synced(editorOf("eve"));
    ok(eve.text.toString() === large && eve.line.bytesDown < large.length);
    deepEqual([await world.stored("EDITS"), [cy, dan, eve].flatMap(({ errors }) => errors)], [22, []]);
  });

  test("what a document has from elsewhere is stored once, and editors bring back what a restored stream has lost", async (t) => {
    const { world, synced } = await start(t), { hub } = world, copy = `${hub.storeDirectory}.copy`, doc = new Y.Doc();
    doc.getText().insert(0, "before ");
    const ann = await synced(editorOf("ann"), { doc });
    await eventually(() => ann.provider.saved);
    const kept = new Y.Doc();  // as y-indexeddb would have it
    Y.applyUpdate(kept, Y.encodeStateAsUpdate(doc));
    const ben = await synced(editorOf("ben"), { doc: kept });
    deepEqual([ben.provider.saved, await world.stored("EDITS")], [true, 1]);
    ben.provider.destroy();
    await hub.crash(() => cpSync(hub.storeDirectory, copy, { recursive: true }));
    await ann.store("lost");
    await cut(ann.line, ann.pipit);
    await hub.crash(() => { rmSync(hub.storeDirectory, { recursive: true }); cpSync(copy, hub.storeDirectory, { recursive: true }); });
    const cy = await synced(editorOf("cy"));
    for (let count = 0; count < 8; ++count) await cy.text.insert(0, "c");
    await eventually(() => cy.provider.saved);
    ann.line.heal();
    for (const editor of [ann, cy]) await editor.shows("ccccccccbefore lost");
  });

  for (const others of ["", "c"]) test(`a restored stream gets back an edit that was acknowledged and never read; others type "${others}"`, async (t) => {
    const { world, synced } = await start(t), { hub } = world, copy = `${hub.storeDirectory}.copy`;
    const dan = await synced(editorOf("dan"));
    await dan.store("a");
    dan.provider.destroy();
    await hub.crash(() => cpSync(hub.storeDirectory, copy, { recursive: true }));
    const ann = await synced(editorOf("ann"));
    ann.type(" lost");
    ann.provider.disconnect();  // it sends the edit, and reads no more
    await eventually(() => ann.provider.saved);
    await hub.crash(() => { rmSync(hub.storeDirectory, { recursive: true }); cpSync(copy, hub.storeDirectory, { recursive: true }); });
    const cy = await synced(editorOf("cy"));
    cy.text.insert(0, others);
    await eventually(() => cy.provider.saved);
    ann.provider.connect();
    for (const editor of [ann, cy]) await editor.shows(`${others}a lost`);
  });

  test("an editor who types after a purge stores the whole document again, and writes snapshots again", async (t) => {
    const { world, synced, head } = await start(t), dan = await synced(editorOf("dan"));
    await dan.store("before the purge ");
    dan.provider.destroy();
    // Ann writes exactly one snapshot. A purge during a second one would take its parts and leave its head.
    const ann = await synced(editorOf("ann"), { snapshotEvery: 4 });
    await eventually(async () => (await head())?.mark.count === 17);
    for (const stream of ["EDITS", "SNAPSHOTS"]) await world.ask(`$JS.API.STREAM.PURGE.${stream}`);
    await ann.store("a");
    const ben = await synced(editorOf("ben"), { readOnly: true });
    await ben.shows("before the purge a");
    await ann.store("fter it");
    await eventually(async () => (await head())?.mark.count < 11);
    equal((await synced(editorOf("cy"))).text.toString(), "before the purge after it");
    deepEqual([ann.errors, ben.errors], [[], []]);
  });

  test("only editors write; refused edits wait for the right, and never go out under another login", async (t) => {
    const { world, open, synced } = await start(t), ann = await synced(editorOf("ann")), reads = { sub: "ben", reads: ["plan"] };
    const ben = await synced(reads, { snapshotEvery: 1 });
    await ann.store("abc");
    await ben.shows("abc");
    for (const kind of ["edits", "parts", "snapshot"]) await rejects(ben.pipit.request(`doc.plan.${kind}`), { code: 403 });
    ben.type("d");
    await eventually(() => ben.errors.length > 0);
    match(ben.errors[0], /cannot be saved: Permissions Violation/);
    await ben.pipit.signIn(editorOf("cy"));
    await ben.pipit.connected();
    ben.type("e");
    await ben.pipit.nats.flush();
    deepEqual([ben.provider.wsconnected, ben.provider.saved, await world.stored("EDITS"), await world.stored("SNAPSHOTS")], [false, false, 3, 0]);
    await ben.pipit.signIn(editorOf("ben"));
    await ann.shows("abcde");
    const stranger = await open({ sub: "dan", reads: ["other"] });
    await eventually(() => /cannot be read: Permissions Violation/.test(stranger.errors));
    deepEqual([stranger.provider.synced, stranger.text.length], [false, 0]);
  });

  test("a document works without a stream for snapshots, and says so", async (t) => {
    const { synced } = await start(t, { ...kDocuments, more: "history: [EDITS]" }), ann = await synced(editorOf("ann"), { snapshotEvery: 1 });
    await ann.store("abc");
    equal((await synced(editorOf("ben"))).text.toString(), "abc");
    deepEqual(ann.errors.map((text) => /has no snapshots/.test(text)), [true]);
  });

  test("cursors reach those who come later, and leave with their page; a disconnected provider keeps its edits", async (t) => {
    const { world, synced } = await start(t), ann = await synced(editorOf("ann"));
    const names = ({ provider }) => String([...provider.awareness.getStates().values()].map(({ name }) => name).sort());
    ann.provider.awareness.setLocalState({ name: "ann" });
    const ben = await synced({ sub: "ben", reads: ["plan"] }, { readOnly: true });
    for (const name of ["b", "be", "ben"]) ben.provider.awareness.setLocalState({ name });
    const meet = () => eventually(() => names(ann) === "ann,ben" && names(ben) === "ann,ben");
    await meet();
    ann.provider.disconnect();
    ann.type("later");
    await ann.pipit.nats.flush();
    await eventually(() => names(ben) === "ben");
    deepEqual([names(ann), ann.events.slice(-2), await world.stored("EDITS")], ["ann", ["disconnected", false], 0]);
    ann.provider.connect();
    await meet();
    await ben.shows("later");
    await cut(ben.line, ben.pipit);
    equal(names(ben), "ben");
    ben.line.heal();
    await meet();
    ben.doc.destroy();
    await eventually(() => names(ann) === "ann");
  });
});
