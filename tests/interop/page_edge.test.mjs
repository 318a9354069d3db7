// The monitoring page of an edge in a real browser: its link and outbox, MQTT sessions, the subscriptions of a client, and
// the keys of a bucket. With PICTURES=folder it leaves there what the page looks like.
//
//   PIPIT_SERVER=build/debug/pipit node --test-reporter=tap page_edge.test.mjs
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { doesNotMatch, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { connect as dial } from "node:net";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { eventually, within } from "./deadline.mjs";
import { Line } from "./line.mjs";
import { drivePage } from "./page_driver.mjs";

const kMarkup = "<img/src=x>", patience = { timeout: 60_000 };
const hub = await Broker.start({ jetstream: true, more: `server_name: "hub${kMarkup}"\nleafnodes { listen: "127.0.0.1:-1", no_advertise: true }` });
const line = await Line.to(`ws://127.0.0.1:${await hub.portFor("leafnode connections")}`);
const edge = await Broker.start({ http: true, jetstream: true,
  authorization: `users: [{ user: boss, password: secret }
    { user: ann, password: secret, permissions { publish: ["orders.>"], subscribe: ["_INBOX.>"] } }]`,
  more: `server_name: van\nslow_consumer: keep_newest\nmqtt { listen: "127.0.0.1:-1", no_auth_user: boss }
    leafnodes { remotes: [{ url: "${line.url.replace("ws:", "nats-leaf:")}", outbox { subjects: ["telemetry.>"] } }] }` });
const chromium = await Chromium.start();
const { shows, go, bePatient, look } = drivePage(chromium);
const client = await connect({ servers: edge.url, user: "boss", pass: "secret", name: "tracker" });
after(async () => {
  await chromium.close();
  await client.close();
  await edge.close();
  line.close();
  await hub.close();
});

const hasNoMarkup = async () => ok(!await chromium.evaluate("document.querySelector('img')"));

test("a link and its outbox, before and after the link is lost", async () => {
  const there = await connect({ servers: hub.url });
  await (await jetstreamManager(there, patience)).streams.add({ name: "T", subjects: ["telemetry.>"] });
  await there.close();
  await chromium.open(edge.monitorUrl);
  match(await shows("#first-links", /connected/), /hub<img\/src=x>/);
  await hasNoMarkup();
  await look("link");
  line.cut();
  await shows("#first-links", /down: \S/);
  for (let i = 0; i < 3; ++i) await client.request("telemetry.1", "x", patience);
  await go("#/links");
  await shows("#outboxes", /OUTBOX\s+3\s+(< )?\d+ s[^]*the link is down/);
  await look("link-lost");
});

test("redeliveries do not count as new messages", async () => {
  const manager = await jetstreamManager(client, patience);
  await manager.streams.add({ name: "AGAIN", subjects: ["again"] });
  await client.request("again", "x", patience);
  const subscription = client.subscribe("rejected", { callback: (_, message) => message.respond(`-NAK {"delay":20000000}`) });
  await manager.consumers.add("AGAIN", { durable_name: "rejecting", ack_policy: "explicit", deliver_subject: "rejected" });
  await go("#/stream/%24G/AGAIN");
  const figure = (title) => `(() => {
    const row = [...document.querySelectorAll("tbody tr")].find((each) => /rejecting/.test(each.textContent) && /New \\/s/.test(each.closest("table").tHead.textContent));
    return row?.cells[[...row.closest("table").tHead.rows[0].cells].findIndex((cell) => cell.textContent.includes("${title}"))].textContent;
  })()`;
  await chromium.picture(1400);
  await eventually(async () => Number(await chromium.evaluate(figure("Read /s"))) > 0 && await chromium.evaluate(figure("New /s")) === "0");
  subscription.unsubscribe();
  await manager.streams.delete("AGAIN");
});

test("an absent MQTT client is shown by its name", async () => {
  const text = (value) => [0, value.length, ...Buffer.from(value)];
  const device = dial(await edge.portFor("MQTT clients"), "127.0.0.1");
  for (const [type, ...body] of [[0x10, ...text("MQTT"), 4, 0, 0, 0, ...text("valve" + kMarkup)], [0x82, 0, 1, ...text("cmd/" + kMarkup), 1]]) {
    device.write(Buffer.from([type, body.length, ...body]));
    await within(once(device, "data"), "the answer to the device");
  }
  device.destroy();
  await go("#/clients");
  match(await shows("#absent", /valve/), /valve<img\/src=x>[^]*cmd\/<img\/src=x>/);
  await hasNoMarkup();
  await look("absent");
  await go("#/stream/%24G/%24MQTT_msgs");
  await shows("#of", /valve<img[^]*the client is offline/);
  await hasNoMarkup();
  await look("sessions");
});

test("a client leads to its subscriptions", async () => {
  client.subscribe("jobs." + kMarkup, { queue: "crew" + kMarkup });
  await client.flush();
  await go("#/clients");
  await shows("#clients", /tracker/);
  await chromium.evaluate(`[...document.querySelectorAll("#clients a")].find((link) => link.innerText === "tracker").click()`);
  await shows("#subs", /jobs\.<img\/src=x>\s+crew<img/);
  await hasNoMarkup();
  await look("client");
});

test("only a user who may read a bucket sees its keys", async () => {
  const bucket = await new Kvm(client).create("lamps", { history: 3, ...patience });
  for (const [key, value] of [["hall", "off"], ["hall", kMarkup], ["yard.north", "on"], ["gone", "on"]]) await bucket.put(key, value);
  await bucket.delete("gone");
  await go("#/stream/%24G/KV_lamps");
  doesNotMatch(await shows("main", /Sign in below/), /yard/);
  await bePatient();
  const signIn = (user) => chromium.evaluate(`signOut(), signIn({ user: "${user}", pass: "secret" })`);
  await signIn("boss");
  const shown = await shows("#keys", /yard\.north/);
  match(shown, /hall\s+<img\/src=x>/);
  doesNotMatch(shown, /gone|off/);
  await hasNoMarkup();
  await look("keys");
  await chromium.evaluate(`document.getElementById("key-pattern").value = "yard.*", document.getElementById("which-keys").requestSubmit()`);
  await shows("#keys", /^(?![^]*hall)[^]*yard\.north/);
  await signIn("ann");
  doesNotMatch(await shows("#keys", /Permissions Violation/), /yard/);
});

test("a client for which messages are dropped is among the slow ones", async () => {
  const slow = dial(Number(new URL(edge.url).port), "127.0.0.1");
  slow.write('CONNECT {"name":"ticker","user":"boss","pass":"secret","verbose":false}\r\nSUB price 1\r\n');
  const flood = setInterval(() => client.publish("price", new Uint8Array(100_000)), 20);
  try {
    await go("#/");
    await shows("#slow", /Dropped[^]*ticker/);
    await look("slow");
  } finally {
    clearInterval(flood);
    slow.destroy();
  }
});
