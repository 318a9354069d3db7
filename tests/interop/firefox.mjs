// A headless Firefox, driven over WebDriver BiDi. It has those methods of Chromium that module_site.mjs uses.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WebSocket } from "ws";
import { eventually, within } from "./deadline.mjs";

export class Firefox {
  #profile = mkdtempSync(join(tmpdir(), "pipit-firefox-"));
  #child;
  #exit;
  #socket;
  #calls = new Map();
  #lastId = 0;
  #context;

  static async start(preferences = {}) {
    const firefox = new Firefox();
    writeFileSync(join(firefox.#profile, "user.js"),
                  Object.entries(preferences).map((pair) => `user_pref(${pair.map((each) => JSON.stringify(each))});\n`).join(""));
    try {
      await firefox.#launch();
    } catch (error) {
      await firefox.close();
      throw error;
    }
    return firefox;
  }

  get pid() { return this.#child.pid; }

  // The script `first` runs before those of the page.
  async open(url, { first } = {}) {
    const { context } = await this.#call("browsingContext.create", { type: "window" });
    if (first) await this.#call("script.addPreloadScript", { functionDeclaration: `() => { ${first} }`, contexts: [context] });
    await this.go(url, this.#context = context);
    return context;
  }

  async go(url, context) { await this.#call("browsingContext.navigate", { url, context, wait: "complete" }); }

  show(context) { this.#context = context; }

  async evaluate(code, limitMs) {
    const expression = `(async () => JSON.stringify({ value: await ${code} }))()`;
    const { result, exceptionDetails } = await this.#call("script.evaluate", { expression, target: { context: this.#context }, awaitPromise: true }, limitMs);
    if (exceptionDetails) throw new Error(exceptionDetails.text);
    return JSON.parse(result.value).value;
  }

  async close() {
    this.#child.kill("SIGTERM");
    await within(this.#exit, "end of firefox").finally(() => this.#child.kill("SIGKILL"));
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 5 });
  }

  async #launch() {
    // With the variable, Firefox refuses to connect to any address but this machine's.
    this.#child = spawn(process.env.FIREFOX || "firefox-esr", ["--headless", "--no-remote", "--profile", this.#profile, "--remote-debugging-port=0"],
                        { stdio: ["ignore", "ignore", "pipe"], env: { ...process.env, MOZ_DISABLE_NONLOCAL_CONNECTIONS: "1" } });
    this.#exit = once(this.#child, "exit");
    let said = "";
    this.#child.stderr.on("data", (chunk) => { said += chunk; });
    const url = () => /WebDriver BiDi listening on (ws:\S+)\s/.exec(said)?.[1];
    await Promise.race([eventually(url), this.#exit.then(() => { throw new Error(`firefox has ended: ${said}`); })]);
    this.#socket = new WebSocket(`${url()}/session`).on("message", (data) => {
      const { id, result, error, message } = JSON.parse(data);
      this.#calls.get(id)?.(error ? Promise.reject(new Error(`${error}: ${message}`)) : result);
      this.#calls.delete(id);
    });
    await within(once(this.#socket, "open"), "connection to firefox");
    await this.#call("session.new", { capabilities: {} });
  }

  #call(method, params, limitMs) {
    const id = ++this.#lastId;
    this.#socket.send(JSON.stringify({ id, method, params }));
    return within(new Promise((resolve) => { this.#calls.set(id, resolve); }), method, limitMs);
  }
}
