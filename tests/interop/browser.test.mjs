// The clients for browsers in a real one, with compression off and on; and a long exchange between the
// browser and a TCP client.
//
//   node --test-reporter=tap browser.test.mjs [reactors]
import * as transport from "@nats-io/transport-node";
import { equal } from "node:assert/strict";
import { after, test } from "node:test";
import { Broker } from "./broker.mjs";
import { Chromium } from "./chromium.mjs";
import { conversation } from "./conversation.mjs";
import { within } from "./deadline.mjs";
import { receiveAll, sendAll } from "./exchange.mjs";
import { PageServer } from "./page_server.mjs";

const reactors = Number(process.argv[2] ?? 1);
const kExchanged = 100_000;
const kExchangeLimitMs = 240_000;

const chromium = await Chromium.start();
let broker;
const page = await PageServer.start(() => broker.restart());
after(async () => {
  await chromium.close();
  await page.close();
  await broker?.close();
});
const literal = (...values) => values.map((value) => JSON.stringify(value)).join(", ");

for (const compression of [false, true]) {
  for (const client of ["nats-core", "nats.ws"]) {
    const label = `${client} in Chromium${compression ? ", compressed" : ""}`;
    test(`${label}: starts`, async () => {
      await broker?.close();
      broker = await Broker.start({ reactors, compression });
      await chromium.open(page.url);
    });
    for (const name of Object.keys(conversation)) {
      test(`${label}: ${name}`, () =>
        chromium.evaluate(`converse(${literal(client, broker.websocketUrl, name)})`));
    }
  }
}

test("100,000 messages each way between a TCP client and Chromium", async () => {
  await broker.close();
  broker = await Broker.start({ reactors, more: 'write_deadline: "120s"' });  // a busy browser may read nothing for 10 s
  await chromium.open(page.url);
  await chromium.evaluate(`exchange(${literal("nats-core", broker.websocketUrl, kExchanged)})`);
  const connection = await transport.connect({ servers: broker.url });
  const received = receiveAll(connection, "to.tcp", kExchanged);
  await connection.flush();
  const counts = await within(Promise.all([
    received,
    chromium.evaluate("exchanged()", kExchangeLimitMs),
    sendAll(connection, "to.browser", kExchanged),
  ]), "the exchange", kExchangeLimitMs);
  equal(counts[0], kExchanged);
  equal(counts[1], kExchanged);
  await connection.close();
});
