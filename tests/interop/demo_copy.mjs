// A temporary copy of the examples, in which tests start `./dev demo`'s script. The test removes `root`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withStoreLimit } from "./broker.mjs";

export const here = (name) => fileURLToPath(new URL(name, import.meta.url));
export const root = realpathSync(mkdtempSync(join(tmpdir(), "pipit-demo-"))), examples = join(root, "docs/examples");
for (const part of ["docs/examples", "server/package/page"])
  cpSync(here(`../../${part}`), join(root, part), { recursive: true, filter: (path) => !/\/(node_modules|streams|logins\.json)$/.test(path) });
symlinkSync(here("node_modules"), join(examples, "node_modules"));
// On a busy machine a client may need more than 2 s for its CONNECT, and a back end that is refused ends the demo.
for (const name of ["chat", "editor", "prices", "coffee"]) {
  const file = join(examples, name, `${name}.conf`);
  writeFileSync(file, withStoreLimit(readFileSync(file, "utf8")).replace("authorization {", "authorization { timeout: 60"));
}

export function startDemo(folder, floe) {
  const child = spawn(process.execPath, [join(examples, "demo.mjs"), process.env.PIPIT_SERVER, floe, join(root, folder)]);
  child.said = "";
  child.closed = once(child, "close");
  child.printed = once(child.stdout, "data");  // it may be ready before the browser is
  for (const output of [child.stdout, child.stderr]) output.on("data", (chunk) => { child.said += chunk; });
  return child;
}

// Runs before a page's own scripts, and collects their errors. The small client gives the server five seconds for an answer, which an
// overloaded machine may exceed.
export const kFirstScript = `globalThis.errors = [];
  addEventListener("error", ({ message }) => errors.push(message));
  addEventListener("unhandledrejection", ({ reason }) => errors.push(String(reason)));
  console.error = (...words) => errors.push(words.join(" "));
  addEventListener("DOMContentLoaded", () => { if (typeof nats === "object" && nats) nats.limitMs = 60_000; })`;
