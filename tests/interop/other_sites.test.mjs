// In a real browser, a page of another site gains nothing from its visitor's network or cookies, also after DNS rebinding.
// Pages on the developer's machine keep working.
//
//   PIPIT_SERVER=build/debug/pipit node --test-reporter=tap other_sites.test.mjs [firefox]
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { Firefox } from "./firefox.mjs";

const kPage = "<!doctype html><title>page</title>";
const pages = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(kPage)).listen(0, "127.0.0.1");
await once(pages, "listening");
const site = (host) => `http://${host}:${pages.address().port}`;
const folder = mkdtempSync(join(tmpdir(), "pipit-sites-"));
writeFileSync(join(folder, "index.html"), kPage);

const open = await Broker.start({ http: true, webMore: `http_api: true, files: "${folder}"`,
                                  more: `monitor_hosts: listed.example, monitor_origins: "${site("dash.example")}"` });
const closed = await Broker.start({ cookies: true, authorization: "users: [{ user: ann, password: secret }]" });
// Firefox's viewer for JSON would forbid /healthz to fetch anything.
const kPreferences = { "network.dns.forceResolve": "127.0.0.1", "network.proxy.type": 0, "devtools.jsonview.enabled": false };
const browser = process.argv[2] === "firefox" ? await Firefox.start(kPreferences)
  : await Chromium.start(["--host-resolver-rules=MAP *.example 127.0.0.1", "--no-proxy-server"]);
after(async () => {
  await browser.close();
  await open.close();
  await closed.close();
  pages.close();
  rmSync(folder, { recursive: true });
});

const named = (url, host) => url.replace("127.0.0.1", host);
const web = open.websocketUrl.replace("ws:", "http:");

const logsIn = (url, login = {}) => browser.evaluate(`new Promise((resolve) => {
  const socket = new WebSocket("${url}");
  socket.binaryType = "arraybuffer";
  socket.onopen = () => socket.send('CONNECT ${JSON.stringify(login)}\\r\\nPING\\r\\n');
  socket.onmessage = ({ data }) => new TextDecoder().decode(data).includes("PONG") && resolve(true);
  socket.onclose = () => resolve(false);
})`);
const reads = (url) => browser.evaluate(`fetch("${url}").then((answer) => answer.ok, () => false)`);

test("a server without users serves only pages of this machine", async () => {
  for (const [host, isServed, mayMonitor] of [["localhost", true, true], ["app.localhost", true, true],
                                              ["other.example", false, false], ["dash.example", false, true]]) {
    await browser.open(site(host));
    deepEqual([host, await logsIn(named(open.websocketUrl, "localhost"), { auth_token: "made up" }),
               await reads(`${open.monitorUrl}/connz`)], [host, isServed, mayMonitor]);
  }
});

const members = async (subject) => (await (await fetch(`${open.monitorUrl}/subsz?subs=1&test=${subject}`)).json()).subscriptions_list?.length ?? 0;

// Over plain HTTP, a browser marks the requests of other sites only if they go to its own machine.
for (const host of ["127.0.0.1", "listed.example"])
  test(`a frame or image of another site does not join a queue group at ${host}`, async () => {
    const url = `${named(web, host)}/sub/jobs?queue=workers`;
    await browser.open(site("other.example"));
    for (const referrerPolicy of ["origin", "no-referrer"]) {
      // An accepted event stream would never finish loading.
      await browser.evaluate(`new Promise((resolve) => document.body.append(Object.assign(document.createElement("iframe"),
        { onload: () => resolve(), referrerPolicy: "${referrerPolicy}", src: "${url}" })))`);
      await browser.evaluate(`fetch("${url}", { mode: "no-cors", referrerPolicy: "${referrerPolicy}", headers: { "User-Agent": "curl" } })
        .then((answer) => { globalThis.kept = answer; }, () => {})`);
      equal(await members("jobs"), 0);
    }
  });

test("the server's own page joins a queue group", async () => {
  for (const [index, host] of ["127.0.0.1", "listed.example"].entries()) {
    await browser.open(named(web, host));
    await browser.evaluate(`new Promise((resolve, reject) =>
      Object.assign(globalThis.kept = new EventSource("/sub/tasks?queue=workers"), { onopen: () => resolve(), onerror: reject }))`);
    equal(await members("tasks"), index + 1);
  }
});

test("the visitor's cookie logs in only the site's own pages", async () => {
  const url = named(closed.websocketUrl, "nats.site.example");
  await browser.open(site("nats.site.example"));
  await browser.evaluate(`(document.cookie = "user=ann", document.cookie = "pass=secret")`);
  equal(await logsIn(url), true);
  await browser.open(site("blog.site.example"));  // the browser sends the cookies from here, too
  deepEqual([await logsIn(url), await logsIn(url, { user: "ann", pass: "secret" })], [false, true]);
});

test("a site that points its name at the server is refused, unless the name is listed", async () => {
  for (const [host, isServed] of [["listed.example", true], ["other.example", false]]) {
    await browser.open(named(web, host));
    deepEqual([host, await logsIn(named(open.websocketUrl, host)), await reads("/index.html"), await reads("/sub/news")],
              [host, isServed, isServed, isServed]);
    await browser.open(`${named(open.monitorUrl, host)}/healthz`);
    deepEqual([host, await reads("/varz"), await reads("/metrics")], [host, isServed, isServed]);
  }
  match(await browser.evaluate(`fetch("/varz").then((answer) => answer.text())`), /add monitor_hosts: \["other\.example"\]/);
});

test("a rebound page cannot pass for a script", async () => {
  await browser.open(`${named(open.monitorUrl, "other.example")}/healthz`);
  for (const language of [{}, { "Accept-Language": "" }, { "Accept-Language": " " }, { "Accept-Language": "*" }]) {
    const headers = JSON.stringify({ ...language, "Sec-Fetch-Site": "same-origin", "User-Agent": "Wget", Range: "bytes=0-" });
    const byFetch = `fetch("/varz", { headers: ${headers} }).then((answer) => answer.status)`;
    const byRequest = `new Promise((resolve) => {
      const request = new XMLHttpRequest();
      request.open("GET", "/varz");
      for (const [name, value] of Object.entries(${headers})) request.setRequestHeader(name, value);
      request.onloadend = () => resolve(request.status);
      request.send();
    })`;
    const worker = JSON.stringify(`${byFetch.replace('"/varz"', 'location.origin + "/varz"')}.then(postMessage)`);
    const byWorker = `new Promise((resolve) => { new Worker(URL.createObjectURL(new Blob([${worker}]))).onmessage = ({ data }) => resolve(data); })`;
    for (const attempt of [byFetch, byRequest, byWorker]) equal(await browser.evaluate(attempt), 403, attempt);
  }
});

test("a rebound page is also refused behind a proxy that replaces Host", async (context) => {
  const proxy = createServer((asked, response) => {
    const { host, "x-forwarded-host": earlier, ...headers } = asked.headers;
    headers["x-forwarded-host"] = earlier ? `${earlier}, ${host}` : host;
    request(open.monitorUrl + asked.url, { headers }, (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers))).end();
  }).listen(0, "127.0.0.1");
  context.after(() => proxy.close().closeAllConnections());
  await once(proxy, "listening");
  for (const [host, status] of [["listed.example", 200], ["other.example", 403]]) {
    await browser.open(`http://${host}:${proxy.address().port}/healthz`);
    for (const headers of ["{}", `{ "X-Forwarded-Host": "localhost" }`])
      equal(await browser.evaluate(`fetch("/varz", { headers: ${headers} }).then((answer) => answer.status)`), status);
  }
});

test("a sandboxed frame, whose origin is null, is refused", async () => {
  await browser.open(site("other.example"));
  const script = `const socket = new WebSocket("${open.websocketUrl}");
    socket.onopen = socket.onclose = ({ type }) => parent.postMessage(type, "*");`;
  equal(await browser.evaluate(`new Promise((resolve) => {
    onmessage = ({ data }) => resolve(data);
    document.body.append(Object.assign(document.createElement("iframe"),
                                       { sandbox: "allow-scripts", srcdoc: ${JSON.stringify(`<script>${script}</script>`)} }));
  })`), "close");
});
