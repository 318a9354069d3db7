// Pages that read the stream CHAT at wss://example.org/nats, each from its consumer page0, page1, ... Needs page_socket.mjs.
// The messages are the numbers from 1 on; the last one is "end" and their count.
//
//   pages_of_fronts.mjs PAGES
//
// Prints "reading" when all pages have read 50 messages, and at the end how often each has reconnected. It ends only when
// each page has seen every message.
import { createHmac } from "node:crypto";
import { jetstream } from "@nats-io/jetstream";
import { wsconnect } from "@nats-io/nats-core";

const count = Number(process.argv[2]);
let reading = 0;

function tokenFor(sub) {
  const signed = [{ alg: "HS256" }, { iss: "login", aud: "chat", sub, exp: 2 ** 32 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", process.env.CHAT_SECRET).update(signed).digest("base64url")}`;
}

async function page(name) {
  const nats = await wsconnect({ servers: "wss://example.org/nats", token: tokenFor(name), inboxPrefix: `_INBOX.${name}` });
  let reconnects = 0;
  (async () => {
    for await (const status of nats.status()) if (status.type === "reconnect") ++reconnects;
  })();
  const consumer = await jetstream(nats).consumers.get("CHAT", name);
  const seen = new Set();
  let total = Infinity;
  for await (const message of await consumer.consume()) {
    const [word, number] = message.string().split(" ");
    if (word === "end") total = Number(number);
    else if (!seen.has(word) && seen.add(word).size === 50 && ++reading === count) console.log("reading");
    message.ack();
    if (seen.size === total) break;
  }
  await nats.close();
  return reconnects;
}

console.log(JSON.stringify(await Promise.all(Array.from({ length: count }, (_, number) => page(`page${number}`)))));
