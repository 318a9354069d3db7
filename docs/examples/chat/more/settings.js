// settings.js
import { Kvm } from "@nats-io/kv";
import { connect } from "../login.js";

const { nats } = await connect("ann", "annann");
const settings = await new Kvm(nats).open("settings", { allow_direct: true });
await settings.put("ann.color", "green");
console.log((await settings.get("ann.color")).string());
for await (const change of await settings.watch({ key: "ann.>" })) console.log(change.key);
// logs: green
// logs: ann.color
