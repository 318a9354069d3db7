// The page of compare.mjs: the official client, with one connection to each server. A workload fails if data is missing.
import { Kvm } from "@nats-io/kv";
import { wsconnect } from "@nats-io/nats-core";
import { Objm } from "@nats-io/obj";
import { Latest } from "../../server/package/page/latest/latest.js";
import { Pipit } from "../../server/package/page/pipit.js";

/** @typedef {import("@nats-io/nats-core").NatsConnection} Connection */

const kDrawEveryMs = 100;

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

/**
 * Shows the changed prices ten times a second, and returns the function that disconnects.
 * @param {Pipit} pipit @param {Set<string>} changed @param {() => ReadonlyMap<string, { text: string }>} read
 * @param {(key: string, text: string) => void} show
 */
function draw(pipit, changed, read, show) {
  const timer = setInterval(() => {
    const values = read();
    for (const subject of changed) show(subject, values.get(subject)?.text ?? "0");
    changed.clear();
  }, kDrawEveryMs);
  return () => { clearInterval(timer); pipit.close(); };
}

/** Each calls `show` for the values that the page could draw, and returns the function that disconnects. */
const priceReaders = {
  /** @param {string} servers @param {(key: string, text: string) => void} show */
  async latest(servers, show) {
    const pipit = new Pipit({ servers, storage: null }), latest = new Latest(pipit, "$KV.prices.>"), changed = new Set();
    latest.watch((subjects) => { for (const subject of subjects) changed.add(subject); });
    return draw(pipit, changed, () => latest.values, show);
  },

  /** @param {string} servers @param {(key: string, text: string) => void} show */
  async follow(servers, show) {
    const pipit = new Pipit({ servers, storage: null }), values = new Map(), changed = new Set();
    pipit.follow("$KV.prices.>", { after: 0, onMessage: (message) => { values.set(message.subject, message); changed.add(message.subject); } });
    return draw(pipit, changed, () => new Map(values), show);  // `Latest` copies its map, too
  },

  /** @param {string} servers @param {(key: string, text: string) => void} show */
  async bucket(servers, show) {
    const nats = await wsconnect({ servers }), entries = await (await new Kvm(nats).open("prices")).watch();
    (async () => { for await (const entry of entries) show(entry.key, entry.string()); })();
    return () => { entries.stop(); nats.close(); };
  },
};

/**
 * Each price is the time of its publish. `loadMs` is null if the page never has all of them.
 * @param {string} url @param {keyof typeof priceReaders} way @param {number} count @param {number} ms
 */
async function watchPrices(url, way, count, ms) {
  /** @type {Map<string, number>} */ const times = new Map();
  /** @type {{ loadMs: number | null, oldestMs: number, updates: number }} */ const result = { loadMs: null, oldestMs: 0, updates: 0 };
  const start = performance.now(), noteAge = (/** @type {number} */ time) => { result.oldestMs = Math.max(result.oldestMs, Date.now() - time); };
  const stop = await priceReaders[way](url, (key, text) => {
    if (result.loadMs !== null) noteAge(Number(times.get(key)));
    ++result.updates;
    if (times.set(key, Number(text)).size === count) result.loadMs ??= performance.now() - start;
  });
  await new Promise((resolve) => setTimeout(resolve, ms));
  stop();
  times.forEach(noteAge);
  return result;
}

Object.assign(globalThis, { run, watchPrices });
