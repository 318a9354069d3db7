// Where the browser SDK keeps logins and unsent data by default: in Chromium, and in Node.
//
//   node --test-reporter=tap module_storage.test.mjs
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { after, test } from "node:test";
import { Chromium } from "./chromium.mjs";
import { eventually } from "./deadline.mjs";
import { kAuthorization, kRooms, Site, tokenFor } from "./module_site.mjs";
import { importPackage, MemoryStorage, World } from "./module_world.mjs";

const { Pipit } = await importPackage(), chromium = await Chromium.start();
after(() => chromium.close());

async function start(t) {
  const world = await World.start(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms, authorization: kAuthorization });
  const line = await world.lineTo(), site = world.own(await Site.start());
  async function visit(name, { servers = line.url, prepare = () => {}, storage, tab, ...options } = {}) {
    if (!tab) world.own(tab = await site.open(chromium), tab.leave);
    await tab.run(prepare);
    await tab.run(async (name, options, storage) => {
      globalThis.visitor = new Visitor({ ...options, ...storage && { storage: globalThis[storage] } });
      if (name) await visitor.pipit.signIn({ name });
    }, name, { servers, ...options }, storage);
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

// A value is null if another tab removes it while the storage is being listed.
const textsIn = (tab, storage) => tab.run((name) => Object.values(globalThis[name]).flatMap((value) => JSON.parse(value)?.text ?? []).sort(), storage);
const has = (tab, storage, texts) => eventually(async () => (await textsIn(tab, storage)).join() === texts.join());
const signOut = (tab) => tab.run(() => visitor.pipit.signOut());
const signIn = (tab, name) => tab.run((each) => visitor.pipit.signIn({ name: each }), name);
const countUnsent = (tab) => tab.run(() => visitor.pipit.countUnsent());

for (const server of ["stopped", "hanging"]) {
  test(`signOut() moves unsent messages to the tab, which sends them at that user's next login; the server is ${server}`, async (t) => {
    const { world, line, visit } = await start(t), tab = await visit("ann");
    if (server === "hanging") {
      line.heal();
      await tab.until(() => visitor.isLoaded);
      line.freeze();
    }
    // As a closed tab of 0.8.0 has left it.
    await tab.run((servers) => localStorage.setItem(`pipit@${servers} waiting old`, JSON.stringify(
      { id: "old", owner: "login#ann", subject: "chat.kitchen", text: "old", time: 1, checked: Date.now(), since: 0 })), line.url);
    for (const text of ["one", "two"]) await send(tab, text);
    await has(tab, "localStorage", ["old", "one", "two"]);
    equal(await countUnsent(tab), 3);
    await signOut(tab);
    deepEqual([await textsIn(tab, "sessionStorage"), await countUnsent(tab)], [["old", "one", "two"], 0]);
    doesNotMatch(await tab.run(() => Object.values(localStorage).join()), /ann|chat|old|one|two/);

    await tab.reload();
    await visit("ben", { tab });
    deepEqual([await countUnsent(tab), await textsIn(tab, "localStorage")], [0, []]);
    await signIn(tab, "ann");
    deepEqual([await textsIn(tab, "localStorage"), await textsIn(tab, "sessionStorage")], [["old", "one", "two"], []]);
    line.thaw();
    line.heal();
    await shows(tab, ["ann: one", "ann: two"]);
    await tab.until(() => visitor.pipit.countUnsent() === 0);
    deepEqual([await countKeys(tab), await world.stored("CHAT")], [[0, 1], 3]);
  });
}

test("a tab that is still signed in stores its own messages again, and sends those that another tab has moved", async (t) => {
  const { world, line, visit } = await start(t), leaving = await visit("ann");
  for (const text of ["moved", "discarded"]) await send(leaving, text);
  const staying = await visit("ann");
  await send(staying, "before the reload");
  await staying.until(() => localStorage.length === 3);
  await staying.reload();
  await visit(null, { tab: staying });
  await send(staying, "after it");
  await leaving.until(() => localStorage.length === 4);
  await leaving.run(() => { visitor.pipit.discard(visitor.pipit.waiting[1].id); visitor.pipit.signOut(); });
  await has(leaving, "localStorage", ["after it", "before the reload"]);
  await has(leaving, "sessionStorage", ["moved"]);
  line.heal();
  await shows(staying, ["ann: moved", "ann: before the reload", "ann: after it"]);
  await signIn(leaving, "ann");
  await leaving.until(() => visitor.pipit.countUnsent() === 0 && Object.keys(localStorage).every((key) => key.includes(" discard ")));
  equal(await world.stored("CHAT"), 3);
});

test("a moved message waits for the same servers", async (t) => {
  const { world, line, visit } = await start(t), tab = await visit("ann");
  await send(tab, "moved");
  await signOut(tab);
  await tab.reload();
  await visit("ann", { tab, servers: world.hub.websocketUrl });
  deepEqual([await waitingIn(tab), await countUnsent(tab), await textsIn(tab, "localStorage")], [[], 0, []]);
  await signOut(tab);
  await tab.reload();
  await visit("ann", { tab });
  deepEqual(await waitingIn(tab), ["moved"]);
  line.heal();
  await shows(tab, ["ann: moved"]);
});

test("discard() returns true only for a message that no other tab can have sent", async (t) => {
  const { world, line } = await start(t), storage = new MemoryStorage();
  const [writer, alone] = await Promise.all([storage, null].map((each) => world.page(Pipit, { sub: "ann" }, { servers: line.url, storage: each })));
  const errors = [writer, alone].map((pipit) => pipit.send("chat.lobby", "regretted").catch((error) => error));
  // The writer does not see the changes of a duplicated tab, and sees those to localStorage only after a delay.
  await world.page(Pipit, null, { storage: new MemoryStorage(storage) });
  await eventually(async () => await world.stored("CHAT") === 1);
  deepEqual([writer, alone].map((pipit) => pipit.discard(pipit.waiting[0].id)), [false, true]);
  deepEqual((await Promise.all(errors)).map(({ unsent }) => unsent.mayBeStored), [true, undefined]);
});

for (const state of ["is offline", "is retrying", "has signed out and left the page"]) {
  test(`a message that another tab has discarded is not sent by its writer, which ${state}`, async (t) => {
    const { world, line, visit } = await start(t), writer = await visit("ann"), isAway = state.includes("left");
    await writer.run(() => { visitor.pipit.send("nowhere", "regretted").catch((error) => { globalThis.isDiscarded = error.isDiscarded; }); });
    if (state === "is retrying") {
      line.heal();
      await writer.until(() => visitor.pipit.waiting[0].error);
    }
    const other = await visit(null);
    await has(other, "localStorage", ["regretted"]);
    await signIn(other, "ann");
    if (isAway) {
      await signOut(writer);
      await writer.reload();  // no Pipit receives the storage events
      await has(other, "localStorage", []);
    }
    await other.run(() => { visitor.pipit.discard(visitor.pipit.waiting[0].id); localStorage.done = 1; });
    await writer.until(() => localStorage.done);
    if (isAway) await visit("ann", { tab: writer });
    line.heal();
    if (!isAway) await writer.until(() => globalThis.isDiscarded);
    deepEqual([await waitingIn(writer), await countUnsent(writer), await world.stored("CHAT")], [[], 0, 0]);
    doesNotMatch(await writer.run(() => JSON.stringify(localStorage)), /ann|nowhere|regretted/);
  });
}

test("a page removes the record of a discard after a week", async (t) => {
  const { visit } = await start(t), tab = await visit("ann");
  await tab.run(() => { visitor.pipit.send("chat.lobby", "regretted").catch(() => {}); visitor.pipit.discard(visitor.pipit.waiting[0].id); });
  for (const [days, count] of [[6, 1], [8, 0]]) {
    await tab.reload();
    await visit(null, { tab, prepare: `() => { const { now } = Date; Date.now = () => now() + ${days} * 24 * 3_600_000; }` });
    equal(await tab.run(() => localStorage.length), count);
  }
});

test("a moved message that another tab has discarded does not come back, unlike one whose stub has expired", async (t) => {
  const { visit } = await start(t), leaving = await visit("ann");
  await leaving.run(() => { visitor.pipit.send("chat.lobby", "discarded").catch((error) => { globalThis.isDiscarded = error.isDiscarded; }); });
  await send(leaving, "kept");
  const staying = await visit("ann");
  await signOut(leaving);
  await has(staying, "localStorage", []);
  await staying.run(() => {
    const [discarded, kept] = visitor.pipit.waiting, key = Object.keys(localStorage).find((each) => each.endsWith(kept.id));
    localStorage[key] = JSON.stringify({ owner: null, movedAt: 0 });
    localStorage.removeItem(key);
    visitor.pipit.discard(discarded.id);
  });
  await leaving.until(() => globalThis.isDiscarded);
  await signIn(leaving, "ann");
  deepEqual([await waitingIn(leaving), await textsIn(leaving, "localStorage"), await textsIn(leaving, "sessionStorage")], [["kept"], ["kept"], []]);
});

test("with a shared login, each tab moves its own messages", async (t) => {
  const { line, visit } = await start(t), first = await visit("ann", { storage: "localStorage" }), second = await visit(null, { storage: "localStorage" });
  await second.until(() => visitor.pipit.state.user);
  await send(first, "first");
  await signOut(first);
  await second.until(() => !visitor.pipit.state.user);
  deepEqual(await textsIn(second, "sessionStorage"), []);
  await signIn(first, "ann");
  await second.until(() => visitor.pipit.state.user);
  await send(second, "second");
  await signOut(first);
  await has(second, "sessionStorage", ["second"]);
  await has(second, "localStorage", []);
  await first.leave();
  await signIn(second, "ann");
  line.heal();
  await shows(second, ["ann: second"]);
});

test("signOut() empties localStorage even if sessionStorage has no room", async (t) => {
  const { line, visit } = await start(t), tab = await visit("ann");
  await send(tab, "x".repeat(1000));
  await tab.run(() => {
    for (let size = 1 << 23; size > 0; size >>= 1) try { sessionStorage.setItem(size, JSON.stringify("x".repeat(size))); } catch { /* a smaller one may fit */ }
  });
  await signOut(tab);
  deepEqual(await textsIn(tab, "localStorage"), []);
  await signIn(tab, "ann");
  line.heal();
  await tab.until(() => visitor.shown.length === 1);
});

test("signOut() ends the session once the login service answers, and so that of a renewal in progress", async (t) => {
  const { world } = await start(t), ended = [];
  let isDown = true, answer;
  const login = async ({ session }) => ({ token: tokenFor({ sub: "ann" }), session: session ? await new Promise((resolve) => { answer = resolve; }) : "first" });
  const logout = ({ session }) => { if (isDown) throw new Error("down"); ended.push(session); };
  const pipit = await world.page(Pipit, {}, { login, logout });
  pipit.renew().catch(() => {});
  await eventually(() => answer);
  pipit.signOut();
  equal(pipit.state.name, "signed out");
  answer("second");
  await eventually(() => pipit.errors.length > 0);
  isDown = false;
  await eventually(() => ended.length === 2);
  deepEqual([ended.sort(), pipit.errors], [["first", "second"], ["The session has not ended at the login service yet: down"]]);
});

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
