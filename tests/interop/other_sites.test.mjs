// In a real browser, a page of another site gains nothing from its visitor's network or cookies, also after DNS rebinding.
// Pages on the developer's machine keep working.
//
//   PIPIT_SERVER=build/debug/pipit node --test-reporter=tap other_sites.test.mjs
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";

const kPage = "<!doctype html><title>page</title>";
const pages = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(kPage)).listen(0, "127.0.0.1");
await once(pages, "listening");
const site = (host) => `http://${host}:${pages.address().port}`;
const folder = mkdtempSync(join(tmpdir(), "pipit-sites-"));
writeFileSync(join(folder, "index.html"), kPage);

const open = await Broker.start({ http: true, webMore: `http_api: true, files: "${folder}"`,
                                  more: `monitor_hosts: listed.example, monitor_origins: "${site("dash.example")}"` });
const closed = await Broker.start({ cookies: true, authorization: "users: [{ user: ann, password: secret }]" });
const chromium = await Chromium.start(["--host-resolver-rules=MAP *.example 127.0.0.1", "--no-proxy-server"]);
after(async () => {
  await chromium.close();
  await open.close();
  await closed.close();
  pages.close();
  rmSync(folder, { recursive: true });
});

const named = (url, host) => url.replace("127.0.0.1", host);
const web = open.websocketUrl.replace("ws:", "http:");

const logsIn = (url, login = {}) => chromium.evaluate(`new Promise((resolve) => {
  const socket = new WebSocket("${url}");
  socket.binaryType = "arraybuffer";
  socket.onopen = () => socket.send('CONNECT ${JSON.stringify(login)}\\r\\nPING\\r\\n');
  socket.onmessage = ({ data }) => new TextDecoder().decode(data).includes("PONG") && resolve(true);
  socket.onclose = () => resolve(false);
})`);
const reads = (url) => chromium.evaluate(`fetch("${url}").then((answer) => answer.ok, () => false)`);

test("a server without users serves only pages of this machine", async () => {
  for (const [host, isServed, mayMonitor] of [["localhost", true, true], ["app.localhost", true, true],
                                              ["other.example", false, false], ["dash.example", false, true]]) {
    await chromium.open(site(host));
    deepEqual([host, await logsIn(named(open.websocketUrl, "localhost"), { auth_token: "made up" }),
               await reads(`${open.monitorUrl}/connz`)], [host, isServed, mayMonitor]);
  }
});

test("a frame or image of another site does not join a queue group", async () => {
  await chromium.open(site("other.example"));
  // An accepted event stream would never finish loading.
  await chromium.evaluate(`new Promise((onload) =>
    document.body.append(Object.assign(document.createElement("iframe"), { onload, src: "${web}/sub/jobs?queue=workers" })))`);
  await chromium.evaluate(`fetch("${web}/sub/jobs?queue=workers", { mode: "no-cors" }).then((answer) => { globalThis.kept = answer; }, () => {})`);
  equal((await (await fetch(`${open.monitorUrl}/subsz?subs=1&test=jobs`)).json()).subscriptions_list?.length ?? 0, 0);
});

test("the visitor's cookie logs in only the site's own pages", async () => {
  const url = named(closed.websocketUrl, "nats.site.example");
  await chromium.open(site("nats.site.example"));
  await chromium.evaluate(`document.cookie = "user=ann"; document.cookie = "pass=secret"`);
  equal(await logsIn(url), true);
  await chromium.open(site("blog.site.example"));  // the browser sends the cookies from here, too
  deepEqual([await logsIn(url), await logsIn(url, { user: "ann", pass: "secret" })], [false, true]);
});

test("a site that points its name at the server is refused, unless the name is listed", async () => {
  for (const [host, isServed] of [["listed.example", true], ["other.example", false]]) {
    await chromium.open(named(web, host));
    deepEqual([host, await logsIn(named(open.websocketUrl, host)), await reads("/index.html"), await reads("/sub/news")],
              [host, isServed, isServed, isServed]);
    await chromium.open(`${named(open.monitorUrl, host)}/healthz`);
    deepEqual([host, await reads("/varz"), await reads("/metrics")], [host, isServed, isServed]);
  }
  match(await chromium.evaluate(`fetch("/varz").then((answer) => answer.text())`), /add monitor_hosts: \["other\.example"\]/);
});

test("a sandboxed frame, whose origin is null, is refused", async () => {
  await chromium.open(site("other.example"));
  const script = `const socket = new WebSocket("${open.websocketUrl}");
    socket.onopen = socket.onclose = ({ type }) => parent.postMessage(type, "*");`;
  equal(await chromium.evaluate(`new Promise((resolve) => {
    onmessage = ({ data }) => resolve(data);
    document.body.append(Object.assign(document.createElement("iframe"),
                                       { sandbox: "allow-scripts", srcdoc: ${JSON.stringify(`<script>${script}</script>`)} }));
  })`), "close");
});
