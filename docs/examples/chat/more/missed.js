// missed.js
import { jetstream } from "@nats-io/jetstream";
import { Pipit } from "pipit-page";

const pipit = new Pipit({ login: "http://127.0.0.1:8000/" });
await pipit.signIn({ name: "ann", password: "annann" });
const nats = await pipit.connected();
for await (const message of await (await jetstream(nats).consumers.get("CHAT", "ann")).consume()) {
  console.log(message.string());
  message.ack();
}
// logs: hello
