// A back end with nats.js: see ../hostile_bytes_test.py.
import { connect, wsconnect } from "@nats-io/transport-node";

const [url, ...subjects] = process.argv.slice(2), { protocol, host, username, password } = new URL(url);
const nats = await (protocol === "ws:" ? wsconnect({ servers: url }) : connect({ servers: host, user: username, pass: password }));
nats.closed().then((error) => console.log("error", error));
for (const subject of subjects)
  nats.subscribe(subject, { callback: (error, message) => {
    if (error) return console.log("error", error);
    message.headers?.keys();  // the client parses the headers only on demand
    console.log(subject, message.string().startsWith("ordinary") ? message.string() : "other");
    message.respond("done");
  } });
await nats.flush();
console.log("ready");
process.stdin.resume().on("end", () => process.exit());
for await (const { type } of nats.status()) if (type === "disconnect") console.log("error disconnected");
