// A site for tests of the module for pages: a login service, and a page whose visitors show what the module gives them.
import { build } from "esbuild";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { kTimeLimitMs } from "./deadline.mjs";

const kSecret = "a_secret_of_at_least_thirty_two_bytes";
const here = (name) => fileURLToPath(new URL(name, import.meta.url));
const bundle = await build({ entryPoints: [here("module_visitor.mjs")], nodePaths: [here("node_modules")], bundle: true, write: false,
                             logLevel: "error" });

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
  #server;

  static async start() {
    const site = new Site();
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
      leave: () => chromium.go("about:blank", session),
    };
  }

  close() {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #answer(request, response) {
    if (request.url === "/visitor.js") return response.setHeader("Content-Type", "text/javascript").end(bundle.outputFiles[0].text);
    if (request.url !== "/login") return response.setHeader("Content-Type", "text/html").end('<!doctype html><body><script src="visitor.js"></script>');
    const { name, session = name } = await json(request).catch(() => ({}));
    if (this.status !== 200 || !session) return response.writeHead(session ? this.status : 401).end();
    ++this.tokens;
    const iat = Math.floor(Date.now() / 1000);
    const signed = [{ alg: "HS256" }, { iss: "login", aud: "chat", sub: session, team: this.team, iat, exp: iat + this.tokenSeconds }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    response.end(JSON.stringify({ session, token: `${signed}.${createHmac("sha256", kSecret).update(signed).digest("base64url")}` }));
  }
}
