// The view "Live" of the monitoring page in a real browser: what it says is what has happened, also for users with few
// permissions, across accounts, and on a slow line.
//
//   PIPIT_SERVER=build/debug/pipit node --test-reporter=tap page_live.test.mjs
import { connect } from "@nats-io/transport-node";
import { deepEqual, equal, match } from "node:assert/strict";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { within } from "./deadline.mjs";
import { Line } from "./line.mjs";

const broker = await Broker.start({ reactors: 4, http: true, more: `accounts {
  SHOP {
    users: [
      { user: boss, password: secret }
      { user: backend, password: secret, connection_types: [STANDARD] }
      { user: ann, password: secret, permissions { publish: ["orders.>"], subscribe: ["_INBOX.>"] } }
      { user: ben, password: secret, permissions { publish: ["orders.>"], subscribe: ["orders.>"] } }
    ]
    imports: [{ service: { account: BANK, subject: pay } }]
  }
  BANK { exports: [{ service: pay }] }
}` });
const line = await Line.to(broker.monitorUrl);
const chromium = await Chromium.start();
const client = await connect({ servers: broker.url, user: "boss", pass: "secret" });
after(async () => {
  await chromium.close();
  await client.close();
  line.close();
  await broker.close();
});

const until = (condition) => chromium.evaluate(`(async () => {
  while (!(${condition})) await new Promise((resolve) => setTimeout(resolve, 5));
})()`);
await chromium.open(`${line.url.replace("ws:", "http:")}/#/live`);
await until("data");
// The page gives up on an answer after a few seconds, which an overloaded machine may need.
await chromium.evaluate(`{
  const ask = Nats.prototype.ask;
  Nats.prototype.ask = function(subject, data, headers, options) {
    return ask.call(this, subject, data, headers, { ...options, ms: 60_000 });
  };
  0 }`);

const signIn = (user) => chromium.evaluate(`signOut(), signIn({ user: "${user}", pass: "secret" })`);
// Resolves with the text of the result.
const send = (how, subject, payload = "") => chromium.evaluate(`(async () => {
  document.getElementById("to").value = "${subject}";
  document.getElementById("payload").value = "${payload}";
  await send("${how}");
  return document.getElementById("result").innerText;
})()`);
const watch = (subject) => chromium.evaluate(`watch("${subject}"), nats.flush()`);
const shown = () => chromium.evaluate(`draw(), [...document.querySelectorAll(".messages pre")].map((one) => one.textContent)`);

test("a user who may not use WebSockets is told why it cannot sign in", async () => {
  line.delayMs = 50;  // a reset of the connection would overtake the refusal
  await signIn("backend");
  line.delayMs = 0;
  match(await chromium.evaluate("document.querySelector('[role=alert]').innerText"), /connection_types lack WEBSOCKET/);
});

test("a user with few permissions is told what was published and what was refused", async () => {
  const orders = client.subscribe("orders.new")[Symbol.asyncIterator]();
  await client.flush();
  for (const user of ["ann", "ben"]) {
    await signIn(user);
    equal(await chromium.evaluate("live.error"), "");
    match(await send("publish", "orders.new", user), /^Published/);
    equal((await within(orders.next(), "the message")).value.string(), user);
    match(await send("publish", "prices"), /^Refused\s+Permissions Violation for Publish to "prices"/);
    match(await send("request", "prices"), /^Refused\s+Permissions Violation/);
  }
  await watch("prices");
  match(await chromium.evaluate("document.querySelector('main .head .bad').innerText"), /Subscription to "prices"/);
});

test("a service of another account is among those who would get a message", async () => {
  await signIn("boss");
  match(await send("who", "pay"), /account BANK\s+gets it as pay/);
});

test("a message that is on its way at the end of a second is shown", async () => {
  await signIn("boss");
  await watch("slow");
  client.publish("slow", "first");
  await until("live.messages.length");
  line.freeze();
  client.publish("slow", "on its way");
  await client.flush();
  await chromium.evaluate("void follow()");
  line.thaw();
  await chromium.evaluate("nats.flush()");
  client.publish("slow", "last");
  await until("decode(live.messages[0].data) === 'last'");
  deepEqual(await shown(), ["last", "on its way", "first"]);
});

test("watching goes on beyond a hundred messages, and after a flood", async () => {
  await signIn("boss");
  await watch("many");
  for (const count of [60, 120]) {
    for (let i = 0; i < 60; ++i) client.publish("many");
    await until(`live.messages.length === ${count}`);
    await chromium.evaluate("follow()");
  }
  // The subscription ends before the broker has the next limit.
  client.publish("many");
  await until("live.messages.length === 121");
  line.freeze();
  for (let i = 0; i < 300; ++i) client.publish("many");
  await client.flush();
  await chromium.evaluate("void follow()");
  line.thaw();
  const again = setInterval(() => client.publish("many", "again"), 50);
  await until("live.messages.some((one) => one.data.length)").finally(() => clearInterval(again));
});

test("JSON is indented, and keeps its numbers and the order of its keys", async () => {
  await signIn("boss");
  await watch("json");
  client.publish("json", '{"id":1234567890123456789, "2":[1.10,{}],"text":"a, \\"b\\": {c}"}');
  await until("live.messages.length");
  deepEqual(await shown(), ['{\n  "id": 1234567890123456789,\n  "2": [\n    1.10,\n    {}\n  ],\n  "text": "a, \\"b\\": {c}"\n}']);
});

test("a long text is shown as text, also where it is cut within a character", async () => {
  await signIn("boss");
  await watch("long");
  client.publish("long", "x" + "ä".repeat(40_000));
  await until("live.messages.length");
  match((await shown())[0], /^xä+\n… 80,001 bytes in all$/);
});

test("the messages of a stream can be drawn while a login waits for the name of its account", async () => {
  match(await chromium.evaluate(`(async () => {
    const ask = Nats.prototype.ask;
    let drawn;
    Nats.prototype.ask = function(...all) {
      Nats.prototype.ask = ask;
      drawn = lastMessages({ account: "SHOP", last_seq: 0 });
      return ask.apply(this, all);
    };
    signOut();
    await signIn({ user: "boss", pass: "secret" });
    return loginError || drawn;
  })()`), /Last messages/);
});

test("the overview names the account of each stream", async () => {
  const text = await chromium.evaluate(`{
    const real = data, streams = ["SHOP", "$G"].map((account) => ({ account, name: "ORDERS", bytes: 1 }));
    data = { ...real, events: [], consumers: [], slow: [], streams, streams_total: 2 };
    const shown = new DOMParser().parseFromString(views.overview(), "text/html");
    data = real;
    [...shown.querySelectorAll("#largest tbody td:first-child")].map((cell) => cell.textContent);
  }`);
  deepEqual(text, ["ORDERS in SHOP", "ORDERS"]);
});
