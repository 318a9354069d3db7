// The examples and headers of docs/STREAMS.md, and the schedule of docs/JOBS.md, work as they stand there.
//
//   PIPIT_SERVER=path node --test-reporter=tap manual_streams.test.mjs
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, headers } from "@nats-io/transport-node";
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { kTimeLimitMs } from "./deadline.mjs";

const broker = await Broker.start({ jetstream: true });
const nats = await connect({ servers: broker.url });
const js = jetstream(nats, { timeout: kTimeLimitMs });
const { streams, consumers } = await jetstreamManager(nats, { timeout: kTimeLimitMs });
after(() => nats.close().then(() => broker.close()));

/** @param {string} page @param {string} heading */
const section = (page, heading) =>
  readFileSync(new URL(`../../docs/${page}.md`, import.meta.url), "utf8").split(`\n## ${heading}\n`)[1].split("\n## ")[0];

/**
 * Runs the first program of a section, and resolves with the expression `result`. `js` stands in for `nats`, for its longer timeout.
 * @param {string} text @param {string} [result]
 */
function run(text, result = "") {
  const code = /^```js\n(?:import .*?\n)*(.*?)^```$/ms.exec(text)[1];
  const names = { nats: js, jetstream: () => js, streams, consumers, headers, Kvm, Objm };
  return new Function(...Object.keys(names), `return (async () => { ${code} return ${result}; })();`)(...Object.values(names));
}

/** @param {string} stream @param {string} consumer */
const next = async (stream, consumer) => (await js.consumers.get(stream, consumer)).next({ expires: kTimeLimitMs });

test("a mirror, an object and a conditional update", async () => {
  await streams.add({ name: "ORDERS" });
  await js.publish("ORDERS", "milk");
  const { photo, stock, tea } = await run(section("STREAMS", "Examples"), "{ photo, stock, tea }");
  await consumers.add("COPY", { durable_name: "reader", ack_policy: "explicit" });
  deepEqual([(await next("COPY", "reader")).string(), photo.length, (await stock.get("tea")).json()], ["milk", 5_000_000, 9]);
  await rejects(stock.update("tea", "8", tea.revision), { code: 10071 });
});

test("a scheduled job waits, and reaches its worker when it is due", async () => {
  const text = section("JOBS", "Run a job later");
  await run(text);
  deepEqual((await streams.info("TASKS", { subjects_filter: ">" })).state.subjects, { "later.reminder-7": 1 });
  equal((await consumers.info("TASKS", "mail")).num_pending, 0);
  await run(text.replace("3_600_000", "1"));
  const job = await next("TASKS", "mail");
  deepEqual([job.subject, job.string()], ["due.mail", "ann"]);
});

test("a stream accepts each example of a header", async () => {
  const text = section("STREAMS", "Headers");
  const rows = [...text.matchAll(/^\| `(Nats-(?:Rollup|TTL|Incr|Schedule).*?)` \| (.*?) \|/gm)];
  ok(rows.length >= 9);
  await streams.add({ name: "HEADERS", subjects: ["orders.*"], allow_msg_ttl: true, allow_msg_schedules: true });
  await streams.add({ name: "COUNTER", allow_msg_counter: true });
  for (const [, name, examples] of rows) {
    for (const [, value] of examples.matchAll(/`(.*?)`/g)) {
      const fields = headers();
      if (name.startsWith("Nats-Schedule")) {
        fields.set("Nats-Schedule", "@daily");
        fields.set("Nats-Schedule-Target", "orders.due");
      }
      fields.set(name, value);
      ok((await js.publish(name === "Nats-Incr" ? "COUNTER" : "orders.new", "", { headers: fields })).seq > 0);
    }
  }
});
