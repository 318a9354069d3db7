// Buckets that a C++ program keeps with pipit/key_value.h are those of @nats-io/kv, and the other way round.
// So are the stores of pipit/object_store.h and those of @nats-io/obj.
//
//   EMBEDDED_BUCKETS=build/debug/tests/interop/embedded_buckets node --test-reporter=tap embedded_buckets.test.mjs
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, headers } from "@nats-io/transport-node";
import { deepEqual, equal } from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { within } from "./deadline.mjs";

const folder = mkdtempSync(join(tmpdir(), "pipit-embedded-"));
const program = spawn(process.env.EMBEDDED_BUCKETS, [folder], { stdio: ["pipe", "pipe", "inherit"] });
const exit = once(program, "close");
const [servers] = await within(once(createInterface({ input: program.stdout }), "line"), "start of the program");
const connection = await connect({ servers });
after(async () => {
  await connection.close();
  program.stdin.end();
  equal((await within(exit, "end of the program"))[0], 0);
  rmSync(folder, { recursive: true });
});

async function texts(iterator) {
  const found = [];
  for await (const entry of iterator) found.push(typeof entry === "string" ? entry : entry.string());
  return found;
}

test("Node reads, watches and writes the program's bucket", () => within((async () => {
  const lamps = await new Kvm(connection).open("lamps");
  equal((await lamps.get("hall")).string(), "on");
  deepEqual(await texts(await lamps.keys()), ["hall"]);
  deepEqual(await texts(await lamps.history({ key: "hall" })), ["off", "on"]);
  const seen = [];
  const watcher = await lamps.watch();
  await lamps.put("node.one", "bright");
  for await (const entry of watcher) {
    seen.push(`${entry.key}=${entry.string()}`);
    if (entry.key === "echo") break;
  }
  deepEqual(seen, ["hall=on", "node.one=bright", "echo=bright"]);
})(), "a bucket of the program"));

test("the program reads a bucket that Node made, and both are made alike", () => within((async () => {
  const kvm = new Kvm(connection);
  const theirs = await kvm.create("theirs", { history: 3 });
  await theirs.put("greeting", "hello");
  const lamps = await kvm.open("lamps");
  const watcher = await lamps.watch({ key: "echo", include: "updates" });
  await lamps.put("open", "theirs");
  for await (const entry of watcher) {
    equal(entry.string(), "hello");
    break;
  }
  const { streams } = await jetstreamManager(connection);
  const configOf = async (bucket) => {
    const { config } = await streams.info(`KV_${bucket}`);
    // The clients for Go, C and others deny deletions; the one for JavaScript says nothing of it.
    return { ...config, name: "", subjects: [], deny_delete: true };
  };
  deepEqual(await configOf("lamps"), await configOf("theirs"));
})(), "a bucket of Node"));

test("the program and Node read each other's objects, with their digests", () => within((async () => {
  const objm = new Objm(connection);
  const [inbox, copies, theirs] = [await objm.open("inbox"), await objm.open("copies"), await objm.create("theirs")];
  const changes = (await copies.watch())[Symbol.asyncIterator]();
  const copied = async (change) => {
    await change;
    return (await changes.next()).value;
  };
  const attributes = { description: "a <test>", metadata: { kind: "noise" }, headers: headers() };
  attributes.headers.append("Content-Type", "image/png");
  for (const [name, size] of [["a/b c.png", 300_000], ["empty", 0], ["a/b c.png", 131_072], ["???>", 1]]) {
    const data = randomBytes(size);
    const copy = await copied(inbox.putBlob({ name, ...attributes }, data));
    deepEqual([copy.name, copy.size, copy.digest], [name, size, (await inbox.info(name)).digest]);
    equal(Buffer.compare(await copies.getBlob(name), data), 0);
    const info = await copies.info(name);
    deepEqual([info.description, info.metadata, info.headers.get("Content-Type")],
      [attributes.description, attributes.metadata, "image/png"]);
  }
  const target = await theirs.putBlob({ name: "target" }, Buffer.from("linked"));
  await copied(inbox.link("link", target));
  equal(Buffer.from(await copies.getBlob("link")).toString(), "linked");
  equal((await copied(inbox.delete("empty"))).deleted, true);
  deepEqual((await copies.list()).map((info) => info.name), ["a/b c.png", "???>", "link"]);

  const { streams } = await jetstreamManager(connection);
  const configOf = async (store) => ({ ...(await streams.info(`OBJ_${store}`)).config, name: "", subjects: [] });
  deepEqual(await configOf("copies"), await configOf("theirs"));
})(), "objects"));
