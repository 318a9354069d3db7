// Where the browser SDK keeps logins and unsent data by default: in Chromium, and in Node.
//
//   node --test-reporter=tap module_storage.test.mjs
import { deepEqual, equal, match } from "node:assert/strict";
import { after, test } from "node:test";
import { Chromium } from "./chromium.mjs";
import { eventually } from "./deadline.mjs";
import { kAuthorization, kRooms, Site } from "./module_site.mjs";
import { importPackage, MemoryStorage, World } from "./module_world.mjs";

const { Pipit } = await importPackage(), chromium = await Chromium.start();
after(() => chromium.close());

async function start(t) {
  const world = await World.start(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms, authorization: kAuthorization });
  const line = await world.lineTo(), site = world.own(await Site.start());
  async function visit(name, { servers = line.url, prepare = () => {}, storage, tab } = {}) {
    if (!tab) world.own(tab = await site.open(chromium), tab.leave);
    await tab.run(prepare);
    await tab.run(async (name, options, storage) => {
      globalThis.visitor = new Visitor({ ...options, ...storage && { storage: globalThis[storage] } });
      if (name) await visitor.pipit.signIn({ name });
    }, name, { servers }, storage);
    return tab;
  }
  line.cut();
  return { world, line, visit };
}

const send = (tab, text) => tab.run((each) => { visitor.pipit.send("chat.lobby", each); }, text);
const waitingIn = (tab) => tab.run(() => visitor.pipit.waiting.map(({ text }) => text));
const shows = (tab, texts) => tab.until((all) => visitor.shown.join() === all, texts.join());
const countKeys = (tab) => tab.run(() => [localStorage.length, sessionStorage.length]);

test("a message outlives its tab, and waits for the same user and servers", async (t) => {
  const { world, line, visit } = await start(t), first = await visit("ann");
  await send(first, "from the tunnel");
  await first.leave();
  equal(await (await visit(null)).run(() => visitor.state), "signed out");
  deepEqual(await waitingIn(await visit("ben")), []);
  deepEqual(await waitingIn(await visit("ann", { servers: world.hub.websocketUrl })), []);
  line.heal();
  const again = await visit("ann");
  await shows(again, ["ann: from the tunnel"]);
  deepEqual(await countKeys(again), [0, 1]);
});

test("what sessionStorage already has is sent, before newer messages", async (t) => {
  const { line, visit } = await start(t), tab = await visit("ann", { storage: "sessionStorage" });
  await send(tab, "old");
  deepEqual(await countKeys(tab), [0, 2]);
  await tab.reload();
  await send(await visit(null, { tab }), "new");
  deepEqual(await waitingIn(await visit("ann")), []);
  line.heal();
  await shows(tab, ["ann: old", "ann: new"]);
  deepEqual(await countKeys(tab), [0, 1]);
});

for (const [state, prepare] of [
  ["blocked", () => { Object.defineProperty(globalThis, "localStorage", { get() { throw new DOMException("denied", "SecurityError"); } }); }],
  ["disabled", () => { Object.defineProperty(globalThis, "localStorage", { value: null }); }],
  ["full", () => {
    for (let size = 1 << 23; size > 0; size >>= 1) try { localStorage.setItem(size, "x".repeat(size)); } catch { /* a smaller one may fit */ }
  }],
]) {
  test(`if localStorage is ${state}, the page is told, and a message survives a reload`, async (t) => {
    const { line, visit } = await start(t), tab = await visit("ann", { prepare });
    await send(tab, "kept");
    const errors = await tab.run(() => visitor.errors);
    equal(errors.length, 1);
    match(errors[0], /localStorage is full or blocked/);
    await tab.reload();
    await visit(null, { tab, prepare });
    line.heal();
    await shows(tab, ["ann: kept"]);
  });
}

test("outside a browser, each Pipit has its own login and messages, unless it is given a storage", async (t) => {
  const { world, line } = await start(t), shared = new MemoryStorage();
  for (const name of ["sessionStorage", "localStorage"]) Object.defineProperty(globalThis, name, { value: shared, configurable: true });
  const open = (claims, storage) => world.page(Pipit, claims, { servers: line.url, storage });
  (await open({ sub: "ann" })).send("chat.lobby", "private");
  deepEqual([(await open(null)).state.name, (await open({ sub: "ann" })).waiting, shared.size], ["signed out", [], 0]);

  (await open({ sub: "ben" }, shared)).send("chat.lobby", "stored");
  const again = await open(null, shared);
  await eventually(() => again.state.user?.id === "login#ben" && again.waiting.length === 1);
});
