// The page of the monitoring port in a real browser, with a real broker behind it: what it shows of an empty broker and
// of a busy one, names that look like markup, the keyboard alone, a telephone's width, and messages; reasons of health,
// a proxy that ends TLS, and a week in accelerated time.
//
//   node --test-reporter=tap page.test.mjs [seconds that the week takes]
//
// Cases in accelerated time need PIPIT_SHORT_MINUTES=build/.../tests/monitor/pipit_short_minutes.
// With PICTURES=folder it leaves there what the page looks like.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Broker } from "./broker.mjs";
import { Certificates } from "./certificates.mjs";
import { Chromium } from "./chromium.mjs";
import { within } from "./deadline.mjs";
import { drivePage } from "./page_driver.mjs";

const kEvil = `<img src=x onerror="document.title='taken'"> &"'\u202etxt.exe`;
const broker = await Broker.start({ jetstream: true, http: true });
const url = broker.monitorUrl;
const certificates = new Certificates();
const chromium = await Chromium.start([`--ignore-certificate-errors-spki-list=${certificates.serverSpki}`,
                                       "--host-resolver-rules=MAP other.example 127.0.0.1", "--no-proxy-server"]);
const shortMinutes = process.env.PIPIT_SHORT_MINUTES;
const accelerated = { skip: !shortMinutes && "PIPIT_SHORT_MINUTES is not set" };
let client;
after(async () => {
  await chromium.close();
  await client?.close();
  await broker.close();
  certificates.remove();
});

const { shows, go, bePatient, look } = drivePage(chromium);

test("a site that points its name at the broker gets no figures, and the page says why", async () => {
  await chromium.open(url.replace("127.0.0.1", "other.example"));
  await shows("body", /add monitor_hosts: \["other\.example"\] to the configuration/);
  const disguised = { "Sec-Fetch-Site": "same-origin", "Accept-Encoding": "", "X-Forwarded-Proto": "https", Range: "bytes=0-" };
  equal(await chromium.evaluate(`fetch("/overviewz", { headers: ${JSON.stringify(disguised)} }).then((answer) => answer.status)`), 403);
});

test("an empty broker says how to connect", async () => {
  await chromium.open(url);
  match(await shows("#state", /Healthy/), /Ready\. No client is connected/);
  match(await shows("main", /Connect a first client/), new RegExp(broker.url));
  await shows("title", /^✓ Healthy/);
  equal(await chromium.evaluate(`document.querySelector("h1").textContent`), hostname());
  ok(await chromium.evaluate(`{
    const line = document.querySelector("#hour path:not(.area)");
    line.getBoundingClientRect().width > 0.95 * line.ownerSVGElement.getBoundingClientRect().width }`), "a chart fills its width");
  await look("empty");
});

test("names are text, whatever they look like", async () => {
  client = await connect({ servers: broker.url, name: kEvil });
  const manager = await jetstreamManager(client, { timeout: 60_000 });
  await manager.streams.add({ name: "ORDERS", subjects: ["orders.>"] });
  await manager.consumers.add("ORDERS", { durable_name: "billing", ack_policy: "explicit" });
  for (let i = 0; i < 20; ++i)
    await jetstream(client).publish("orders.5.created", JSON.stringify({ id: i, note: kEvil }), { timeout: 60_000 });
  const long = "L".repeat(120);
  await manager.streams.add({ name: long, subjects: [long], max_msgs: 1, discard: "new" });
  await manager.consumers.add(long, { durable_name: long, ack_policy: "explicit" });
  for (let i = 0; i < 2; ++i) await client.request(long, "", { timeout: 60_000 });
  await shows("main", /LLL is full and refuses messages[^]*billing/);
  await look("busy");
  await go("#/clients");
  ok((await shows("#clients", /onerror/)).includes(kEvil));
  await look("clients");
  ok(!await chromium.evaluate("document.querySelector('img')"));
  await go("#/streams");
  await shows("#streams", /ORDERS[^]*20/);
  await look("streams");
  await manager.streams.delete(long);
});

test("low CPU usage stays low in its chart, and the memory rows add up to the total", async () => {
  await go("#/");
  await shows("#memory", /Program code/);
  const [height, sizes, heading] = await chromium.evaluate(`{
    hour.rows.cpu.fill(data.now.cpu = data.server.cores);
    data.now.memory = 20 * MB;
    data.server.memory.held_by = { buffers: 1.26 * MB, connections: 2.26 * MB, mqtt: 9000, other: MB };
    draw();
    const row = [...document.querySelectorAll("#hour tr")].find((each) => each.textContent.startsWith("CPU")), memory = document.getElementById("memory");
    [row.querySelector(".area").getBBox().height, [...memory.querySelectorAll("td.n")].map((cell) => cell.textContent), memory.previousSibling.textContent];
  }`);
  ok(height > 0 && height < 2, `${height} % of the chart`);
  deepEqual(sizes, ["16.4 MB", "2.3 MB", "1.3 MB"]);
  match(heading, /20\.0 MB in total/);
});

test("the page is dark as the system is, until the person chooses", async () => {
  const colours = () => chromium.evaluate(`(({ backgroundColor, color }) => [backgroundColor, color].map((one) =>
    one.match(/\\d+/g).every((part) => part < 64) ? "dark" : "light"))(getComputedStyle(document.body))`);
  await go("#/");
  await shows("#behind", /billing/);
  deepEqual(await colours(), ["light", "dark"]);
  await chromium.prefer("dark");
  deepEqual(await colours(), ["dark", "light"]);
  await shows("#theme", /Light/);
  await look("busy-dark");
  await chromium.evaluate("document.getElementById('theme').click()");
  deepEqual(await colours(), ["light", "dark"]);
  await chromium.open(url + "#/stream/%24G/ORDERS");
  await chromium.prefer("dark");
  deepEqual(await colours(), ["light", "dark"]);
  // It was opened at another view, and has no figures of the overview yet.
  await shows("#of", /billing/);
  await chromium.evaluate(`location.hash = "#/"; go()`);
  await shows("#behind", /billing/);
});

test("the page names subjects that reach nobody, and a name cannot turn the text behind it", async () => {
  client.publish("ordres.\u2069\u202e<b>5");
  await go("#/clients");
  match(await shows(".facts", /ordres/), /Open files\s+\d+ of [\d,]+\s+Messages without subscribers\s+1 last on ordres\.\ufffd\u202e<b>5 in \$G/);
  await look("unheard");
});

test("rates stay what they are while the broker repeats its last look at the streams", async () => {
  deepEqual(await chromium.evaluate(`[[0, 0, 0], [4000, 4000, 400], [6000, 4000, 400], [8000, 8000, 800]].map(([at, looked, count]) => {
    const now = 4e12, consumer = { name: "steady", delivered: count };
    take({ ...data, at: now + at, store_at: now + looked, consumers: [consumer], history: { step: 10000 } });
    return reading(consumer) ?? null;
  })`), [null, 100, 100, 100]);
  await chromium.open(url);
});

test("messages are watched, published and read again", async () => {
  await go("#/live/orders.%3E");
  await shows("#enter", /Connect/);
  await bePatient();
  await chromium.evaluate("document.getElementById('enter').click()");
  await shows("header", /Sign out/);
  await chromium.evaluate(`void (() => {
    document.getElementById("to").value = "orders.7.paid";
    document.getElementById("payload").value = '{"id":88415}';
    document.getElementById("headers").value = "Kind: test";
    document.getElementById("publish").requestSubmit();
  })()`);
  match(await shows("#result", /Published/), /ORDERS\s+stores it as sequence 21/);
  await shows(".messages", /orders\.7\.paid[^]*88415/);
  await look("live");
  const echo = client.subscribe("echo", { callback: (_, message) => message.respond("back: " + message.string()) });
  await client.flush();
  await chromium.evaluate(`void (() => { document.getElementById("to").value = "echo"; document.getElementById("request").click(); })()`);
  await shows("#result", /Answered[^]*back: /);
  await chromium.evaluate("document.getElementById('who').click()");
  await shows("#result", /Who would get it[^]*onerror/);
  echo.unsubscribe();
  await go("#/stream/%24G/ORDERS");
  match(await shows(".messages", /88415/), /21\s/);
  await look("stream");
});

test("the keyboard reaches everything, and rows stay while it is among them", async () => {
  await go("#/clients");
  await shows("#clients", /Client/);
  const stops = [];
  await chromium.evaluate("document.getElementById('skip').focus()");
  for (let i = 0; i < 12; ++i) {
    await chromium.press("Tab");
    stops.push(await chromium.evaluate("document.activeElement.innerText || document.activeElement.id"));
  }
  deepEqual(stops.slice(0, 4).map((text) => text.split(" ")[0].trim()), ["Overview", "Streams", "Clients", "Live"]);
  ok(stops.includes("filter"), stops.join());
  const focused = await chromium.evaluate("document.activeElement.dataset.sort");
  const [, time] = (await shows("footer", /Updated at/)).match(/Updated at ([\d:]+)/);
  await shows("footer", new RegExp(`Updated at (?!${time.replaceAll(".", "\\.")})`));  // newer ones
  equal(await chromium.evaluate("document.activeElement.dataset.sort"), focused);
});

test("a broker that does not answer is told of, and seen again", async () => {
  await go("#/");
  await client.close();
  client = undefined;
  await broker.stop();
  match(await shows("#state", /No answer/), /has not answered since/);
  await broker.restart();
  await shows("#state", /Healthy/);
});

// Runs `work` with a broker of its own, which the page shows, and a client of it.
async function withBroker(options, work) {
  const own = await Broker.start({ jetstream: true, http: true, ...options });
  let connection;
  try {
    connection = await connect({ servers: own.url, name: `billing ${kEvil}`, maxReconnectAttempts: -1, reconnectTimeWait: 20 });
    await work(own, connection, await jetstreamManager(connection, { timeout: 60_000 }));
  } finally {
    await chromium.evaluate(`setTimeout(() => { location.href = "about:blank"; }), 0`);
    await connection?.close();
    await own.close();
  }
}
function script(name, text) {
  writeFileSync(certificates.path(name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return certificates.path(name);
}
// Does `step` again and again until `promise` is settled.
async function until(promise, step) {
  let over = false;
  promise.catch(() => {}).then(() => { over = true; });
  while (!over) await step();
  return promise;
}
const healthz = async (own) => (await fetch(`${own.monitorUrl}/healthz`)).status;

test("a consumer that has stopped is told of until it reads again", accelerated, () =>
  withBroker({ program: shortMinutes }, async (own, connection, manager) => {
    await manager.streams.add({ name: "ORDERS", subjects: ["orders"] });
    await manager.consumers.add("ORDERS", { durable_name: "billing", ack_policy: "explicit", max_ack_pending: 2,
                                            ack_wait: 3600e9 });
    for (let i = 0; i < 5; ++i) await jetstream(connection).publish("orders", "", { timeout: 60_000 });
    const held = [];
    let onMessage = (message) => held.push(message);
    connection.subscribe("worker", { callback: (_, message) => onMessage(message) });
    connection.publish("$JS.API.CONSUMER.MSG.NEXT.ORDERS.billing", "10", { reply: "worker" });
    await chromium.open(own.monitorUrl);
    await shows("#reasons", /billing has stopped reading ORDERS[^]*Check the logs of .*billing <img/);
    await shows("#behind", /2 of 2 unac/);
    await shows("title", /^✕ In trouble/);
    equal(await healthz(own), 200);
    await look("stopped");
    onMessage = (message) => message.respond("+ACK");
    held.forEach(onMessage);
    await shows("#state", /Healthy/);
    await shows("main", /Resolved: billing has stopped reading ORDERS/);
  }));

const unshare = ["--user", "--map-root-user", "--mount"];
test("a disk that fills up is told of until there is room again",
  { skip: accelerated.skip || (spawnSync("unshare", [...unshare, "true"]).status !== 0 && "no file system can be mounted here") }, () => {
    // The store is beside the configuration, on a disk that only the broker sees.
    const program = script("small_disk", `store=$(dirname "$2")/store; mkdir -p "$store"
      exec unshare ${unshare.join(" ")} sh -c 'mount -t tmpfs -o size=64m none "$0" && exec "$@"' "$store" "${shortMinutes}" "$@"`);
    return withBroker({ program }, async (own, connection, manager) => {
      await manager.streams.add({ name: "SENSORS", subjects: ["sensors"] });
      const store = (bytes) => jetstream(connection).publish("sensors", new Uint8Array(bytes), { timeout: 60_000 });
      await chromium.open(own.monitorUrl);
      // The disk is always about to be full, but never full.
      let steps = 0;
      await until(shows("#reasons", /The disk will be full in about[^]*Give SENSORS a limit/), async () => {
        await (++steps % 120 === 0 ? manager.streams.purge("SENSORS") : store(300_000));
        await sleep(50);
      });
      match(await shows("#hour", /Disk used/), /Disk used\s+MB of 64/);
      equal(await healthz(own), 200);
      await look("disk");
      await manager.streams.purge("SENSORS");
      await shows("#state", /Healthy/);
    });
  });

test("a stream shows how near it is to its nearest limit", () =>
  withBroker({}, async (own, connection, manager) => {
    const limits = { COUNTED: { max_msgs: 4, max_bytes: 1e6 }, AGED: { max_age: 100 * 86400e9 }, FREE: {},
                     RING: { max_msgs: 1 }, REFUSES: { max_msgs: 1, discard: "new" } };
    for (const [name, limit] of Object.entries(limits)) {
      await manager.streams.add({ name, subjects: [name], ...limit });
      await jetstream(connection).publish(name, "", { timeout: 60_000 });
    }
    await chromium.open(own.monitorUrl);
    await shows("#largest", /100 %/);
    await go("#/streams");
    const text = await shows("#streams", /(< 1 KB[^]*){5}/);
    for (const [name, share] of [["COUNTED", "25 %"], ["AGED", "0 %"], ["FREE", "no limit"], ["RING", "100 %"]])
      equal(text.slice(text.indexOf(name)).match(/\d+ %|no limit/)[0], share, name);
    equal(await chromium.evaluate(`[...document.querySelectorAll("#streams .bar.bad")].map(
      (bar) => bar.closest("tr").querySelector("a").textContent).join()`), "REFUSES");
  }));

test("a stream shows its held and dead jobs", () =>
  withBroker({}, async (own, connection, manager) => {
    await manager.streams.add({ name: "JOBS", subjects: ["jobs"], retention: "workqueue" });
    await manager.streams.add({ name: "DEAD<b", max_msgs: 1, discard: "new", metadata: { "pipit.dead_letters_of": "JOBS" } });
    await manager.consumers.add("JOBS", { durable_name: "mail", ack_policy: "explicit", metadata: { "pipit.parallel_keys": "subject" } });
    for (let i = 0; i < 5; ++i) await jetstream(connection).publish("jobs", "", { timeout: 60_000 });
    const mail = await jetstream(connection).consumers.get("JOBS", "mail");
    for (let i = 0; i < 2; ++i) (await mail.next()).term();
    connection.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.mail", "2", { reply: connection.subscribe("nobody").getSubject() });
    await chromium.open(own.monitorUrl + "#/stream/%24G/JOBS");
    await shows("#jobs", /mail\s+2\s+1\s+1\s+0\s+1\s+0\s+DEAD<b\s*refuses: maximum messages/);
    await look("jobs");
  }));

test("a stream that could not be opened is told of until it is deleted", () =>
  withBroker({}, async (own, connection, manager) => {
    await manager.streams.add({ name: "ORDERS", subjects: ["orders"] });
    const { server } = await (await fetch(`${own.monitorUrl}/overviewz`)).json();
    await own.stop();
    execFileSync("python3", [fileURLToPath(new URL("../monitor/spoil_stream.py", import.meta.url)),
                             server.store_dir.replace(/\/jetstream$/, "")]);
    await own.restart();
    await chromium.open(own.monitorUrl);
    match(await shows("#reasons", /ORDERS could not be opened/), /its definition cannot be read/);
    equal(await healthz(own), 503);
    await look("unopened");
    const again = await connect({ servers: own.url });
    await again.request("$JS.API.STREAM.DELETE.ORDERS", "", { timeout: 60_000 }).finally(() => again.close());
    await shows("#state", /Healthy/);
    equal(await healthz(own), 200);
  }));

test("the page works below a base path, directly and behind nginx that ends TLS", async () => {
  const own = await Broker.start({ http: true, more: "http_base_path: /broker", authorization: "user: ann, password: secret" });
  // nginx inherits a socket whose port the kernel has chosen.
  const socket = createServer().listen(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address(), folder = certificates.path("");
  writeFileSync(join(folder, "nginx.conf"), `daemon off; pid nginx.pid; events {}
    http {
      access_log off;
      proxy_max_temp_file_size 0;
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((what) => `${what}_temp_path ${what};`).join(" ")}
      server {
        listen 127.0.0.1:${port} ssl;
        ssl_certificate server.pem;
        ssl_certificate_key server.key;
        location /broker/ {
          proxy_pass ${own.monitorUrl};
          proxy_http_version 1.1;
          proxy_set_header Upgrade $http_upgrade;
          proxy_set_header Connection "upgrade";
          proxy_set_header Host $http_host;
        }
      }
    }`);
  const nginx = spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], {
    env: { PATH: `${process.env.PATH}:/usr/sbin`, NGINX: "3;" }, stdio: ["ignore", "ignore", "inherit", socket._handle.fd] });
  const exit = once(nginx, "close");
  socket.close();
  try {
    for (const address of [`${own.monitorUrl}/broker`, `https://localhost:${port}/broker/`]) {
      await chromium.open(`${address}#/live/news`);
      await shows("#state", /Healthy/);
      await chromium.evaluate(`document.getElementById("user").value = "ann";
        document.getElementById("password").value = "secret";
        document.getElementById("login").requestSubmit()`);
      await shows("header", /Sign out/);
      await chromium.evaluate(`document.getElementById("to").value = "news";
        document.getElementById("payload").value = "it arrives";
        document.getElementById("publish").requestSubmit()`);
      await shows(".messages", /it arrives/);
    }
  } finally {
    nginx.kill("SIGTERM");
    await own.close();
    await within(exit, "end of nginx");
  }
});

test("a page that is open for a week, while clients and streams come and go, keeps no more than at first", accelerated, () => {
  const kWeekMs = 7 * 86400_000, weekMs = 1000 * Number(process.argv[2] ?? 4), speed = kWeekMs / weekMs;
  const program = script("fast_week", `PIPIT_MINUTE_NS=${Math.round(60e9 / speed)} exec "${shortMinutes}" "$@"`);
  // Each visitor takes the last place, which is a reason of health and so makes events.
  return withBroker({ program, more: "max_connections: 2" }, async (own, connection, manager) => {
    await chromium.open(own.monitorUrl);
    await shows("main", /Last hour/);
    // The page takes its time from the broker's answers, so those are accelerated too.
    await chromium.evaluate(`{
      const plain = take, start = data.at, later = (ms) => ms && start + (ms - start) * ${speed};
      take = (answer, withList) => {
        for (const part of [answer, answer.list ?? {}]) part.store_at = later(part.store_at);
        plain({ ...answer, at: later(answer.at) }, withList);
      };
    }`);
    const seen = (view, isFull) => chromium.evaluate(`(async () => {
      do {
        while (asking) await new Promise((resolve) => setTimeout(resolve, 1));
        at = { view: "${view}", args: [] };
        listAt = 0;
        await ask();
      } while (data.reasons.some(({ kind }) => kind === "no_connections") !== ${isFull});
    })()`);
    // How many nodes are right depends on the figures: each gap in the history, which comes when the broker's timer is
    // late, adds two to each plot. So the page stops asking, and draws the same figures for both counts.
    async function kept(isEnough) {
      const figures = await chromium.evaluate(`(async () => {
        while (asking) await new Promise((resolve) => setTimeout(resolve, 1));
        asking = true;
        const figures = { counters: counters.size, events: data.events.length,
                          points: Math.max(...Object.values(hour.rows).map((row) => row.length)) };
        const own = [data, hour.rows];
        [data, hour.rows] = globalThis.firstFigures ??= structuredClone(own);
        // Chromium holds what the latest drawing parsed and did not need. Of a second one that is all.
        draw();
        draw();
        [data, hour.rows] = own;
        return figures;
      })()`);
      // The browser itself holds some garbage for a while. What the page leaks is in every count.
      const least = { nodes: Infinity, bytes: Infinity };
      for (let counts = 0; counts < 3 || (counts < 50 && !isEnough(least)); ++counts) {
        await chromium.evaluate("new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve, 50)))");
        for (const [name, count] of Object.entries(await chromium.memory())) least[name] = Math.min(least[name], count);
      }
      await chromium.evaluate("asking = false");
      return { ...figures, ...least };
    }
    let round = 0;
    // At least so many rounds, so that a slow machine sees as much come and go.
    async function live(rounds, ms, isEnough) {
      for (const end = performance.now() + ms; rounds-- > 0 || performance.now() < end;) {
        const name = `S${++round}`, visitor = await connect({ servers: own.url, name: `visitor ${round}` });
        await manager.streams.add({ name, subjects: [name], storage: "memory" });
        await manager.consumers.add(name, { durable_name: name, ack_policy: "explicit" });
        await visitor.request(name, "", { timeout: 60_000 });
        await seen("clients", true);
        await visitor.close();
        await seen("overview", false);
        await manager.streams.delete(name);
      }
      const { mem } = await (await fetch(`${own.monitorUrl}/varz`)).json();
      return { ...await kept(isEnough), mem };
    }
    const first = await live(25, weekMs / 7, () => true);
    const keepsNoMore = ({ nodes, bytes }) => nodes < first.nodes + 25 && bytes < first.bytes + 1e6;  // not a node a round
    const last = await live(35, weekMs * 6 / 7, keepsNoMore);
    const told = JSON.stringify({ round, first, last });
    equal(last.points, 360, told);
    equal(last.events, 50, told);
    ok(last.counters <= 30, told);
    ok(keepsNoMore(last), told);
    ok(last.mem < first.mem + 4e6, told);
  });
});
