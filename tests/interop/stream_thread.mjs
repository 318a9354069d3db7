// Publishes and reads very many messages with the official client, on a thread of its own. On the thread of a test,
// node:test follows every promise, which takes longer than the client and the broker together.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { patience, publishAll } from "./streams.mjs";

const kReadAtOnce = 1000;
const kAttempts = 10;  // the client waits no longer than 5 s for the next message of a batch

// What the stream holds, by sequence.
async function readAll(manager, name) {
  const bodies = new Map();
  for (let next = 1, attempt = 1; ;) {
    try {
      const batch = await manager.direct.getBatch(name, { seq: next, batch: kReadAtOnce });
      for await (const message of batch) {
        bodies.set(message.seq, message.string());
        next = message.seq + 1;
      }
    } catch (error) {
      if (error.code === 404) return bodies;  // none from there on
      if (attempt++ === kAttempts) throw error;
    }
  }
}

const tasks = {
  publish: (connection, { subject, count }) => publishAll(jetstream(connection), subject, count),
  read: async (connection, { stream }) => readAll(await jetstreamManager(connection, patience), stream),
};

function onThread(url, task, what) {
  return new Promise((resolve, reject) => {
    const thread = new Worker(new URL(import.meta.url), { workerData: { url, task, what } });
    thread.once("message", resolve);
    thread.once("error", reject);
    thread.once("exit", () => reject(new Error(`the thread for "${task}" has ended without a result`)));
  });
}

// Returns the sequences of the messages, each published until it has been acknowledged.
export const publishOnThread = (url, subject, count) => onThread(url, "publish", { subject, count });
// Returns the bodies of all messages of a stream, by sequence.
export const readOnThread = (url, stream) => onThread(url, "read", { stream });

if (!isMainThread) {
  const { url, task, what } = workerData;
  const connection = await connect({ servers: url, maxReconnectAttempts: -1, reconnectTimeWait: 20 });
  const result = await tasks[task](connection, what);
  await connection.close();
  parentPort.postMessage(result);
}
