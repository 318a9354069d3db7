// The pages of `./dev run` in a real browser, as their visitors use them: several people, pages that go and come
// back, and a broker that is restarted. demo.test.mjs has the other examples.
//
//   node --test-reporter=tap examples.test.mjs [reactors]
//
// With PICTURES=folder it leaves there what the pages look like.
import * as transport from "@nats-io/transport-node";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { Broker } from "./broker.mjs";
import { isBack } from "./buckets.mjs";
import { Chromium } from "./chromium.mjs";
import { within } from "./deadline.mjs";
import { Line } from "./line.mjs";

const broker = await Broker.start({ reactors: Number(process.argv[2] ?? 1), jetstream: true });
// A server of their own, so that pages also load while the broker is down.
const site = await Broker.start({ webMore: `files: "${fileURLToPath(new URL("../../docs/examples", import.meta.url))}"` });
const connection = await transport.connect({
  servers: broker.url, maxReconnectAttempts: -1, reconnectTimeWait: 20,
});
const chromium = await Chromium.start();
after(async () => {
  await chromium.close();
  await connection.close();
  await broker.close();
  await site.close();
});

let mailbox;  // Ben's page

// The pages give the broker five seconds for an answer, which an overloaded machine may exceed.
const open = (url, options) => chromium.open(url, { ...options, first: `addEventListener("DOMContentLoaded", () => {
  if (typeof nats === "object") nats.limitMs = 60_000;
})` });

function address(page, hash = "", server = broker.websocketUrl) {
  const url = new URL(`${page}.html`, site.websocketUrl.replace("ws:", "http:"));
  url.searchParams.set("server", server);
  url.hash = hash;
  return url.href;
}

// Nothing is cut off at either width.
async function look(name) {
  for (const width of [1000, 360]) {
    const picture = await chromium.picture(width);
    if (process.env.PICTURES) writeFileSync(join(process.env.PICTURES, `${name}-${width}.png`), picture);
    const whole = await chromium.evaluate("document.documentElement.scrollWidth");
    ok(whole <= width, `${name} is ${whole} wide in a window of ${width}`);
  }
}

// The texts of the elements that `selector` finds, once there are as many as expected.
async function texts(selector, expected) {
  deepEqual(await chromium.evaluate(`new Promise((resolve) => {
    const look = () => {
      const found = [...document.querySelectorAll(${JSON.stringify(selector)})].map((one) => one.textContent);
      if (found.length === ${expected.length}) resolve(found);
    };
    new MutationObserver(look).observe(document.body, { childList: true, subtree: true, attributes: true });
    look();
  })`), expected);
}

const submit = (form, fields) => chromium.evaluate(`(() => {
  const form = document.getElementById("${form}");
  for (const [name, value] of Object.entries(${JSON.stringify(fields)})) form.elements[name].value = value;
  form.requestSubmit();
})()`);

test("hello.html hears a TCP client and is heard by it", async () => {
  await open(address("hello"));
  await chromium.shown("status", "listening to hello.>");

  connection.publish("hello.browser", "Grüße über TCP");
  await chromium.shown("messages", "Grüße über TCP");

  const subscription = connection.subscribe("hello.world", { max: 1 });
  await connection.flush();
  await chromium.evaluate(`document.querySelector("#publish button").click()`);
  for await (const message of subscription) equal(message.string(), "Hello from a browser");
  await chromium.shown("messages", "Hello from a browser");
  await chromium.evaluate("nats.flush()");  // the page writes its status once more
});

test("hello.html says what was refused, and goes on after a restart of the broker", async () => {
  for (const wrong of ["hello..world", "hello world"]) {
    await submit("subscribe", { subject: wrong });
    await chromium.shown("status", `not subscribed: "${wrong}" is not a valid subject`);
  }
  await submit("publish", { subject: "hello.*" });
  await chromium.shown("status", "not published: hello.*: only subscriptions have wildcards");

  await chromium.evaluate(`globalThis.statuses = [];
    new MutationObserver(() => statuses.push(element("status").textContent))
      .observe(element("status"), { childList: true });
    globalThis.again = new Promise((resolve) => {
      const shown = nats.onconnect;
      nats.onconnect = () => { shown(); resolve(); };
    });
    0`);
  await broker.restart();
  await chromium.evaluate("again");
  await chromium.shown("status", "listening to hello.>");
  await within(isBack(connection), "connection to the new broker");
  connection.publish("hello.again", "after the restart");
  await chromium.shown("messages", "after the restart");
  match(await chromium.evaluate("statuses.join()"), /connecting again/);
});

test("notifications wait for a page that is away, and what was read stays read", async () => {
  await open(address("notifications", "ann"));
  await chromium.shown("status", "connected to");
  await submit("send", { to: "ben", text: "The <b>build</b> is green" });
  await chromium.shown("status", "Ben will find it");
  await submit("send", { to: "ben", text: "Lunch at noon? 🥕" });
  await submit("send", { to: "ann", text: "Note to myself" });
  await texts("#list .unread p", ["Note to myself"]);
  connection.publish("notify.ben", "The kettle boils");
  await connection.flush();

  // Ben was away. What he has not read is there again after a reload.
  const unread = ["The kettle boils", "Lunch at noon? 🥕", "The <b>build</b> is green"];
  for (let visit = 1; visit <= 2; ++visit) {
    await open(address("notifications", "ben"));
    await chromium.shown("status", "connected to");
    await texts("#list .unread p", unread);
  }
  await chromium.evaluate(`document.getElementById("read").click()`);
  await texts("#list .read p", unread);
  connection.publish("notify.ben", "The tea is ready");
  await texts("#list .unread p", ["The tea is ready"]);
  await look("notifications");

  mailbox = await open(address("notifications", "ben"));
  await texts("#list .unread p", ["The tea is ready"]);
  await texts("#list .read p", unread);
});

// Draws a line in the page, a point in each frame, and lifts the pen or not.
const drawLine = (points, isWhole) => chromium.evaluate(`(async () => {
  const sheet = element("sheet"), { left, top, width, height } = sheet.getBoundingClientRect();
  sheet.setPointerCapture = () => {};  // there is no real pointer
  const points = ${JSON.stringify(points)};
  const act = (type, [x, y]) => sheet.dispatchEvent(
    new PointerEvent(type, { clientX: left + x * width / 1200, clientY: top + y * height / 900 }));
  act("pointerdown", points[0]);
  for (const point of points) {
    act("pointermove", point);
    await new Promise(requestAnimationFrame);
  }
  if (${isWhole}) act("pointerup", points.at(-1));
})()`);
const comesTrue = (condition) => chromium.evaluate(`new Promise((resolve) => {
  const timer = setInterval(() => { if (${condition}) resolve(clearInterval(timer)); }, 20);
})`);

test("several people draw on one sheet, and see each other's lines while they grow", async () => {
  const ann = await open(address("draw"));
  await chromium.shown("status", "connected to");
  await drawLine([[100, 100], [300, 200], [500, 100]], true);
  const ben = await open(address("draw"));
  await comesTrue("lines.length === 1");
  await chromium.evaluate(`element("name").value = "Ben"`);
  chromium.show(ann);
  // Ann looks first, as her page forgets a pointer that stands still.
  const seen = comesTrue(`[...people.values()].some(({ name, x, y, points }) =>
    name === "Ben" && x === 700 && y === 700 && points.length >= 8)`);
  chromium.show(ben);
  await Promise.all([seen, drawLine([[100, 500], [300, 600], [500, 500], [700, 700]], false)]);
  chromium.show(ann);
  await look("draw");
  chromium.show(ben);
  await chromium.evaluate("finish()");
  chromium.show(ann);
  await comesTrue("lines.length === 2");
  await chromium.evaluate(`element("clear").click()`);
  chromium.show(ben);
  await comesTrue("lines.length === 0");
});

// What the stream has for `filter`, in the order of its sequences.
async function stored(stream, filter) {
  const found = [];
  await within(isBack(connection), "connection to the broker");
  for (let seq = 1; ;) {
    const { data } = await connection.request(`$JS.API.STREAM.MSG.GET.${stream}`,
                                              JSON.stringify({ seq, next_by_subj: filter }), { timeout: 60_000 });
    const { message, error } = JSON.parse(new TextDecoder().decode(data));
    if (error) return found;
    found.push(Buffer.from(message.data ?? "", "base64").toString());
    seq = message.seq + 1;
  }
}

test("a line that freezes neither loses nor doubles what is written on the pages", async () => {
  const line = await Line.to(broker.websocketUrl);
  try {
    await open(address("notifications", "cleo", line.url));
    await chromium.shown("status", "connected to");
    await chromium.evaluate("nats.limitMs = 100");
    line.freeze();
    const text = "The train is late";
    await submit("send", { to: "ann", text });
    await chromium.shown("status", "not sent yet");
    await submit("send", { to: "ann", text });  // as impatient people do
    equal(await chromium.evaluate(`element("send").elements.text.value`), text);
    // The page may say that it is connected right after that.
    const confirmed = chromium.shown("status", "sent; Ann will find it");
    await chromium.evaluate("nats.limitMs = 60_000");
    line.thaw();
    await confirmed;
    equal(await chromium.evaluate(`element("send").elements.text.value`), "");
    const sent = await stored("notifications", "notify.ann");
    deepEqual(sent.filter((one) => one.includes(text)), [JSON.stringify({ from: "cleo", text })]);
  } finally {
    line.close();
  }
});

test("the page of notifications catches up after a restart of the broker, and says when there is none", async () => {
  chromium.show(mailbox);
  await broker.restart();
  await within(isBack(connection), "connection to the new broker");
  connection.publish("notify.ben", "The broker is back");
  await texts("#list .unread p", ["The broker is back", "The tea is ready"]);
  await broker.close();
  await chromium.shown("status", "No broker at ws://");
});
