// An official client uses key-value buckets and object stores that the server at the other end of a leaf link has.
//
//   node by_domain.mjs URL DOMAIN
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";
import { watchBucket } from "./buckets.mjs";
import { equal } from "./expect.mjs";
import { storeObjects } from "./objects.mjs";

const [servers, domain] = process.argv.slice(2);
const connection = await connect({ servers });
const far = jetstream(connection, { domain });
// buckets.mjs makes its Kvm of a connection.
class FarKvm extends Kvm {
  constructor() { super(far); }
}
await watchBucket({ Kvm: FarKvm }, connection, async () => {});
const objects = new Objm(far);
await storeObjects((name, options) => objects.create(name, options), 300_000);

const names = async (manager) => {
  const found = [];
  for await (const name of manager.streams.names()) found.push(name);
  return found.sort();
};
const bucket = await new Kvm(far).create("left");
await bucket.put("key", "there");
equal((await bucket.get("key")).string(), "there", "value");
equal(await names(await jetstreamManager(connection, { domain })), ["KV_left"], "streams there");
equal(await names(await jetstreamManager(connection)), [], "streams here");
await bucket.destroy();
await connection.close();
