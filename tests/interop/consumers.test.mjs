// Official clients use consumers: key-value buckets and object stores, with @nats-io/kv and
// @nats-io/obj and with the clients before them, in Node over TCP and in Chromium over WebSocket; and pull
// consumers whose acknowledgements outlive a crash of the broker.
//
//   node --test-reporter=tap consumers.test.mjs [reactors]
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import * as kv from "@nats-io/kv";
import { wsconnect } from "@nats-io/nats-core";
import * as obj from "@nats-io/obj";
import * as transport from "@nats-io/transport-node";
import { deepEqual, equal } from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, test } from "node:test";
import { promisify } from "node:util";
import * as nats from "nats";
import { WebSocket } from "ws";
import { Broker } from "./broker.mjs";
import { editBucket, followBucket, isBack, watchBucket } from "./buckets.mjs";
import { Chromium } from "./chromium.mjs";
import { kTimeLimitMs, within } from "./deadline.mjs";
import { storeObjects } from "./objects.mjs";
import { PageServer } from "./page_server.mjs";
import { patience } from "./streams.mjs";
import { readInOrder, shareWork } from "./workers.mjs";

globalThis.WebSocket = WebSocket;
const kObject = 20 << 20;  // bytes
const kInPage = 2 << 20;
const reactors = Number(process.argv[2] ?? 1);
const broker = await Broker.start({ reactors, jetstream: true });
const connection = await transport.connect({
  servers: broker.url, maxReconnectAttempts: -1, reconnectTimeWait: 20,
});
after(async () => {
  await connection.close();
  await broker.close();
});

async function crash() {
  await broker.crash();
  await within(isBack(connection), "connection to the new broker");
}

test("@nats-io/kv in Node: watch, keys and history over a restart", async () => {
  await within(watchBucket(kv, connection, () => broker.restart()), "a bucket", 60_000);
});

test("@nats-io/jetstream in Node: workers that share a queue, readers in order", async () => {
  const manager = await jetstreamManager(connection);
  await within(shareWork(jetstream(connection), manager), "shared work");
  await within(readInOrder(jetstream(connection), manager), "lines in order");
});

test("@nats-io/kv and @nats-io/obj in Node: edits, copies, options of a watch, objects", async () => {
  const open = (name, options) => new kv.Kvm(connection).create(name, options);
  await within(editBucket(open), "a bucket");
  await within(followBucket(open), "copies of a bucket");
  await within(storeObjects((name, options) => new obj.Objm(connection).create(name, options), kObject),
               "objects");
});

test("the same in Node over WebSocket, and with nats 2.29 over TCP", async () => {
  const socket = await wsconnect({ servers: broker.websocketUrl });
  await within(editBucket((name, options) => new kv.Kvm(socket).create(name, options)), "a bucket");
  const openBatched = (name, options) => new obj.Objm(socket).create(name, { ...options, allowBatched: true });
  await within(storeObjects(openBatched, kInPage), "objects");
  await socket.close();
  // wsconnect() has made WebSocket the transport by which every client connects again; this ends that.
  await (await transport.connect({ servers: broker.url })).close();
  const old = await nats.connect({ servers: broker.url });
  const manager = await old.jetstreamManager();
  await within(shareWork(old.jetstream(), manager), "shared work of nats 2.29");
  await within(readInOrder(old.jetstream(), manager), "lines of nats 2.29");
  const { views } = old.jetstream();
  await within(editBucket((name, options) => views.kv(name, options)), "a bucket of nats 2.29");
  await within(storeObjects((name, options) => views.os(name, options), kInPage), "objects of nats 2.29");
  await old.close();
});

test("@nats-io/jetstream, kv, obj and nats.ws in Chromium: the same over WebSocket", async () => {
  const chromium = await Chromium.start();
  const page = await PageServer.start(() => broker.restart());
  try {
    await chromium.open(page.url);
    const url = JSON.stringify(broker.websocketUrl);
    await chromium.evaluate(`watchBucket(${url})`);
    for (const client of ["nats-core", "nats.ws"]) {
      await chromium.evaluate(`useJetStream("${client}", ${url}, ${kInPage})`);
    }
  } finally {
    await chromium.close();
    await page.close();
  }
});

test("a backup waits for the one that asked for it, whose other subscriptions match its subject", async () => {
  const manager = await jetstreamManager(connection, patience);
  await manager.streams.add({ name: "saved", subjects: ["saved"] });
  await jetstream(connection).publish("saved", "kept");
  const answers = connection.subscribe("box.*");
  connection.publish("$JS.API.STREAM.SNAPSHOT.saved", JSON.stringify({ deliver_subject: "box.chunks" }),
                     { reply: "box.answer" });
  const { value: answer } = await within(answers[Symbol.asyncIterator]().next(), "answer");
  deepEqual([answer.subject, answer.json().error], ["box.answer", undefined]);
  const chunks = connection.subscribe("box.chunks")[Symbol.asyncIterator]();
  const { value: chunk } = await within(chunks.next(), "first chunk");
  equal(chunk.data.length > 0, true);
  await manager.streams.delete("saved");
});

test("libnats: pulls, an ordered subscription and a bucket", { skip: !process.env.LIBNATS_CONSUMERS }, async () => {
  // Fails with what the program complains of.
  await promisify(execFile)(process.env.LIBNATS_CONSUMERS, [broker.url], { timeout: kTimeLimitMs });
});

test("@nats-io/jetstream in Node: what was confirmed outlives a crash, what was not comes again", async () => {
  const manager = await jetstreamManager(connection, patience);
  const client = jetstream(connection, patience);
  await manager.streams.add({ name: "jobs", subjects: ["jobs.*"] });
  for (let number = 1; number <= 10; ++number) await client.publish(`jobs.${number % 2}`, `job ${number}`);
  await manager.consumers.add("jobs", {
    durable_name: "worker", ack_policy: AckPolicy.Explicit, filter_subject: "jobs.0", ack_wait: 2e9,
  });
  const worker = await client.consumers.get("jobs", "worker");
  const take = async (count) => {
    const taken = [];
    for await (const message of await worker.fetch({ max_messages: count, expires: 30_000 })) {
      taken.push(message);
    }
    return taken;
  };
  const first = await take(4);
  deepEqual(first.map((message) => message.string()), ["job 2", "job 4", "job 6", "job 8"]);
  deepEqual(first.map((message) => message.info.pending), [4, 3, 2, 1]);
  equal(await first[0].ackAck(), true);
  equal(await first[2].ackAck(), true);
  await crash();
  const info = await manager.consumers.info("jobs", "worker");
  deepEqual([info.ack_floor.stream_seq, info.num_ack_pending, info.num_pending, info.delivered.stream_seq],
            [3, 2, 1, 8]);
  const again = await take(3);
  deepEqual(again.map((message) => [message.string(), message.info.deliveryCount]).sort(),
            [["job 10", 1], ["job 4", 2], ["job 8", 2]]);
  for (const message of again) equal(await message.ackAck(), true);
  equal((await manager.consumers.info("jobs", "worker")).num_ack_pending, 0);
  equal(await manager.consumers.delete("jobs", "worker"), true);
  await manager.streams.delete("jobs");
});
