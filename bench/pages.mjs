// Pages of the official client that read the same messages, compressed, and what that costs them.
//
//   node bench/pages.mjs --ports TCP,WEBSOCKET --pid SERVER --seconds S --pages N --size BYTES --burst N
//                        [--own-ids]
//
// One JSON object on stdout: bytes and WebSocket messages on the wire, and the CPU time of this process, which
// holds all pages, and that of the server, in microseconds; each for one message that one page has received.
// A child process publishes, at a pace that no server and no page is too slow for.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { createConnection } from "node:net";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const { values: options } = parseArgs({ options: {
  ports: { type: "string" }, pid: { type: "string" }, seconds: { type: "string", default: "1" },
  pages: { type: "string", default: "12" }, size: { type: "string", default: "130" },
  burst: { type: "string", default: "50" }, "own-ids": { type: "boolean", default: false },
  publish: { type: "boolean", default: false },
} });
const [tcpPort, websocketPort] = options.ports.split(",").map(Number);
const size = Number(options.size), burst = Number(options.burst), pages = Number(options.pages);
const kRoundMs = 4;
const rounds = Math.ceil(Number(options.seconds) * 1000 / kRoundMs);

// Numbers that look random and are the same in each run.
let state = 12345;
const random = (limit) => {
  state = (Math.imul(state, 1103515245) + 12345) >>> 0;
  return Math.floor(state / 65536) % limit;
};
const words = ("order price paid open closed amsterdam lisbon parcel driver late ready warehouse north " +
               "south customer returned express fragile").split(" ");
const word = () => words[random(words.length)];

// What an application says: an object, or a list of them, cut to `size`.
function payload(number) {
  if (size < 64) return `{"v":${number}${random(1e9)}00000000000`.slice(0, size - 1) + "}";
  let text = "";
  while (text.length < size)
    text += `{"id":${number}${random(1000)},"state":"${word()}","place":"${word()}","note":"${word()} ${word()}",` +
      `"price":${random(100000) / 100},"at":"2026-03-0${1 + random(9)}T1${random(10)}:${10 + random(50)}:00Z"},`;
  return text.slice(0, size);
}

async function publishAll() {
  const socket = createConnection(tcpPort, "127.0.0.1");
  let pongs = 0;
  socket.on("data", (bytes) => { pongs += String(bytes).split("PONG").length - 1; });
  socket.write('CONNECT {"verbose":false}\r\n');
  let number = 0;
  for (let round = 0; round < rounds; ++round) {
    const began = performance.now();
    let text = "";
    for (let i = 0; i < burst; ++i) text += `PUB orders.open ${size}\r\n${payload(number++)}\r\n`;
    socket.write(`${text}PING\r\n`);
    while (pongs <= round) await once(socket, "data");
    const left = kRoundMs - (performance.now() - began);
    if (left > 0) await new Promise((resolve) => setTimeout(resolve, left));
  }
  socket.end();
}

// Nanoseconds, of all threads.
function cpuOf(pid) {
  return readdirSync(`/proc/${pid}/task`).reduce((sum, task) =>
    sum + Number(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "latin1").split(" ")[0]), 0);
}

async function readAll() {
  const require = createRequire(new URL("../tests/interop/", import.meta.url));
  const { WebSocket } = require("ws");
  const { wsconnect } = require("@nats-io/nats-core");
  const sockets = [];
  let frames = 0;
  globalThis.WebSocket = class extends WebSocket {
    constructor(url) {
      super(url, { headers: { "User-Agent": "Mozilla/5.0 Chrome/120.0" } });
      sockets.push(this);
      this.on("message", () => { ++frames; });
    }
  };
  const expected = rounds * burst;
  const finished = [];
  for (let i = 0; i < pages; ++i) {
    const page = await wsconnect({ servers: `ws://127.0.0.1:${websocketPort}` });
    for (let other = 0; options["own-ids"] && other < i; ++other) page.subscribe(`of.this.page.${other}`);
    finished.push(new Promise((resolve, reject) => {
      let received = 0;
      page.subscribe("orders.open", { callback: (error, message) => {
        if (error) reject(error);
        if (message.data.length !== size) reject(new Error("a message of another size"));
        if (++received === expected) resolve();
      } });
    }));
    await page.flush();
  }
  const bytes = () => sockets.reduce((sum, socket) => sum + socket._socket.bytesRead, 0);
  const before = { bytes: bytes(), frames, server: cpuOf(options.pid), own: process.cpuUsage() };
  const publisher = spawn(process.execPath, [fileURLToPath(import.meta.url), "--publish",
    ...process.argv.slice(2)], { stdio: ["ignore", "inherit", "inherit"] });
  await Promise.all(finished);
  const own = process.cpuUsage(before.own);
  const messages = expected * pages;
  console.log(JSON.stringify({
    messages,
    wire_bytes_each: (bytes() - before.bytes) / messages,
    frames_each: (frames - before.frames) / messages,
    page_cpu_each: (own.user + own.system) / messages,
    server_cpu_per_million: (cpuOf(options.pid) - before.server) / 1000 / messages,
  }));
  if (publisher.exitCode === null) await once(publisher, "exit");
  process.exit(0);
}

await (options.publish ? publishAll() : readAll());
