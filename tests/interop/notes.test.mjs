// The example on Asio, docs/examples/notes.cc, as the official client sees it over a WebSocket.
//
//   NOTES=build/debug/docs/examples/notes node --test-reporter=tap notes.test.mjs
import { Kvm } from "@nats-io/kv";
import { wsconnect } from "@nats-io/nats-core";
import { Objm } from "@nats-io/obj";
import { ServiceError, Svcm } from "@nats-io/services";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { WebSocket } from "ws";
import { kTimeLimitMs, within } from "./deadline.mjs";

globalThis.WebSocket = WebSocket;
const pages = fileURLToPath(new URL("../../docs/examples", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "pipit-notes-"));
const [store, file] = [join(folder, "store"), join(folder, "file")];
const content = randomBytes(300_000);  // three chunks
writeFileSync(file, content);

const program = spawn(process.env.NOTES, ["0", pages, store, file], { stdio: ["ignore", "pipe", "inherit"] });
const exit = once(program, "close");
process.on("exit", () => program.kill("SIGKILL"));
const [url] = await within(once(createInterface({ input: program.stdout }), "line"), "start of notes");
const connection = await wsconnect({ servers: `ws://${new URL(url).host}`, reconnect: false });
after(async () => {
  await connection.close();
  program.kill("SIGKILL");
  await exit;
  rmSync(folder, { recursive: true });
});

const save = (title, text) => connection.request(`notes.save.${title}`, text, { timeout: kTimeLimitMs });
const services = new Svcm(connection).client({ strategy: "count", maxMessages: 1, maxWait: kTimeLimitMs });
async function discover(verb, ...nameAndId) {
  for await (const answer of await services[verb](...nameAndId)) return answer;
}

test("the port of the WebSocket serves the pages", async () => {
  const answer = await within(fetch(url), "the page");
  equal(await answer.text(), readFileSync(join(pages, "hello.html"), "utf8"));
});

test("the client finds the service by each form of PING, INFO and STATS", async () => {
  const { id } = await discover("ping");
  for (const verb of ["ping", "info", "stats"]) {
    for (const form of [[], ["notes"], ["notes", id]]) {
      const answer = await discover(verb, ...form);
      deepEqual([answer.type, answer.name, answer.version, answer.id],
                [`io.nats.micro.v1.${verb}_response`, "notes", "1.0.0", id]);
    }
  }
  deepEqual((await discover("info")).endpoints,
            [{ name: "save", subject: "notes.save.*", queue_group: "q", metadata: {} }]);
});

test("a note is kept in the bucket, a wrong title is an error, and both are counted", async () => {
  equal((await save("milk", "two litres")).string(), "1");
  const bucket = await new Kvm(connection).open("notes");
  equal((await bucket.get("milk")).string(), "two litres");
  const error = ServiceError.toServiceError(await save("what?", ""));
  equal(error.code, 400);
  const { started, endpoints: [stats] } = await discover("stats");
  ok(Date.parse(started) > 0);
  deepEqual([stats.num_requests, stats.num_errors, stats.last_error], [2, 1, `400:${error.message}`]);
  equal(stats.average_processing_time, Math.floor(stats.processing_time / 2));
});

test("the client reads the stored file", async () => {
  const files = await new Objm(connection).open("files");
  ok(content.equals(await within(files.getBlob("welcome"), "the file")));
});

test("SIGINT ends the program after it has answered the requests that have arrived", async () => {
  const answers = Array.from({ length: 20 }, (_, i) => save(`n${i}`, "text"));
  await connection.flush();
  program.kill("SIGINT");
  equal(new Set((await Promise.all(answers)).map((answer) => answer.string())).size, 20);
  equal((await within(exit, "end of notes"))[0], 0);
});

test("a file that is missing ends the program with an error", () => {
  const { status, stderr } =
    spawnSync(process.env.NOTES, ["0", pages, store, join(folder, "missing")], { timeout: kTimeLimitMs });
  match(String(stderr), /^ObjectStore::put_file: .*\n$/);
  equal(status, 1);
});
