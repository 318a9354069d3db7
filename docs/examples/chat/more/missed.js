// missed.js
import { jetstream } from "@nats-io/jetstream";
import { connect } from "../login.js";

const { nats } = await connect("ann", "annann");
for await (const message of await (await jetstream(nats).consumers.get("CHAT", "ann")).consume()) {
  console.log(message.string());
  message.ack();
}
// logs: hello
