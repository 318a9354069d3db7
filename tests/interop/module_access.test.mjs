// Permissions change while a page is open: renew(), and the option `askForSubjects`. The pages run in Node.
//
//   node --test-reporter=tap module_access.test.mjs
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { Doors, kPrivateRooms } from "./module_doors.mjs";
import { tokenFor } from "./module_site.mjs";
import { importPackage, interrupt, MemoryStorage, World } from "./module_world.mjs";

const { Latest, Pipit, PipitProvider, Y } = await importPackage();
const numbers = (count, first = 0) => Array.from({ length: count }, (_, index) => String(first + index));

async function start(t, rooms, options = { askForSubjects: true }) {
  const world = await World.start(t, kPrivateRooms), doors = new Doors(rooms), line = await world.lineTo();
  const visit = async (claims, more) => {
    const page = await world.page(Pipit, claims, { login: doors.login, servers: line.url, ...options, ...more });
    await page.connected();
    return page;
  };
  return { world, doors, line, visit, ann: await visit({}) };
}

// `opened` resolves when the feed is loaded or refused.
function open(page, name) {
  const room = { texts: [], refusals: [] };
  room.opened = new Promise((resolve) => {
    room.stop = page.follow(`chat.${name}`, {
      onMessage: ({ text }) => room.texts.push(text), onLoaded: resolve, onRefusal: (error) => resolve(room.refusals.push(error?.message)),
    }).stop;
  }).then(() => room);
  return room;
}

// Lets the page and the server finish all that they have begun, including a renewal that should not happen.
async function settle(page) {
  for (let round = 0; round < 20; ++round) await page.nats.flush();
}

test("renew() starts what was refused, and a withdrawn permission ends on the same connection", async (t) => {
  const { world, doors, line, ann } = await start(t, [], {});
  await world.ask("chat.a", "old");
  const room = open(ann, "a"), latest = new Latest(ann, "chat.a"), heard = [], seen = {};
  latest.watch(() => { seen.latest = latest.error; });
  ann.presence("chat.a", (people, partial, error) => Object.assign(seen, { people, presence: error }));
  ann.count("chat.a", (number, partial, error) => Object.assign(seen, { number, count: error }));
  ann.subscribe("chat.a", ({ text }) => heard.push(text));
  await eventually(() => ann.errors.length === 5);
  for (const error of [...ann.errors, seen.latest.message, seen.presence.message, seen.count.message]) match(error, /Permissions Violation.*Call renew\(\)/);
  await rejects(ann.send("chat.a", "refused"), /Call renew\(\)/);
  await ann.renew();
  await settle(ann);
  deepEqual([ann.errors.length, seen.people, seen.number, doors.requests], [5, [], 0, [{ session: 1 }]]);

  doors.permitted.add("a");
  await ann.renew();
  await eventually(() => latest.isLoaded && seen.number === 1 && seen.people.length === 1 && room.refusals.length === 2);
  await ann.send("chat.a", "new");
  await eventually(() => room.texts.length === 2 && heard.length === 1);
  deepEqual([seen.latest, seen.presence, seen.count, room.refusals[1]], Array(4).fill(undefined));

  ann.nats.subscribe("chat.a", { callback: (error, message) => error || heard.push(message.string()) });
  doors.permitted.clear();
  await ann.renew();
  await world.ask("chat.a", "secret");
  await eventually(() => ann.errors.length === 10);
  await rejects(ann.request("chat.a"), { code: 403 });
  await rejects(ann.nats.request("$PIPIT.BEFORE.9.9.chat.a"), /Permissions Violation/);
  deepEqual([room.texts, heard, seen.people, latest.values.get("chat.a").text], [["old", "new"], ["new"], [], "new"]);
  doors.permitted.add("a");
  await ann.renew();
  await eventually(() => room.texts.length === 3);
  deepEqual([room.texts, ann.errors.length, line.connections], [["old", "new", "secret"], 10, 1]);
});

test("a feed finishes loading if a renewal grants its room while the refusal is in transit", async (t) => {
  const { doors, line, ann } = await start(t, [], {}), latest = new Latest(ann, "chat.a");
  const subscribed = interrupt(ann, (command) => /^SUB .*AFTER/.test(command), () => line.holdAnswers());
  t.after(latest.watch(() => {}));
  await subscribed;
  doors.permitted.add("a");
  const renewed = ann.renew();
  await eventually(() => ann.state.user.claims.rooms.length > 0);
  line.releaseAnswers();
  await renewed;
  await eventually(() => latest.isLoaded);
  deepEqual([latest.error, ann.errors], [undefined, []]);
});

test("renew() resolves for an unchanged token, and rejects if the service fails or refuses", async (t) => {
  const token = tokenFor({ sub: "ann" });
  let answer = () => ({ token });
  const { ann } = await start(t, [], { login: async () => answer() });
  await Promise.all([ann.renew(), ann.renew()]);
  answer = () => { throw new Error("It is down."); };
  await rejects(ann.renew(), /cannot be renewed: It is down/);
  answer = () => ({ token });
  await ann.renew();
  answer = () => null;
  await rejects(ann.renew(), { code: 401 });
  equal(ann.state.name, "signed out");
});

test("refusals share a renewal, a final one is reported once, and other rooms are not disturbed", async (t) => {
  const { world, doors, line, ann } = await start(t, ["lobby", "sent", "asked", ...numbers(30)]), heard = [];
  ann.subscribe("chat.lobby", ({ text }) => heard.push(text));
  const lobby = await open(ann, "lobby").opened;
  deepEqual(doors.requests, [{ session: 1, subjects: ["chat.lobby"] }]);
  const asked = new Promise((resolve) => { world.backend.subscribe("service", { callback: (_, message) => resolve(message) }); });
  await world.backend.flush();
  const reply = ann.request("service", "", { timeoutMs: kTimeLimitMs }), said = [];
  let isTalking = true;
  const talk = (async () => { while (isTalking) await world.ask("chat.lobby", String(said.push(String(said.length + 1)))); })();

  ann.presence("chat.0", () => {});
  const forbidden = open(ann, "vault"), sent = ann.send("chat.sent", "kept"), unsent = rejects(ann.send("chat.vault", "no"), /Permissions Violation/);
  await Promise.all([sent, unsent, ann.request("chat.asked"), forbidden.opened, ...numbers(30).map((name) => open(ann, name).opened)]);
  await settle(ann);
  equal(doors.requests.length, 2);
  deepEqual(doors.requests[1].subjects.sort(), ["lobby", "sent", "asked", "vault", ...numbers(30)].map((name) => `chat.${name}`).sort());
  for (let round = 0; round < 5; ++round) await ann.renew();
  await settle(ann);
  deepEqual([doors.requests.length, forbidden.refusals.length, ann.errors.length], [7, 1, 1]);

  // An earlier renewal has named the room, but the invitation is newer.
  doors.permitted.add("vault");
  deepEqual((await open(ann, "vault").opened).refusals, []);
  await eventually(() => forbidden.refusals.length === 2);
  isTalking = false;
  await talk;
  (await asked).respond("late");
  await eventually(() => lobby.texts.length === said.length);
  deepEqual([(await reply).text, lobby.texts, heard, line.connections], ["late", said, said, 1]);
});

test("the list forgets the least recently used closed subjects, and an excess is reported", async (t) => {
  const { doors, ann } = await start(t, [...numbers(210), "unsent", "last"]);
  ann.send("doc.unsent.nowhere", "no stream takes it").catch(() => {});
  await eventually(() => ann.waiting[0].error);
  const rooms = await Promise.all(numbers(205).map((name) => open(ann, name).opened));
  await settle(ann);
  equal(ann.errors.length, 6);
  for (const error of ann.errors) match(error, /more than 200 open subjects/);
  for (const room of rooms.filter(({ refusals }) => refusals.length > 0)) room.stop();
  for (const index of [7, 3, 5]) rooms[index].stop();
  await ann.send("chat.7", "used again");
  await open(ann, "last").opened;
  const { subjects } = doors.requests.at(-1);
  deepEqual(["chat.3", "chat.5", "chat.7", "chat.0", "chat.last", "doc.unsent.nowhere"].filter((each) => !subjects.includes(each)), ["chat.3"]);
  ok(doors.requests.every((request) => request.subjects.length <= 200));
});

test("while the login service answers 429, refusals wait for the next attempt, and `send` keeps its message", async (t) => {
  const { doors, visit } = await start(t, numbers(9)), statuses = [200, 429];
  let requests = 0;
  const service = createServer(async (request, response) => {
    const proof = await json(request), status = statuses[requests++] ?? 200;
    response.writeHead(status).end(status === 200 ? JSON.stringify(await doors.login(proof)) : "");
  }).listen(0, "127.0.0.1");
  t.after(() => service.close().closeAllConnections());
  await once(service, "listening");
  const page = await visit({}, { login: `http://127.0.0.1:${service.address().port}/` }), sent = [page.send("chat.0", "kept")];
  await eventually(() => page.errors.length > 0);
  const fetches = t.mock.method(globalThis, "fetch");
  for (const name of numbers(8, 1)) sent.push(page.send(`chat.${name}`, "kept"));
  await Promise.all(sent);
  deepEqual([doors.requests[0].subjects.length, fetches.mock.callCount(), page.errors], [9, 1, ["The login cannot be renewed: The login service answered with 429."]]);
});

test("duplicated tabs keep their rooms, even if together they have too many for one token", async (t) => {
  const { world, doors, visit } = await start(t, numbers(300)), storage = new MemoryStorage();
  const first = await visit({}, { storage }), second = await visit(null, { storage: new MemoryStorage(storage) }), heard = [];
  for (const name of numbers(150)) first.subscribe(`chat.${name}`, ({ text }) => heard.push(text));
  await first.send("chat.149", "first");
  for (const name of numbers(150, 150)) second.subscribe(`chat.${name}`, ({ text }) => heard.push(text));
  await second.send("chat.299", "second");
  await first.renew();
  await Promise.all(numbers(300).map((name) => world.ask(`chat.${name}`, name)));
  await eventually(() => numbers(300).every((name) => heard.includes(name)));
  await eventually(async () => {
    const { length } = doors.requests;
    await new Promise((resolve) => { setTimeout(resolve, 1200); });  // a duplicated tab waits for its twin before it renews
    return doors.requests.length === length;
  });
  deepEqual([first.errors, second.errors, first.state.name, second.state.name], [[], [], "online", "online"]);
});

test("a document opens on request, keeps its edits while it is withdrawn, and continues when it is granted again", async (t) => {
  const { doors, visit, ann } = await start(t, ["plan"]), errors = [];
  const edit = (page) => {
    const provider = new PipitProvider(page, "doc.plan", new Y.Doc());
    t.after(() => provider.destroy());
    provider.on("connection-error", ({ message }) => errors.push(message));
    return provider;
  };
  const own = edit(ann);
  own.awareness.setLocalStateField("name", "first");
  own.doc.getText().insert(0, "a");
  await eventually(() => own.synced && own.saved);
  const other = edit(await visit({}));
  await eventually(() => other.synced && other.awareness.getStates().has(own.doc.clientID));
  deepEqual([String(other.doc.getText()), errors], ["a", []]);
  doors.permitted.clear();
  await ann.renew();
  own.doc.getText().insert(1, "b");
  await eventually(() => !own.synced && /cannot be saved/.test(errors));
  doors.permitted.add("plan");
  await ann.renew();
  await eventually(() => own.synced && own.saved && String(other.doc.getText()) === "ab");
});

for (const [kind, enter] of Object.entries({
  subscribe: (page, works) => page.subscribe("chat.a", works),
  count: (page, works) => page.count("chat.a", (count, isPartial) => isPartial || works()),
  follow: (page, works) => page.follow("chat.a", { onMessage() {}, onLoaded: works }),
})) {
  test(`a refusal that arrives after a renewal does not end a later ${kind}`, async (t) => {
    const { world, doors, line, ann } = await start(t, [], {});
    await settle(ann);
    line.holdAnswers();
    const early = enter(ann, () => {});
    await eventually(() => line.heldText.includes("Permissions Violation"));
    early.stop();
    doors.permitted.add("a");
    const renewed = ann.renew();
    await eventually(() => ann.state.user.claims.rooms.includes("a"));
    let works = false;
    enter(ann, () => { works = true; });
    line.releaseAnswers();
    await renewed;
    await settle(ann);
    deepEqual(ann.errors, []);
    await world.ask("chat.a", "welcome");
    await eventually(() => works);
  });
}

test("a subscription that begins during a renewal gets what the page publishes next", async (t) => {
  const { doors, line, ann } = await start(t, [], {}), heard = [];
  await settle(ann);
  line.holdAnswers();
  doors.permitted.add("a");
  const renewed = ann.renew();
  await eventually(() => ann.state.user.claims.rooms.includes("a"));
  ann.subscribe("chat.a", ({ text }) => heard.push(text));
  ann.nats.publish("chat.a", "first");
  line.releaseAnswers();
  await renewed;
  await settle(ann);
  deepEqual(heard, ["first"]);
});

test("if a limit refuses the second subscription of a subject, the first one continues", async (t) => {
  const { world, ann } = await start(t, ["a"], {}), heard = [];
  await ann.renew();
  const { protocol } = ann.nats, { sendCommand } = protocol;
  ann.subscribe("chat.a", () => heard.push("first"));
  protocol.sendCommand = () => {};  // the server accepts the first, and refuses the second
  ann.subscribe("chat.a", () => heard.push("second"));
  protocol.sendCommand = sendCommand;
  protocol.processError(new TextEncoder().encode(`'Permissions Violation for Subscription to "chat.a": too many'`));
  await settle(ann);
  await world.ask("chat.a", "one");
  await eventually(() => heard.includes("first"));
  await eventually(async () => await world.ask("chat.a", "more") && heard.includes("second"));
  equal(ann.errors.length, 1);
});
