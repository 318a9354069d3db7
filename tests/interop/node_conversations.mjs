// Holds every conversation as a test of node:test, with a broker of its own for all of one client.
import { equal, ok, rejects } from "node:assert/strict";
import { after, before, test } from "node:test";
import { credsAuthenticator, nkeyAuthenticator } from "@nats-io/nats-core";
import { Broker } from "./broker.mjs";
import { conversation } from "./conversation.mjs";
import { within } from "./deadline.mjs";
import { credentials, keyOfJoe, operatorMode, seedOfAnn, seedOfJoe } from "./keys.mjs";

export const reactors = Number(process.argv[2] ?? 1);

// `client`: its name, connect, headers, and `urlOf` a broker.
export function converse(client, options = {}) {
  let broker;
  before(async () => { broker = await Broker.start({ reactors, ...options }); });
  after(() => broker?.close());

  for (const [name, talk] of Object.entries(conversation)) {
    test(`${client.name}: ${name}`, async () => {
      const connections = [];
      const world = {
        headers: client.headers,
        restart: () => broker.restart(),
        connect: async (more = {}) => {
          connections.push(await client.connect({
            servers: client.urlOf(broker), maxReconnectAttempts: -1, reconnectTimeWait: 20, ...more,
          }));
          return connections.at(-1);
        },
      };
      try {
        await within(talk(world), name);
      } finally {
        await Promise.allSettled(connections.map((connection) => connection.close()));
      }
    });
  }
}

// Of "s3cret", at the lowest cost.
const kBcrypt = "$2a$04$abcdefghijklmnopqrstuuLZYjhNQAOdpbzt4WxWlUHjv1wsyH5DG";
const as = (text) => new TextEncoder().encode(text);
const kLocks = {
  "a password": ['user: ada, password: "s3cret"', { user: "ada", pass: "s3cret" }, { user: "ada", pass: "no" }],
  "a bcrypt password": [`user: ada, password: "${kBcrypt}"`, { user: "ada", pass: "s3cret" }, { user: "ada" }],
  "a token": ['token: "s3cret"', { token: "s3cret" }, { token: "no" }],
  "an nkey": [`users: [ { nkey: ${keyOfJoe} } ]`, { authenticator: nkeyAuthenticator(as(seedOfJoe)) },
              { authenticator: nkeyAuthenticator(as(seedOfAnn)) }],
  "a file of credentials": ["", { authenticator: credsAuthenticator(credentials(seedOfJoe)) },
                            { authenticator: credsAuthenticator(credentials(seedOfAnn)) }, operatorMode],
};

export function unlock(client) {
  for (const [lock, [authorization, right, wrong, more]] of Object.entries(kLocks)) {
    test(`${client.name}: ${lock} opens, a wrong one does not`, async () => {
      const broker = await Broker.start({ reactors, authorization, more });
      try {
        const dial = (credentials) => client.connect({ servers: client.urlOf(broker), ...credentials });
        const connection = await within(dial(right), "connecting");
        await within(connection.flush(), "flush");
        await connection.close();
        const refused = /authorization/i;
        await within(rejects(dial(wrong), (error) => refused.test(`${error.name} ${error.code} ${error}`)),
                     "being refused");
      } finally {
        await broker.close();
      }
    });
  }
}

// A refusal for lack of rights reaches the program as the client's own error, and the connection stays.
export function restrain(client) {
  test(`${client.name}: a user is told what he may not do`, async () => {
    const authorization = `users: [
      { user: all, password: x }
      { user: page, password: x, permissions { publish: "in", subscribe: ["out", "_INBOX.>"] } }
    ]`;
    const broker = await Broker.start({ reactors, authorization });
    const connections = [];
    const dial = async (user) => {
      connections.push(await client.connect({ servers: client.urlOf(broker), user, pass: "x" }));
      return connections.at(-1);
    };
    const told = (event) => /permissions.violation/i.test(
      `${event.error?.name} ${event.error} ${event.data} ${event.name} ${event.code} ${event}`);
    try {
      const all = await within(dial("all"), "connecting");
      const page = await within(dial("page"), "connecting");
      const refused = new Promise((resolve) => {
        page.subscribe("secret", { callback: (error) => error && resolve(error) });
      });
      ok(told(await within(refused, "the error of a subscription")));
      const events = (async () => {
        for await (const event of page.status()) if (told(event)) return true;
        return false;
      })();
      page.publish("secret", "x");
      ok(await within(events, "the error of a publish"));
      all.subscribe("in", { callback: (_, message) => message.respond("served") });
      await within(all.flush(), "flush");
      const reply = await within(page.request("in", "", { timeout: 5000 }), "a reply");
      equal(new TextDecoder().decode(reply.data), "served");
    } finally {
      await Promise.allSettled(connections.map((connection) => connection.close()));
      await broker.close();
    }
  });
}
