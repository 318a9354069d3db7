// The back end of the coffee bar. It answers requests to `menu` and `order.USER`, and publishes to `notify.USER` when an
// order is ready. The permissions in coffee.conf make sure that USER and the reply subject are the visitor's own.
import { connect } from "@nats-io/transport-node";

const kMenu = new Map([["Flat white", 3.4], ["Espresso", 2.2], ["Cortado", 2.9], ["Hot chocolate", 3.6]]);
const kBrewingMs = 1500;
const nats = await connect({ servers: process.env.NATS_URL, user: "backend", pass: process.env.BACKEND_PASSWORD, maxReconnectAttempts: -1 });
let orders = 0;

function serve(subject, answer) {
  nats.subscribe(subject, { queue: "bar", callback: (error, request) => {
    if (error) throw error;
    if (request.reply) request.respond(JSON.stringify(answer(request)));
  } });
}

serve("menu", () => [...kMenu]);
serve("order.*", (request) => {
  const drink = request.string(), user = request.subject.slice("order.".length);
  if (!kMenu.has(drink)) return { error: "We do not have that." };
  const order = ++orders;
  setTimeout(() => nats.publish(`notify.${user}`, JSON.stringify({ order, text: `Your ${drink.toLowerCase()} is ready.` })), kBrewingMs);
  return { order, drink };
});
await nats.flush();
console.log("The bar is ready.");
