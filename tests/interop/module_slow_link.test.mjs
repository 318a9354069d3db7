// Chrome's large WebSocket messages on a link of 256 kbit/s, where each takes over a second. The pages run in Node.
//
//   node --test-reporter=tap module_slow_link.test.mjs
import { deepEqual, equal, ok } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { kAuthorization, kRooms } from "./module_site.mjs";
import { importPackage, World } from "./module_world.mjs";

const { Latest, Pipit } = await importPackage("Mozilla/5.0 Chrome/120.0");

/** @param {import("node:test").TestContext} t @param {{ streams: string, more: string }} config */
async function visit(t, config) {
  const world = await World.start(t, { ...config, authorization: kAuthorization }), line = await world.lineTo();
  line.bytesPerSecond = 32_000;
  const page = await world.page(Pipit, { sub: "ann", team: "blue" }, { servers: line.url });
  return { backend: world.backend, line, page, nats: await page.connected() };
}

describe("large WebSocket messages at 256 kbit/s", { concurrency: true }, () => {
  test("a download that outlasts the request timeout arrives once, and no request behind it times out", async (t) => {
    const { backend, line, page, nats } = await visit(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms });
    const text = "x".repeat(400_000), received = [], sizes = [];
    backend.subscribe("team.blue", { callback: (_, message) => message.respond("done") });
    await backend.request("chat.lobby", text, { timeout: kTimeLimitMs });
    nats.protocol.transport.socket.addEventListener("message", ({ data }) => sizes.push(data.byteLength));
    page.follow("chat.lobby", { onMessage: (message) => received.push(message.text) });
    await eventually(() => sizes.some((size) => size >= 4096));
    equal((await page.request("team.blue")).text, "done");
    await eventually(() => received.length > 0);
    deepEqual([received, page.errors, line.connections], [[text], [], 1]);
    ok(line.bytesDown < 1.1 * text.length);
    deepEqual([sizes.find((size) => size >= 4096), Math.max(...sizes)], [4096, 40 * 1024]);
  });

  test("keep_newest bounds the backlog, and delivers the last value of each subject", async (t) => {
    // The back end publishes at about four times the link's speed. The server asks for a receipt after 32 KiB, which are 7 rounds.
    const kSubjects = 20, kRounds = 200, kRoundMs = 35, kMaxBacklogRounds = 30;
    const { backend, line, page, nats } = await visit(t, { streams: "", more: "slow_consumer: keep_newest" });
    const latest = new Map();
    let isOrdered = true;
    const subscription = nats.subscribe("chat.*", { callback: (_, message) => {
      const round = Number(message.string());
      isOrdered &&= round > (latest.get(message.subject) ?? 0);
      latest.set(message.subject, round);
    } });
    await nats.flush();
    for (let round = 1; round <= kRounds; ++round) {
      for (let subject = 0; subject < kSubjects; ++subject) backend.publish(`chat.${subject}`, String(round).padEnd(200));
      await Promise.all([backend.flush(), sleep(kRoundMs)]);
      if (round === 1) await nats.flush().then(() => nats.flush());  // the server has the first receipt
    }
    const before = subscription.getReceived();
    await eventually(() => [...latest.values()].filter((round) => round === kRounds).length === kSubjects);
    const backlogRounds = (subscription.getReceived() - before) / kSubjects;
    ok(backlogRounds <= kMaxBacklogRounds, `${backlogRounds} rounds have arrived after the last publish`);
    deepEqual([isOrdered, page.errors, line.connections], [true, [], 1]);
  });
});

test("while a front-end server's link to its hub is slow, a load waits for the subjects that the copy lacks", async (t) => {
  const world = await World.start(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms, authorization: kAuthorization, fronts: 1 });
  const [front] = world.fronts, page = await world.page(Pipit, { sub: "ann" }, { servers: front.websocketUrl });
  const load = async (subject) => {
    const latest = new Latest(page, subject), stop = latest.watch(() => {});
    await eventually(() => latest.isLoaded);
    const subjects = [...latest.values.keys()];
    stop();
    return subjects;
  };
  await world.ask("chat.old", "copied");
  deepEqual(await load("chat.*"), ["chat.old"]);
  front.toHub.bytesPerSecond = 32_000;
  await world.ask("chat.large", randomBytes(160_000));
  await world.ask("chat.new", "behind it");
  deepEqual(await Promise.all([load("chat.*"), load("chat.new")]), [["chat.old", "chat.large", "chat.new"], ["chat.new"]]);
});
