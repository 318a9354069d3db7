// Job queues with the official clients, unmodified. The programs and commands of docs/JOBS.md run as they stand there.
// The command `nats` takes part if it is installed, and the Go client if PIPIT_TEST_GO is set, because Go has to fetch it.
//
//   PIPIT_SERVER=path node --test-reporter=tap jobs.test.mjs
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Broker } from "./broker.mjs";
import { kTimeLimitMs, within } from "./deadline.mjs";

const run = promisify(execFile);
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const block = (language) => new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "ms").exec(readFileSync(here("../../docs/JOBS.md"), "utf8"))[1];
const folder = mkdtempSync(join(tmpdir(), "pipit-jobs-"));
const broker = await Broker.start({ reactors: 2, jetstream: true });
const env = { ...process.env, NATS_URL: broker.url };
const nats = await connect({ servers: broker.url });
const { streams, consumers } = await jetstreamManager(nats);
let worker;
after(async () => {
  worker?.kill();
  await nats.close();
  await broker.close();
  rmSync(folder, { recursive: true });
});

async function until(holds) {
  for (const end = Date.now() + kTimeLimitMs; !(await holds().catch(() => false)); await sleep(10)) ok(Date.now() < end, String(holds));
}
const count = async (stream) => (await streams.info(stream)).state.messages;

test("the worker in C++ is the one that job_queues_test.cc runs", () => {
  equal(block("cpp"), readFileSync(here("../../docs/examples/job_worker.h"), "utf8"));
});

test("the worker in JavaScript, and the commands for its dead letter", async () => {
  symlinkSync(here("node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "worker.mjs"), block("js"));
  writeFileSync(join(folder, "mail.mjs"), `let failures = 4;
    export async function send(text) { console.log(text); if (text === "ann 1" && failures-- > 0) throw new Error(); }`);
  worker = spawn(process.execPath, ["worker.mjs"], { cwd: folder, env, stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface(worker.stdout)[Symbol.asyncIterator]();
  const sent = async (number) => number === 0 ? [] : [(await within(lines.next(), "a job")).value, ...await sent(number - 1)];
  await until(() => consumers.info("JOBS", "mail"));
  const { metadata } = (await consumers.info("JOBS", "mail")).config;
  await consumers.update("JOBS", "mail", { metadata: { ...metadata, "pipit.nak_delays": "1ms,2ms" } });
  for (const text of ["ann 1", "ann 2"]) await jetstream(nats).publish("jobs.ann", text);
  deepEqual(await sent(5), ["ann 1", "ann 1", "ann 1", "ann 1", "ann 2"]);
  await until(async () => await count("JOBS") === 0);
  equal((await streams.getMessage("DEAD", { seq: 1 })).header.get("Pipit-Dead-Deliveries"), "4");
  if (spawnSync("nats", ["--version"]).status === 0) {
    const { stdout } = await run("sh", ["-ec", `exec </dev/null\n${block("sh")}`], { env: { ...env, HOME: folder, XDG_CONFIG_HOME: folder } });
    match(stdout, /Pipit-Dead-Reason: max_deliver.*"replayed":1/s);
  } else {
    const [, subject, body] = /^nats request '(.*)' '(.*)'$/m.exec(block("sh"));
    equal((await nats.request(subject, body, { timeout: kTimeLimitMs })).json().replayed, 1);
  }
  deepEqual(await sent(1), ["ann 1"]);
  await until(async () => await count("DEAD") === 0);
});

test("the Go client", { skip: !process.env.PIPIT_TEST_GO && "PIPIT_TEST_GO is not set" }, async () => {
  await run("go", ["run", "."], { cwd: here("go_jobs"), env });
});
