// The programs of docs/BROWSERS.md run as they stand there: its configuration, its back end, and each page in a
// browser. The comment `// logs: TEXT` at the end of a page says what it logs.
//
//   node --test-reporter=tap manual.test.mjs    in a network of its own, as the programs name ports
import { build } from "esbuild";
import { deepEqual, equal, ok } from "node:assert/strict";
import { exec, spawn } from "node:child_process";
import { createSign, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, request as passOn } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { Chromium } from "./chromium.mjs";
import { kTimeLimitMs, within } from "./deadline.mjs";

const kIssuer = "http://127.0.0.1:8000";
const folder = mkdtempSync(join(tmpdir(), "pipit-manual-"));
symlinkSync(fileURLToPath(new URL("node_modules", import.meta.url)), join(folder, "node_modules"));
const text = readFileSync(new URL("../../docs/BROWSERS.md", import.meta.url), "utf8");
const files = {};
for (const [, code] of text.matchAll(/^```\w+\n(.*?)^```$/gms)) {
  const name = /^(?:#|\/\/) (\S+\.\w+)\n/.exec(code)?.[1];
  if (!name) continue;
  files[name] = code;
  writeFileSync(join(folder, name), code);
}

// The blocks of "Without a client" have no names.
const blocksOf = (language) => [...text.slice(text.indexOf("\n## Without a client"))
  .matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "gms"))].map(([, code]) => code);
const [plainPage, streamPage, tokenPage, ...otherPages] = blocksOf("html");
const [curlLines, createLine, ...otherLines] = blocksOf("sh");
deepEqual([...otherPages, ...otherLines], []);
const pages = { plainPage, streamPage, tokenPage };

const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const kLeeway = 30;   // seconds that the broker accepts a token beyond its end
let lifetime = 3600;  // seconds, of the next token, with this time
let tokensWaitFor;    // a promise, while the login service does not answer

function token() {
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const claims = { iss: kIssuer, aud: "chat", sub: "ann", exp: Math.floor(Date.now() / 1000) + lifetime - kLeeway };
  const signed = `${encode({ alg: "RS256", kid: "1" })}.${encode(claims)}`;
  return `${signed}.${createSign("sha256").update(signed).sign(privateKey, "base64url")}`;
}

const server = createServer(async (request, response) => {
  const [, name, kind] = /^\/(\w+)(\.\w+)?/.exec(request.url) ?? [];
  if (name === "keys") {
    response.end(JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256" }] }));
  } else if (["sub", "pub", "req", "token"].includes(name)) {
    const { url: path, method, headers } = request;
    const passed = passOn({ host: "127.0.0.1", port: 8080, path, method, headers, agent: false }, (answer) => {
      response.writeHead(answer.statusCode, answer.headers).flushHeaders();
      answer.on("error", () => response.destroy()).pipe(response);
    });
    request.pipe(passed).on("error", () => {
      if (response.headersSent) return response.destroy();
      response.writeHead(502).end();  // as nginx does
    });
    response.on("close", () => passed.destroy());
  } else if (name === "jwt") {
    await tokensWaitFor;
    response.end(JSON.stringify({ access_token: token(), expires_in: lifetime }));
  } else if (kind === ".js") {
    const bundle = await build({ entryPoints: [join(folder, `${name}.js`)], bundle: true, write: false, format: "esm",
                                 external: ["node:crypto"], logLevel: "error" });
    response.setHeader("Content-Type", "text/javascript").end(bundle.outputFiles[0].text);
  } else {
    response.setHeader("Content-Type", "text/html").end(`<!doctype html><script>
      globalThis.logged = [];
      globalThis.opened = 0;
      globalThis.WebSocket = class extends WebSocket { constructor(...given) { super(...given); ++opened; } };
      globalThis.listens = new Promise((resolve) => {
        globalThis.EventSource = class extends EventSource {
          constructor(url) {
            globalThis.latest = super(url);
            this.addEventListener(/stream=/.test(url) ? "start" : "open", () => resolve());
          }
        };
      });
      console.log = (...words) => { logged.push(words.join(" ")); globalThis.onlog?.(); };
      globalThis.addEventListener("error", (event) => console.log("error:", event.message));
      globalThis.addEventListener("unhandledrejection", (event) => console.log("error:", event.reason));
      </script>${pages[name] ?? `<script type="module" src="/${name}.js"></script>`}`);
  }
});
server.listen(8000, "127.0.0.1");
await once(server, "listening");

const environment = { ...process.env, BACKEND_PASSWORD: "secret" };
const running = [];

function start(command, ...words) {
  const child = spawn(command, words, { cwd: folder, env: environment, stdio: ["ignore", "inherit", "pipe"] });
  child.said = "";
  child.stderr.on("data", (chunk) => { child.said += chunk; });
  running.push(child);
  return child;
}

async function startBroker(file = "chat.conf") {
  const broker = start(process.env.PIPIT_SERVER, "-c", file);
  await within(new Promise((resolve, reject) => {
    broker.stderr.on("data", () => { if (/Server is ready/.test(broker.said)) resolve(); });
    broker.once("exit", () => reject(new Error(broker.said)));
  }), "start of the broker");
  return broker;
}

async function stopBroker() {
  const ended = once(broker, "exit");
  broker.kill("SIGTERM");
  await within(ended, "end of the broker");
}

let broker = await startBroker();
const backend = start(process.execPath, "backend.mjs");
const chromium = await Chromium.start();
const own = await connect({ servers: "127.0.0.1:4222", user: "backend", pass: environment.BACKEND_PASSWORD,
                            maxReconnectAttempts: -1, reconnectTimeWait: 20 });
after(async () => {
  await own.close();
  await chromium.close();
  for (const child of running) child.kill("SIGKILL");
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true, force: true });
});

// It subscribes after it has made the streams that the pages read.
async function backendListens() {
  const question = JSON.stringify({ subscriptions: true });
  for (const deadline = Date.now() + kTimeLimitMs; ; await sleep(20)) {
    const answer = await own.request("$SYS.REQ.ACCOUNT.PING.CONNZ", question, { timeout: kTimeLimitMs });
    if (answer.string().includes('"say.*"')) return;
    ok(backend.exitCode === null && Date.now() < deadline, backend.said);
  }
}

async function inPage(name, use) {
  equal(backend.exitCode, null, backend.said);
  await chromium.open(`${kIssuer}/${name}`);
  try {
    await use();
  } finally {
    await chromium.evaluate("location = 'about:blank'");  // it would take messages from the next pages
  }
}

// The lines that the page has logged, once there are `count`.
function logged(count) {
  return chromium.evaluate(`new Promise((resolve) => {
    globalThis.onlog = () => { if (logged.length >= ${count}) resolve(logged); };
    onlog();
  })`);
}

// The subjects that the table of the manual names for a program.
function subjectsFor(name) {
  const [, subjects] = new RegExp(`^\\|.*\\(\`${name}.js\`\\).*?\\|(.*)\\|$`, "m").exec(text);
  return [...subjects.matchAll(/`([^`]+)`/g)].map(([, subject]) => subject.replaceAll("NAME", "{{claim(sub)}}"));
}

function logsWhatItSays(name) {
  return test(`${name}.js logs what its last comment says`, () => inPage(name, async () => {
    const expected = [...files[`${name}.js`].matchAll(/^\/\/ logs: (.*)$/gm)].map(([, line]) => line);
    ok(expected.length > 0);
    deepEqual((await logged(expected.length)).slice(0, expected.length), expected);
  }));
}

test("the configuration has the permissions of the table", () => {
  const publish = /publish: \[(.*?)\]/s.exec(files["chat.conf"])[1].match(/"[^"]+"/g).map((subject) => JSON.parse(subject));
  deepEqual(publish.sort(), ["chat", "missed", "history", "settings"].flatMap(subjectsFor).sort());
});

test("the back end starts", backendListens);
for (const name of ["chat", "missed", "history", "settings", "status"]) logsWhatItSays(name);

test("a page misses nothing of a stream while its token is renewed", async () => {
  // The new token is late, as after a sleep of the computer: the server refuses the old one at least once,
  // after which a page without ignoreAuthErrorAbort gives up.
  lifetime = 8;
  let renewed;
  await inPage("missed", async () => {
    const sent = [];
    const deadline = Date.now() + kTimeLimitMs;
    for (let opened = 0; opened < 3; opened = await chromium.evaluate("globalThis.opened")) {
      if (opened > 0 && !renewed) tokensWaitFor = new Promise((resolve) => { renewed = resolve; });
      ok(Date.now() < deadline, broker.said);
      for (let burst = 0; burst < 10; ++burst) {
        sent.push(String(sent.length));
        own.publish("chat.ben", sent.at(-1));
        await new Promise((resolve) => setTimeout(resolve, 20));
      }
    }
    lifetime = 3600;
    renewed();
    await chromium.evaluate(`new Promise((resolve) => {
      globalThis.onlog = () => { if (${JSON.stringify(sent)}.every((line) => logged.includes(line))) resolve(); };
      onlog();
    })`);
  });
});

test("what a visitor writes offline is stored once", () => inPage("offline", async () => {
  await chromium.evaluate("new Promise((r) => { const look = () => globalThis.say ? r() : setTimeout(look, 10); look(); })");
  await stopBroker();
  await chromium.evaluate("void say('written offline')");
  broker = await startBroker();
  await chromium.evaluate("say('and online')");
  const manager = await jetstreamManager(own, { timeout: kTimeLimitMs });
  const stored = [];
  for await (const message of await manager.direct.getBatch("CHAT", { batch: 1000, next_by_subj: "chat.ann", seq: 1 }))
    stored.push(message.string());
  deepEqual(stored.slice(-2), ["written offline", "and online"]);
  equal(stored.filter((line) => line === "written offline").length, 1);
}));

test("with the permissions of the table, pages watch keys and read files", async () => {
  const more = ["watch", "files"].flatMap(subjectsFor).map((subject) => `${JSON.stringify(subject)},`).join(" ");
  writeFileSync(join(folder, "chat.conf"), files["chat.conf"].replace("publish: [", `publish: [ ${more}`));
  const reload = start(process.env.PIPIT_SERVER, "--signal", `reload=${broker.pid}`);
  equal((await once(reload, "exit"))[0], 0, reload.said);
});
for (const name of ["watch", "files"]) logsWhatItSays(name);

test("the client is bundled as the manual shows", async () => {
  for (const [, command] of text.matchAll(/^ {4}((?:npx|echo) .*)$/gm)) {
    const run = start("sh", "-c", command);
    equal((await once(run, "exit"))[0], 0, run.said);
  }
  for (const name of ["chat", "nats"]) ok(readFileSync(join(folder, `public/${name}.js`)).length > 100_000);
});

const shell = async (command) => (await promisify(exec)(command, { timeout: kTimeLimitMs })).stdout;
const publish = async (subject, data) => {
  const nats = await connect({ servers: "127.0.0.1:4222", user: "backend", pass: environment.BACKEND_PASSWORD });
  await nats.request(subject, data, { timeout: kTimeLimitMs });
  await nats.close();
};

test("a page with a token misses nothing over restarts, also before its first message", async () => {
  await stopBroker();
  writeFileSync(join(folder, "chat.conf"), files["chat.conf"].replace("websocket {", "websocket { http_api: true"));
  broker = await startBroker();
  await inPage("tokenPage", async () => {
    await chromium.evaluate("listens");
    for (const expected of [["first"], ["first", "second"]]) {
      await stopBroker();
      broker = await startBroker();
      await publish("chat.ben", expected.at(-1));
      deepEqual(await logged(expected.length), expected);
    }
  });
});

test("curl subscribes, publishes and asks", async () => {
  await stopBroker();
  broker = await startBroker("http.conf");
  const service = await connect({ servers: "127.0.0.1:4222" });
  service.subscribe("time", { callback: (_, message) => message.respond("noon") });
  await service.flush();
  const [subscribe, say, ask] = curlLines.trim().split("\n");
  const listener = spawn("sh", ["-c", `exec ${subscribe}`], { stdio: ["ignore", "pipe", "ignore"] });
  running.push(listener);
  let heard = "";
  listener.stdout.on("data", (chunk) => { heard += chunk; });
  // curl does not say when it has subscribed.
  for (const deadline = Date.now() + kTimeLimitMs; !heard.includes("}\n\n") && Date.now() < deadline;) await shell(say);
  ok(heard.startsWith('data: {"subject":"greet.joe","data":"hello"}\n\n'), heard);
  equal(await shell(ask), "noon");
  await service.close();
});

test("pages read events, and those of a stream", async () => {
  equal(JSON.parse(await shell(createLine)).config?.name, "CHAT");
  for (const [name, expected] of [["plainPage", "chat.ben hello"], ["streamPage", "hello"]]) {
    await inPage(name, async () => {
      await chromium.evaluate("listens");
      await publish("chat.ben", "hello");
      deepEqual(await logged(1), [expected]);
    });
  }
});

test("a page that reads a stream goes on after the proxy has answered with 502", () => inPage("streamPage", async () => {
  await chromium.evaluate("listens");
  await publish("chat.ben", "before");
  await logged(1);
  await chromium.evaluate(`void (globalThis.refused = new Promise((resolve) => {
    latest.addEventListener("error", ({ target }) => { if (target.readyState === EventSource.CLOSED) resolve(); });
  }))`);
  await stopBroker();
  await chromium.evaluate("refused");
  broker = await startBroker("http.conf");
  await publish("chat.ben", "after");
  deepEqual(await logged(2), ["before", "after"]);
}));
