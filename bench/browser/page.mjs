// The page of compare.mjs: the official client, with one connection to each server. A workload fails if data is missing.
import { Kvm } from "@nats-io/kv";
import { wsconnect } from "@nats-io/nats-core";
import { Objm } from "@nats-io/obj";

/** @typedef {import("@nats-io/nats-core").NatsConnection} Connection */

const workloads = {
  /** Asks the back end for a burst. @param {Connection} nats @param {number} count */
  burst: (nats, count) => new Promise((resolve, reject) => {
    let received = 0;
    nats.subscribe("burst.data", { max: count, callback: (error) => {
      if (error) reject(error);
      else if (++received === count) resolve(undefined);
    } });
    nats.publish("burst.start");
  }),

  /** @param {Connection} nats @param {number} count */
  async bucket(nats, count) {
    const bucket = await new Kvm(nats).open("values"), values = new Map();
    for await (const { key, value } of await bucket.watch()) if (values.set(key, value).size === count) return;
    throw new Error(`The watch has ended after ${values.size} of ${count} keys.`);
  },

  /** The client checks the object's digest. @param {Connection} nats @param {number} bytes */
  async object(nats, bytes) {
    const data = await (await new Objm(nats).open("files")).getBlob("file");
    if (data?.length !== bytes) throw new Error(`The object has ${data?.length} of ${bytes} bytes.`);
  },
};

/** @type {Map<string, Connection>} */
const connections = new Map();

/** @param {string} url @param {keyof typeof workloads} name @param {number} amount */
async function run(url, name, amount) {
  const nats = connections.get(url) ?? await wsconnect({ servers: url, reconnect: false });
  connections.set(url, nats);
  await workloads[name](nats, amount);
  await nats.flush();
}

Object.assign(globalThis, { run });
