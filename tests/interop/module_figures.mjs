// Measures the figures of docs/PERFORMANCE.md in Chromium with CodeMirror. It is no test.
//
//   node module_figures.mjs
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { Chromium } from "./chromium.mjs";
import { eventually } from "./deadline.mjs";
import { Site } from "./module_site.mjs";
import { kDocuments, World } from "./module_world.mjs";

const kEdits = 100_000, kAfterSnapshot = 749, kNever = 1e9;
let close;
const world = await World.start({ after: (closer) => { close = closer; } }, kDocuments);
try {
  const site = world.own(await Site.start("module_frameworks.mjs")), chromium = world.own(await Chromium.start());
  site.claims = { reads: ["plan"], edits: ["plan"] };

  // One message for each keystroke. A tenth of them delete, and the cursor jumps after 30 on average.
  const doc = new Y.Doc(), text = doc.getText("text"), updates = [];
  doc.on("update", (update) => updates.push(Uint8Array.of(0, ...update)));
  for (let at = 0; updates.length < kEdits;) {
    if (Math.random() < 1 / 30) at = Math.floor(Math.random() * text.length);
    if (at > 0 && Math.random() < 0.1) text.delete(--at, 1);
    else text.insert(at++, Math.random() < 0.02 ? "\n" : "etaoin shrdlu cmfwyp"[Math.floor(Math.random() * 20)]);
  }
  async function store(count) {
    for (const update of updates.splice(0, count - 1)) world.backend.publish("doc.plan.edits", update);
    await world.ask("doc.plan.edits", updates.shift());
  }
  // Resolves with the milliseconds from before the login to the event `sync`.
  const open = (tab, url, snapshotEvery) => tab.run((...values) => new Promise((resolve) => {
    const began = performance.now();
    openEditor(...values);
    provider.once("sync", () => resolve(Math.round(performance.now() - began)));
  }), "ann", url, snapshotEvery);

  const ann = await site.open(chromium), direct = world.hub.websocketUrl, slow = await world.lineTo();
  slow.delayMs = 50;
  await store(kEdits - kAfterSnapshot);
  console.log("opening without a snapshot, ms:", await open(ann, direct, 500));
  await eventually(() => world.ask("$JS.API.STREAM.MSG.GET.SNAPSHOTS", '{"last_by_subj":"doc.plan.snapshot"}').catch(() => false));
  await ann.reload();
  await store(kAfterSnapshot);
  for (const [name, url] of [["loopback", direct], ["a round trip of 100 ms", slow.url]]) {
    const times = [], cpuTimes = [];
    while (times.length < 5) {
      await ann.reload();
      const before = await chromium.seconds();
      times.push(await open(ann, url, kNever));
      cpuTimes.push(Math.round(((await chromium.seconds()).page - before.page) * 1000));
    }
    console.log(`opening ${await world.stored("EDITS")} edits with a snapshot, ${name}, ms:`, ...times.sort((a, b) => a - b));
    console.log("  of that, CPU time of the page:", ...cpuTimes.sort((a, b) => a - b));
  }
  if (await ann.run(() => view.state.doc.toString()) !== text.toString()) throw new Error("The editor has another text.");

  const ben = await site.open(chromium), delays = [];
  await open(ben, slow.url, kNever);
  await ben.run(() => { provider.doc.on("update", () => { globalThis.arrivedAt = Date.now(); }); });
  while (delays.length < 5) {
    const [typedAt, length] = await ann.run(async () => {
      for (let count = 0; count < 100; ++count) {
        await new Promise((resolve) => { setTimeout(resolve, 20); });
        view.dispatch({ changes: { from: 0, insert: "x" } });
      }
      return [Date.now(), view.state.doc.length];
    });
    await ben.until((expected) => view.state.doc.length === expected, length);
    delays.push(await ben.run(() => arrivedAt) - typedAt);
    await sleep(200);
  }
  console.log("the last of 100 keystrokes at 50 a second, a round trip of 100 ms, ms:", ...delays.sort((a, b) => a - b));
} finally {
  await close();
}
