// What the module for pages offers beyond a chat, and how it holds on bad lines. The pages run in Node.
//
//   node --test-reporter=tap --experimental-websocket module_apps.test.mjs
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { headers } from "@nats-io/nats-core";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { kAuthorization, kRooms, tokenFor } from "./module_site.mjs";
import { cut, importPackage, MemoryStorage, World } from "./module_world.mjs";

const { Latest, Pipit } = await importPackage();
const kAnn = { sub: "ann", team: "blue" };
const numbered = (from, count) => Array.from({ length: count }, (_, index) => String(from + index));

async function start(t, stream = "", fronts = 0) {
  const world = await World.start(t, { streams: `streams: [ { name: CHAT, subjects: ["chat.*"], ${stream} } ]`, more: kRooms, authorization: kAuthorization, fronts });
  const line = await world.lineTo();
  const say = (texts, subject = "chat.lobby") => Promise.all(texts.map((text) => world.backend.request(subject, text, { timeout: kTimeLimitMs })));
  return { world, line, say, visit: (options, claims = kAnn) => world.page(Pipit, claims, { servers: line.url, ...options }) };
}

// Records what a feed is told, in order.
function follow(pipit, options = {}, subject = "chat.lobby") {
  const log = [];
  const feed = pipit.follow(subject, { onMessage: ({ text }) => log.push(text), onLoaded: () => log.push("loaded"), onReset: () => log.push("reset"), ...options });
  const gets = async (...expected) => {
    await eventually(() => log.length >= expected.length);
    deepEqual(log.splice(0), expected);
  };
  return { feed, log, gets };
}

describe("the module for pages", { concurrency: true }, () => {
  // Each transfer takes 30 s, which is longer than every timeout of the module.
  const kSlowBytes = 300_000, kSlowRate = 10_000;

  test("a slow upload is neither ended nor repeated, and no request behind it times out", async (t) => {
    const { world, line, visit } = await start(t);
    line.bytesPerSecond = kSlowRate;
    world.backend.subscribe("team.blue", { callback: (_, message) => message.respond("done") });
    const ann = await visit();
    await ann.connected();
    const [seq, reply] = await Promise.all([ann.send("chat.lobby", new Uint8Array(kSlowBytes)), ann.request("team.blue")]);
    deepEqual([seq, reply.text, line.connections], [1, "done", 1]);
    ok(line.bytesUp < 1.1 * kSlowBytes);
  });

  test("a slow download is neither ended nor repeated", async (t) => {
    const { line, say, visit } = await start(t);
    line.bytesPerSecond = kSlowRate;
    const text = "x".repeat(kSlowBytes);
    await say([text]);
    await follow(await visit()).gets(text, "loaded");
    equal(line.connections, 1);
    ok(line.bytesDown < 1.1 * kSlowBytes);
  });

  test("a page leaves a front that has lost its hub, but only for one that has it", async (t) => {
    const { world, say } = await start(t, "", 3), [first, second, third] = world.fronts;
    const visit = async (...fronts) => {
      const lines = await Promise.all(fronts.map((front) => world.lineTo(front)));
      for (const line of lines.slice(1)) line.cut();
      const page = await world.page(Pipit, kAnn, { servers: lines.map(({ url }) => url) });
      await page.connected();
      for (const line of lines) line.heal();
      return Object.assign(page, { lines });
    };
    const [reader, writer, stayer] = [await visit(first, second), await visit(first, second), await visit(first, third)];
    const [moved, stayed] = [follow(reader), follow(stayer)];
    for (const { gets } of [moved, stayed]) await gets("loaded");
    first.toHub.freeze();
    third.toHub.cut();
    await say(["news"]);
    equal(await writer.send("chat.lobby", "mine"), 2);
    await moved.gets("news", "mine");
    await eventually(() => stayer.lines[1].connections > 1);  // so it has judged the first answer of that front
    deepEqual([stayer.lines[0].connections, stayer.states.slice(stayer.states.indexOf("online"))], [1, ["online"]]);
    first.toHub.thaw();
    await stayed.gets("news", "mine");
    deepEqual([reader.errors, writer.errors, stayer.errors], [[], [], []]);
  });

  test("renewing a token with unchanged claims keeps the connection, and neither loses nor repeats a message", async (t) => {
    const { world, line, say, visit } = await start(t);
    const ann = await visit({}, { ...kAnn, seconds: 15 }), heard = [], heardDirectly = [], feed = follow(ann);
    const expiresAt = ann.state.user.claims.exp * 1000;
    ann.subscribe("chat.lobby", ({ text }) => heard.push(text));
    (await ann.connected()).subscribe("chat.lobby", { queue: "own", callback: (_, message) => heardDirectly.push(message.string()) });
    await feed.gets("loaded");
    const asked = new Promise((resolve) => { world.backend.subscribe("team.blue", { callback: (_, message) => resolve(message) }); });
    await world.backend.flush();
    const reply = ann.request("team.blue", "", { timeoutMs: kTimeLimitMs });
    await asked;
    for (let round = 0; round < 20; ++round) await Promise.all([say(numbered(10 * round, 10)), ann.signIn(kAnn)]);
    await eventually(() => Date.now() > expiresAt + 1000);
    await say(["200"]);
    (await asked).respond("late");
    equal((await reply).text, "late");
    await feed.gets(...numbered(0, 201));
    deepEqual([heard, heardDirectly, line.connections, ann.errors], [numbered(0, 201), numbered(0, 201), 1, []]);
  });

  test("a second CONNECT can keep the subscriptions that its token allows", async (t) => {
    const { world } = await start(t), socket = connect(new URL(world.hub.url).port, "127.0.0.1");
    world.own(socket, () => socket.destroy());
    let received = "";
    socket.on("data", (bytes) => { received += bytes; });
    await once(socket, "connect");
    const login = (team) => `CONNECT ${JSON.stringify({ verbose: false, user: "", auth_token: tokenFor({ sub: "ann", team }), keep_subscriptions: true })}\r\n`;
    socket.write(`${login("blue")}SUB chat.lobby 1\r\nSUB team.blue 2\r\n${login("red")}PING\r\n`);
    await eventually(() => received.includes("PONG"));
    for (const subject of ["team.blue", "chat.lobby"]) world.backend.publish(subject, "hello");
    await world.backend.flush();
    socket.write("PING\r\n");
    await eventually(() => received.split("PONG").length > 2);
    deepEqual(received.match(/MSG \S+/g), ["MSG chat.lobby"]);
  });

  test("a login that is renewed while its page closes is kept for the next page", async (t) => {
    const { visit } = await start(t), storage = new MemoryStorage(), asked = [];
    const first = await visit({ storage, login: ({ session }) => session ? new Promise((resolve) => { asked.push(resolve); }) : { token: tokenFor(kAnn, 1), session: "old" } });
    await eventually(() => asked.length > 0);
    first.close();
    asked[0]({ token: tokenFor(kAnn), session: "new" });
    await eventually(() => JSON.parse(storage.get("pipit login")).session === "new");
  });

  test("unordered bytes leave without an acknowledgement, and are stored once through a reload and beyond the duplicate window", async (t) => {
    const { world, line, visit } = await start(t, 'duplicate_window: "10s"');
    const options = { storage: new MemoryStorage(), duplicateWindowMs: 10_000 }, first = await visit(options), buffer = Uint8Array.of(255, 0, 0);
    const send = (page, number) => { buffer[2] = number; page.send("chat.lobby", buffer, { ordered: false }); };
    await first.connected();
    line.holdAnswers();
    for (let number = 0; number < 60; ++number) send(first, number);
    first.send("chat.lobby", Uint8Array.of(255, 0, 99));  // it waits for all of them
    await eventually(async () => await world.stored("CHAT") >= 60);
    await cut(line, first);
    for (let number = 60; number < 70; ++number) send(first, number);
    deepEqual([await world.stored("CHAT"), first.waiting.length, first.waiting[1].data, first.waiting[1].text], [60, 71, Uint8Array.of(255, 0, 1), ""]);
    first.close();
    await sleep(12_000);  // the stream forgets the ids
    line.heal();
    const second = await visit(options, null), got = [];
    await eventually(() => second.waiting.length === 0);
    await follow(second, { after: 0, onMessage: ({ data }) => got.push([...data]) }).gets("loaded");
    deepEqual(got.sort((a, b) => a[2] - b[2]), [...numbered(0, 70), 99].map((number) => [255, 0, Number(number)]));
    deepEqual([...options.storage.keys()], ["pipit login"]);
    await rejects(second.send("chat.lobby", new Uint8Array(1_000_001)), /Too much/);
    await rejects(second.send("chat.lobby", new ArrayBuffer(1)), TypeError);
  });

  test("a request is sent at most once, and its error tells whether a service may have it", async (t) => {
    const { world, line, visit } = await start(t), orders = [];
    world.backend.subscribe("team.blue", { callback: (_, message) => {
      orders.push(message.string());
      if (message.string() === "answered") message.respond(`${message.headers.get("Pipit-User")} ${message.headers.get("Kind")}`);
    } });
    await world.backend.flush();
    const ann = await visit(), order = (text, options) => ann.request("team.blue", text, { timeoutMs: kTimeLimitMs, ...options });
    equal((await order(new TextEncoder().encode("answered"), { headers: { Kind: "new" } })).text, "login#ann new");
    await rejects(order("ignored", { timeoutMs: 100 }), { code: 504, message: "timeout" });
    await rejects(order("x".repeat(2e6)), { code: 400 });
    await rejects(ann.request("team.red"), { code: 403 });
    await rejects(ann.request("nowhere"), { code: 503 });
    const lost = rejects(order("lost"), { code: 504 });
    await eventually(() => orders.includes("lost"));
    await cut(line, ann);
    await lost;
    await rejects(order("offline", { timeoutMs: 100 }), { code: 503 });
    const ofAnn = rejects(order("of another login"), { code: 503 });
    await ann.signIn({ ...kAnn, sub: "ben" });
    await ofAnn;
    const waiting = order("answered");
    line.heal();
    equal((await waiting).text, "login#ben ");
    ann.signOut();
    await rejects(order("nobody's"), { code: 401 });
    deepEqual(orders, ["answered", "ignored", "lost", "answered"]);
  });

  test("a feed begins at the start or after a sequence, and is loaded when it has all, also across a cut", async (t) => {
    const { line, say, visit } = await start(t), all = numbered(1, 1150);
    await say(all);
    const ann = await visit(), whole = follow(ann, { after: 0 }), rest = follow(ann, { after: 1147 }), none = follow(ann, { after: 1150 });
    await whole.gets(...all, "loaded");
    await rest.gets("1148", "1149", "1150", "loaded");
    await none.gets("loaded");
    await follow(ann, { after: 0 }, "chat.empty").gets("loaded");
    deepEqual([whole.feed.more, (await rest.feed.older(1))[0].text, (await none.feed.older(1))[0].text], [false, "1147", "1150"]);
    for (const { feed } of [whole, none]) feed.stop();
    await ann.signIn({ sub: "ben" });
    await rest.gets("reset", ...all, "loaded");

    const large = numbered(0, 20).map((number) => number.padEnd(50_000)), got = [];
    await say(large, "chat.large");
    line.bytesPerSecond = 2e6;
    const cy = await visit({}, { sub: "cy" });
    const interrupted = follow(cy, { after: 0, onMessage: ({ text }) => { if (got.push(text) === 3) { line.cut(); line.heal(); } } }, "chat.large");
    await interrupted.gets("loaded");
    deepEqual([got, cy.states.includes("offline")], [large, true]);
    const refusals = [];
    follow(ann, { after: 0, onError: (error) => refusals.push(error.message) }, "secret");
    await eventually(() => /Permissions Violation for Subscription/.test(refusals));
    throws(() => follow(ann, { after: -1 }), RangeError);
    deepEqual(ann.errors, []);
  });

  test("a feed skips ahead only if it has missed more messages of its own subject than it allows", async (t) => {
    const { line, say, visit } = await start(t), ann = await visit(), { gets } = follow(ann, { last: 2, skipAfter: 20 });
    const offline = async (texts) => {
      await cut(line, ann);
      for (const half of [texts.slice(0, 10), texts.slice(10)]) await say(numbered(0, 30), "chat.other").then(() => say(half));
      line.bytesDown = 0;
      line.heal();
    };
    await gets("loaded");
    await offline(numbered(0, 20));
    await gets(...numbered(0, 20));
    await offline(numbered(20, 21));
    await gets("reset", "39", "40", "loaded");
    await offline(numbered(41, 1000));
    await gets("reset", "1039", "1040", "loaded");
    ok(line.bytesDown < 20_000);
    await say(["live"]);
    await gets("live");
  });

  test("the latest values stay current through a cut, a deletion and another login", async (t) => {
    const { world, line, say, visit } = await start(t, "max_msgs_per_subject: 1");
    await Promise.all(numbered(0, 1200).map((number) => say(["old", "first"], `chat.${number}`)));
    const ann = await visit(), latest = new Latest(ann, "chat.*"), changes = [], valueOf = (name) => latest.values.get(`chat.${name}`)?.text;
    const stop = latest.watch((subjects) => changes.push(subjects));
    latest.watch(() => { throw new Error("ended"); })();
    await eventually(() => changes.length > 0);
    const first = latest.values;
    deepEqual([latest.isLoaded, changes[0].length, first.size, first === latest.values, valueOf(1199)], [true, 1200, 1200, true, "first"]);
    await say(["second"], "chat.7");
    await eventually(() => changes.length > 1);
    deepEqual([changes[1], valueOf(7), first.get("chat.7").text], [["chat.7"], "second", "first"]);

    await cut(line, ann);
    await say(numbered(0, 100), "chat.8");
    const marker = headers();
    marker.set("KV-Operation", "DEL");
    await world.backend.request("chat.9", "", { headers: marker, timeout: kTimeLimitMs });
    line.heal();
    await eventually(() => !valueOf(9));
    deepEqual([changes.slice(2).flat(), valueOf(8)], [["chat.8", "chat.9"], "99"]);
    ann.signOut();
    deepEqual([latest.isLoaded, latest.values.size], [false, 0]);
    await ann.signIn(kAnn);
    await eventually(() => latest.values.size === 1199);
    stop();
    deepEqual([latest.values.size, ann.errors], [0, []]);
  });
});
