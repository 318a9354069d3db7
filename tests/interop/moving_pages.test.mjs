// Pages in Chromium talk in rooms, and move between three fronts before a genuine cluster of three, while fronts and hub
// servers are killed. In the end the hub has each message once, and each page shows those of its room once and in order.
//
//   node --test-reporter=tap moving_pages.test.mjs [pages [kills [seed]]]     genuine: $NATS_SERVER, else nats-server on the PATH
//
// A page is one instance of the module, with its own login, storage, socket and list; 25 of them share a tab.
// The seed decides who writes, and what is killed when.
import { deepEqual, equal, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { kTimeLimitMs, within } from "./deadline.mjs";
import { Line } from "./line.mjs";
import { kAuthorization, kRooms, Site } from "./module_site.mjs";

const [pageCount = 12, killCount = 2, seed = 1] = process.argv.slice(2).map(Number);
const kPagesOfTab = 25, roomCount = Math.max(2, Math.floor(pageCount / 10));
const kWindowMs = 20_000;  // short, so that pages also search the history
const roomOf = (page) => `chat.room${page % roomCount}`;

let randomState = seed;
function random(below) {
  randomState = (Math.imul(randomState, 1664525) + 1013904223) >>> 0;
  return Math.floor(randomState / 2 ** 32 * below);
}

const closers = [];
const own = (thing) => { closers.push(() => thing.close()); return thing; };
after(async () => { for (const close of closers.reverse()) await close(); });

const cluster = spawn("python3", [fileURLToPath(new URL("../leaf/hub_cluster.py", import.meta.url)), "--gossip"],
                      { stdio: ["pipe", "pipe", "inherit"], env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` } });
closers.push(() => { cluster.stdin.end(); return cluster.exitCode ?? once(cluster, "exit"); });
const answers = createInterface({ input: cluster.stdout })[Symbol.asyncIterator]();
const answer = async () => JSON.parse((await within(answers.next(), "answer of the cluster")).value);
const hub = await answer();

async function command(text) {
  cluster.stdin.write(`${text}\n`);
  deepEqual(await answer(), { done: text });
}

// Repeats while the cluster has no leader.
async function atHub(use) {
  for (const end = Date.now() + kTimeLimitMs; ; await sleep(250)) {
    const nats = await connect({ servers: hub.clients.map((port) => `127.0.0.1:${port}`), user: "app", pass: "app" });
    try {
      return await use(nats);
    } catch (error) {
      if (Date.now() > end) throw error;
    } finally {
      await nats.close();
    }
  }
}

// The texts of each room as pages show them. A read that misses a message is repeated.
const storedTexts = () => atHub(async (nats) => {
  const { streams } = await jetstreamManager(nats), rooms = {}, { state } = await streams.info("CHAT");
  for (let first = 1; first <= state.last_seq; first += 100) {
    const sequences = Array.from({ length: Math.min(100, state.last_seq + 1 - first) }, (_, index) => first + index);
    for (const message of await Promise.all(sequences.map((seq) => streams.getMessage("CHAT", { seq }))))
      (rooms[message.subject] ??= []).push(`${message.header.get("Pipit-User").replace("login#", "")}: ${message.string()}`);
  }
  return rooms;
});

await atHub(async (nats) => (await jetstreamManager(nats)).streams
  .add({ name: "CHAT", subjects: ["chat.*"], num_replicas: 3, duplicate_window: kWindowMs * 1e6 }));
const urls = JSON.stringify(hub.leaf_direct.map((port) => `nats://app:app@127.0.0.1:${port}`));
const fronts = [];
for (const name of ["front1", "front2", "front3"]) {
  fronts.push(own(await Broker.start({ jetstream: true, authorization: kAuthorization,
                                       more: `server_name: ${name}\n${kRooms}\nleafnodes { remotes: [ { urls: ${urls}, rooms: true } ] }` })));
}
const site = own(await Site.start());
site.tokenSeconds = 15 + Math.floor(pageCount / 2);
let chromium;

const tabs = [];
const inTabs = (method, ...values) => Promise.all(tabs.map((tab) => tab[method](...values)));
const inPage = (page, code, ...values) => tabs[Math.floor(page / kPagesOfTab)].run(code, page % kPagesOfTab, ...values);

test(`${pageCount} pages show each message once and in order through ${killCount} kills (seed ${seed})`, async (t) => {
  t.after(() => inTabs("leave"));
  for (let page = 0; page < pageCount; ++page) {
    // A browser opens only one WebSocket to a port at a time, so its pages wait for each other.
    if (page % (2 * kPagesOfTab) === 0) chromium = own(await Chromium.start());
    if (page % kPagesOfTab === 0) tabs.push(await site.open(chromium));
    await inPage(page, (index, name, options) => {
      visitors[index] = Object.assign(new Visitor(options), { options });
      return visitors[index].pipit.signIn({ name });
    }, `p${page}`, { servers: fronts.map((_, index) => fronts[(page + index) % 3].websocketUrl), nats: { noRandomize: true, timeout: 20_000 },
                     subject: roomOf(page), storageKey: `p${page}`, duplicateWindowMs: kWindowMs });
  }
  await inTabs("until", () => visitors.every((one) => one.isLoaded));

  const sent = Array.from({ length: pageCount }, () => []);
  async function talk(rounds) {
    for (let round = 0; round < rounds; ++round, await sleep(100)) {
      const page = random(pageCount), text = `<i>${sent[page].length}</i>`;
      sent[page].push(`p${page}: ${text}`);
      await inPage(page, (index, words, isReloaded) => {
        const { pipit, options } = visitors[index];
        pipit.send(options.subject, words);
        if (!isReloaded) return;
        setTimeout(() => {
          visitors[index].pipit.close();
          visitors[index] = Object.assign(new Visitor(options), { options, errors: visitors[index].errors, resets: visitors[index].resets });
        });
      }, text, random(20) === 0);
    }
  }
  for (let kill = 0; kill < killCount; ++kill) {
    await talk(5 + random(20));
    const number = random(3), rounds = 5 + random(20), losesCopies = random(4) === 0;
    if (kill % 2 === 0) {
      await fronts[number].crash(() => { if (losesCopies) rmSync(fronts[number].storeDirectory, { recursive: true }); return talk(rounds); });
    } else {
      await command(`kill ${number + 1}`);
      await talk(rounds);
      await command(`start ${number + 1}`);
      // With two servers out of date at once, the cluster itself may lose what it has acknowledged.
      let isCurrent = false;
      const recovery = atHub(async (nats) => {
        const { replicas } = (await (await jetstreamManager(nats)).streams.info("CHAT")).cluster;
        ok(replicas.filter(({ current, offline }) => current && !offline).length === 2);
      }).finally(() => { isCurrent = true; });
      await Promise.all([recovery, (async () => { while (!isCurrent) await talk(1); })()]);
    }
  }

  await inTabs("until", () => visitors.every((one) => one.pipit.waiting.length === 0));
  const rooms = await storedTexts(), all = Object.values(rooms).flat();
  for (const [page, texts] of sent.entries()) deepEqual(all.filter((text) => text.startsWith(`p${page}:`)), texts);
  const members = {};
  for (const page of sent.keys()) members[roomOf(page)] = (members[roomOf(page)] ?? 0) + 1;
  await inTabs("until", (texts) => visitors.every((one) => one.shown.at(-1) === texts[one.options.subject]?.at(-1)), rooms);
  await inTabs("until", (counts) => visitors.every((one) => !one.isPartial && one.people?.length === counts[one.options.subject]), members);
  // A page that was reloaded begins with the last messages.
  await inTabs("until", () => visitors.filter((one) => one.feed.more).map((one) => one.older(1000).catch(() => {})).length === 0);
  const pages = (await inTabs("run", () => visitors.map(({ shown, errors, resets, gaps, states }) => ({ shown, errors, resets, gaps, states })))).flat();
  for (const [page, { states, ...seen }] of pages.entries())
    deepEqual({ page, ...seen }, { page, shown: rooms[roomOf(page)] ?? [], errors: [], resets: 0, gaps: [] });
  const moves = pages.flatMap(({ states }) => states).filter((name) => name === "offline").length;
  ok(moves > 0);
  t.diagnostic(`${all.length} messages; pages lost their front ${moves} times`);
});

test("a page that moves to a front which is behind keeps its place, and stores no message twice", async () => {
  const windowMs = 3000, subject = "chat.behind";
  await atHub(async (nats) => {
    const { streams } = await jetstreamManager(nats);
    await streams.update("CHAT", { duplicate_window: windowMs * 1e6 });
  });
  const toHub = own(await Line.to(`nats://127.0.0.1:${hub.leaf_direct[0]}`));
  const behind = own(await Broker.start({ jetstream: true, authorization: kAuthorization, more: `server_name: behind\n${kRooms}
    leafnodes { remotes: [ { url: "${toHub.url.replace("ws://", "nats://app:app@")}", rooms: true, ignore_discovered_servers: true } ] }` }));
  const lines = [own(await Line.to(behind.websocketUrl)), own(await Line.to(fronts[0].websocketUrl))], tab = await site.open(chromium);
  const moveTo = async (index) => {
    for (const line of lines) line.cut();
    await tab.until(() => visitor.state === "offline");
    lines[index].heal();
    await tab.until(() => visitor.state === "online");
  };
  const send = (text) => tab.run((to, words) => { visitor.pipit.send(to, words); }, subject, text);
  const shows = (...texts) => tab.until((expected) => String(visitor.shown) === String(expected), texts.map((text) => `ann: ${text}`));
  site.tokenSeconds = 3600;
  lines[1].cut();  // the page tries it first, and must not forget it
  await tab.run((options) => (globalThis.visitor = new Visitor(options)).pipit.signIn({ name: "ann" }),
                { servers: [lines[1].url, lines[0].url], nats: { noRandomize: true }, subject, duplicateWindowMs: windowMs });
  await send("one");
  await shows("one");

  toHub.cut();
  await moveTo(1);
  await send("two");
  await shows("one", "two");
  lines[1].loseAnswers();
  await send("three");
  await atHub(async (nats) => equal((await (await jetstreamManager(nats)).streams.getMessage("CHAT", { last_by_subj: subject })).string(), "three"));
  await moveTo(0);
  await tab.until(() => visitor.people?.length === 1 && visitor.isPartial && visitor.pipit.waiting[0].error);
  await sleep(2 * windowMs);
  toHub.heal();
  await send("four");
  await shows("one", "two", "three", "four");
  deepEqual(await tab.run(() => [visitor.resets, visitor.errors]), [0, []]);
});
