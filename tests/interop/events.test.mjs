// EventSource of a real browser: what a stream has reaches the page once and in order, over restarts of the broker.
//
//   PIPIT_SERVER=build/debug/pipit node --test-reporter=tap events.test.mjs
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { deepEqual, equal } from "node:assert/strict";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";

// The page and the broker are different sites.
const pages = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<!doctype html>"));
await new Promise((resolve) => pages.listen(0, "127.0.0.1", resolve));
const site = `http://127.0.0.1:${pages.address().port}`;
const broker = await Broker.start({ reactors: 4, jetstream: true,
                                    webMore: `http_api: true, allowed_origins: ["${site}"]` });
const api = broker.websocketUrl.replace("ws:", "http:");
const chromium = await Chromium.start();
after(async () => {
  await chromium.close();
  await broker.close();
  pages.close();
});

test("a page reads a stream over restarts and crashes, and misses nothing", async () => {
  await chromium.open(site);
  let nats = await connect({ servers: broker.url });
  await (await jetstreamManager(nats, { timeout: 60_000 })).streams.add({ name: "CHAT", subjects: ["chat.>"], allow_direct: true });
  await chromium.evaluate(`new Promise((resolve) => {
    globalThis.seen = [];
    globalThis.events = new EventSource("${api}/sub/chat.*?stream=CHAT");
    events.onopen = resolve;
    events.onmessage = ({ data }) => { seen.push(Number(JSON.parse(data).data)); globalThis.onseen?.(); };
  })`);
  let sent = 0;
  const publish = async (count) => {
    const js = jetstream(nats);
    for (; count > 0; --count) await js.publish(`chat.${sent % 3}`, String(sent++), { timeout: 60_000 });
  };
  await publish(100);
  for (const how of ["restart", "crash"]) {
    await nats.close();
    await broker[how]();
    nats = await connect({ servers: broker.url });
    await publish(100);
  }
  await chromium.evaluate(`new Promise((resolve) => {
    globalThis.onseen = () => { if (seen.length >= ${sent}) resolve(); };
    onseen();
  })`);
  deepEqual(await chromium.evaluate("seen"), Array.from({ length: sent }, (_, i) => i));
  await chromium.evaluate("events.close()");
  await nats.close();
});

test("a page publishes and asks by fetch", async () => {
  await chromium.open(site);
  const nats = await connect({ servers: broker.url });
  nats.subscribe("greet.*", { callback: (_, message) => message.respond(`hello ${message.string()}`) });
  await nats.flush();
  const answer = `fetch("${api}/req/greet.joe?timeout=30s", { method: "POST", body: "Jöe", headers: { "Header-Kind": "test" } })`;
  equal(await chromium.evaluate(`${answer}.then((reply) => reply.text())`), "hello Jöe");
  equal(await chromium.evaluate(`fetch("${api}/pub/a", { method: "POST", body: "x" }).then((reply) => reply.status)`), 204);
  await nats.close();
});
