// The programs of docs/BROWSERS.md and docs/HTTP.md run as they stand there: their configurations, and each page in a browser,
// behind a proxy and with the login service of the example chat.
// So do the small programs in docs/examples/chat/more that it links to.
// The comment `// logs: TEXT` at the end of a page says what it logs.
//
//   node --test-reporter=tap manual.test.mjs    in a network of its own, as the programs name ports
import { build } from "esbuild";
import { deepEqual, equal, ok } from "node:assert/strict";
import { exec, execFileSync, execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, request as passOn } from "node:http";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";
import { withStoreLimit } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { kTimeLimitMs, within } from "./deadline.mjs";

const kSite = "http://127.0.0.1:8001";
const example = (name) => fileURLToPath(new URL(`../../docs/examples/chat/${name}`, import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "pipit-manual-"));
for (const name of ["public", "more", "node_modules/pipit-page"]) mkdirSync(join(folder, name), { recursive: true });
for (const name of [".bin", "@nats-io", "esbuild"])
  symlinkSync(fileURLToPath(new URL(`node_modules/${name}`, import.meta.url)), join(folder, "node_modules", name));
// The module comes from the package that npm makes of it.
execFileSync("npm", ["pack", "--offline", "--silent", example("../../../server/package/page")], { cwd: folder });
execSync("tar -xf pipit-page-*.tgz --strip-components=1 -C node_modules/pipit-page", { cwd: folder });
const [browsers, http] = ["BROWSERS", "HTTP"].map((name) => readFileSync(new URL(`../../docs/${name}.md`, import.meta.url), "utf8"));
const text = browsers + http;
const files = {};
for (const [, code] of text.matchAll(/^```\w+\n(.*?)^```$/gms)) {
  const name = /^(?:#|<!--) (\S+\.\w+)(?: -->)?\n/.exec(code)?.[1];
  if (!name) continue;
  files[name] = code;
  writeFileSync(join(folder, name), code);
}
const kPrograms = ["settings", "files", "missed"];
for (const name of kPrograms.map((program) => `${program}.js`)) {
  ok(text.includes(`(examples/chat/more/${name})`), name);
  files[name] = readFileSync(example(`more/${name}`), "utf8");
  writeFileSync(join(folder, "more", name), files[name]);
}

// The blocks of HTTP.md have no names.
const blocksOf = (language) => [...http.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "gms"))].map(([, code]) => code);
const [plainPage, streamPage, tokenPage, ...otherPages] = blocksOf("html");
const [curlLines, ...otherLines] = blocksOf("sh");
deepEqual([...otherPages, ...otherLines], []);
const pages = { plainPage, streamPage, tokenPage };

const server = createServer(async (request, response) => {
  const [, name, kind] = /^\/(\w+)(\.\w+)?/.exec(request.url) ?? [];
  if (["sub", "pub", "req", "token"].includes(name)) {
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
  } else if (kind === ".js") {
    const bundle = await build({ entryPoints: [join(folder, "more", `${name}.js`)], bundle: true, write: false, format: "esm",
                                 external: ["node:crypto"], logLevel: "error" });
    response.setHeader("Content-Type", "text/javascript").end(bundle.outputFiles[0].text);
  } else {
    response.setHeader("Content-Type", "text/html").end(`<!doctype html><script>
      globalThis.logged = [];
      globalThis.WebSocket = class extends WebSocket { constructor() { super("ws://127.0.0.1:8080"); } };  // past the proxy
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
server.listen(8001, "127.0.0.1");
await once(server, "listening");

const environment = { ...process.env, CHAT_SECRET: "a_secret_of_at_least_thirty_two_bytes" };
const running = [];

function start(command, ...words) {
  const child = spawn(command, words, { cwd: folder, env: environment, stdio: ["ignore", "inherit", "pipe"] });
  child.said = "";
  child.stderr.on("data", (chunk) => { child.said += chunk; });
  running.push(child);
  return child;
}

async function startBroker(file) {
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

// The subjects that the table of the manual names for a program.
function subjectsFor(name) {
  const [, subjects] = new RegExp(`^\\|.*\\(\`${name}.js\`\\).*?\\|(.*)\\|$`, "m").exec(text);
  return [...subjects.matchAll(/`([^`]+)`/g)].map(([, subject]) => subject.replaceAll("NAME", "{{claim(sub)}}"));
}

// The chat's configuration with what the manual adds to it, and a user for the back end.
writeFileSync(join(folder, "more.conf"), withStoreLimit(files["chat.conf"])
  .replace("publish: [", () => `publish: [${kPrograms.flatMap(subjectsFor).map((subject) => `"${subject}", `).join("")}`)
  .replace("jetstream {", `jetstream { ${/`(buckets: .*?)`/.exec(text)[1]},`)
  .replace("same_origin: true", `http_api: true, allowed_origins: ["${kSite}", "http://127.0.0.1:8080"]`)
  .replace("authorization {", "authorization { timeout: 60, users: [ { user: backend, password: secret } ]"));
let broker = await startBroker("more.conf");
start(process.execPath, example("service.mjs"));
const chromium = await Chromium.start();
const connectBackend = () => connect({ servers: "127.0.0.1:4222", user: "backend", pass: "secret" });
after(async () => {
  await chromium.close();
  for (const child of running) child.kill("SIGKILL");
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true, force: true });
});

async function inPage(name, use) {
  await chromium.open(`${kSite}/${name}`);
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

function logsWhatItSays(name) {
  return test(`${name}.js logs what its last comment says`, () => inPage(name, async () => {
    const expected = [...files[`${name}.js`].matchAll(/^\/\/ logs: (.*)$/gm)].map(([, line]) => line);
    ok(expected.length > 0);
    deepEqual((await logged(expected.length)).slice(0, expected.length), expected);
  }));
}

test("the manual shows the files of the example", () => {
  for (const name of ["chat.conf", "public/small.html"]) equal(files[basename(name)], readFileSync(example(name), "utf8"));
});

test("a back end shares a file, and makes a consumer", async () => {
  const nats = await connectBackend();
  await (await new Objm(nats).create("files")).putBlob({ name: "logo.svg" }, new TextEncoder().encode("<svg/>"));
  await (await jetstreamManager(nats)).consumers.add("CHAT", { durable_name: "ann", ack_policy: "explicit" });
  await nats.request("chat.lobby", "hello", { timeout: kTimeLimitMs });
  await nats.close();
  for (const deadline = Date.now() + kTimeLimitMs; !await fetch("http://127.0.0.1:8000/").catch(() => null);)
    ok(Date.now() < deadline, "the login service does not start");
});
for (const name of kPrograms) logsWhatItSays(name);

test("the client is bundled as the manual shows", async () => {
  for (const [, command] of text.matchAll(/^ {4}((?:npx|echo) .*)$/gm)) {
    const run = start("sh", "-c", command);
    equal((await once(run, "exit"))[0], 0, run.said);
  }
  for (const name of ["settings", "pipit"]) ok(readFileSync(join(folder, `public/${name}.js`)).length > 100_000);
  ok(readFileSync(join(folder, "node_modules/pipit-page/types.d.ts")).length > 0);
});

test("the first page is a whole chat", async () => {
  const address = "http://127.0.0.1:8080/small.html";
  const submit = (form, fields) => chromium.evaluate(`{
    for (const [name, value] of Object.entries(${JSON.stringify(fields)})) document.querySelector(\`#${form} [name=\${name}]\`).value = value;
    document.getElementById("${form}").requestSubmit();
  }`);
  writeFileSync(join(folder, "public/small.html"), files["small.html"]);
  await chromium.open(address);
  await chromium.shown("state", "signed out");
  await submit("login", { name: "ben", password: "benben" });
  await chromium.shown("people", "ben");
  await submit("say", { text: "<b>bold</b>" });
  await chromium.shown("messages", "login#ben: <b>bold</b>");
  await chromium.go(address);
  await chromium.shown("state", "online");
  await chromium.shown("messages", "login#ben: <b>bold</b>");
  equal(await chromium.evaluate('document.getElementById("messages").children.length'), 2);
  await chromium.go("about:blank");
});

const shell = async (command) => (await promisify(exec)(command, { timeout: kTimeLimitMs })).stdout;
const publish = async (subject, data) => {
  const nats = await connectBackend();
  await nats.request(subject, data, { timeout: kTimeLimitMs });
  await nats.close();
};

test("a page reads events with a token", () => inPage("tokenPage", async () => {
  await chromium.evaluate("listens");
  await publish("chat.lobby", "first");
  deepEqual(await logged(1), ["first"]);
}));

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
  await stopBroker();  // before the page has any message
  broker = await startBroker("http.conf");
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
