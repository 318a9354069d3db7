// The page's side of the tests of the module for pages. module_site.mjs bundles and serves it.
import { Pipit, subjectToken } from "../../server/package/page/pipit.js";

// Uses the module as a page would, and records what it is told.
class Visitor {
  states = [];
  errors = [];
  resets = 0;
  gaps = [];
  isLoaded = false;
  afterMessage = () => {};
  #list = document.body.appendChild(document.createElement("ul"));

  constructor({ subject = "chat.lobby", last, since, ...options }) {
    this.pipit = new Pipit({
      login: "/login", onState: ({ name }) => this.states.push(name), onError: (error) => this.errors.push(error.message), ...options,
    });
    if (!subject) return;
    this.feed = this.pipit.follow(subject, {
      last, since,
      onMessage: (message) => {
        this.#list.append(this.#row(message));
        if (message.gap) this.gaps.push(message.text);
        return this.afterMessage(message);
      },
      onLoaded: () => { this.isLoaded = true; },
      onReset: () => { ++this.resets; this.#list.replaceChildren(); },
    });
    this.pipit.presence(subject, (people, isPartial) => Object.assign(this, { people, isPartial }));
  }

  get shown() { return Array.from(this.#list.children, (row) => row.textContent); }
  get state() { return this.pipit.state.name; }

  async older(count) {
    const messages = await this.feed.older(count);
    this.#list.prepend(...messages.map((message) => this.#row(message)));
  }

  #row({ sender, text }) {
    return Object.assign(document.createElement("li"), { textContent: `${sender.replace("login#", "")}: ${text}` });
  }
}

globalThis.Visitor = Visitor;
globalThis.subjectToken = subjectToken;
globalThis.visitors = [];

globalThis.until = async (condition, limitMs) => {
  for (const end = performance.now() + limitMs; !condition(); await new Promise((resolve) => setTimeout(resolve, 50))) {
    if (performance.now() < end) continue;
    const all = (globalThis.visitor ? [visitor] : visitors).map(({ pipit, states, errors, shown, people, isPartial }) =>
      ({ state: pipit.state.name, states: states.slice(-5), waiting: pipit.waiting[0], errors: errors.slice(-3), shown: shown.length, people: people?.length, isPartial }));
    throw new Error(`in vain: ${condition}`.slice(0, 400) + `\n${all.map((one) => JSON.stringify(one)).join("\n")}`);
  }
};

// What a page with a single visitor has sent and received.
globalThis.traffic = { sent: "", received: "" };
globalThis.WebSocket = class extends WebSocket {
  constructor(url) {
    super(url);
    this.addEventListener("message", ({ data }) => { if (globalThis.visitor) traffic.received += new TextDecoder().decode(data); });
  }

  send(data) {
    if (globalThis.visitor) traffic.sent += new TextDecoder().decode(data);
    super.send(data);
  }
};
