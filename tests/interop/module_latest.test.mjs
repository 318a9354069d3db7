// `Latest` agrees with the server after removals and outages, and loads on a link that is slower than the updates. The pages run in Node.
//
//   node --test-reporter=tap module_latest.test.mjs
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, test } from "node:test";
import { headers } from "@nats-io/transport-node";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { kAuthorization, kRooms } from "./module_site.mjs";
import { cut, importPackage, World } from "./module_world.mjs";

const { Latest, Pipit } = await importPackage();
const kConfig = { name: "CHAT", subjects: ["chat.*"], max_msgs_per_subject: 1, allow_msg_ttl: true };

// `shown` is what a listener has learnt from its calls.
async function start(t, fronts, names = "abcd") {
  const world = await World.start(t, { streams: "streams: []", more: kRooms, authorization: kAuthorization, fronts });
  const api = (verb, body) => world.ask(`$JS.API.STREAM.${verb}.CHAT`, body ? JSON.stringify(body) : "");
  await api("CREATE", kConfig);
  for (const name of names) await world.ask(`chat.${name}`, name);
  const line = await world.lineTo(world.fronts[0]), shown = new Map(), changes = [];
  async function open() {
    const page = await world.page(Pipit, { sub: "ann" }, { servers: line.url }), latest = new Latest(page, "chat.*");
    latest.watch((subjects) => {
      changes.push(...subjects);
      for (const subject of subjects) if (latest.values.has(subject)) shown.set(subject, latest.values.get(subject).text); else shown.delete(subject);
    });
    return { page, latest };
  }
  return { world, api, line, changes, open, shows: (texts) => eventually(() => [...shown.values()].sort().join("") === texts) };
}

describe("the latest values", { concurrency: 3 }, () => {
  for (const fronts of [0, 1]) {
    const where = fronts ? "behind a front" : "on one server";

    test(`removed values disappear from an open page, ${where}`, async (t) => {
      const { world, api, open, shows } = await start(t, fronts), { latest } = await open();
      await shows("abcd");
      const fields = headers();
      fields.set("Nats-TTL", "1s");
      await world.backend.request("chat.b", "B", { headers: fields, timeout: kTimeLimitMs });
      await api("PURGE", { filter: "chat.c" });
      await shows("ad");
      await api("PURGE", { keep: 1 });
      await shows("d");
      await api("UPDATE", { ...kConfig, max_age: 1e9 });
      await shows("");
      equal(latest.isLoaded, true);
    });

    test(`after a reconnect only the differences are reported, ${where}`, async (t) => {
      const { world, api, line, changes, open, shows } = await start(t, fronts), { page, latest } = await open();
      await shows("abcd");
      await cut(line, page);
      await api("MSG.DELETE", { seq: 2 });
      await world.ask("chat.c", "e");
      deepEqual([latest.isLoaded, changes.splice(0).length, latest.values.size], [true, 4, 4]);
      line.heal();
      await shows("ade");
      deepEqual(changes.sort(), ["chat.b", "chat.c"]);
    });

    test(`a deleted stream leaves no values, and a new one is loaded, ${where}`, async (t) => {
      const { world, api, open, shows } = await start(t, fronts), { latest } = await open();
      await shows("abcd");
      await api("DELETE");
      await shows("");
      equal(latest.isLoaded, false);
      await api("CREATE", kConfig);
      await world.ask("chat.a", "new");
      await shows("new");
      equal(latest.isLoaded, true);
    });
  }

  test("a missing stream is reported", async (t) => {
    const { api, open } = await start(t, 0, "");
    await api("DELETE");
    const { page, latest } = await open();
    await eventually(() => page.errors.length > 0);
    match(page.errors.join(), /^"chat\.\*" has no history, because there is no such stream$/);
    equal(latest.isLoaded, false);
  });

  test("a front that lags behind the page takes no value backwards", async (t) => {
    const { world } = await start(t, 2), [first, second] = world.fronts;
    const lines = [await world.lineTo(first), await world.lineTo(second)];
    const page = await world.page(Pipit, { sub: "ben" }, { servers: lines.map(({ url }) => url), nats: { noRandomize: true } });
    const latest = new Latest(page, "chat.a"), texts = [];
    latest.watch(() => texts.push(latest.values.get("chat.a")?.text));
    await eventually(() => texts.length > 0);
    const witness = new Latest(await world.page(Pipit, { sub: "cy" }, { servers: second.websocketUrl }), "chat.a");
    witness.watch(() => {});
    await eventually(() => witness.isLoaded);
    second.toHub.cut();
    await world.ask("chat.a", "new");
    await eventually(() => texts.at(-1) === "new");
    lines[0].cut();
    await eventually(() => lines[1].connections > 0 && page.state.name === "online");
    await page.nats.flush();
    second.toHub.heal();
    await world.ask("chat.a", "newer");
    await eventually(() => texts.at(-1) === "newer");
    deepEqual(texts, ["a", "new", "newer"]);
  });

  // The line buffers without a limit, like a proxy, so only the page's PONGs show the server that it is behind.
  test("a page loads and stays recent on a link that is slower than the updates", async (t) => {
    const kSubjects = 200, kRoundMs = 50, kMaxBacklog = 15 * kSubjects;
    const { world, line, changes, open } = await start(t, 0, "");
    line.bytesPerSecond = 100_000;  // a round has 50 KB
    let round = 0;
    function publish() {
      ++round;
      for (let key = 0; key < kSubjects; ++key) world.backend.publish(`chat.${key}`, String(round).padEnd(100));
    }
    publish();
    await world.stored("CHAT");
    const timer = setInterval(publish, kRoundMs), { latest } = await open();
    t.after(() => clearInterval(timer));
    await eventually(() => latest.isLoaded);
    equal(latest.values.size, kSubjects);
    await eventually(() => round > 100);
    clearInterval(timer);
    const before = changes.length;
    await eventually(() => [...latest.values.values()].filter(({ text }) => Number(text) === round).length === kSubjects);
    ok(changes.length - before <= kMaxBacklog, `${changes.length - before} values have arrived after the last publish`);
  });
});
