// Runs a test of the browser SDK with the newest official client that the SDK accepts.
// Without this program, tests use the oldest one. `./dev check` installs the newest into build/newest.
//
//   node with_newest.mjs TEST_FILE
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const here = (name) => fileURLToPath(new URL(name, import.meta.url));
const manifestOf = (folder) => JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
const kClient = "@nats-io/nats-core", kModules = here("../../build/newest/node_modules");

equal(`^${manifestOf(here(`node_modules/${kClient}`)).version}`, manifestOf(here("../../server/package/page")).peerDependencies[kClient],
      "the other tests must use the oldest client that the SDK accepts");
console.log(`# ${kClient} ${manifestOf(`${kModules}/${kClient}`).version}`);
const { status, error } = spawnSync(process.execPath, ["--test-reporter=tap", "--no-warnings", ...process.argv.slice(2)],
                                    { stdio: "inherit", env: { ...process.env, CLIENT_MODULES: kModules } });
if (error) throw error;
process.exitCode = status ?? 1;
