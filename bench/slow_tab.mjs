// Measures how old the messages are that a slow tab of Chromium gets by EventSource with slow_consumer=keep_newest.
//
//   node bench/slow_tab.mjs PIPIT [--seconds 60] [--cost-ms 0.4] [--rate 10000] [--per-frame]
//
// Prints one row for every ten seconds. The tab's handler takes --cost-ms for each message, from the third second on.
// With --per-frame the handler only stores the message, and each frame takes that time for each subject that has changed.
// Needs `npm ci` in tests/interop.
//
// For comparison, the age after 30 s for a reader that takes a fifth of 10,000 messages a second on 500 subjects (one run
// each, on an AMD EPYC): this tab 40 s and more, and 0.3 s with --per-frame; events read from the socket 0.1 s, but behind
// nginx 24 to 40 s (8 s with sndbuf=64k). By WebSocket: a page with keep_newest 0.3 to 0.7 s; behind nginx 0.7 s; a client
// that takes a quarter, with a round trip of 200 ms, 2.6 s.
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Chromium } from "../tests/interop/chromium.mjs";

const { values: options, positionals: [binary] } = parseArgs({ allowPositionals: true, options: {
  seconds: { type: "string", default: "60" }, "cost-ms": { type: "string", default: "0.4" },
  rate: { type: "string", default: "10000" }, "per-frame": { type: "boolean", default: false },
} });
const kSubjects = 500, kRowMs = 10_000;
const folder = mkdtempSync(join(tmpdir(), "pipit-slow-tab-"));
const children = [];

// Resolves with the program's log once that contains `ready`.
function start(program, parameters, ready) {
  const child = spawn(program, parameters, { stdio: ["ignore", "ignore", "pipe"] });
  children.push(child);
  return new Promise((resolve, reject) => {
    let log = "";
    child.stderr.on("data", (bytes) => { if ((log += bytes).includes(ready)) resolve(log); });
    child.on("error", reject).on("exit", () => reject(new Error(`${program} has ended:\n${log}`)));
  });
}

async function startPipit() {
  const config = join(folder, "pipit.conf");
  writeFileSync(config, 'listen: "127.0.0.1:-1"\nwebsocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true }\n');
  const log = await start(binary, ["-c", config], "Server is ready");
  return [/client connections on \S+:(\d+)/, /websocket clients on \S+:(\d+)/].map((line) => Number(log.match(line)[1]));
}

// Each payload is the time of its publication.
async function publish(port, untilMs) {
  const socket = createConnection(port, "127.0.0.1").resume();
  socket.write('CONNECT {"verbose":false}\r\n');
  for (let number = 0, began = Date.now(), now = began; now < untilMs; now = Date.now()) {
    let text = "PONG\r\n";  // the server's PINGs are not read
    for (; number < (now - began) * options.rate / 1000; ++number)
      text += `PUB price.${number % kSubjects} ${String(now).length}\r\n${now}\r\n`;
    socket.write(text);
    await sleep(10);
  }
  socket.end();
}

// Runs in the tab, and collects the figures in `window.rows`.
function listen(costMs, perFrame, rowMs, untilMs) {
  const rows = window.rows = [], shown = new Map(), latest = new Map(), began = Date.now();
  function show(data, subject) {
    const now = Date.now();
    if (now >= untilMs) return;
    const row = rows[Math.floor((now - began) / rowMs)] ??= { messages: 0, whenShown: 0, whenReplaced: 0 };
    ++row.messages;
    row.whenShown = Math.max(row.whenShown, now - data);
    row.whenReplaced = Math.max(row.whenReplaced, now - (shown.get(subject) ?? data));
    shown.set(subject, data);
    if (now - began > 2000) for (const end = performance.now() + costMs; performance.now() < end;);
  }
  new EventSource("/sub/price.*?slow_consumer=keep_newest").onmessage = (event) => {
    const { subject, data } = JSON.parse(event.data);
    if (perFrame) latest.set(subject, data);
    else show(data, subject);
  };
  requestAnimationFrame(function draw() {
    latest.forEach(show);
    latest.clear();
    requestAnimationFrame(draw);
  });
}

let chromium;
try {
  const [natsPort, webPort] = await startPipit();
  chromium = await Chromium.start();
  await chromium.open(`http://127.0.0.1:${webPort}/pub/none`);  // any page of this origin
  const untilMs = Date.now() + 1000 * options.seconds;
  await chromium.evaluate(`(${listen})(${Number(options["cost-ms"])}, ${options["per-frame"]}, ${kRowMs}, ${untilMs})`);
  await publish(natsPort, untilMs);
  console.log("| until | messages a second | greatest age when shown | greatest age when replaced |\n|---:|---:|---:|---:|");
  const seconds = (ms) => `${(ms / 1000).toFixed(1)} s`;
  (await chromium.evaluate("rows")).forEach((row, index) => {
    const figures = row ? [Math.round(row.messages * 1000 / kRowMs), seconds(row.whenShown), seconds(row.whenReplaced)]
                        : [0, "", ""];
    console.log(`| ${(index + 1) * kRowMs / 1000} s | ${figures.join(" | ")} |`);
  });
} finally {
  await chromium?.close();
  for (const child of children) child.kill();
  rmSync(folder, { recursive: true, force: true });
}
