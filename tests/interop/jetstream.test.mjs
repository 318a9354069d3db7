// JetStream's official clients: @nats-io/jetstream from Node over TCP and from Chromium over WebSocket,
// and libnats from C. Each manages streams, and publishes 100,000 messages without waiting for each
// while the broker is killed; afterwards every message that was acknowledged is there, once.
//
//   LIBNATS_JETSTREAM=path node --test-reporter=tap jetstream.test.mjs [reactors]
import * as jetstream from "@nats-io/jetstream";
import { startFastIngest } from "@nats-io/jetstream/internal";
import * as transport from "@nats-io/transport-node";
import { deepEqual, equal } from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { within } from "./deadline.mjs";
import { PageServer } from "./page_server.mjs";
import { publishOnThread, readOnThread } from "./stream_thread.mjs";
import { bodyOf, manage, patience } from "./streams.mjs";

const reactors = Number(process.argv[2] ?? 1);
const kMessages = 100_000;
const kLimitMs = 200_000;

const broker = await Broker.start({ reactors, jetstream: true });
const connection = await transport.connect({
  servers: broker.url, maxReconnectAttempts: -1, reconnectTimeWait: 20,
});
const manager = await jetstream.jetstreamManager(connection, patience);
after(async () => {
  await connection.close();
  await broker.close();
});

async function addStream(name) {
  await manager.streams.add({ name, subjects: [name], allow_direct: true });
}

// A SIGKILL and a new start; `connection` is back then.
async function crash() {
  await broker.crash();
  const back = async () => {
    while (!(await connection.rtt().catch(() => undefined))) {
      await new Promise((resolve) => { setTimeout(resolve, 5); });
    }
  };
  await within(back(), "connection to the new broker");
}

// Once the stream holds so many messages.
async function holds(name, count) {
  while ((await manager.streams.info(name)).state.messages < count) {
    await new Promise((resolve) => { setTimeout(resolve, 20); });
  }
}

// While `publishing`, a SIGKILL with much on its way; the value of `publishing`.
async function overACrash(name, publishing) {
  const crashMeanwhile = async () => {
    await within(holds(name, kMessages / 3), `a third of ${name}`, kLimitMs);
    await crash();
  };
  const [value] = await within(Promise.all([publishing, crashMeanwhile()]), name, kLimitMs);
  return value;
}

// All messages are there, once, each with its bytes; at `sequences[number]`, where they are known.
async function check(name, sequences) {
  // Once more: what is read is on disk.
  await crash();
  const { state } = await manager.streams.info(name);
  equal(state.messages, kMessages);
  const bodies = await within(readOnThread(broker.url, name), `all of ${name}`, kLimitMs);
  equal(bodies.size, kMessages);
  const decoder = new TextDecoder();
  const text = (number) => decoder.decode(bodyOf(number));
  if (sequences) {
    for (let number = 0; number < kMessages; ++number) equal(bodies.get(sequences[number]), text(number));
  } else {
    const wanted = new Set(Array.from({ length: kMessages }, (_, number) => text(number)));
    for (const body of bodies.values()) equal(wanted.delete(body), true, body);
    equal(wanted.size, 0);
  }
  await manager.streams.delete(name);
}

test("@nats-io/jetstream in Node: streams", () => manage(jetstream, connection));

test(`@nats-io/jetstream in Node: ${kMessages} messages over a crash`, async () => {
  await addStream("node");
  const sequences = await overACrash("node", publishOnThread(broker.url, "node", kMessages));
  await check("node", sequences);
});

test("@nats-io/jetstream in Node: fast ingest", async () => {
  await manager.streams.add({ name: "fast", subjects: ["fast"], allow_batched: true });
  const count = 20_000;
  for (const allowGaps of [false, true]) {
    const batch = await startFastIngest(connection, "fast", bodyOf(0), { allowGaps, ackInterval: 500 });
    for (let number = 1; number < count - 1; ++number) await batch.add("fast", bodyOf(number));
    // What a ping answers is on disk, the answers before it may be older.
    const { ackSeq } = await batch.ping();
    equal(ackSeq > count - 2 * 500, true, `${ackSeq} of ${count}`);
    const ack = await batch.last("fast", bodyOf(count - 1));
    equal(ack.count, count);
    equal(ack.seq, allowGaps ? 2 * count : count);
  }
  const empty = await startFastIngest(connection, "fast", bodyOf(0), { allowGaps: false });
  const ended = await empty.end();
  equal(ended.count, 1);
  const { state } = await manager.streams.info("fast");
  equal(state.messages, 2 * count + 1);
  await manager.streams.delete("fast");
});

test("@nats-io/jetstream in Chromium: streams, and messages over a crash", async () => {
  const chromium = await Chromium.start();
  const page = await PageServer.start(() => broker.restart());
  try {
    await chromium.open(page.url);
    const url = JSON.stringify(broker.websocketUrl);
    await chromium.evaluate(`manageStreams(${url})`);
    await addStream("page");
    const sequences = await overACrash("page",
      chromium.evaluate(`publishAll(${url}, "page", ${kMessages})`, kLimitMs));
    await check("page", sequences);
  } finally {
    await chromium.close();
    await page.close();
  }
});

test(`libnats: streams, and ${kMessages} messages over a crash`, async () => {
  const child = spawn(process.env.LIBNATS_JETSTREAM, [broker.url, "libnats", String(kMessages)]);
  let complaint = "";
  child.stderr.on("data", (chunk) => { complaint += chunk; });
  const ended = new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  try {
    // It begins with the stream, which ends the wait for it.
    const made = async () => {
      while (!(await manager.streams.info("libnats").catch(() => undefined))) {
        await new Promise((resolve) => { setTimeout(resolve, 5); });
      }
    };
    await within(made(), "stream of libnats");
    deepEqual([await overACrash("libnats", ended), complaint], [0, ""]);
    await check("libnats");
  } finally {
    child.kill("SIGKILL");
  }
});
