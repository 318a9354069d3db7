// The notifications recipe of docs/APPS.md works as printed: its streams and permissions, its Python back end, and its page in Chromium.
// Only the ports differ. `./dev` installs requirements.txt in build/clients.
//
//   node --test-reporter=tap module_notifications.test.mjs
import { deepEqual, equal, rejects } from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { bundleOf, kSecret } from "./module_site.mjs";
import { importPackage } from "./module_world.mjs";

const { subjectToken } = await importPackage();
const kPython = fileURLToPath(new URL("../../build/clients/bin/python", import.meta.url));
const recipe = readFileSync(new URL("../../docs/APPS.md", import.meta.url), "utf8").split("\n## Notifications\n")[1];
const [config, backend, page] = Array.from(recipe.matchAll(/^```\w+\n(.*?)^```$/gms), ([, code]) => code);
Object.assign(process.env, { CHAT_SECRET: kSecret, BACKEND_PASSWORD: "secret" });

test("users get their own notifications, and their tabs agree on the unread count", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "pipit-notify-")), chromium = await Chromium.start();
  t.after(() => chromium.close().finally(() => rmSync(folder, { recursive: true })));
  const [, jetstream, more, authorization] = /(streams: .*?)$.*^(history: .*?)$.*^authorization \{(.*)^\}/ms.exec(config);
  const broker = await Broker.start({ jetstream, more, authorization, webMore: `same_origin: true, files: "${folder}"` });
  t.after(() => broker.close());
  writeFileSync(join(folder, "index.html"), page.replace("</script>", "globalThis.pipit = pipit;</script>"));
  writeFileSync(join(folder, "pipit.js"), await bundleOf("../../server/package/page/pipit.js", "esm"));
  writeFileSync(join(folder, "notify.py"), backend.replace("nats://127.0.0.1:4222", broker.url));
  const python = async (...words) => (await promisify(execFile)(kPython, words, { cwd: folder, timeout: kTimeLimitMs })).stdout;
  const call = async (name, values) => JSON.parse(await python("-c", `import json, sys, notify; print(json.dumps([*map(notify.${name}, sys.argv[1:])]))`, ...values));

  const ann = "ann.lee@example.org", names = [ann, "ben", "https://id.example/a%20b", "a:.b=", "a/b"];
  deepEqual(await call("subject_token", names), names.map(subjectToken));
  const logins = await call("login_response", [ann, "ben"]);
  const open = (login) => chromium.open(broker.websocketUrl.replace("ws", "http"), { first: `fetch = async () => Response.json(${JSON.stringify(login)})` });
  const run = (tab, code) => { chromium.show(tab); return chromium.evaluate(code); };
  const shows = (tab, text) => eventually(async () => await run(tab, '[...document.querySelectorAll("p, li")].map((each) => each.textContent).join()') === text);

  for (let attempt = 0; attempt < 2; ++attempt) await python("notify.py", ann, "1", "<b>one</b>");
  const tabs = [await open(logins[0]), await open(logins[0])], ben = await open(logins[1]);
  for (const tab of tabs) await shows(tab, "1 unread,<b>one</b>");
  await run(tabs[0], 'document.getElementById("read").click()');
  for (const tab of tabs) await shows(tab, "0 unread,<b>one</b>");
  await broker.crash();
  await python("notify.py", ann, "2", "two");
  for (const tab of [...tabs, await open(logins[0])]) await shows(tab, "1 unread,two,<b>one</b>");

  await shows(ben, "0 unread");
  for (const subject of [`notify.${subjectToken(ann)}.read`, "notify.ben.new"]) await rejects(run(ben, `pipit.send("${subject}", "9")`), /Permissions Violation/);
  equal(await run(ben, 'new Promise((done) => pipit.follow("notify.*.new", { onMessage: done, onError: ({ name }) => done(name) }))'), "PermissionViolationError");
});
