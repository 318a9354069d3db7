// A feed or Latest that reports "loaded" lacks nothing, even if messages are overwritten during the load. The pages run in Node.
//
//   node --test-reporter=tap module_loading.test.mjs
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, test } from "node:test";
import { eventually, kTimeLimitMs, within } from "./deadline.mjs";
import { kAuthorization, kRooms } from "./module_site.mjs";
import { importPackage, interrupt, World } from "./module_world.mjs";

const { Latest, Pipit } = await importPackage();
const kWithoutRequests = { login: undefined, nats: { user: "reader", pass: "reader" } };

async function start(t, count, fronts = 0) {
  const streams = 'streams: [ { name: CHAT, subjects: ["chat.*"], max_msgs_per_subject: 1 } ]';
  const world = await World.start(t, { streams, more: kRooms, authorization: kAuthorization, fronts });
  const write = () => Promise.all(Array.from({ length: count }, (_, key) => world.backend.request(`chat.${key}`, "x".repeat(500), { timeout: kTimeLimitMs })));
  await write();
  async function visit(options) {
    const page = await world.page(Pipit, options ? null : { sub: "ann" }, { servers: (world.fronts[0] ?? world.hub).websocketUrl, ...options });
    await page.connected();
    return page;
  }
  return { write, visit };
}

// Resolves with the number of subjects that a feed has received when it reports "loaded".
const load = (pipit, options = { after: 0 }) => within(new Promise((resolve) => {
  const subjects = new Set();
  const { stop } = pipit.follow("chat.*", { ...options, onMessage: ({ subject }) => subjects.add(subject), onLoaded: () => { stop(); resolve(subjects.size); } });
}), "the load");

describe("complete loads", { concurrency: 3 }, () => {
  test("all values are overwritten just before the subscription", async (t) => {
    const { write, visit } = await start(t, 300), ann = await visit();
    const overwritten = interrupt(ann, (command) => /^SUB .*AFTER/.test(command), write);
    equal(await load(ann), 300);
    await overwritten;
  });

  for (const fronts of [0, 1]) test(`values are overwritten during each load, ${fronts ? "behind a front" : "on one server"}`, async (t) => {
    const { write, visit } = await start(t, 300, fronts), ann = await visit(), latest = new Latest(ann, "chat.*");
    await eventually(async () => await load(ann) === 300);  // a front has copied the stream
    for (let round = 0; round < 4; ++round) {
      const written = write().then(write);
      equal(await within(new Promise((resolve) => {
        const stop = latest.watch(() => { if (latest.isLoaded) { resolve(latest.values.size); stop(); } });
      }), "the load"), 300);
      await written;
    }
  });

  for (const count of [0, 20]) test(`a user who may send no requests loads ${count} messages`, async (t) => {
    const reader = await (await start(t, count)).visit(kWithoutRequests);
    deepEqual([await load(reader), await load(reader, { last: 50 })], [count, count]);
  });

  test("a Latest that cannot catch up shows its values without claiming to be loaded", async (t) => {
    const { write, visit } = await start(t, 2), ann = await visit(), { nats } = ann, { subscribe } = nats, held = [];
    // The page stays one message behind the stream, and does not get the marker.
    let passMarker;
    nats.subscribe = (subject, { callback }) => subscribe(subject, { callback: (error, message) => {
      if (message.headers.code) passMarker = () => callback(error, message);
      else if (held.push(message) > 1) callback(error, held.shift());
    } });
    const latest = new Latest(ann, "chat.*");
    t.after(latest.watch(() => {}));
    await eventually(async () => await write() && latest.values.size === 2);
    equal(latest.isLoaded, false);
    passMarker();
    equal(latest.isLoaded, true);
  });

  test("a feed that stays behind for 5 s says so once, and is loaded only by the marker", async (t) => {
    const { write, visit } = await start(t, 1), ann = await visit(), { nats } = ann, { subscribe } = nats, events = [];
    let passMarker;
    nats.subscribe = (subject, { callback }) => subscribe(subject, { callback: (error, message) => {
      if (message.headers.code) passMarker = () => callback(error, message);
      else callback(error, message);
    } });
    const begin = performance.now();
    ann.follow("chat.*", { after: 0, onMessage() {}, onBehind: () => events.push("behind"), onLoaded: () => events.push("loaded") });
    await eventually(async () => await write() && events.length > 0);
    ok(performance.now() - begin >= 5000);
    await write();
    passMarker();
    deepEqual(events, ["behind", "loaded"]);
  });

  test("a forbidden feed with `since` reports the permission, and nothing about the server", async (t) => {
    const reader = await (await start(t, 1)).visit(kWithoutRequests);
    const error = await within(new Promise((onRefusal) => { reader.follow("secret", { since: 1, onMessage() {}, onError() {}, onRefusal }); }), "the refusal");
    match(error.message, /^Permissions Violation for Subscription to "[^"]*"'?$/);
  });
});
