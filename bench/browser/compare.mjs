// Measures the CPU time of a browser that receives data with the official client, and prints the tables of docs/PERFORMANCE.md.
// All processes of the browser count. The servers take turns within each round. Needs `npm ci` in tests/interop.
import { randomBytes } from "node:crypto";
import { createRequire } from "node:module";
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { Broker } from "../../tests/interop/broker.mjs";
import { Chromium } from "../../tests/interop/chromium.mjs";
import { Firefox } from "../../tests/interop/firefox.mjs";
import { PageServer } from "../../tests/interop/page_server.mjs";
import { compareDashboards, kHistory } from "./dashboard.mjs";
import { cpuMsDuring } from "./process_tree.mjs";

const require = createRequire(new URL("../../tests/interop/", import.meta.url));
const { connect } = require("@nats-io/transport-node"), { Kvm } = require("@nats-io/kv"), { Objm } = require("@nats-io/obj");

const kUsage = `usage: node bench/browser/compare.mjs PIPIT... [--rounds 15] [--only burst|bucket|object|dashboard] [--seconds 15] [--firefox]
Each PIPIT gets a column, and the ratio is that of the first. nats-server is $NATS_SERVER, or the one on the PATH.
--seconds is the length of each run of the dashboard.`;
const kMessages = 8000, kMessageBytes = 1000, kKeys = 5000, kValueBytes = 200, kObjectBytes = 8e6;
const kWarmUpRounds = 3;  // the page connects, and the browser compiles the client
const kWorkloads = [
  { name: "burst", amount: kMessages, title: "a burst of 8,000 messages of 1 KB" },
  { name: "bucket", amount: kKeys, title: "the first load of a bucket with 5,000 values of 200 bytes" },
  { name: "object", amount: kObjectBytes, title: "the download of an object of 8 MB" },
];

const { values: options, positionals: programs } = parseArgs({ allowPositionals: true, options: {
  rounds: { type: "string", default: "15" }, only: { type: "string" }, seconds: { type: "string", default: "15" },
  firefox: { type: "boolean" }, help: { type: "boolean" },
} });
const rounds = Number(options.rounds), workloads = kWorkloads.filter(({ name }) => name === (options.only ?? name));
const seconds = Number(options.seconds), hasDashboard = (options.only ?? "dashboard") === "dashboard";
if (options.help || programs.length === 0 || (workloads.length === 0 && !hasDashboard) || !(rounds >= 1 && seconds > 0)) {
  console.error(kUsage);
  process.exit(options.help ? 0 : 2);
}

/** @type {{ close(): Promise<unknown> }[]} */
const opened = [];

/** @template {{ close(): Promise<unknown> }} T @param {T} resource */
function closeAtEnd(resource) {
  opened.unshift(resource);
  return resource;
}

/** Starts a server with its data and back end. @param {string} program @param {boolean} isGenuine */
async function startServer(program, isGenuine) {
  const broker = closeAtEnd(await Broker.start({ program, isGenuine, jetstream: true, more: isGenuine ? "" : kHistory }));
  const nats = closeAtEnd(await connect({ servers: broker.url }));
  const payload = randomBytes(kMessageBytes);
  nats.subscribe("burst.start", { callback: () => {
    for (let sent = 0; sent < kMessages; ++sent) nats.publish("burst.data", payload);
  } });
  const bucket = await new Kvm(nats).create("values");
  for (let key = 1; key < kKeys; ++key) nats.publish(`$KV.values.key.${key}`, randomBytes(kValueBytes));
  await bucket.put("key.0", randomBytes(kValueBytes));
  await (await new Objm(nats).create("files")).putBlob({ name: "file" }, randomBytes(kObjectBytes));
  await new Kvm(nats).create("prices", { storage: "memory" });
  return { nats, url: broker.websocketUrl, pid: broker.pid, isGenuine };
}

/**
 * Returns the median CPU time in milliseconds for each server.
 * @param {Chromium | Firefox} browser @param {string[]} urls @param {{ name: string, amount: number }} workload
 */
async function measure(browser, urls, { name, amount }) {
  const servers = urls.map((url) => ({ url, times: /** @type {number[]} */ ([]) }));
  for (let round = -kWarmUpRounds; round < rounds; ++round) {
    // A run may collect the garbage of the run before it, so the order alternates.
    for (const { url, times } of round % 2 === 0 ? servers : [...servers].reverse()) {
      const ms = await cpuMsDuring(browser.pid, () => browser.evaluate(`run("${url}", "${name}", ${amount})`));
      if (round >= 0) times.push(ms);
    }
  }
  return servers.map(({ times }) => times.sort((a, b) => a - b)[times.length >> 1]);
}

try {
  const Browser = options.firefox ? Firefox : Chromium, browser = closeAtEnd(await Browser.start());
  await browser.open(closeAtEnd(await PageServer.start(async () => {}, new URL("page.mjs", import.meta.url))).url);
  const servers = [];
  for (const program of programs) servers.push(await startServer(program, false));
  servers.push(await startServer(process.env.NATS_SERVER || "nats-server", true));
  const urls = servers.map(({ url }) => url), names = [...programs.length > 1 ? programs : ["Pipit"], "nats-server"];

  if (hasDashboard) await compareDashboards(browser, servers, names, seconds);
  if (workloads.length > 0) console.log(`\n| CPU time of ${Browser.name}, ms | ${names.join(" | ")} | ratio |\n|---|${"---:|".repeat(urls.length + 1)}`);
  for (const workload of workloads) {
    const times = await measure(browser, urls, workload);
    console.log(`| ${workload.title} | ${times.map(Math.round).join(" | ")} | ${(times[0] / times[programs.length]).toFixed(2)} |`);
  }
  const [, version] = /(?:Chrome|Firefox)\/(\d+)/.exec(await browser.evaluate("navigator.userAgent")) ?? [];
  console.log(`\n${workloads.length > 0 ? `Medians of ${rounds} rounds` : "Measured"} in ${Browser.name} ${version}, at a load average of ${loadavg()[0].toFixed(1)}.`);
} finally {
  for (const resource of opened) {
    await resource.close().catch((error) => {
      console.error(error);
      process.exitCode = 1;
    });
  }
}
