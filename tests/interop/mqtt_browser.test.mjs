// mqtt.js in a real browser, and what a page gets that asks for a subprotocol itself.
//
//   node --test-reporter=tap mqtt_browser.test.mjs
import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";

const script = readFileSync(new URL("node_modules/mqtt/dist/mqtt.min.js", import.meta.url));
const page = createServer((request, response) => {
  const isScript = request.url === "/mqtt.js";
  response.setHeader("Content-Type", isScript ? "text/javascript" : "text/html");
  response.end(isScript ? script : '<!doctype html><script src="/mqtt.js"></script>');
});
await new Promise((resolve) => page.listen(0, "127.0.0.1", resolve));
const broker = await Broker.start({ more: 'mqtt { listen: "127.0.0.1:-1" }' });
let chromium;
after(async () => {
  await chromium?.close();
  page.close();
  await broker.close();
});
const inPage = (work, ...values) => chromium.evaluate(`(${work})(...${JSON.stringify(values)})`);

test("the page loads", async () => {
  chromium = await Chromium.start();
  await chromium.open(`http://127.0.0.1:${page.address().port}/`);
});

for (const path of ["", "/mqtt"]) {
  for (const protocolVersion of [4, 5]) {
    test(`mqtt.js at "${path}", protocol level ${protocolVersion}`, async () => {
      const got = await inPage(async (url, options) => {
        const client = await mqtt.connectAsync(url, options);
        await client.subscribeAsync("page/#", { qos: 2 });
        const all = [];
        for (const qos of [0, 1, 2]) {
          const next = new Promise((resolve) => {
            client.once("message", (topic, payload, packet) => resolve(`${packet.qos} ${topic} ${payload}`));
          });
          await client.publishAsync("page/living room", "on", { qos });
          all.push(await next);
        }
        await client.endAsync();
        return all;
      }, broker.websocketUrl + path, { protocolVersion, reconnectPeriod: 0 });
      deepEqual(got, [0, 1, 2].map((qos) => `${qos} page/living room on`));
    });
  }
}

for (const subprotocol of ["mqtt", "mqttv3.1"]) {
  test(`the subprotocol ${subprotocol}`, async () => {
    const answer = await inPage((url, name) => new Promise((resolve) => {
      const socket = new WebSocket(url, name);
      socket.binaryType = "arraybuffer";
      socket.onopen = () => socket.send(new Uint8Array([16, 12, 0, 4, 77, 81, 84, 84, 4, 2, 0, 0, 0, 0]));
      socket.onmessage = ({ data }) => resolve(`${socket.protocol} ${new Uint8Array(data)}`);
      socket.onerror = () => resolve("refused");
    }), broker.websocketUrl, subprotocol);
    equal(answer, `${subprotocol} 32,2,0,0`);
  });
}
