// The official JavaScript client works as a visitor with `reply` and `sender_header`, and with an OpenID token and its default inbox.
//
//   node --test-reporter=tap senders.test.mjs
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { createRequire } from "node:module";
import { after, before, test } from "node:test";
import { Broker } from "../interop/broker.mjs";

const require = createRequire(new URL("../interop/", import.meta.url));
const { wsconnect } = require("@nats-io/nats-core");
const { jetstream, jetstreamManager } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");
const { Objm } = require("@nats-io/obj");
globalThis.WebSocket = require("ws").WebSocket;

const kSecret = "a shared secret of thirty-two bytes or more";
// As in docs/SECURITY.md.
const authorization = `users: [
  { user: backend, password: pw }
  { user: ann, password: pw, sender_header: true, permissions {
      publish: ["$KV.settings.{{name()}}.>", "$JS.API.INFO", "$JS.API.STREAM.INFO.*", "$JS.API.STREAM.MSG.GET.OBJ_files"
                "$JS.API.DIRECT.GET.OBJ_files.>", "$JS.API.CONSUMER.CREATE.KV_settings.*.$KV.settings.{{name()}}.>"
                "$JS.API.CONSUMER.CREATE.OBJ_files.>", "$JS.API.CONSUMER.CREATE.CHAT.>", "$JS.API.CONSUMER.INFO.>"
                "$JS.API.CONSUMER.DELETE.>", "$JS.API.CONSUMER.MSG.NEXT.>", "$JS.ACK.>", "$JS.FC.>"]
      subscribe: "_INBOX.{{name()}}.>", reply: "_INBOX.{{name()}}.>" } } ]
  openid { issuer: login, audience: chat, secret: "${kSecret}"
    permissions { publish: ["whoami", "$KV.cart.>", "$JS.API.INFO", "$JS.API.STREAM.INFO.*", "$JS.API.CONSUMER.>"], subscribe: "_INBOX.>" } }`;

let broker, backend, ann;
before(async () => {
  broker = await Broker.start({ reactors: 2, jetstream: true, authorization });
  const connect = (user) => wsconnect({ servers: broker.websocketUrl, user, pass: "pw", inboxPrefix: `_INBOX.${user}` });
  [backend, ann] = await Promise.all([connect("backend"), connect("ann")]);
});
after(async () => {
  await Promise.all([backend?.close(), ann?.close()]);
  await broker?.close();
});

test("a visitor watches, lists and purges its keys", async () => {
  await (await new Kvm(backend).create("settings", { history: 5 })).put("ben.color", "blue");
  const settings = await new Kvm(ann).open("settings");
  const changes = (await settings.watch({ key: "ann.>" }))[Symbol.asyncIterator]();
  await settings.put("ann.color", "red");
  assert.equal((await changes.next()).value.string(), "red");
  // More often than max_consumers.
  for (let round = 0; round < 25; round++) {
    const keys = [];
    for await (const key of await settings.keys("ann.>")) keys.push(key);
    assert.deepEqual(keys, ["ann.color"]);
  }
  await settings.purge("ann.color");
  assert.equal((await changes.next()).value.operation, "PURGE");
});

test("a visitor reads an object that needs flow control", async () => {
  const data = new Uint8Array(6 << 20).fill(7);
  await (await new Objm(backend).create("files")).putBlob({ name: "large" }, data);
  const files = await new Objm(ann).open("files");
  assert.equal((await files.getBlob("large")).length, data.length);
});

test("a visitor reads by an ordered consumer, and acknowledges for its own", async () => {
  await (await jetstreamManager(backend)).streams.add({ name: "CHAT", subjects: ["chat.>"] });
  await jetstream(backend).publish("chat.lobby", "hello");
  const ordered = await jetstream(ann).consumers.get("CHAT", { filter_subjects: "chat.lobby" });
  assert.equal((await ordered.next()).string(), "hello");
  const manager = await jetstreamManager(ann);
  await manager.consumers.add("CHAT", { name: "own", ack_policy: "explicit" });
  assert.equal(await (await (await jetstream(ann).consumers.get("CHAT", "own")).next()).ackAck(), true);
  await assert.rejects(manager.consumers.add("CHAT", { name: "kept", durable_name: "kept", ack_policy: "explicit" }), /only ephemeral/);
});

test("a user with a token needs no further keys for requests and buckets", async (t) => {
  const signed = [{ alg: "HS256" }, { iss: "login", aud: "chat", sub: "eva", exp: 2 ** 32 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  const token = `${signed}.${createHmac("sha256", kSecret).update(signed).digest("base64url")}`;
  const eva = await wsconnect({ servers: broker.websocketUrl, token });
  t.after(() => eva.close());
  backend.subscribe("whoami", { callback: (_, message) => message.respond(message.headers.get("Pipit-User")) });
  await new Kvm(backend).create("cart");
  assert.equal((await eva.request("whoami", "", { timeout: 60_000 })).string(), "login#eva");
  const cart = await new Kvm(eva).open("cart");
  const changes = (await cart.watch())[Symbol.asyncIterator]();
  await cart.put("tea", "2");
  assert.equal((await changes.next()).value.string(), "2");
  const manager = await jetstreamManager(eva);
  await assert.rejects(manager.consumers.add("KV_cart", { deliver_subject: "doors.open", ack_policy: "none" }), /reply subjects/);
});
