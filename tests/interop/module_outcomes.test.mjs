// In Chromium, `follow` reports each gap, each `send` ends with the right outcome, and new permissions need no reconnect.
//
//   node --test-reporter=tap module_outcomes.test.mjs
import { headers } from "@nats-io/nats-core";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Chromium } from "./chromium.mjs";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { kAuthorization, kRooms, Site } from "./module_site.mjs";
import { World } from "./module_world.mjs";

const chromium = await Chromium.start();
after(() => chromium.close());
const kIncrement = { "Nats-Incr": "+1" };

// A page that is online, and a stream with further `settings`.
async function start(t, settings, options = { subject: null }) {
  const streams = `streams: [ { name: CHAT, subjects: ["chat.*"], ${settings} } ]`;
  const world = await World.start(t, { streams, more: kRooms, authorization: kAuthorization });
  const site = world.own(await Site.start()), line = await world.lineTo(), tab = await site.open(chromium);
  world.own(tab, () => tab.leave());
  await tab.run((given) => (globalThis.visitor = new Visitor(given)).pipit.signIn({ name: "ann" }), { servers: line.url, nats: { timeout: kTimeLimitMs }, ...options });
  await tab.until(() => visitor.state === "online");
  const publish = async (subject, text, fields) => {
    const list = headers();
    for (const [name, value] of Object.entries(fields)) list.set(name, value);
    return (await world.backend.request(subject, text, { headers: list, timeout: kTimeLimitMs })).data;
  };
  const cut = () => { line.cut(); return tab.until(() => visitor.state === "offline"); };
  return {
    world, site, line, tab, publish, cut,
    // One commit stores them all, so no reader can get those that exceed the limit.
    async burst(subject, texts) {
      for (const [index, text] of [...texts].entries())
        await publish(subject, text, { "Nats-Batch-Id": texts, "Nats-Batch-Sequence": `${index + 1}`, ...index === texts.length - 1 && { "Nats-Batch-Commit": "1" } });
    },
    // Resolves with the sequence, or with the text of the error.
    send: (subject, fields) => tab.run((to, given) => visitor.pipit.send(to, "", given).catch(({ message }) => message), subject, { headers: fields }),
    // By the page's clock the outage has outlasted the duplicate window, so the SDK searches the history.
    async endLongOutage() {
      await cut();
      await tab.run(() => { const { now } = Date; Date.now = () => now() + 180_000; });
      line.heal();
    },
  };
}

test("a connected page learns of each gap in its room, even before the first message, and of none in others", async (t) => {
  const { world, tab, burst } = await start(t, "max_msgs_per_subject: 2, allow_atomic: true", {});
  const shows = (count) => tab.until((expected) => visitor.isLoaded && visitor.shown.length === expected, count);
  await shows(0);
  await burst("chat.lobby", "abcd");
  await shows(2);
  await burst("chat.lobby", "efg");
  await shows(4);
  await burst("chat.other", "wxyz");
  await world.ask("chat.lobby", "h");
  await shows(5);
  deepEqual(await tab.run(() => [visitor.gaps, visitor.resets, visitor.errors]), [["c", "f"], 0, []]);
});

test("what a stream has removed before an empty room was loaded is no gap", async (t) => {
  const { world, tab, burst } = await start(t, "max_msgs: 2, allow_atomic: true");
  await burst("chat.other", "wxyz");
  const since = Date.now() + 1;
  await eventually(() => Date.now() > since);
  await tab.run((time) => Promise.all([{}, { after: 0 }, { since: time }].map((options) => new Promise((onLoaded) => {
    visitor.pipit.follow("chat.lobby", { ...options, onLoaded, onMessage: ({ gap }) => visitor.gaps.push(gap) });
  }))), since);
  await world.ask("chat.lobby", "first");
  await tab.until(() => visitor.gaps.length === 3);
  deepEqual(await tab.run(() => visitor.gaps), [false, false, false]);
});

test("the start of a feed and its older pages report the gap before them", async (t) => {
  const { world, tab } = await start(t, "max_msgs_per_subject: 1");
  for (const room of "abbcc") await world.ask(`chat.${room}`, room);
  await tab.run(() => new Promise((onLoaded) => {
    globalThis.feed = visitor.pipit.follow("chat.*", { last: 1, onLoaded, onMessage: ({ gap }) => visitor.gaps.push(gap) });
  }));
  deepEqual(await tab.run(async () => [...visitor.gaps, (await feed.older(1))[0].gap, (await feed.older(1))[0].gap]), [true, true, false]);
});

test("a feed reports what the stream has removed since its start time", async (t) => {
  const { world, tab } = await start(t, "max_msgs_per_subject: 1");
  for (const text of ["lost", "kept"]) await world.ask("chat.a", text);
  const firstGap = (...values) => tab.run((subject, options) => new Promise((resolve) => {
    visitor.pipit.follow(subject, { ...options, onMessage: ({ gap }) => resolve(gap) });
  }), ...values);
  deepEqual([await firstGap("chat.a", { since: 1 }), await firstGap("chat.a", { after: 0 }), await firstGap("chat.a", {})], [true, false, false]);
});

test("a feed reports once that all messages since its start time were removed", async (t) => {
  const { world, tab } = await start(t, "max_msgs: 2");
  for (const room of ["lobby", "other", "other"]) await world.ask(`chat.${room}`, "old");
  await tab.run(() => new Promise((onLoaded) => {
    visitor.pipit.follow("chat.lobby", { since: 1, onLoaded, onMessage: ({ gap }) => visitor.gaps.push(gap) });
  }));
  for (const text of ["first", "second"]) await world.ask("chat.lobby", text);
  await tab.until(() => visitor.gaps.length === 2);
  deepEqual(await tab.run(() => visitor.gaps), [true, false]);
});

const kFates = { replaced: ["lobby"], removed: ["other"], "stored and removed": ["lobby", "other"] };
for (const [fate, rooms] of Object.entries(kFates)) for (const options of [{ after: 0 }, { since: 1 }]) {
  test(`a message that is ${fate} during a load with \`${Object.keys(options)}\` is a gap`, async (t) => {
    const { world, tab } = await start(t, "max_msgs: 1");
    await world.ask(fate === "stored and removed" ? "chat.other" : "chat.lobby", "lost");
    await tab.run((written, given) => new Promise((onLoaded) => {
      const { nats } = visitor.pipit, requestMany = nats.requestMany.bind(nats);
      nats.requestMany = async (...values) => {
        nats.requestMany = requestMany;
        const replies = await Array.fromAsync(await requestMany(...values));
        for (const room of written) await nats.request(`chat.${room}`, "newer", { timeout: 60_000 });
        return replies;
      };
      visitor.pipit.follow("chat.lobby", { ...given, onLoaded, onMessage: ({ gap }) => visitor.gaps.push(gap) });
    }), rooms, options);
    await world.ask("chat.lobby", "next");
    await tab.until(() => visitor.gaps.length > 0);
    equal(await tab.run(() => visitor.gaps[0]), true);
  });
}

test("after an outage, a message is stored once in a subject whose value changes before each read", async (t) => {
  const { world, line, tab, send, cut, endLongOutage } = await start(t, "max_msgs_per_subject: 1");
  await tab.run(() => {
    const { nats } = visitor.pipit, requestMany = nats.requestMany.bind(nats);
    nats.requestMany = async (subject, ...values) => {
      if (subject.startsWith("$PIPIT.BEFORE.")) globalThis.replacedAt = (await nats.request("chat.lobby", "newer", { timeout: 60_000 })).json().seq;
      return requestMany(subject, ...values);
    };
  });
  line.loseAnswers();
  const unacknowledged = send("chat.lobby");
  await eventually(async () => await world.stored("CHAT") === 1);
  await endLongOutage();
  equal(await unacknowledged, 1);
  await cut();
  const unsent = send("chat.lobby");
  await endLongOutage();
  equal(await unsent, await tab.run(() => replacedAt + 1));
});

test("after an outage, an increment counts once, or rejects if the history cannot tell", async (t) => {
  const { world, line, publish, send, cut, endLongOutage } = await start(t, "allow_msg_counter: true, max_msgs_per_subject: 2");
  const add = async (subject) => JSON.parse(Buffer.from(await publish(subject, "", kIncrement))).val;
  line.loseAnswers();
  const found = send("chat.found", kIncrement), replaced = send("chat.replaced", kIncrement);
  await eventually(async () => await world.stored("CHAT") === 2);
  await cut();
  const unsent = send("chat.unsent", kIncrement);
  for (const name of ["found", "replaced", "replaced", "unsent", "unsent", "unsent"]) await add(`chat.${name}`);
  await endLongOutage();
  deepEqual([await found, await unsent], [1, 9]);
  match(await replaced, /may have been counted/);
  deepEqual([await add("chat.found"), await add("chat.replaced"), await add("chat.unsent")], ["3", "4", "5"]);
});

test("an increment is not repeated because its counter has passed through zero", async (t) => {
  const { world, line, publish, send, cut, endLongOutage } = await start(t, "allow_msg_counter: true, max_msgs_per_subject: 1");
  line.loseAnswers();
  const unacknowledged = send("chat.likes", kIncrement);
  await eventually(async () => await world.stored("CHAT") === 1);
  await cut();
  for (const step of ["-1", "+1"]) await publish("chat.likes", "", { "Nats-Incr": step });
  await endLongOutage();
  match(String(await unacknowledged), /may have been counted/);
});

test("an increment that a full account has refused keeps waiting", async (t) => {
  const { world, tab, publish, send } = await start(t, "allow_msg_counter: true, max_msgs_per_subject: 1");
  for (let count = 0; count < 2; ++count) await publish("chat.likes", "", kIncrement);
  // The back end refuses the first attempt in place of the stream, and the duplicate window passes meanwhile.
  world.backend.subscribe("nowhere", { callback: (_, message) => message.respond(JSON.stringify({ error: errorOf("account_resources_exceeded") })) });
  await world.backend.flush();
  await tab.run(() => {
    const { nats } = visitor.pipit, requestMany = nats.requestMany.bind(nats), { now } = Date;
    nats.requestMany = (_, ...values) => {
      nats.requestMany = requestMany;
      Date.now = () => now() + 180_000;
      return requestMany("nowhere", ...values);
    };
  });
  equal(await send("chat.likes", kIncrement), 3);
});

test("a forbidden rollup rejects, and later messages of its subject are stored", async (t) => {
  const { send } = await start(t, "");
  deepEqual(await Promise.all([send("chat.lobby", { "Nats-Rollup": "sub" }), send("chat.lobby")]), ["rollup not permitted", 1]);
});

// Each error with which a stream can answer a publish: its name in api_errors.h, and its text where that varies.
const kFinal = [
  "atomic_disabled", "atomic_duplicate_id", "atomic_incomplete", "atomic_invalid_commit", "atomic_invalid_id", "atomic_missing_seq", "atomic_too_large",
  "atomic_unsupported_header", "bad_request", "batch_disabled", "batch_invalid_id", "batch_invalid_pattern", "batch_unknown_id", "counter_broken",
  "headers_too_large", "incr_disabled", "incr_invalid", "incr_missing", "incr_payload", "message_too_large", "missing_last_subject_sequence",
  "required_api_level", "rollup_failed: rollup not permitted", 'rollup_failed: rollup value invalid: "x"', "schedules_disabled",
  "schedules_pattern_invalid", "schedules_rollup_invalid", "schedules_scheduler_invalid", "schedules_source_invalid", "schedules_target_invalid",
  "schedules_time_zone_invalid", "schedules_ttl_invalid", "sealed", "source_header_not_allowed", "store_failed: message too large",
  "store_failed: message to large", "store_failed: a subject must have 1 to 65535 bytes", "stream_not_match", "ttl_disabled", "ttl_invalid",
  "wrong_last_msg_id", "wrong_last_sequence: wrong last sequence: 0",
];
const kTemporary = [
  "account_resources_exceeded", "atomic_too_many", "batch_too_many", "duplicate_in_process", "insufficient_resources", "not_leader",
  "store_failed: input/output error", "store_failed: maximum bytes exceeded", "store_failed: maximum messages exceeded",
  "store_failed: maximum messages per subject exceeded", "store_failed: no space left on device", "store_failed: store is closed",
  "too_many_requests", "wrong_last_sequence_constant",
];
const kOfClusters = {  // only nats-server sends these
  duplicate_in_process: { code: 409, err_code: 10158, description: "duplicate message id is in process" },
  not_leader: { code: 500, err_code: 10009, description: "JetStream cluster can not handle request" },
};
const inProject = (path) => new URL(`../../${path}`, import.meta.url), sourceOf = (path) => readFileSync(inProject(path), "utf8");

function errorOf(row) {
  if (row in kOfClusters) return kOfClusters[row];
  const [name, text] = row.split(/: (.*)/);
  const [, errCode] = new RegExp(` ${name} = (\\d+)`).exec(sourceOf("protocol/jetstream/api_errors.h"));
  const [, code, description] = new RegExp(`JsErr::${name}, (\\d+),\\s+"(.*?)"`).exec(sourceOf("protocol/jetstream/api_errors.cc"));
  return { code: Number(code), err_code: Number(errCode), description: text ?? description };
}

test("each error of a publish is final or temporary", async (t) => {
  const rows = [...kFinal, ...kTemporary], names = rows.map((row) => row.split(":")[0]);
  for (const folder of ["jetstream/stream", "jetstream/schedule"]) {
    for (const file of readdirSync(inProject(folder)).filter((name) => /^\w+\.(cc|h)$/.test(name)))
      for (const [, name] of sourceOf(`${folder}/${file}`).matchAll(/JsErr::(\w+)/g)) ok(names.includes(name), `the table lacks ${name} of ${file}`);
  }
  // In place of a stream, the back end refuses the first three attempts of each message.
  const { world, tab } = await start(t, ""), attempts = new Map();
  world.backend.subscribe("nowhere", { callback(_, message) {
    const id = message.headers.get("Nats-Msg-Id");
    attempts.set(id, (attempts.get(id) ?? 0) + 1);
    message.respond(JSON.stringify(attempts.get(id) > 3 ? { seq: 1 } : { error: errorOf(message.string()) }));
  } });
  await world.backend.flush();
  const outcomes = await tab.run((all) => Promise.all(all.map((row) => visitor.pipit
    .send("nowhere", row, { ordered: false, headers: { "Nats-Expected-Last-Sequence": "9" } })
    .then(() => [row, "stored"], ({ message }) => [row, message]))), rows);
  deepEqual(outcomes, rows.map((row) => [row, kFinal.includes(row) ? errorOf(row).description : "stored"]));
  equal(attempts.size, rows.length, "retries keep their message id");
});

test("a renewed token keeps the connection, and its permissions apply", async (t) => {
  const { site, tab, send } = await start(t, "");
  const connectionAfter = async (claims) => {
    site.claims = claims;
    await tab.run(() => visitor.pipit.signIn({ name: "ann" }));
    ok(await send("chat.lobby") > 0);
    return tab.run(() => visitor.pipit.nats.info.client_id);
  };
  const first = await connectionAfter({ a: 1, b: 2 });
  for (const minutes of [0, 1]) equal(await connectionAfter({ b: 2, a: 1, fva: [minutes, -1], uti: `id${minutes}` }), first);
  equal(await connectionAfter({ a: 1, b: 2, fva: [2, -1], team: "red" }), first);
  match(await send("team.blue"), /Permissions Violation/);
});
