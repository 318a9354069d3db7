// The browser SDK after network changes, in duplicated tabs, and with wrong addresses. The pages run in Node.
//
//   node --test-reporter=tap module_reconnect.test.mjs
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect, createServer as createTcpServer } from "node:net";
import { describe, test } from "node:test";
import { runInNewContext } from "node:vm";
import { WebSocket as PackageWebSocket } from "ws";
import { AddressCheck } from "../../server/package/page/core/address_check.js";
import { Liveness } from "../../server/package/page/core/liveness.js";
import { eventually, within } from "./deadline.mjs";
import { kAuthorization, kRooms } from "./module_site.mjs";
import { expireToken, importPackage, MemoryStorage, RotatingLogins, World } from "./module_world.mjs";

const { Pipit } = await importPackage();
const start = (t) => World.start(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms, authorization: kAuthorization });

// The synchronous part of `create` runs while `globals` exist.
function withGlobals(globals, create) {
  for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value, configurable: true });
  try {
    return create();
  } finally {
    for (const name of Object.keys(globals)) delete globalThis[name];
  }
}

// Each scene drives a socket on a simulated clock. The number is how long it may stay silent after the network change.
for (const [name, expectedMs, scene] of [
  ["idle", 4500, () => {}],
  ["after a minute of typing", 4500, ({ liveness, pass }) => { for (let key = 0; key < 150; ++key) { liveness.sent(100); liveness.received(); pass(400); } }],
  ["dead before an upload began", 4500, ({ upload }) => upload(5)],
  ["uploading at 100 KB/s", 4500, async ({ upload, pong }) => { upload(5); await pong(0); await pong(600); }],
  ["uploading at 10 KB/s", 12_000, async ({ upload, pong }) => { upload(5); await pong(0); await pong(6000); }],
  ["uploading at an unknown speed", 30_000, async ({ upload, pong }) => { upload(5); await pong(0); }],
]) {
  test(`after a network change, a silent socket gets ${expectedMs} ms: ${name}`, async (t) => {
    let now = 0, closedAt;
    t.mock.timers.enable({ apis: ["setTimeout"] });
    t.mock.method(performance, "now", () => now);
    const pongs = [], liveness = new Liveness({ isOnline: () => true, ping: () => new Promise((resolve) => { pongs.push(resolve); }), close: () => { closedAt = now; } });
    const pass = (ms) => { for (const end = now + ms; now < end; t.mock.timers.tick(100)) now += 100; };
    await scene({
      liveness, pass,
      upload(parts) { while (parts-- > 0) { liveness.willSend(60_000); liveness.sent(60_000); } },
      async pong(afterMs) { pass(afterMs); liveness.received(); await pongs.shift()(); },
    });
    const changedAt = now;
    liveness.networkChanged();
    pass(60_000);
    equal(closedAt - changedAt, expectedMs);
  });
}

test("each reconnect after a silence doubles the allowed silence, until a probe is answered quickly", async (t) => {
  let now = 0, answer;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  const link = { extraSilenceMs: 0 }, pass = () => { now += 1000; t.mock.timers.tick(1000); };
  async function silence(pongAfterS) {
    let closedAt;
    const liveness = new Liveness({ isOnline: () => true, ping: () => new Promise((resolve) => { answer = resolve; }), close: () => { closedAt = now; } }, link);
    if (pongAfterS) {
      liveness.probe();
      while (pongAfterS-- > 0) pass();
      await answer();
    }
    const began = now;
    liveness.received();
    while (!closedAt) pass();
    return (closedAt - began) / 1000;
  }
  deepEqual([await silence(), await silence(), await silence(20), await silence(), await silence(), await silence(1)], [25, 50, 100, 200, 200, 25]);
});

test("in Firefox, a proxy's 502 holds WebSockets back, except for rare attempts, or if probes are forbidden", async (t) => {
  let now = 0, status = 502;
  t.mock.method(Date, "now", () => now);
  t.mock.method(globalThis, "fetch", async () => ({ status }));
  const address = new AddressCheck("ws://127.0.0.1/nats", 5000), window = new EventTarget(), attempts = [];
  const admits = () => withGlobals({ navigator: { userAgent: "Firefox/140.0" }, addEventListener: window.addEventListener.bind(window) }, () => address.admits(false));
  for (; now < 200_000; now += 5000) {
    if (!await admits()) continue;
    attempts.push(now / 1000);
    const socket = new EventTarget();
    address.observe(socket);
    socket.dispatchEvent(new Event("error"));
  }
  deepEqual(attempts, [0, 15, 90, 180]);
  status = 400;  // Pipit's own answer to a probe
  ok(await admits());
  status = 502;
  window.dispatchEvent(Object.assign(new Event("securitypolicyviolation"), { disposition: "enforce", blockedURI: "http://127.0.0.1/nats" }));
  ok(await admits());
});

describe("reconnecting", { concurrency: true }, () => {
  async function visit(t, prepare = () => {}) {
    const world = await start(t), line = await world.lineTo(), window = new EventTarget();
    prepare(line);
    const ann = await withGlobals({ addEventListener: window.addEventListener.bind(window) },
                                  () => world.page(Pipit, { sub: "ann" }, { servers: line.url, nats: { timeout: 600_000 } }));
    return { ann, line, changeNetwork() { for (const type of ["offline", "online"]) window.dispatchEvent(new Event(type)); } };
  }

  test("a network change replaces a dead connection", async (t) => {
    const { ann, line, changeNetwork } = await visit(t);
    await ann.connected();
    line.strand();
    const sent = ann.send("chat.lobby", "x".repeat(900_000));
    changeNetwork();
    deepEqual([await within(sent, "the acknowledgement"), line.connections, ann.errors], [1, 2, []]);
  });

  test("a network change ends a connection attempt that hangs", async (t) => {
    const { ann, line, changeNetwork } = await visit(t, (each) => each.freeze());
    await eventually(() => line.connections === 1);
    line.strand();
    line.thaw();
    changeNetwork();
    await within(ann.connected(), "the connection");
  });

  test("a network change does not restart a slow upload that still works", async (t) => {
    const { ann, line, changeNetwork } = await visit(t, (each) => { each.bytesPerSecond = 10_000; });
    await ann.connected();
    const sent = [1, 2].map(() => ann.send("chat.lobby", "x".repeat(70_000), { ordered: false }));
    for (const each of sent) {
      changeNetwork();
      await within(each, "the acknowledgement");
    }
    equal(line.connections, 1);
  });

  test("the pauses between attempts grow during an outage", async (t) => {
    const { ann, line } = await visit(t);
    await ann.connected();
    const pauses = [], { options } = ann.nats.protocol, { reconnectDelayHandler } = options;
    options.reconnectDelayHandler = () => pauses[pauses.push(reconnectDelayHandler()) - 1];
    line.cut();
    await eventually(() => pauses.some((ms) => ms > 2000));
    line.heal();
    await eventually(() => ann.state.name === "online");
    deepEqual([ann.states, ann.errors], [["signed out", "connecting", "online", "offline", "online"], []]);
  });

  test("a page moves back and forth between servers that differ only in their path", async (t) => {
    const world = await start(t), lines = { "/a": await world.lineTo(), "/b": await world.lineTo() };
    const proxy = world.own(createTcpServer((near) => near.on("error", () => {}).once("data", (head) => {
      const far = connect(new URL(lines[String(head).split(" ")[1]].url).port, "127.0.0.1");
      far.on("error", () => {}).on("close", () => near.destroy()).write(head);
      near.on("close", () => far.destroy()).pipe(far).pipe(near);
    })).listen(0, "127.0.0.1"));
    await once(proxy, "listening");
    const servers = Object.keys(lines).map((path) => `ws://127.0.0.1:${proxy.address().port}${path}`);
    const ann = await world.page(Pipit, { sub: "ann" }, { servers, nats: { noRandomize: true, timeout: 5000 } });
    await ann.connected();
    for (const [from, to] of [["/a", "/b"], ["/b", "/a"], ["/a", "/b"]]) {
      const { connections } = lines[to];
      lines[to].heal();
      lines[from].cut();
      await eventually(() => lines[to].connections > connections && ann.state.name === "online");
    }
  });

  test("a duplicated tab that has missed renewals gets the newest login, and a separate login stays apart", async (t) => {
    const world = await start(t), logins = new RotatingLogins(), storage = new MemoryStorage(), idOf = ({ state }) => state.user.claims.jti;
    const open = (claims, loginStorage) => world.page(Pipit, claims, { login: logins.login, loginStorage });
    async function renew(tab) {
      const old = idOf(tab);
      await tab.connected();
      expireToken(tab);
      await eventually(() => idOf(tab) !== old);
    }
    const original = await open({ sub: "ann" }, storage), copy = new MemoryStorage(storage);
    const separate = await open({ sub: "ann" }, new MemoryStorage()), separateId = idOf(separate);
    await renew(original);
    await renew(original);
    const twin = await open(null, copy);
    await eventually(() => idOf(twin) === idOf(original));
    await renew(twin);
    await eventually(() => idOf(twin) === idOf(original));
    deepEqual([logins.reused, idOf(separate), copy.get("pipit login")], [0, separateId, storage.get("pipit login")]);
  });

  for (const [status, servers, path] of [[404, undefined, "/"], [200, "./", "/app/"], [502, "/nats", "/nats"]]) {
    test(`an address that answers ${status} is named in the state, and reported unless it is an outage`, async (t) => {
      const attempts = [], errors = [], site = createServer(({ method, url }, response) => {
        if (method === "GET") attempts.push(url);
        response.writeHead(status, { Connection: "close" }).end();
      }).listen(0, "127.0.0.1");
      await once(site, "listening");
      const location = new URL(`http://127.0.0.1:${site.address().port}/app/index.html`);
      const pipit = withGlobals({ location }, () => new Pipit({ servers, onError: ({ message }) => errors.push(message) }));
      t.after(() => { pipit.close(); site.close(); });
      await eventually(() => attempts.length > 5 && (status === 502 || errors.length > 0));
      ok(attempts.every((url) => url === path));
      deepEqual([pipit.state.name, pipit.state.error, errors.length], ["offline", `Cannot connect to ws://${location.host}${path}`, Number(status !== 502)]);
      for (const error of errors) match(error, /Check the option `servers`/);
    });
  }
});

test("the small examples connect to the folder that served them", () => {
  const script = readFileSync(new URL("../../docs/examples/nats.js", import.meta.url), "utf8");
  for (const [page, address] of [["https://example.org/hello.html", "wss://example.org"], ["http://example.org:81/app/hello.html", "ws://example.org:81/app/"],
                                 ["file:///hello.html", "ws://127.0.0.1:8080"], ["https://example.org/?server=wss://example.org/nats", "wss://example.org/nats"]])
    equal(runInNewContext(`${script}; Nats.address()`, { location: new URL(page), URLSearchParams, TextDecoder, TextEncoder }), address);
});

// Alone, because it replaces the WebSocket class of the process.
test("with the package ws, a page reconnects if a close frame arrives together with the end of its login", async (t) => {
  const world = await start(t), { WebSocket: original } = globalThis, closeFrames = [];
  globalThis.WebSocket = PackageWebSocket;
  t.after(() => { globalThis.WebSocket = original; });
  const proxy = world.own(createTcpServer((near) => {
    const far = connect(new URL(world.hub.websocketUrl).port, "127.0.0.1");
    near.on("error", () => {}).pipe(far).on("error", () => {}).on("close", () => near.end()).on("data", (bytes) => {
      if (closeFrames.length === 0 || !bytes.includes("PONG")) return near.write(bytes);
      near.end(Buffer.concat([bytes, closeFrames.pop()]));
      return far.destroy();
    });
  }).listen(0, "127.0.0.1"));
  await once(proxy, "listening");
  for (const frame of [Buffer.of(0x88, 2, 3, 0xe9), Buffer.of(0x88, 0)]) {  // with a status code, and without
    closeFrames.push(frame, frame);  // for the first connection, and for a reconnect
    const ann = await world.page(Pipit, { sub: "ann" }, { servers: `ws://127.0.0.1:${proxy.address().port}` });
    await within(ann.send("chat.lobby", "text"), "the acknowledgement");
    deepEqual([closeFrames, ann.state.name, ann.errors], [[], "online", []]);
    ann.close();
  }
});
