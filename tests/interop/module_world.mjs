// Servers for one test of the package for pages, and pages that run in Node.
import { equal } from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { Broker } from "./broker.mjs";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { Line } from "./line.mjs";
import { bundleOf, kSecret, tokenFor } from "./module_site.mjs";

const kBackend = "users: [ { user: backend, password: secret } ]";

export const kManual = readFileSync(new URL("../../docs/DOCUMENTS.md", import.meta.url), "utf8");

// A server for documents, as the manual has it.
function configOf(text) {
  const [, streams, history, openid] = /(streams: \[.*?^ {2}\]).*?^(history: .*?)$.*?(openid \{.*?^ {2}\})/ms.exec(text);
  return { streams, more: history, authorization: `${kBackend}\n${openid.replace("$CHAT_SECRET", `"${kSecret}"`)}` };
}
const kConfig = kManual.split("\n# documents.conf\n")[1];
// For workspaces, the manual says to insert a wildcard after the second token.
export const kDocuments = configOf(kConfig), kWorkspaces = configOf(kConfig.replaceAll(/"doc\.[^."]+/g, "$&.*"));

export async function importPackage(userAgent = "Mozilla/5.0") {
  // The server writes small frames only to browsers.
  globalThis.WebSocket = class extends WebSocket {
    constructor(url) { super(url, { headers: { "User-Agent": userAgent } }); }
  };
  const folder = mkdtempSync(join(tmpdir(), "pipit-page-")), file = join(folder, "entries.mjs");
  writeFileSync(file, await bundleOf("module_entries.mjs", "esm"));
  return import(file).finally(() => rmSync(folder, { recursive: true }));
}

export class MemoryStorage extends Map {
  get length() { return this.size; }
  key(index) { return [...this.keys()][index] ?? null; }
  getItem(key) { return this.get(key) ?? null; }
  setItem(key, value) { this.set(key, value); }
  removeItem(key) { this.delete(key); }
}

// A login service whose sessions are valid for one renewal. The proof is the claims.
export class RotatingLogins {
  reused = 0;  // how often a spent session was presented
  #sessions = [undefined];

  login = async ({ session, ...given }) => {
    const known = session ? this.#sessions[session] : { claims: given };
    if (known.isSpent) ++this.reused;
    if (known.isSpent || known.isExpired) return null;
    known.isSpent = true;
    return { token: tokenFor(known.claims), session: this.#sessions.push({ claims: known.claims }) - 1 };
  };

  expire(sub) {
    for (const known of this.#sessions) if (known?.claims.sub === sub) known.isExpired = true;
  }
}

// Makes a page renew its login now, by the error with which the server ends an expired token. The page has been online before.
export function expireToken({ nats }) {
  nats.protocol.dispatchStatus({ type: "error", error: new Error("User Authentication Expired") });
}

export class World {
  hub;  // it has the streams
  fronts = [];  // each has `toHub`, a Line
  backend;  // a client of the hub
  #closers = [];

  // Without fronts, pages connect to the hub.
  static async start(t, { streams: own, more, authorization, fronts = 0 }) {
    const world = new World();
    t.after(async () => { for (const close of world.#closers.reverse()) await close(); });
    const start = async (options) => world.own(await Broker.start(options));
    world.hub = await start(fronts === 0 ? { jetstream: own, more, authorization } : {
      jetstream: `domain: hub\n${own}`, authorization: kBackend, more: 'server_name: hub\nleafnodes { listen: "127.0.0.1:-1", no_advertise: true }',
    });
    while (world.fronts.length < fronts) {
      const toHub = await world.lineTo(world.hub);  // to the WebSocket port, which stays the same over a restart
      const remote = `leafnodes { remotes: [ { url: "${toHub.url.replace("//", "//backend:secret@")}", rooms: true } ] }`;
      const front = await start({ jetstream: true, authorization, more: `server_name: front${world.fronts.length}\n${more}\n${remote}` });
      world.fronts.push(Object.assign(front, { toHub }));
    }
    world.backend = world.own(await connect({ servers: world.hub.url, user: "backend", pass: "secret", maxReconnectAttempts: -1, reconnectTimeWait: 50 }));
    return world;
  }

  own(thing, close = () => thing.close()) {
    this.#closers.push(close);
    return thing;
  }

  async lineTo(broker = this.hub) { return this.own(await Line.to(broker.websocketUrl)); }

  // The JSON of a successful answer.
  async ask(subject, data = "") {
    await eventually(() => this.backend.rtt().then(() => true, () => false));  // the hub may just have started again
    const answer = (await this.backend.request(subject, data, { timeout: kTimeLimitMs })).json();
    equal(answer.error, undefined);
    return answer;
  }

  async stored(stream) { return (await this.ask(`$JS.API.STREAM.INFO.${stream}`)).state.messages; }

  // A page whose login gives a token for any claims, with the options of Pipit. It records its errors and states.
  async page(Pipit, claims, options = {}) {
    const errors = [], states = [];
    const pipit = this.own(new Pipit({
      login: async ({ session, seconds, ...given }) => ({ token: tokenFor(session ?? given, seconds), session: session ?? given }),
      servers: this.hub.websocketUrl, storage: null, onError: (error) => errors.push(error.message), onState: ({ name }) => states.push(name), ...options,
      nats: { timeout: kTimeLimitMs, ...options.nats },  // tests count connections, and a busy machine may need long for one
    }));
    if (claims) await pipit.signIn(claims);
    return Object.assign(pipit, { errors, states });
  }
}

export async function cut(line, ...pages) {
  line.cut();
  for (const page of pages) await eventually(() => page.state.name === "offline");
}

// Runs `act` just before the first command of a connected page that `isChosen` accepts. That command and all later ones wait.
// Resolves when they have been sent.
export async function interrupt({ nats: { protocol } }, isChosen, act) {
  const { sendCommand, flushPending } = protocol;
  await new Promise((resolve) => {
    protocol.sendCommand = (...command) => {
      if (isChosen(command[0])) {
        protocol.flushPending();
        Object.assign(protocol, { sendCommand, flushPending() {} });
        resolve();
      }
      sendCommand.apply(protocol, command);
    };
  });
  await act();
  protocol.flushPending = flushPending;
  protocol.flushPending();
}
