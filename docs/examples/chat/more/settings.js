// settings.js
import { Kvm } from "@nats-io/kv";
import { Pipit } from "pipit-page";

const pipit = new Pipit({ login: "http://127.0.0.1:8000/" });
await pipit.signIn({ name: "ann", password: "annann" });
const nats = await pipit.connected();
const settings = await new Kvm(nats).open("settings", { allow_direct: true });
await settings.put("ann.color", "green");
console.log((await settings.get("ann.color")).string());
for await (const change of await settings.watch({ key: "ann.>" })) console.log(change.key);
// logs: green
// logs: ann.color
