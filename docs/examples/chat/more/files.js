// files.js
import { Objm } from "@nats-io/obj";
import { connect } from "../login.js";

const { nats } = await connect("ann", "annann");
const files = await new Objm(nats).open("files");
console.log(new TextDecoder().decode(await files.getBlob("logo.svg")));
// logs: <svg/>
