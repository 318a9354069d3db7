// compact() of the provider for Yjs: what it removes, what it must leave, and the back end of the manual.
//
//   node --test-reporter=tap module_compact.test.mjs
import { build } from "esbuild";
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { framesOf } from "../../server/package/page/yjs/frames.js";
import { eventually, kTimeLimitMs, within } from "./deadline.mjs";
import { compact, editorOf, start, Y } from "./module_editors.mjs";
import { cut, interrupt, kDocuments, kManual } from "./module_world.mjs";

const kInternals = Symbol.for("pipit-page internals"), kHourMs = 3_600_000;
const here = (name) => fileURLToPath(new URL(name, import.meta.url));
const noise = (length) => randomBytes(length).toString("base64").slice(0, length);
const errorsOf = (...editors) => editors.flatMap(({ errors, pipit }) => [...errors, ...pipit.errors]);
const kRemedy = "remove max_msgs_per_subject and discard_new_per_subject together";
const limitOf = (count) => `max_msgs_per_subject: ${count}, discard_new_per_subject: true`;
const limitedTo = (count) => ({ ...kDocuments, streams: kDocuments.streams.replace("discard: new", `$&, ${limitOf(count)}`) });
const full = (maxBytes) => ({ ...kDocuments, streams: kDocuments.streams.replace("4GB", maxBytes) });

// The updates of a document that is not connected, one for each text that it appends.
function updatesOf(...texts) {
  const doc = new Y.Doc(), updates = [];
  doc.on("update", (update) => updates.push(update));
  for (const text of texts) doc.getText().insert(doc.getText().length, text);
  return updates;
}

async function publish(world, frames) {
  for (const frame of frames) await world.ask("doc.plan.edits", frame);
}

async function storedBytes(pipit) {
  const { messages } = await pipit[kInternals].before("doc.plan.edits", Number.MAX_SAFE_INTEGER, 1000);
  return Buffer.concat(messages.map(({ data }) => data));
}

// Lets `change` rewrite the history that a back end reads.
function changeHistory(pipit, change) {
  const { before } = pipit[kInternals];
  pipit[kInternals].before = async (...values) => change(await before(...values), ...values);
}

describe("compact()", { concurrency: 4 }, () => {
  test("it leaves one state without deleted text, and open and offline pages go on", async (t) => {
    const { world, synced, head, backEnd } = await start(t), pipit = await backEnd(), ann = await synced(editorOf("ann"), { snapshotEvery: 3 });
    deepEqual(await compact(pipit, "doc.plan"), { removed: 0, isComplete: true });
    const ben = await synced(editorOf("ben")), eve = await synced(editorOf("eve"));
    await ann.store(["a secret", ..."one"]);
    await eventually(head);
    await ben.shows("a secretone");
    await cut(ben.line, ben.pipit);
    ben.type(" two");
    ann.text.delete(0, 8);
    await eventually(() => ann.provider.saved);
    await world.ask("doc.other.edits", "stays");
    await rejects(ann.pipit.request("$JS.API.STREAM.PURGE.EDITS"), { code: 403 });
    ok((await storedBytes(pipit)).includes("secret"));

    deepEqual(await compact(pipit, "doc.plan"), { removed: 5, isComplete: true });
    deepEqual([await world.stored("EDITS"), await world.stored("SNAPSHOTS"), (await storedBytes(pipit)).includes("secret")], [2, 0, false]);
    deepEqual([await compact(pipit, "doc.plan"), await world.stored("EDITS")], [{ removed: 0, isComplete: true }, 2]);
    ben.line.heal();
    const later = [await synced(editorOf("cy")), await synced(editorOf("dan"))];
    for (const editor of [ann, ben, eve, ...later]) await editor.shows("one two");

    // Ann's check for a purge finds nothing missing, so she does not load again.
    let hasChecked = false;
    changeHistory(ann.pipit, (batch) => { hasChecked = true; return batch; });
    await ann.store("!");
    await eventually(() => hasChecked);
    await eve.shows("one two!");
    deepEqual([ann.events, errorsOf(ann, ben, eve, ...later)], [["connecting", "connected", true], []]);
  });

  test("it keeps updates whose predecessors are missing, ignores a false snapshot, and can keep deleted text", async (t) => {
    const { world, synced, backEnd } = await start(t), pipit = await backEnd(), ann = await synced(editorOf("ann"));
    const [one, two, three] = updatesOf("one ", "two ", "three").map((update) => framesOf(update));
    await publish(world, [...one, ...three]);
    await ann.shows("one ");
    ann.text.delete(0, 4);
    await eventually(() => ann.provider.saved);
    await world.ask("doc.plan.snapshot", "{");
    equal((await compact(pipit, "doc.plan", { gc: false })).removed, 3);
    ok((await storedBytes(pipit)).includes("one "));
    await publish(world, two);
    equal((await synced(editorOf("ben"))).text.toString(), "two three");
  });

  for (const fronts of [0, 1]) test(`a document at its limit loses nothing, leaves room for others, and recovers; fronts: ${fronts}`, async (t) => {
    const { world, synced, backEnd } = await start(t, { ...limitedTo(10), fronts }), [server] = world.fronts;
    const textOfNew = async () => (await synced(editorOf("cy"), { server, readOnly: true })).text.toString();
    const ann = await synced(editorOf("ann"), { server });
    const ben = await synced({ sub: "ben", reads: ["other"], edits: ["other"] }, { server, subject: "doc.other" });
    await ann.store("abcde12345");
    ann.type("6");
    await eventually(() => ann.errors.some((error) => error.includes("maximum messages per subject exceeded")));
    await ben.store("abcd");
    await rejects(ann.pipit.request("doc.plan.edits.backup"), { code: 403 });
    deepEqual([ann.provider.saved, await textOfNew()], [false, "abcde12345"]);

    deepEqual(await compact(await backEnd(server), "doc.plan", { domain: server && "hub" }), { removed: 10, isComplete: true });
    await ann.store("7");
    await (await synced(editorOf("dan"), { server })).shows("abcde1234567");
  });

  test("at the limit, it may be killed or overtaken before each of its requests", async (t) => {
    const { world, synced, backEnd } = await start(t, limitedTo(12)), second = await backEnd(), texts = [noise(70_000), ..."0123456789"];
    for (const isKilled of [true, false]) {
      for (let step = 0, requests = 0; step <= requests; ++step) {
        const pipit = await backEnd(), request = pipit.request.bind(pipit), name = `${isKilled}${step}`, subject = `doc.${name}`;
        for (const frame of updatesOf(...texts).flatMap(framesOf)) await world.ask(`${subject}.edits`, frame);
        requests = 0;
        pipit.request = async (...values) => {
          if (requests++ === step) await (isKilled ? Promise.reject(new Error("killed")) : compact(second, subject));
          return request(...values);
        };
        await compact(pipit, subject).catch((error) => ok(error.message.endsWith("killed"), error));
        await compact(second, subject);
        ok((await synced({ sub: "ben", reads: [name] }, { subject, readOnly: true })).text.toString() === texts.join(""), name);
        await world.ask(`${subject}.edits`, framesOf(updatesOf("room")[0])[0]);
      }
    }
  });

  test("without the backup subject or its permission, it works below the limit, and removes nothing at the limit", async (t) => {
    const { streams, authorization } = limitedTo(3), denied = 'password: secret, permissions { subscribe { deny: "doc.*.edits.backup" } }';
    for (const change of [{ streams: streams.replace(', "doc.*.edits.backup"', "") }, { authorization: authorization.replace("password: secret", denied) }]) {
      const { world, backEnd } = await start(t, { ...limitedTo(3), ...change }), pipit = await backEnd(), frames = updatesOf(..."abcd").flatMap(framesOf);
      await publish(world, frames.slice(0, 2));
      deepEqual(await compact(pipit, "doc.plan"), { removed: 2, isComplete: true });
      await publish(world, frames.slice(2));
      await rejects(compact(pipit, "doc.plan"), new RegExp(`maximum messages per subject exceeded.* lack doc.plan.edits.backup.*${kRemedy}`));
      equal(await world.stored("EDITS"), 3);
    }
  });

  test("if it cannot make room at the limit, it names the cause and the remedy", async (t) => {
    const { world, backEnd } = await start(t, limitedTo(3)), pipit = await backEnd(), request = pipit.request.bind(pipit);
    const fill = async (subject, ...texts) => { for (const frame of updatesOf(...texts).flatMap(framesOf)) await world.ask(subject, frame); };
    await fill("doc.photo.edits", noise(150_000));
    await rejects(compact(pipit, "doc.photo"), new RegExp(`its state is as large.*${kRemedy}`));
    await fill("doc.plan.edits", ..."abc");
    pipit.request = async (subject, ...values) => {
      const reply = await request(subject, ...values);
      if (subject.endsWith("PURGE.EDITS")) await fill("doc.plan.edits", ..."def");
      return reply;
    };
    await rejects(compact(pipit, "doc.plan"), new RegExp(`no room for its state.*${kRemedy}`));
  });

  for (const apply of ["reload", "restart"]) test(`a ${apply} that removes the limit keeps every edit, wherever a run was killed`, async (t) => {
    const { world, synced, backEnd } = await start(t, limitedTo(6)), texts = [noise(70_000), ..."0123"], names = [];
    for (let isDone = false; !isDone;) {
      let left = names.length;
      const pipit = await backEnd(), request = pipit.request.bind(pipit), name = `plan${left}`;
      for (const frame of updatesOf(...texts).flatMap(framesOf)) await world.ask(`doc.${name}.edits`, frame);
      pipit.request = (...values) => left-- > 0 ? request(...values) : Promise.reject(new Error("killed"));
      isDone = await compact(pipit, `doc.${name}`).then(() => true, (error) => ok(error.message.endsWith("killed"), error));
      names.push(name);
    }
    const stored = await world.stored("EDITS");
    world.hub.editJetStream(`, ${limitOf(6)}`, "");
    await world.hub[apply]();
    await eventually(async () => (await world.ask("$JS.API.STREAM.INFO.EDITS")).config.max_msgs_per_subject === -1);
    deepEqual([names.length, await world.stored("EDITS")], [8, stored]);
    const pipit = await backEnd();
    for (const name of names) {
      const subject = `doc.${name}`, open = () => synced({ sub: "ann", reads: [name], edits: [name] }, { subject });
      await compact(pipit, subject);
      await (await open()).store("abcdefg");
      ok((await open()).text.toString() === `${texts.join("")}abcdefg`, name);
    }
  });

  test("a photo that outlasts a request's timeout at the recipe's rate is saved, compacted and loaded", async (t) => {
    const { synced, backEnd } = await start(t), ann = await synced(editorOf("ann")), photo = noise(8e6);
    await ann.store([photo, "!"]);
    ok((await compact(await backEnd(), "doc.plan")).isComplete);
    await (await synced(editorOf("ben"))).shows(`${photo}!`);
    deepEqual(errorsOf(ann), []);
  });

  test("an unreadable edit, a full stream, a partial copy and a state that differs stop it", async (t) => {
    const { world, synced, backEnd } = await start(t, full("150KB")), pipit = await backEnd(), ann = await synced(editorOf("ann"));
    await rejects(compact(pipit, "doc.*"), TypeError);
    await rejects(compact(pipit, "doc.a\x1b"), TypeError);
    await ann.store("ab");
    for (const bad of [Uint8Array.of(0, 9, 9, 9), Uint8Array.of(7)]) {
      const { seq } = await world.ask("doc.plan.edits", bad);
      await rejects(compact(pipit, "doc.plan"), new RegExp(`doc.plan was not compacted: The edit with the sequence ${seq} is unreadable`));
      await world.ask("$JS.API.STREAM.MSG.DELETE.EDITS", JSON.stringify({ seq }));
    }
    equal(await world.stored("EDITS"), 2);
    const isReadBack = (subject, seq) => subject.endsWith("edits") && seq < Number.MAX_SAFE_INTEGER;
    for (const [change, error] of [
      [(batch) => ({ ...batch, partial: true }), /may have a gap/],
      [(batch, ...values) => isReadBack(...values) ? { ...batch, stream: "another" } : batch, /stream was replaced/],
      [(batch, ...values) => { if (isReadBack(...values)) batch.messages.at(-1).data[1] ^= 1; return batch; }, /does not have the state/],
    ]) {
      const other = await backEnd();
      changeHistory(other, change);
      await rejects(compact(other, "doc.plan"), error);
    }
    await rejects(compact(ann.pipit, "doc.plan"), { code: 403 });
    await ann.store([noise(100_000)]);
    await rejects(compact(pipit, "doc.plan"), /maximum bytes exceeded/);
    equal((await world.ask("$JS.API.STREAM.INFO.EDITS")).state.first_seq, 1);
  });

  test("it stops before an unfinished edit, unless that is a day old and gets no further part", async (t) => {
    const { world, synced, backEnd } = await start(t), pipit = await backEnd(), ann = await synced(editorOf("ann"));
    const [finished, unfinished, continued, given] = [1, 2, 3, 4].map(() => framesOf(updatesOf(noise(70_000))[0]));
    const lengthOfNew = async () => (await synced(editorOf("ben"), { readOnly: true })).text.length;
    await ann.store("ab");
    await publish(world, [finished[0], unfinished[0], finished[1]]);
    const { reason, ...result } = await compact(pipit, "doc.plan");
    deepEqual(result, { removed: 2, isComplete: false });
    ok(reason.includes("lacks a part") && reason.includes(kRemedy), reason);
    deepEqual([await compact(pipit, "doc.plan"), await world.stored("EDITS")], [{ removed: 0, isComplete: false, reason }, 5]);
    await publish(world, [unfinished[1], finished[1]]);  // the second is a repetition
    equal(await lengthOfNew(), 140_002);
    deepEqual(await compact(pipit, "doc.plan"), { removed: 7, isComplete: true });

    for (const [frames, hours, goesOn, isComplete] of [[continued, 25, true, false], [given, 23, false, false], [[], 25, false, true]]) {
      await publish(world, frames.slice(0, 1));
      const { last_seq: last } = (await world.ask("$JS.API.STREAM.INFO.EDITS")).state, other = await backEnd();
      const rest = goesOn ? frames.slice(1) : [];
      changeHistory(other, async (batch, subject) => {
        if (subject.endsWith("edits")) await publish(world, rest.splice(0));
        for (const message of batch.messages) if (message.seq <= last) message.time = new Date(message.time - hours * kHourMs);
        return batch;
      });
      equal((await compact(other, "doc.plan")).isComplete, isComplete);
    }
    deepEqual([await lengthOfNew(), await world.stored("EDITS")], [210_002, 4]);
  });

  test("it may be killed after each of its requests", async (t) => {
    const { world, synced, head, backEnd } = await start(t), ann = await synced(editorOf("ann"), { snapshotEvery: 2 });
    await ann.store([noise(70_000)]);
    await eventually(head);
    let kills = 0;
    for (let isDone = false; !isDone; ++kills) {
      const pipit = await backEnd(), request = pipit.request.bind(pipit), subject = `doc.copy${kills}`, claims = { sub: "ben", reads: [`copy${kills}`] };
      for (const frame of framesOf(Y.encodeStateAsUpdate(ann.doc))) await world.ask(`${subject}.edits`, frame);
      for (const kind of ["parts", "snapshot"]) await world.ask(`${subject}.${kind}`, "{}");
      let left = kills;
      pipit.request = (...values) => left-- > 0 ? request(...values) : Promise.reject(new Error("killed"));
      isDone = await compact(pipit, subject).then(() => true, () => false);
      ok((await synced(claims, { subject, readOnly: true })).text.toString() === ann.text.toString());
      equal((await compact(await backEnd(), subject)).isComplete, true);
      ok((await synced(claims, { subject, readOnly: true })).text.toString() === ann.text.toString());
    }
    equal(kills, 6);  // two parts and three purges
  });

  test("a second run may overtake it after each of its reads", async (t) => {
    const { synced, backEnd } = await start(t), ann = await synced(editorOf("ann"), { snapshotEvery: 1e6 }), second = await backEnd();
    await ann.store([noise(270_000)]);  // more than one answer has
    for (let turn = 0, reads = 1; turn < reads; ++turn) {
      await ann.store("ab");
      const first = await backEnd();
      reads = 0;
      changeHistory(first, async (batch, subject) => {
        if (subject.endsWith("edits") && reads++ === turn) {
          await ann.store("c");
          await compact(second, "doc.plan");
        }
        return batch;
      });
      await compact(first, "doc.plan");
      const ben = await synced(editorOf("ben"), { readOnly: true });
      ok(ben.text.toString() === ann.text.toString());
      ben.provider.destroy();
    }
    deepEqual(errorsOf(ann), []);
  });

  test("it leaves the first part of another run's state if that run has finished and purged meanwhile", async (t) => {
    const { synced, backEnd } = await start(t), ann = await synced(editorOf("ann"), { snapshotEvery: 1e6 }), first = await backEnd(), second = await backEnd();
    await ann.store([noise(400_000)]);  // more than one answer has
    // The second run starts after one part of the first, and gets its older edits only when the first has ended.
    let parts = 0, letFirstGoOn, secondRun;
    const request = first.request.bind(first), secondHasRead = new Promise((resolve) => { letFirstGoOn = resolve; });
    first.request = async (...values) => {
      if (++parts === 2) {
        secondRun = compact(second, "doc.plan");
        await secondHasRead;
      }
      return request(...values);
    };
    const firstRun = compact(first, "doc.plan");
    changeHistory(second, async (batch, subject) => {
      if (!subject.endsWith("edits")) return batch;
      letFirstGoOn();
      await firstRun;
      return batch;
    });
    deepEqual([(await firstRun).removed, (await secondRun).isComplete], [7, false]);
    ok((await synced(editorOf("ben"))).text.toString() === ann.text.toString());
  });

  for (const hasSnapshot of [false, true]) {
    test(`it may run before each command of a page that loads ${hasSnapshot ? "a snapshot" : "edits"}, and the page gets the whole document`, async (t) => {
      const { open, synced, head, backEnd } = await start(t), pipit = await backEnd();
      let turn = 0;
      for (let commands = 1; turn <= commands; ++turn) {
        const name = `plan${turn}`, subject = `doc.${name}`, rights = { reads: [name], edits: [name] };
        const ann = await synced({ sub: "ann", ...rights }, { subject, snapshotEvery: hasSnapshot ? 5 : 1e6 });
        await ann.store([noise(200_000), ..."abc"]);
        if (hasSnapshot) await eventually(() => head(subject));
        ann.provider.destroy();
        const ben = await open({ sub: "ben", ...rights }, { subject, connect: false });
        await ben.pipit.connected();
        commands = 0;
        const compacted = interrupt(ben.pipit, (line) => /PIPIT/.test(line) && commands++ === turn, () => compact(pipit, subject));
        const length = new Promise((resolve) => { ben.provider.once("sync", () => resolve(ben.text.length)); });
        ben.provider.connect();
        deepEqual([await within(length, `the load of turn ${turn}`), errorsOf(ben)], [200_003, []]);
        if (commands > turn) await compacted;
        ben.provider.destroy();
      }
      ok(turn > (hasSnapshot ? 6 : 4), "each feed has a request and a subscription");
    });
  }

  test("it works through a front, and not on the front's copy", async (t) => {
    const { world, synced, head, backEnd } = await start(t, { ...kDocuments, fronts: 2 }), [one, two] = world.fronts, pipit = await backEnd(one);
    const ann = await synced(editorOf("ann"), { server: one, snapshotEvery: 3 }), ben = await synced(editorOf("ben"), { server: two });
    await ann.store("abc");
    await eventually(head);
    await ben.shows("abc");
    await eventually(async () => (await pipit[kInternals].before("doc.plan.snapshot", Number.MAX_SAFE_INTEGER, 1)).messages.length > 0);
    await rejects(compact(pipit, "doc.plan"), /SNAPSHOTS refuses the purge/);
    two.toHub.cut();
    ben.type("d");
    equal((await compact(pipit, "doc.plan", { domain: "hub" })).removed, 4);
    deepEqual([await world.stored("EDITS"), await world.stored("SNAPSHOTS")], [1, 0]);
    two.toHub.heal();
    await ann.shows("abcd");
    for (const server of world.fronts) await (await synced(editorOf("cy"), { server })).shows("abcd");
  });

  test("the back end of the manual runs with the rights that the manual gives it", async (t) => {
    const user = /^ {4}(\{ user: documents.*?\} \})$/ms.exec(kManual)[1].replace("$BACKEND_PASSWORD", "hidden");
    const { world } = await start(t, { ...kDocuments, authorization: kDocuments.authorization.replace("users: [", () => `users: [ ${user},`) });
    const contents = /^\/\/ documents\.mjs.*?(?=^```)/ms.exec(kManual)[0].replace("ws://127.0.0.1:8080", world.hub.websocketUrl);
    const outfile = join(world.hub.storeDirectory, "../documents.mjs"), module = here("../../server/package/page");
    await build({ stdin: { contents, resolveDir: here(".") }, outfile, bundle: true, format: "esm", nodePaths: [here("node_modules")],
                  alias: { "pipit-page": `${module}/pipit.js`, "pipit-page/yjs": `${module}/yjs/provider.js` } });
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ["--no-warnings", outfile],
                                                         { env: { BACKEND_PASSWORD: "hidden" }, timeout: kTimeLimitMs });
    deepEqual([stdout, stderr, (await world.ask("$JS.API.STREAM.INFO.EDITS")).state.first_seq], ["Agenda\n", "", 2]);
  });
});

// Alone, because it changes the clock of the process.
test("a writer sends an edit again whole when compact() may have removed its first parts", async (t) => {
  const { world, synced } = await start(t, full("100KB")), ann = await synced(editorOf("ann")), { now } = Date;
  ann.type(noise(190_000));
  await eventually(() => ann.errors.length > 0);
  ann.provider.destroy();  // its reader would notice the purge
  await cut(ann.line, ann.pipit);
  await world.ask("$JS.API.STREAM.PURGE.EDITS");
  const { config } = await world.ask("$JS.API.STREAM.INFO.EDITS");
  await world.ask("$JS.API.STREAM.UPDATE.EDITS", JSON.stringify({ ...config, max_bytes: 1e7 }));
  equal(ann.pipit.waiting.length, 2);
  Date.now = () => now() + 13 * kHourMs;
  try {
    ann.line.heal();
    await eventually(() => ann.pipit.waiting.length === 0);
  } finally {
    Date.now = now;
  }
  equal((await synced(editorOf("ben"))).text.length, 190_000);
});
