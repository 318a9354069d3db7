// A site for tests of the module for pages: a login service, and a page whose visitors show what the module gives them.
import { build } from "esbuild";
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { kTimeLimitMs } from "./deadline.mjs";

export const kSecret = "a_secret_of_at_least_thirty_two_bytes";
const here = (name) => fileURLToPath(new URL(name, import.meta.url));
const bundles = {};
const kClients = process.env.CLIENT_MODULES ? [process.env.CLIENT_MODULES] : [];  // see with_newest.mjs

// The text of a file of this folder with all that it imports.
export function bundleOf(name, format = "iife") {
  return bundles[name] ??= build({ entryPoints: [here(name)], nodePaths: [...kClients, here("node_modules")], bundle: true, write: false,
                                   format, logLevel: "error" }).then(({ outputFiles }) => outputFiles[0].text);
}

export function tokenFor(claims, seconds = 3600) {
  const iat = Math.floor(Date.now() / 1000);
  const signed = [{ alg: "HS256" }, { iss: "login", aud: "chat", ...claims, iat, exp: iat + seconds, jti: randomUUID() }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", kSecret).update(signed).digest("base64url")}`;
}

// For Broker.start().
export const kRooms = 'history: [CHAT], presence { subjects: ["chat.*"], grace: "100ms" }, moderators: ["login#mia"]';
export const kAuthorization = `users: [ { user: backend, password: secret, trust_sender_header: true },
  { user: reader, password: reader, permissions { publish { deny: [">"] }, subscribe: ["chat.*"] } } ]
  openid { issuer: login, audience: chat, secret: "${kSecret}", leeway: 0, sender_header: true, presence_claims: [team]
    permissions { publish: ["chat.*", "nowhere", "team.{{claim(team)}}"], subscribe: ["chat.*", "team.{{claim(team)}}", "_INBOX.{{claim(sub)}}.>"]
                  reply: ["_INBOX.{{claim(sub)}}.>"] } }`;

export class Site {
  tokenSeconds = 3600;
  team = "blue";
  status = 200;  // of the login service
  tokens = 0;  // that it has signed
  claims = {};  // further ones
  doors;  // if set, this login service of module_doors.mjs answers
  rotates = false;  // a session is good for one renewal, whose answer takes a while
  #sessions = new Map();
  #server;
  #script;

  static async start(script = "module_visitor.mjs") {
    const site = new Site();
    site.#script = await bundleOf(script);
    site.#server = createServer((request, response) => site.#answer(request, response)).listen(0, "127.0.0.1");
    await once(site.#server, "listening");
    return site;
  }

  get url() { return `http://127.0.0.1:${this.#server.address().port}/`; }

  // A new tab. Its methods run a function in the page, with arguments that JSON can carry.
  async open(chromium) {
    const session = await chromium.open(this.url);
    const evaluate = (code, limitMs) => { chromium.show(session); return chromium.evaluate(code, limitMs); };
    const call = (code, values) => `(${code})(...${JSON.stringify(values)})`;
    return {
      run: (code, ...values) => evaluate(call(code, values)),
      until: (code, ...values) => evaluate(`until(() => ${call(code, values)}, ${kTimeLimitMs})`, 2 * kTimeLimitMs),
      reload: () => chromium.go(this.url, session),
      goOn: () => chromium.go(`${this.url}next`, session),
      goBack: () => chromium.back(session),
      leave: () => chromium.go("about:blank", session),
    };
  }

  close() {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #answer(request, response) {
    if (request.url === "/visitor.js") return response.setHeader("Content-Type", "text/javascript").end(this.#script);
    if (request.url !== "/login") return response.setHeader("Content-Type", "text/html; charset=utf-8").end('<!doctype html><body><script src="visitor.js"></script>');
    if (this.doors) {
      const login = await this.doors.login(await json(request));
      return response.writeHead(login ? 200 : 401).end(JSON.stringify(login));
    }
    const { name, session = name } = await json(request).catch(() => ({}));
    const sub = this.rotates ? name ?? this.#sessions.get(session) : session, next = this.rotates ? randomUUID() : session;
    if (this.status !== 200 || !sub) return response.writeHead(sub ? this.status : 401).end();
    ++this.tokens;
    if (this.rotates) {
      this.#sessions.set(next, sub).delete(session);
      await sleep(1100);  // so the token is of a later second than a logout before it
    }
    response.end(JSON.stringify({ session: next, token: tokenFor({ sub, team: this.team, ...this.claims }, this.tokenSeconds) }));
  }
}
