// The example pages in a real browser, as their visitors use them: several people, pages that go and come
// back, and a broker that is restarted.
//
//   node --test-reporter=tap examples.test.mjs [reactors [tabs of the dashboard [further readers of it]]]
//
// With a number of tabs it also prints what they cost, and how old their prices are.
// With PICTURES=folder it leaves there what the pages look like.
import * as transport from "@nats-io/transport-node";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { webcrypto } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { Broker } from "./broker.mjs";
import { isBack } from "./buckets.mjs";
import { Chromium } from "./chromium.mjs";
import { within } from "./deadline.mjs";
import { Line } from "./line.mjs";

globalThis.crypto ??= webcrypto;
const broker = await Broker.start({ reactors: Number(process.argv[2] ?? 1), jetstream: true });
const connection = await transport.connect({
  servers: broker.url, maxReconnectAttempts: -1, reconnectTimeWait: 20,
});
const [tabCount, readerCount] = [Number(process.argv[3] ?? 3), Number(process.argv[4] ?? 4)];
// Many tabs share processes, as in a browser that is short of memory.
const chromium = await Chromium.start(tabCount > 10 ? ["--renderer-process-limit=8"] : []);
after(async () => {
  await chromium.close();
  await connection.close();
  await broker.close();
});

let mailbox;  // Ben's page

// The pages give the broker five seconds for an answer, which an overloaded machine may exceed.
const open = (url, options) => chromium.open(url, { ...options, first: `addEventListener("DOMContentLoaded", () => {
  if (typeof nats === "object") nats.limitMs = 60_000;
})` });

function address(page, hash = "", server = broker.websocketUrl) {
  const url = new URL(`../../docs/examples/${page}.html`, import.meta.url);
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
    await chromium.shown("status", `not subscribed: "${wrong}" is no subject`);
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

// Types into the note with this text, or into the last one.
const type = (from, to) => chromium.evaluate(`(() => {
  const area = [...document.querySelectorAll(".note textarea")].findLast((one) => one.value === ${JSON.stringify(from)});
  area.focus();
  area.value = ${JSON.stringify(to)};
  area.dispatchEvent(new Event("input"));
})()`);

// Resolves once the page shows these notes and people.
const board = (expected, faces) => chromium.evaluate(`new Promise((resolve) => {
  const look = () => {
    const texts = [...document.querySelectorAll(".note textarea")].map((one) => one.value);
    if (JSON.stringify(texts) !== ${JSON.stringify(JSON.stringify(expected))} ||
        document.querySelectorAll("#people li").length !== ${faces}) return;
    clearInterval(timer);
    resolve();
  };
  const timer = setInterval(look, 20);  // what a text area holds is no part of the document
})`);

test("several people write on a board at once", async () => {
  // Notes are in the order of the milliseconds in which they were made.
  const add = `for (const now = Date.now(); Date.now() === now;); document.getElementById("add").click()`;
  const ann = await open(address("board"));
  await chromium.shown("status", "connected to");
  const milk = "Buy <i>milk</i>";
  for (const text of [milk, "Water the plants", "Call Cleo about Saturday"]) {
    await chromium.evaluate(add);
    await type("", text);
  }
  const ben = await open(address("board"));
  await board([milk, "Water the plants", "Call Cleo about Saturday"], 2);
  await type("Water the plants", "Water the plants, but not the cactus");

  chromium.show(ann);
  await board([milk, "Water the plants, but not the cactus", "Call Cleo about Saturday"], 2);
  await look("board");

  // Ann has not heard of Ben's change when she saves hers: both stay.
  await chromium.evaluate(`nats.unsubscribe(watching)`);
  chromium.show(ben);
  await type(milk, "Buy oat milk");
  await chromium.evaluate(`new Promise((resolve) => {
    const timer = setInterval(() => { if (![...notes.values()].some((note) => note.changed)) resolve(clearInterval(timer)); }, 20);
  })`);
  chromium.show(ann);
  await type(milk, "Buy two bottles of milk");
  await chromium.shown("status", "What you wrote is a new one");
  await broker.restart();
  const all = ["Buy oat milk", "Water the plants, but not the cactus", "Call Cleo about Saturday",
               "Buy two bottles of milk"];
  await board(all, 2);
  await chromium.evaluate(`document.querySelector(".note button").click()`);
  await board(all.slice(1), 2);
  await chromium.evaluate(`setTimeout(() => { location.href = "about:blank"; }), 0`);
  chromium.show(ben);
  await board(all.slice(1), 1);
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

    await open(address("board", "", line.url));
    await chromium.shown("status", "connected to");
    await chromium.evaluate(`element("add").click()`);
    await comesTrue("[...notes.values()].every((note) => !note.changed)");
    // The rest is typed, and is due to be saved, while the first word still waits for its answer.
    await chromium.evaluate("nats.limitMs = 4 * kSaveAfterMs");
    line.freeze();
    await type("", "Bring");
    await chromium.evaluate("notes.forEach((note) => note.save())");
    await type("Bring", "Bring the cake");
    await chromium.shown("status", "not saved yet");
    await chromium.evaluate("nats.limitMs = 60_000");
    line.thaw();
    await chromium.shown("status", "connected to");
    deepEqual((await stored("KV_board", "$KV.board.note.*")).filter((one) => one.startsWith("Bring")),
              ["Bring the cake"]);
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

// Reads what the page of prices.py reads, at less cost than a tab. It keeps the bytes until it is asked.
class PriceReader {
  #chunks = [];
  #rest = "";
  #prices = {};

  static async open(page) {
    const reader = new PriceReader(), { origin, searchParams } = new URL(page);
    reader.socket = new WebSocket(searchParams.get("server"), { origin });
    reader.socket.on("message", (chunk) => {
      if (chunk.includes("PING\r\n")) reader.socket.send("PONG\r\n");
      reader.#chunks.push(chunk);
      if (reader.#chunks.length > 1000) reader.prices();
    });
    await within(once(reader.socket, "message"), "greeting of the broker");
    reader.socket.send('CONNECT {"verbose":false}\r\nSUB price.* 1\r\n');
    return reader;
  }

  // The newest of each share, by its name.
  prices() {
    const text = this.#rest + Buffer.concat(this.#chunks.splice(0)).toString("latin1");
    for (const [, name, price] of text.matchAll(/MSG price\.(\w+) 1 \d+\r\n(\S+) \d+\r\n/g)) this.#prices[name] = Number(price);
    this.#rest = text.slice(-64);
    return this.#prices;
  }
}

// Runs `work` with prices.py, its page, and lists for the tabs and readers that have to be closed.
async function withPrices(work) {
  const script = fileURLToPath(new URL("../../docs/examples/prices.py", import.meta.url));
  const program = spawn("python3", [script, "--port", "0", "--broker", process.env.PIPIT_SERVER],
                        { stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(program, "close");
  const tabs = [], readers = [];
  let waits = true;
  const comesAbout = (what, probe) => within((async () => { while (waits && !await probe()) await sleep(50); })(), what);
  try {
    const [line] = await within(once(createInterface({ input: program.stdout }), "line"), "start of prices.py");
    await work({ program, page: line.split(" ")[0], tabs, readers, comesAbout });
  } finally {
    waits = false;
    for (const { socket } of readers) socket.terminate();
    program.kill("SIGTERM");
    program.kill("SIGCONT");
    equal((await within(exit, "end of prices.py"))[0], 0);
    for (const tab of tabs) {
      chromium.show(tab);
      await chromium.evaluate(`setTimeout(() => { location.href = "about:blank"; }), 0`);
    }
  }
}
const kAllDrawn = "[...shares.values()].every(({ price, drawn }) => price > 0 && drawn > 0)";

test("prices.py: every window and reader ends with the newest prices, also those that stood still", () =>
  withPrices(async ({ program, page, tabs, readers, comesAbout }) => {
    while (tabs.length < 2) {
      tabs.push(await open(page));
      await comesTrue(kAllDrawn);
      if (tabs.length === 1) await look("prices");
    }
    // This window is too slow, until the broker has dropped prices for it.
    await chromium.evaluate(`(async () => {
      while (dropped() < 2000) {
        for (const end = performance.now() + 700; performance.now() < end;);
        await new Promise((resolve) => setTimeout(resolve));
      }
    })()`);
    while (readers.length < readerCount) readers.push(await PriceReader.open(page));
    await comesAbout("a price of each share", () => readers.every((one) => Object.keys(one.prices()).length === 500));
    // The market closes while a window and a reader stand still.
    readers.at(-1).socket.pause();
    await chromium.evaluate(`void setTimeout(() => { for (const end = performance.now() + 1000; performance.now() < end;); })`);
    await sleep(700);
    program.kill("SIGSTOP");
    readers.at(-1).socket.resume();
    await comesAbout("the same prices everywhere", async () => {
      const newest = readers[0].prices();
      for (const tab of tabs) {
        chromium.show(tab);
        const drawn = await chromium.evaluate("Object.fromEntries([...shares].map(([name, { drawn }]) => [name, drawn]))");
        if (!isDeepStrictEqual(drawn, newest)) return false;
      }
      return readers.every((one) => isDeepStrictEqual(one.prices(), newest));
    });
  }));

// What the tab in view and its browser do in ten seconds.
async function figuresOfPrices() {
  await comesTrue("age() < 100");  // to open many tabs at once has kept the browser busy
  const before = await chromium.seconds();
  const { seconds, ages, updates } = await chromium.evaluate(`(async () => {
    const ages = [], start = performance.now(), had = received;
    while (performance.now() - start < 10_000) {
      await new Promise(requestAnimationFrame);
      ages.push(age());
    }
    return { seconds: (performance.now() - start) / 1000, ages: ages.sort((a, b) => a - b), updates: received - had };
  })()`);
  const now = await chromium.seconds(), percent = (name) => (100 * (now[name] - before[name]) / seconds).toFixed();
  return `${(ages.length / seconds).toFixed()} frames and ${(updates / seconds).toFixed()} updates a second; the newest ` +
         `price is ${ages[ages.length >> 1].toFixed()} ms old (median), ${ages.at(-1).toFixed()} ms at most; ` +
         `the tab takes ${percent("page")} % of a core, the whole browser ${percent("browser")} %`;
}

test("prices.py: of many tabs only the one in view reads, and each shows new prices when its turn comes", (t) =>
  withPrices(async ({ page, tabs, comesAbout }) => {
    const measure = async (what) => { if (process.argv[3]) t.diagnostic(`${what}: ${await figuresOfPrices()}`); };
    tabs.push(await open(page));
    await comesTrue(kAllDrawn);
    await measure("1 tab");
    while (tabs.length < tabCount) tabs.push(await open(page, { behind: true }));
    for (const tab of tabs.slice(1)) {
      chromium.show(tab);
      await comesAbout("a hidden tab with a connection", () => chromium.evaluate("document.hidden && nats.connected"));
    }
    chromium.show(tabs[0]);
    await measure(`${tabCount} tabs`);
    const delays = [];
    let left = tabs[0];
    for (const tab of tabs.slice(1).slice(-5).concat(tabs[0])) {
      if (tab === left) break;
      const start = performance.now();
      chromium.show(tab);
      await chromium.bringToFront();
      await comesAbout("new prices in the tab in view", () => chromium.evaluate(kAllDrawn));
      delays.push(performance.now() - start);
      chromium.show(left);
      await comesAbout("a hidden tab without a picture", () => chromium.evaluate(`element("shares").width === 0`));
      left = tab;
    }
    delays.sort((a, b) => a - b);
    if (process.argv[3] > 1) t.diagnostic(`a click on a tab shows 500 new prices after ${delays[delays.length >> 1].toFixed()} ms (median)`);
    for (const tab of tabs.slice(1)) {
      chromium.show(tab);
      await chromium.evaluate("nats.flush()");
      ok(await chromium.evaluate("[...shares.values()].every(({ price }) => price === undefined)"), "a hidden tab reads");
    }
  }));

test("fleet.py: what a van measures without a line arrives later, once and in order", async () => {
  const script = fileURLToPath(new URL("../../docs/examples/fleet/fleet.py", import.meta.url));
  const program = spawn("python3", [script, "--port", "0", "--broker", process.env.PIPIT_SERVER],
                        { stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(program, "close");
  // Resolves once the card of the first van matches `pattern`.
  const card = (pattern) => chromium.evaluate(`new Promise((resolve) => {
    const vans = document.getElementById("vans");
    const look = () => { if (${pattern}.test(vans.firstChild?.textContent)) resolve(); };
    new MutationObserver(look).observe(vans, { childList: true, subtree: true });
    look();
  })`);
  const press = () => chromium.evaluate(`document.querySelector("#vans button").click()`);
  try {
    const [line] = await within(once(createInterface({ input: program.stdout }), "line"), "start of fleet.py");
    await open(line.split(" ")[0]);
    await card(/[1-9]\d* measurements arrived/);
    await press();
    await card(/No line/);
    await chromium.evaluate("new Promise((resolve) => setTimeout(resolve, 3000))");
    await press();
    await card(/[1-9]\d* of them later, 0 missing/);
    await look("fleet");
  } finally {
    program.kill("SIGTERM");
    equal((await within(exit, "end of fleet.py"))[0], 0);
  }
});

test("services.py: a page logs in, orders for itself, and may do nothing else", async () => {
  const script = fileURLToPath(new URL("../../docs/examples/services.py", import.meta.url));
  const program = spawn("python3", [script, "--port", "0", "--broker", process.env.PIPIT_SERVER],
                        { stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(program, "close");
  try {
    const [line] = await within(once(createInterface({ input: program.stdout }), "line"), "start of services.py");
    await open(line.split(" ")[0]);
    await chromium.evaluate(`document.querySelector("[name=password]").value = "tea"; 0`);
    const submitLogin = `document.getElementById("login").requestSubmit()`;
    await chromium.evaluate(submitLogin);
    await chromium.shown("status", "Wrong name or password.");
    await chromium.evaluate(`document.querySelector("[name=password]").value = "coffee"; 0`);
    await chromium.evaluate(submitLogin);
    await chromium.shown("menu", "Flat white");
    await chromium.evaluate(`document.querySelector("#menu button").click()`);
    await chromium.shown("orders", "Your flat white is ready.");

    const attempts = await chromium.evaluate(`document.querySelectorAll("#tries button").length`);
    for (let i = 0; i < attempts; ++i)
      await chromium.evaluate(`document.querySelectorAll("#tries button")[${i}].click()`);
    await texts("#tries .refused output", [
      'Permissions Violation for Publish to "order.ben"',
      'Permissions Violation for Subscription to "notify.ben"',
      'Permissions Violation for Subscription to ">"',
      'Permissions Violation for Subscription to "order.*"',
      'Permissions Violation for Publish to "notify.ben"',
    ]);
    await look("services");
    // Without a token, or with one that somebody has changed, there is no way in.
    for (const token of [undefined, "eyJhbGciOiJub25lIn0.e30."])
      match(await chromium.evaluate(`new Promise((resolve) => {
        const stranger = new Nats(nats.url, { token: ${JSON.stringify(token)} });
        stranger.onconnect = () => resolve("let in");
        stranger.ondisconnect = (reason) => { stranger.close(); resolve(reason); };
      })`), /Authorization Violation/);
  } finally {
    program.kill("SIGTERM");
    equal((await within(exit, "end of services.py"))[0], 0);
  }
});
