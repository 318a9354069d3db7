// files.js
import { Objm } from "@nats-io/obj";
import { Pipit } from "pipit-page";

const pipit = new Pipit({ login: "http://127.0.0.1:8000/" });
await pipit.signIn({ name: "ann", password: "annann" });
const nats = await pipit.connected();
const files = await new Objm(nats).open("files");
console.log(new TextDecoder().decode(await files.getBlob("logo.svg")));
// logs: <svg/>
