// What shared documents cost with Pipit and with y-websocket. Prints the table of docs/PERFORMANCE.md.
//
//   ./dev bench documents [--documents 50] [--keystrokes 150] [--pause 200] [--alone 3000] [--module FOLDER]
//
// Each document has four editors, who make `keystrokes` each with `pause` milliseconds between them. Then one editor makes
// `alone` keystrokes beside a photo. `module` measures another version of the module for pages, and leaves out y-websocket.
import { fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { within } from "../../tests/interop/deadline.mjs";
import { tokenFor } from "../../tests/interop/module_site.mjs";
import { importPackage, kDocuments, World } from "../../tests/interop/module_world.mjs";

const here = (/** @type {string} */ name) => fileURLToPath(new URL(name, import.meta.url));
const requireOfTests = createRequire(here("../../tests/interop/"));
const text = (/** @type {number} */ value) => ({ type: "string", default: String(value) });
const { values: options } = parseArgs({ options: {
  documents: text(50), keystrokes: text(150), pause: text(200), alone: text(3000), module: { type: "string" },
} });
const kEditors = 4, kPhotoBytes = 2e6, kTimeLimitMs = 1_800_000;
const names = Array.from({ length: Number(options.documents) }, (_, index) => `d${index}`), total = names.length * kEditors * Number(options.keystrokes);
const folder = mkdtempSync(join(tmpdir(), "pipit-documents-")), program = join(folder, "editors.mjs");

/** Both providers get the same Yjs and the same WebSocket. */
async function bundleEditors() {
  const module = resolve(options.module ?? here("../../server/package/page")), packages = here("../../tests/interop/node_modules");
  await requireOfTests("esbuild").build({
    entryPoints: [here("editors.mjs")], outfile: program, bundle: true, format: "esm", platform: "node", nodePaths: [packages], logLevel: "error",
    alias: { "pipit-page": `${module}/pipit.js`, "pipit-page/yjs": `${module}/yjs/provider.js`, yjs: `${packages}/yjs/dist/yjs.mjs`, ws: `${packages}/ws/wrapper.mjs` },
    banner: { js: 'const require = (await import("node:module")).createRequire(import.meta.url);' },
  });
}

/** @param {import("./editors.mjs").Scene} scene @returns {Promise<import("./editors.mjs").Cost>} */
async function play(scene) {
  const child = fork(program);
  let cost;
  child.on("message", (message) => { cost = message; }).send(scene);
  const [code] = await within(once(child, "close"), "the editors", kTimeLimitMs).finally(() => child.kill());
  if (!cost) throw new Error(`The editors ended with ${code}.`);
  return cost;
}

/** The bytes of a folder's files on the disk, once they have not changed for five seconds. @param {string} path */
async function sizeOf(path) {
  const size = () => readdirSync(path, { recursive: true }).reduce((sum, name) => sum + 512 * (statSync(join(path, name), { throwIfNoEntry: false })?.blocks ?? 0), 0);
  let bytes = -1;
  while (bytes !== (bytes = size())) await sleep(5000);
  return bytes;
}

/** @param {string} url @param {(name: string, user: string) => string | undefined} tokenOf */
function scenesAt(url, tokenOf) {
  const editorsOf = (/** @type {string} */ name, length = kEditors) => Array.from({ length }, (_, index) => ({ name, token: tokenOf(name, `${name}u${index}`) }));
  return {
    together: { url, editors: names.flatMap((name) => editorsOf(name)), keystrokes: Number(options.keystrokes), pauseMs: Number(options.pause), photoBytes: 0 },
    alone: { url, editors: editorsOf("photo", 1), keystrokes: Number(options.alone), pauseMs: 1, photoBytes: kPhotoBytes },
  };
}

async function measurePipit() {
  let close = async () => {};
  try {
    const world = await World.start({ after: (/** @type {typeof close} */ closer) => { close = closer; } }, kDocuments);
    const scenes = scenesAt(world.hub.websocketUrl, (name, sub) => tokenFor({ sub, reads: [name], edits: [name] }));
    const empty = await sizeOf(world.hub.storeDirectory), together = await play(scenes.together), disk = await sizeOf(world.hub.storeDirectory) - empty;
    const backEnd = await world.page(Pipit, null, { login: undefined, nats: { user: "backend", pass: "secret" } });
    for (const name of names) await compact(backEnd, `doc.${name}`);
    const compacted = { disk: await sizeOf(world.hub.storeDirectory) - empty, streams: (await world.ask("$JS.API.INFO")).storage };
    return { together, disk, compacted, alone: await play(scenes.alone) };
  } finally {
    await close();
  }
}

async function measureRival() {
  const probe = createServer().listen(0, "127.0.0.1"), store = join(folder, "leveldb");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");
  const server = spawn(process.execPath, [here("node_modules/y-websocket/bin/server.cjs")],
                       { env: { HOST: "127.0.0.1", PORT: port, YPERSISTENCE: store }, stdio: ["ignore", "pipe", "inherit"] });
  try {
    await within(once(server.stdout, "data"), "the start of y-websocket");
    const scenes = scenesAt(`ws://127.0.0.1:${port}`, () => undefined), together = await play(scenes.together);
    return { together, disk: await sizeOf(store), alone: await play(scenes.alone) };
  } finally {
    server.kill();
  }
}

globalThis.WebSocket = requireOfTests("ws").WebSocket;
const { compact, Pipit } = await importPackage();
try {
  await bundleEditors();
  const results = { Pipit: await measurePipit(), ...!options.module && { "y-websocket": await measureRival() } };
  const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
  /** @param {string} title @param {(result: any) => number} figure */
  const row = (title, figure) => console.log(`| ${title} | ${Object.values(results).map((result) => figure(result) ? digits.format(figure(result)) : "").join(" | ")} |`);
  console.log(`| ${names.length} documents with ${kEditors} editors each; ${total.toLocaleString("en")} keystrokes | ${Object.keys(results).join(" | ")} |`);
  console.log(`|---|${"---:|".repeat(Object.keys(results).length)}`);
  row("bytes on the wire for a keystroke", ({ together }) => (together.up + together.down) / total);
  row("CPU time of the clients, s", ({ together }) => together.cpuSeconds);
  row("disk bytes for a keystroke", ({ disk }) => disk / total);
  row("disk bytes for a keystroke, just after `compact`", ({ compacted }) => compacted?.disk / total);
  row("bytes that the streams then have for a keystroke", ({ compacted }) => compacted?.streams / total);
  row(`one editor: upload for ${Number(options.alone).toLocaleString("en")} keystrokes beside a photo of 2 MB, MB`, ({ alone }) => alone.up / 1e6);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
