// Runs pages with the browser SDK for browser.py. Each input line is a command, and each output line an event, both as JSON arrays
// of the page's name, the kind and the arguments. The bundler maps "sdk" to the folder of any release's SDK.
import { createHmac, randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { Latest } from "sdk/latest/latest.js";
import { Pipit } from "sdk/pipit.js";
import { compact, PipitProvider } from "sdk/yjs/provider.js";
import { Doc } from "yjs";

// The server writes small frames only to browsers.
globalThis.WebSocket = class extends WebSocket {
  /** @param {string} url */
  constructor(url) { super(url, { headers: { "User-Agent": "Mozilla/5.0" } }); }
};

/** The `sessionStorage` of one tab. @extends {Map<string, string>} */
class TabStorage extends Map {
  get length() { return this.size; }
  key(/** @type {number} */ index) { return [...this.keys()][index] ?? null; }
  getItem(/** @type {string} */ key) { return this.get(key) ?? null; }
  setItem(/** @type {string} */ key, /** @type {string} */ value) { this.set(key, value); }
  removeItem(/** @type {string} */ key) { this.delete(key); }
}

/** @typedef {{ issuer: string, secret: string, seconds: number, asks?: boolean }} Tokens */

/** @param {string} sub @param {Tokens} tokens @param {string[] | undefined} rooms */
function tokenFor(sub, { issuer, secret, seconds }, rooms) {
  const iat = Math.floor(Date.now() / 1000);
  const signed = [{ alg: "HS256" }, { iss: issuer, aud: "chat", sub, rooms, iat, exp: iat + seconds, jti: randomUUID() }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

/** The public methods are the commands. */
class Page {
  #name;
  #storage = new TabStorage();
  /** @type {string[]} */ #permitted = [];
  /** @type {Pipit} */ #pipit;
  /** @type {PipitProvider | undefined} */ #provider;

  /** @param {string} name */
  constructor(name) { this.#name = name; }

  /** After `close`, this is a reload. @param {string[]} servers @param {Tokens} tokens */
  async open(servers, tokens) {
    this.#pipit = new Pipit({
      servers, storage: this.#storage,
      askForSubjects: tokens.asks,
      login: async (proof) => {
        const rooms = proof?.subjects?.filter((subject) => this.#permitted.includes(subject)).map((subject) => subject.split(".")[1]);
        return { token: tokenFor(this.#name, tokens, rooms), session: this.#name };
      },
      onState: ({ name, error }) => this.#emit("state", name, error),
      onError: (error) => this.#emit("error", String(error), error.unsent?.text),
    });
    await this.#pipit.signIn();
  }

  close() {
    this.#provider?.destroy();
    this.#pipit.close();
  }

  /** @param {string} subject @param {object} start */
  follow(subject, start) {
    this.#pipit.follow(subject, {
      ...start,
      onMessage: ({ seq, text, gap }) => this.#emit("message", seq, text, gap),
      onReset: () => this.#emit("reset"),
    });
  }

  /** Sets the subjects that the login service grants on request. @param {string[]} subjects */
  permit(subjects) { this.#permitted = subjects; }

  renew() { this.#pipit.renew().then(() => this.#emit("renew", ""), (error) => this.#emit("renew", String(error))); }

  /** @param {string} subject */
  enter(subject) {
    this.#pipit.follow(subject, {
      after: 0,
      onMessage: ({ seq }) => this.#emit("message", subject, seq),
      onRefusal: (error) => this.#emit("refusal", subject, error?.message ?? ""),
      onReset: () => this.#emit("reset", subject),
    });
  }

  /** @param {string} subject @param {string} text @param {object} options */
  send(subject, text, options) {
    this.#pipit.send(subject, text, options).then((seq) => this.#emit("sent", text, seq), (error) => this.#emit("error", String(error), text));
  }

  waiting() { this.#emit("waiting", this.#pipit.waiting.map(({ text, error }) => [text.slice(0, 30), error])); }

  /** @param {string} subject */
  latest(subject) {
    const latest = new Latest(this.#pipit, subject);
    latest.watch(() => this.#emit("values", latest.isLoaded, Object.fromEntries([...latest.values].map(([key, { seq }]) => [key, seq]))));
  }

  /** Enters a room, and watches who is there. @param {string} subject */
  presence(subject) {
    this.#pipit.subscribe(subject, () => {});
    this.#pipit.presence(subject, (people, isPartial) => this.#emit("people", people.map(({ id }) => id).sort(), isPartial));
  }

  /** @param {string} subject @param {object} options */
  edit(subject, options) {
    this.#provider = new PipitProvider(this.#pipit, subject, new Doc(), options);
    this.#provider.on("connection-error", (error) => this.#emit("error", String(error), undefined));
  }

  /** @param {string} word */
  type(word) { this.#provider.doc.getArray("words").push([word]); }

  document() {
    const { synced, saved, doc } = this.#provider;
    this.#emit("document", synced, saved, doc.getArray("words").toArray());
  }

  /** Closes the tab, which loses its storage, provided that the document is saved. */
  leaveIfSaved() {
    const { saved } = this.#provider;
    if (saved) {
      this.close();
      this.#storage = new TabStorage();
    }
    this.#emit("leaveIfSaved", saved);
  }

  /** @param {string} subject @param {object} options */
  compact(subject, options) {
    compact(this.#pipit, subject, options).then(() => this.#emit("compact", ""), (error) => this.#emit("compact", String(error)));
  }

  /** @param {unknown[]} event */
  #emit(...event) { process.stdout.write(`${JSON.stringify([this.#name, ...event])}\n`); }
}

/** @type {Record<string, Page>} */ const pages = {};
console.log("ready");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, command, ...given] = JSON.parse(line);
  await (pages[name] ??= new Page(name))[command](...given);
}
process.exit(0);
