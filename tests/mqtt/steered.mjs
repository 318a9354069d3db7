// A client of mqtt.js that a test steers by lines of JSON: see library.py.
//
//     node steered.mjs SETTINGS
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const mqtt = createRequire(new URL("../interop/package.json", import.meta.url))("mqtt");
const { port, version, client_id: clientId, keep_alive: keepalive, will, properties } = JSON.parse(process.argv[2]);
const tell = (event) => console.log(JSON.stringify(event));
const client = mqtt.connect(`mqtt://127.0.0.1:${port}`, {
  ...(clientId && { clientId }),
  ...(will && { will: { topic: will[0], payload: will[1], qos: will[2], retain: will[3] } }),
  protocolVersion: version,
  keepalive,
  properties,
  connectTimeout: 60_000,
  reconnectPeriod: 0,
});
client.on("connect", (packet) => tell({ done: { code: packet.reasonCode ?? packet.returnCode } }));
client.on("close", () => tell({ lost: true }));
client.on("message", (topic, payload, { qos, retain }) => tell({ message: [topic, `${payload}`, qos, retain, []] }));
for await (const line of createInterface({ input: process.stdin })) {
  const { filters, topic, payload, qos, retain, expiry_s: expiry } = JSON.parse(line);
  if (filters) {
    tell({ done: (await client.subscribeAsync(filters, { qos })).map((granted) => granted.qos) });
  } else {
    await client.publishAsync(topic, payload, { qos, retain, properties: expiry ? { messageExpiryInterval: expiry } : {} });
    tell({ done: [] });
  }
}
process.exit(0);
