// The broker under test: a process on ports of the kernel's choice that keeps them over a restart.
//
// Which one: $INTEROP_SERVER (say, the genuine nats-server, to try the tests themselves), else
// $PIPIT_SERVER (meson sets it to the binary it built), else the release build.
//
// To try a test against the genuine server:
//   npm ci --prefix tests/interop
//   INTEROP_SERVER=nats-server node --test-reporter=tap tests/interop/tcp.test.mjs
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, readdirSync, rmSync, watch, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { within } from "./deadline.mjs";

const binary = process.env.INTEROP_SERVER || process.env.PIPIT_SERVER ||
  fileURLToPath(new URL("../../build/release/pipit", import.meta.url));

const isBinaryGenuine = /^nats-server/.test(String(spawnSync(binary, ["-v"]).stdout));

// Sets the storage limit of a configuration. By default, the `max_bytes` of all streams must fit on the free disk, so a test that
// reserves gigabytes and writes almost nothing would depend on the machine.
export const withStoreLimit = (config) => config.replace("jetstream {", "jetstream { max_file_store: 100GB,");

// Reserves ports of the kernel's choice as the local ports of connections. The kernel then gives them to no process that asks
// for any free port, but a broker can still listen on them. Resolves with the ports, and the function that releases them.
async function reserve(count) {
  const far = createServer((socket) => socket.on("error", () => {}).resume().unref()).listen(0, "127.0.0.2");
  await once(far, "listening");
  const sockets = Array.from({ length: count }, () => connect({ host: "127.0.0.2", port: far.address().port, localAddress: "127.0.0.1" }));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  for (const each of [far, ...sockets]) each.unref();
  return [sockets.map(({ localPort }) => localPort), () => {
    for (const socket of sockets) socket.destroy();
    far.close();
  }];
}

export class Broker {
  #directory = mkdtempSync(join(tmpdir(), "pipit-interop-"));
  #options;
  #ports;
  #configuredPorts;  // those in the file of the running process
  #child;
  #exit;
  #log = "";
  #release;  // of its ports, which stay reserved, so that no other process gets one during a restart

  // reactors: threads of a Pipit; compression: permessage-deflate; authorization: text of that block;
  // more: text beside the blocks; webMore: text in that for WebSockets; cookies: "user" and "pass" of a page log it in; tls, websocketTls:
  // texts of such blocks; http, https: monitoring by it; jetstream: with a store that stays over restarts, or text in that block;
  // program: what is started instead of the broker under test, with the same arguments; isGenuine: that is nats-server.
  static async start({ reactors = 1, compression = false, authorization = "", tls = "",
                       websocketTls = "", cookies = false, http = false, https = false, jetstream = false,
                       more = "", webMore = "", program = binary, isGenuine = isBinaryGenuine } = {}) {
    const broker = new Broker();
    broker.#options =
      { reactors, compression, authorization, tls, websocketTls, cookies, http, https, jetstream, more, webMore, program, isGenuine };
    const [[tcp, websocket, monitor], release] = await reserve(3);
    broker.#ports = { tcp, websocket, monitor };
    broker.#release = release;
    try {
      await broker.#launch();
    } catch (error) {
      await broker.close();
      throw error;
    }
    return broker;
  }

  get pid() { return this.#child.pid; }
  get storeDirectory() { return join(this.#directory, "store"); }
  get url() { return `nats://127.0.0.1:${this.#ports.tcp}`; }
  get websocketUrl() {
    const scheme = this.#options.websocketTls ? "wss" : "ws";
    return `${scheme}://127.0.0.1:${this.#ports.websocket}`;
  }
  get monitorUrl() { return `http${this.#options.https ? "s" : ""}://127.0.0.1:${this.#ports.monitor}`; }

  // The port for "MQTT clients" or "leafnode connections", as the log names it.
  async portFor(what) {
    for (;;) {
      const found = new RegExp(`Listening for ${what} on \\S*:(\\d+)\\s`).exec(this.#log);
      if (found) return Number(found[1]);
      await within(once(this.#child.stderr, "data"), `the port for ${what}`);
    }
  }

  // Replaces text in the `jetstream` block, for the next reload() or restart().
  editJetStream(text, replacement) { this.#options.jetstream = this.#options.jetstream.replace(text, replacement); }

  // Does not wait for the broker to apply it.
  reload() {
    writeFileSync(join(this.#directory, "broker.conf"), this.#config(this.#configuredPorts));
    this.#child.kill("SIGHUP");
  }

  // Until restart().
  async stop() {
    await this.#terminate();
  }

  // Every connection is cut; clients find the new process where the old one was.
  async restart() {
    await this.stop();
    await this.#launch();
  }

  // The same by SIGKILL, which lets it finish nothing. It stays down until `meanwhile` has resolved.
  async crash(meanwhile = () => {}) {
    const [child, exit] = [this.#child, this.#exit];
    this.#child = undefined;
    child.kill("SIGKILL");
    await within(exit, "end of the broker by SIGKILL");
    await this.stop();
    await meanwhile();
    await this.restart();
  }

  async close() {
    try {
      await this.#terminate();
    } finally {
      this.#release();
      rmSync(this.#directory, { recursive: true, force: true });
    }
  }

  #config(ports) {
    const { reactors, compression, authorization, tls, websocketTls, cookies, http, https,
            jetstream, more, webMore, isGenuine } =
      this.#options;
    return [
      `listen: "127.0.0.1:${ports.tcp}"`,
      `ports_file_dir: "${this.#directory}"`,
      `websocket { listen: "127.0.0.1:${ports.websocket}", ${websocketTls || "no_tls: true"},`,
      cookies ? "  user_cookie: user, pass_cookie: pass," : "",
      webMore && `  ${webMore},`,
      `  compression: ${compression} }`,
      `authorization { timeout: 60\n${authorization} }`,  // a busy browser may need more than 2 s for its CONNECT
      tls,
      more,
      jetstream ? withStoreLimit(`jetstream { store_dir: "${this.storeDirectory}"\n${jetstream === true ? "" : jetstream} }`) : "",
      http ? `http: "127.0.0.1:${ports.monitor}"` : "",
      https ? `https: "127.0.0.1:${ports.monitor}"` : "",
      isGenuine ? "" : `reactors: ${reactors}`,
      "",
    ].join("\n");
  }

  async #launch() {
    const file = join(this.#directory, "broker.conf");
    this.#configuredPorts = this.#ports;
    writeFileSync(file, this.#config(this.#ports));
    const watcher = watch(this.#directory);
    try {
      this.#child = spawn(this.#options.program, ["-c", file], { stdio: ["ignore", "pipe", "pipe"] });
      const keep = (chunk) => { this.#log = (this.#log + chunk).slice(-10_000); };
      this.#child.stdout.on("data", keep);
      this.#child.stderr.on("data", keep);
      this.#exit = new Promise((resolve) => {
        this.#child.once("error", (error) => resolve(String(error)));
        this.#child.once("close", (code, signal) => resolve(signal ?? code));
      });
      const early = this.#exit.then((how) => { throw new Error(`ended with ${how}`); });
      await within(Promise.race([early, this.#portsFile(watcher)]), "start of the broker");
    } catch (error) {
      this.#child?.kill("SIGKILL");
      this.#child = undefined;
      throw new Error(`${binary}: ${error.message}\n${this.#log}`);
    } finally {
      watcher.close();
    }
  }

  #portsFile(watcher) {
    return new Promise((resolve) => {
      const look = () => {
        const name = readdirSync(this.#directory).find((entry) =>
          entry.endsWith(`_${this.#child.pid}.ports`));
        const text = name && readFileSync(join(this.#directory, name), "utf8");
        if (!text) return;
        let ports;
        try {
          ports = JSON.parse(text);
        } catch {
          return;  // the genuine server does not write it at once; there will be another event
        }
        const port = ([url]) => Number(new URL(url).port);
        this.#ports = { tcp: port(ports.nats), websocket: port(ports.websocket),
                        monitor: ports.monitoring?.length ? port(ports.monitoring) : -1 };
        resolve();
      };
      watcher.on("change", look);
      look();
    });
  }

  // A broker that was asked to end and does not, or not well, has failed the test that used it.
  async #terminate() {
    if (!this.#child) return;
    const [child, exit] = [this.#child, this.#exit];
    this.#child = undefined;
    child.kill("SIGTERM");
    let how;
    try {
      how = await within(exit, "end of the broker");
    } finally {
      child.kill("SIGKILL");
    }
    // The genuine server reports SIGTERM as 1, Pipit as 0.
    if (how !== 0 && !(this.#options.isGenuine && how === 1)) {
      throw new Error(`${binary} ended with ${how}\n${this.#log}`);
    }
  }
}
