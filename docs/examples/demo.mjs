// Starts all examples on free ports of 127.0.0.1, prints the address of the gallery, and ends them at Ctrl-C. `./dev demo` runs it.
//
//   node demo.mjs PIPIT FLOE FOLDER
//
// Each example gets a folder in FOLDER, with its bundled page, its configuration and its streams. Only the streams outlast a run.
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import * as esbuild from "esbuild";

if (process.argv.length !== 5) {
  console.error("usage: node demo.mjs PIPIT FLOE FOLDER");
  process.exit(2);
}
const [pipit, floe, folder] = process.argv.slice(2).map((path) => resolve(path));
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const ofModule = (path) => here(`../../server/package/page/${path}`);
const secret = () => `secret${randomBytes(32).toString("hex")}`;
const environment = { ...process.env, CHAT_SECRET: secret(), BACKEND_PASSWORD: secret() };
const children = new Set();
let isEnding = false;

// The process ends when its last child has.
function end(fault) {
  if (isEnding) return;
  isEnding = true;
  if (fault) console.error(fault);
  process.exitCode = fault ? 1 : 0;
  for (const child of children) child.kill();
}
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"]) process.on(signal, () => end());
process.on("exit", () => end());

// Resolves with the match of `ready` in the program's output. If the program ends by itself, all others are ended.
function start(name, [program, ...words], ready, more = {}) {
  return new Promise((onReady) => {
    if (isEnding) return;
    mkdirSync(join(folder, name), { recursive: true });
    // In a process group of its own, so that only end() signals it.
    const child = spawn(program, words, { cwd: join(folder, name), env: { ...environment, ...more }, stdio: ["ignore", "pipe", "pipe"], detached: true });
    children.add(child);
    let said = "";
    for (const output of [child.stdout, child.stderr]) output.on("data", (chunk) => {
      said = (said + chunk).slice(-10_000);
      if (ready.test(said)) onReady(ready.exec(said));
    });
    child.on("error", (error) => { said += error.message; });
    child.on("close", () => {
      children.delete(child);
      end(`${name}: ${[program, ...words].join(" ")} has ended.\n${said}`);
    });
  });
}

// The configurations name the usual ports, which only one of them could have.
async function startServer(name, configuration = `${name}/${name}.conf`) {
  const file = join(folder, name, basename(configuration));
  writeFileSync(file, readFileSync(here(configuration), "utf8").replaceAll(/127\.0\.0\.1:\d+/g, "127.0.0.1:-1"));
  const [log] = await start(name, [pipit, "-c", file], /.*Server is ready/s);
  const address = (what) => new RegExp(`${what} on (?:ws://)?(\\S+)`).exec(log)?.[1];
  return { nats: `nats://${address("client connections")}`, page: `http://${address("websocket clients")}/`, monitor: `http://${address("monitor")}/` };
}

async function startWithBackEnd(name, script) {
  const { nats, page } = await startServer(name);
  await start(name, [process.execPath, here(`${name}/${script}`)], /is ready/, { NATS_URL: nats });
  return page;
}

function copy(paths, target) {
  rmSync(target, { recursive: true, force: true });
  for (const [from, to] of paths) cpSync(here(from), join(target, to), { recursive: true });
}

// Browsers cannot import npm's packages as they are. The chat imports the bundled module, and the other pages are bundled with it.
async function bundlePages(names, loginService) {
  const pathOf = (name, file) => join(folder, name, "public", file);
  for (const name of names) {
    copy([[`${name}/public`, ""]], pathOf(name, ""));
    if (existsSync(pathOf(name, "login.js"))) writeFileSync(pathOf(name, "login.js"), `export const kLoginService = "${loginService}";\n`);
  }
  await esbuild.build({
    entryPoints: names.map((name) => name === "chat" ? { in: ofModule("pipit.js"), out: "chat/public/pipit" } : { in: pathOf(name, "page.js"), out: `${name}/public/page` }),
    alias: { "pipit-page": ofModule("pipit.js"), "pipit-page/latest": ofModule("latest/latest.js"), "pipit-page/yjs": ofModule("yjs/provider.js") },
    nodePaths: [here("node_modules")], outdir: folder, allowOverwrite: true, bundle: true, minify: true, format: "esm", logLevel: "silent",
  }).finally(esbuild.stop);
}

async function startAll() {
  const kAddress = /http:\S+(?=\s)/;
  const [loginService] = await start("chat", [process.execPath, here("chat/service.mjs")], kAddress, { LOGIN_PORT: "0" });
  await bundlePages(["chat", "editor", "floe", "prices", "coffee", "fleet"], loginService);
  const site = join(folder, "gallery/docs/examples");
  copy(["index.html", "pictures", "hello.html", "notifications.html", "draw.html", "nats.js"].map((path) => [path, path]), site);
  const [gallery, { page: chat }, { page: editor }, [game], prices, coffee, [fleet]] = await Promise.all([
    startServer("gallery", "quickstart.conf"),
    startServer("chat"),
    startServer("editor"),
    start("floe", [floe, "0", "public"], kAddress),
    startWithBackEnd("prices", "market.mjs"),
    startWithBackEnd("coffee", "bar.mjs"),
    start("fleet", ["python3", here("fleet/fleet.py"), pipit, "public"], kAddress),
  ]);
  const addresses = { nats: gallery.nats, monitor: gallery.monitor, chat, editor, floe: game, prices, coffee, fleet };
  writeFileSync(join(site, "addresses.json"), JSON.stringify(addresses));
  console.log(`\n  Open ${gallery.page} in a browser. Ctrl-C ends all examples.\n`);
}

startAll().catch((error) => end(error.message));
