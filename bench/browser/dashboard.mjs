// The scene "dashboard" of compare.mjs: 5,000 prices change all the time, and a page joins late. On Pipit the page uses `Latest`,
// and on nats-server it watches the bucket. The first of two runs has a slow link, and the second measures CPU time.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { cpuMsDuring } from "./process_tree.mjs";

/** @typedef {{ nats: import("@nats-io/nats-core").NatsConnection, url: string, pid: number, isGenuine: boolean }} Server */
/** @typedef {{ pid: number, evaluate(code: string): Promise<any> }} Browser */

export const kHistory = "history: [KV_prices]";
const kPrices = 5000, kPriceBytes = 75, kLinkBytesPerSecond = 1e6, kTickMs = 10;
// Updates per second. Every page keeps up with the second rate.
const kBusyRate = 50_000, kCalmRate = 5000;

/**
 * Publishes the prices in turn, each with the time. Returns the function that ends this, and resolves with the rate that it has reached.
 * @param {Server} server @param {number} rate
 */
function publishPrices({ nats }, rate) {
  const start = performance.now();
  let sent = 0;
  const timer = setInterval(() => {
    // On a busy machine, ever longer bursts would stop the proxy in this process.
    const due = Math.min((performance.now() - start) * rate / 1000, sent + rate / 10), text = String(Date.now()).padEnd(kPriceBytes);
    while (sent < due) nats.publish(`$KV.prices.${sent++ % kPrices}`, text);
  }, kTickMs);
  return async () => {
    clearInterval(timer);
    await nats.flush();
    return 1000 * sent / (performance.now() - start);
  };
}

/** A proxy that passes on the server's bytes at the link's speed. @param {string} url */
async function slowLink(url) {
  const listener = createServer({ noDelay: true }, async (near) => {
    const far = connect({ host: "127.0.0.1", port: Number(new URL(url).port), noDelay: true });
    near.on("error", () => {}).on("close", () => far.destroy()).pipe(far);
    let freeAt = 0;
    try {
      for await (const bytes of far) {
        freeAt = Math.max(freeAt, performance.now() - kTickMs) + 1000 * bytes.length / kLinkBytesPerSecond;
        if (freeAt > performance.now()) await sleep(freeAt - performance.now());
        near.write(bytes);
      }
    } catch {
      // The page has closed its connection.
    }
    near.destroy();
  }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  return { url: `ws://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (listener.address()).port}`, close: () => listener.close() };
}

/** Returns the server's cell for each row of kRows. @param {Browser} browser @param {Server} server @param {number} seconds */
async function measure(browser, server, seconds) {
  const watch = (/** @type {string} */ url, way = server.isGenuine ? "bucket" : "latest") =>
    browser.evaluate(`watchPrices("${url}", "${way}", ${kPrices}, ${1000 * seconds})`);
  const stopFirst = publishPrices(server, kCalmRate);
  await watch(server.url).finally(stopFirst);  // the bucket fills, and the browser compiles the client
  const link = await slowLink(server.url), stopBusy = publishPrices(server, kBusyRate);
  await sleep(1000);
  let rate = 0;
  const { loadMs, oldestMs, updates: shown } = await watch(link.url).finally(async () => { link.close(); rate = await stopBusy(); });
  const stopCalm = publishPrices(server, kCalmRate);
  /** @param {string} [way] */
  async function cpuPerUpdate(way) {
    let updates = 0, browserMs = 0;
    const serverMs = await cpuMsDuring(server.pid, async () => {
      browserMs = await cpuMsDuring(browser.pid, async () => ({ updates } = await watch(server.url, way)));
    });
    return [browserMs, serverMs].map((ms) => (1000 * ms / updates).toFixed(1));
  }
  try {
    return [loadMs === null ? `over ${seconds}` : (loadMs / 1000).toFixed(1), (oldestMs / 1000).toFixed(1),
            (seconds * kPrices / shown).toFixed(1), rate.toFixed(0),
            ...await cpuPerUpdate(), ...server.isGenuine ? ["", ""] : await cpuPerUpdate("follow")];
  } finally {
    await stopCalm();
  }
}

const kRows = ["50,000 updates and 1 MB a second: until the page has all 5,000 values, s", "the oldest value after that, s",
               "the time for 5,000 updates (one pass), s", "the updates a second that the back end has reached",
               "5,000 updates a second: the browser's CPU time for each, µs", "the server's, including storage, µs",
               "the browser's with `follow`, µs", "the server's with `follow`, µs"];

/** Prints the table. @param {Browser} browser @param {Server[]} servers @param {string[]} names @param {number} seconds Of each run. */
export async function compareDashboards(browser, servers, names, seconds) {
  const columns = [];
  for (const server of servers) columns.push(await measure(browser, server, seconds));
  console.log(`| a dashboard | ${names.join(" | ")} |\n|---|${"---:|".repeat(names.length)}`);
  for (const [row, title] of kRows.entries()) console.log(`| ${title} | ${columns.map((cells) => cells[row]).join(" | ")} |`);
}
