// Connection: keeps one identity connected. Each time online is a Session, to which all requests and subscriptions belong.
/** @import { NatsConnection, Subscription as NatsSubscription, WsConnectionOptions } from "@nats-io/nats-core" */
/** @import { Options, State } from "../types.js" */
/** @import { Server } from "./hub_check.js" */
/** @import { Call } from "./session.js" */
import { InvalidArgumentError, wsconnect } from "@nats-io/nats-core";
import { AddressCheck } from "./address_check.js";
import { textOf } from "./errors.js";
import { HubCheck } from "./hub_check.js";
import { Liveness } from "./liveness.js";
import { decode } from "./messages.js";
import { ServerPaths } from "./server_paths.js";
import { Session } from "./session.js";
import { backoffMs, kMaxRetryMs, kRequestMs, sleep } from "./timing.js";

const kBannedRetryMs = 10_000;
const kLineTooLong = "maximum control line exceeded";

/** Makes the client give up a connection attempt. It would wait for its timeout if the socket were only closed. @param {WebSocket} socket */
const failAttempt = (socket) => { socket.onerror?.(new Event("error")); };

/** A stand-in for an attempt that is skipped. The client never retries if its socket factory throws. @param {string} url */
function failingSocket(url) {
  const socket = /** @type {WebSocket} */ ({ url, close() {} });
  setTimeout(failAttempt, 0, socket);
  return socket;
}

export class Connection {
  /** @type {NatsConnection | undefined} */ nats;
  /** @type {Session | undefined} */ session;
  /** @type {Omit<State, "user">} */ state = { name: "connecting" };
  #owner;
  #isClosed = false;
  #failures = 0;
  #sessions = 0;  // that have begun
  /** @type {string | undefined} */ #refusal;  // why the server has ended this attempt or session
  /** @type {State["ban"]} */ #ban;
  /** @type {WebSocket | undefined} */ #socket;
  /** @type {Liveness | undefined} */ #liveness;  // of #socket
  /** @type {Map<string, AddressCheck>} */ #addresses = new Map();
  #link = { extraSilenceMs: 0 };  // see Liveness
  #hasReachedServer = false;
  #hasReportedAddress = false;
  #paths;
  #url = "";  // of #socket
  /** @type {Server | undefined} */ #nextServer;  // for the next attempt

  /**
   * @param {NonNullable<Options["nats"]>} options
   * @param {{ changed(): void, tokenRefused(text: string): void, call: Call, report(error: unknown): void, serverTime(): number,
   *           subjects(): string[] }} owner
   */
  constructor(options, owner) {
    this.#owner = owner;
    this.#paths = new ServerPaths([options.servers ?? []].flat(), !options.noRandomize);
    this.#run({
      timeout: kRequestMs, maxPingOut: Infinity, ...options, servers: [...this.#paths.servers],
      reconnect: true, maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, waitOnFirstConnect: false,
      reconnectDelayHandler: () => this.#delayMs(),
      wsFactory: async (url, { timeout }) => ({ socket: await this.#attempt(url, timeout || kRequestMs), encrypted: url.startsWith("wss:") }),
      reconnectToServer: (servers, info) =>
        servers.find(({ listen }) => listen === this.#nextServer?.listen) ?? options.reconnectToServer?.(servers, info) ?? null,
    });
  }

  close() {
    this.#isClosed = true;
    this.session?.end();
    this.nats?.close();
  }

  /** Sends a ping now, and gives up the socket if nothing arrives. */
  probe() { this.#liveness?.probe(); }

  /** The socket may belong to a network that no longer exists. */
  networkChanged() {
    this.#failures = Math.min(this.#failures, 1);
    if (this.#socket && this.#socket.readyState === WebSocket.CONNECTING) failAttempt(this.#socket);
    else this.#liveness?.networkChanged();
  }

  /** @param {string} why */
  reconnect(why) {
    this.#refusal = why;
    this.nats?.reconnect().catch(() => {});
  }

  /**
   * Logs in again on the open socket, which then outlasts the old token. Returns undefined if that is not possible, and
   * otherwise a promise that resolves when the server has accepted the token, and ended the subscriptions that it forbids.
   * A server that does not know `keep_subscriptions` drops them, so they follow in the same write. The client has no public
   * list of them.
   * @param {string} token
   */
  renew(token) {
    const protocol = /** @type {any} */ (this.nats)?.protocol, table = protocol?.subscriptions;
    if (!table?.all || this.#socket?.readyState !== WebSocket.OPEN) return undefined;
    this.session?.advance();
    this.nats?.flush().catch(() => {});  // writes what the client has buffered
    /** @type {(NatsSubscription & { queue?: string })[]} */ const subscriptions = table.all();
    const lines = subscriptions.filter((each) => !each.isDraining()).map((each) => `SUB ${each.getSubject()} ${each.queue ?? ""} ${each.getID()}\r\n`);
    const { user = "", pass } = protocol.options, login = { user, pass, auth_token: token, keep_subscriptions: true };
    this.#socket.send(new TextEncoder().encode(`CONNECT ${JSON.stringify(login)}\r\n${lines.join("")}`));
    // The client forgets a subscription whose refusal was still in transit, although these lines may have started it.
    return this.nats?.flush().then(() => {
      for (const each of subscriptions) if (each.isClosed()) protocol.unsub(each);
    });
  }

  /** Repeats the first connect, because the client's own repetition cannot be stopped and hides refusals. @param {WsConnectionOptions} options */
  async #run(options) {
    await undefined;  // React's StrictMode closes its first instance at once
    for (; !this.#isClosed; await sleep(this.#delayMs())) {
      try {
        this.nats = await wsconnect(options);
        if (this.#isClosed) return this.nats.close();
        this.nats.setServers([...this.#paths.servers]);  // the client has dropped those that failed before its first connect
        this.#guard(this.nats);
        const statuses = this.nats.status();
        this.#connected(this.nats, options);
        for await (const status of statuses) {
          if (status.type === "error") this.#refused(status.error);
          else if (status.type === "disconnect" && this.session) this.#lost();
          else if (status.type === "reconnect") this.#connected(this.nats, options);
        }
      } catch (error) {
        if (this.#failures === 0 && (error instanceof TypeError || error instanceof InvalidArgumentError)) this.#owner.report(error);
        this.#refused(error);
      }
      this.#lost();
    }
  }

  /** The client stops reading for good when a callback throws, also one that the page has given it. @param {NatsConnection} nats */
  #guard(nats) {
    const subscribe = nats.subscribe.bind(nats);
    nats.subscribe = (subject, options = {}) => {
      const { callback } = options;
      return subscribe(subject, callback ? { ...options, callback: (...values) => { this.#owner.call(callback, ...values); } } : options);
    };
  }

  #delayMs() { return this.#ban ? kBannedRetryMs : backoffMs(this.#failures); }

  /** The client may report one reconnect several times. @param {NatsConnection} nats @param {WsConnectionOptions} options */
  #connected(nats, options) {
    if (this.session || this.#isClosed) return;
    ++this.#sessions;
    this.session = new Session(nats, (bytes) => this.#liveness?.willSend(bytes));
    const others = nats.getServers().flatMap(({ listen, src }) => this.#paths.urlsOf(src).map((url) => ({ listen, url })));
    new HubCheck(this.session, others.filter(({ url }) => url !== this.#url), options).betterFront(this.#owner.subjects).then((server) => {
      if (server === undefined) return;
      this.#nextServer = server;
      this.reconnect("The front has lost its hub.");
    });
    if (this.#failures > 1) this.#link.extraSilenceMs = 0;  // attempts have failed, too, so the silence was an outage
    this.#failures = 0;
    this.#refusal = this.#ban = undefined;
    this.state = { name: "online" };
    this.#owner.changed();
  }

  /** @param {unknown} error */
  #refused(error) {
    const text = textOf(error);
    if (this.#isClosed || !/^(Authorization Violation|User Authentication|maximum .*connections|Protected Mode)/.test(text)) return;
    this.#refusal = text.split(": token: ")[0];  // pages compare `state.error`, so the cause goes only to `onError`
    const [, until, reason = ""] = /: banned until ([^,\s]+)(?:, reason: (\S+))?$/.exec(text) ?? [];
    if (until) this.#ban = { until: new Date(until), reason: decodeURIComponent(reason) };
    else if (!/^(maximum|Protected) /.test(text)) this.#owner.tokenRefused(text);
  }

  /** The client does not take this answer to its login for a refusal, and would only report a timeout. */
  #loginTooLong() {
    if (this.#isClosed) return;
    if (this.state.error !== kLineTooLong) this.#owner.report(new Error("The login is longer than the server's `max_connect_line`."));
    this.#refusal = kLineTooLong;
    this.state = { name: "offline", error: kLineTooLong };
    this.#owner.changed();
  }

  #lost() {
    if (this.#isClosed) return;
    this.session?.end();
    const error = this.#refusal;
    this.session = this.#refusal = undefined;
    if (this.#ban && !error?.includes(": banned") && this.#ban.until.getTime() < this.#owner.serverTime()) this.#ban = undefined;
    // The end of a token may take two refusals to overcome: that of the session, and that of an attempt before the renewal.
    const isRenewing = ++this.#failures <= 2 && error !== undefined && this.state.name !== "offline";
    this.state = this.#ban ? { name: "banned", ban: this.#ban } : isRenewing ? { name: "connecting" } : { name: "offline", error: error ?? this.#diagnose() };
    this.#owner.changed();
  }

  /** Returns the error of a page that has never reached its server. Reports it once if an outage cannot be the cause. */
  #diagnose() {
    if (this.#hasReachedServer || this.#addresses.size === 0) return undefined;
    const error = `Cannot connect to ${[...this.#addresses.keys()].map((url) => url.split("?")[0]).join(" or ")}`;
    if (!this.#hasReportedAddress && [...this.#addresses.values()].every((address) => address.refusesWebSockets)) {
      this.#hasReportedAddress = true;
      this.#owner.report(new Error(`${error}, although it answers HTTP requests. Check the option \`servers\`, the proxy's rules and the server's log.`));
    }
    return error;
  }

  /**
   * Resolves with the socket for one attempt. A probe gets half of the timeout, because the client hangs if it times out without a socket.
   * @param {string} server @param {number} timeoutMs
   */
  async #attempt(server, timeoutMs) {
    const url = this.#paths.next(server, this.#nextServer?.url), ended = this.#watchAttempt();
    this.#nextServer = undefined;
    const address = this.#addresses.get(url) ?? new AddressCheck(url, Math.min(Math.ceil(timeoutMs / 2), kMaxRetryMs));
    this.#addresses.set(url, address);
    const isAdmitted = await address.admits(!this.#hasReachedServer && !this.#hasReportedAddress);
    if (!isAdmitted || this.#isClosed) {
      ended();
      return failingSocket(url);
    }
    const socket = this.#open(url, ended);
    address.observe(socket);
    return socket;
  }

  /**
   * Returns the function to call at the end of an attempt's socket. It counts a failed reconnect, because the client's statuses
   * cover only established connections. #run() counts the failures of a first connect.
   */
  #watchAttempt() {
    const { nats } = this, sessions = this.#sessions;
    let isCounted = !nats || nats.isClosed();
    return () => {
      // The timer lets the client report the server's refusal first.
      if (!isCounted) setTimeout(() => { if (sessions === this.#sessions) this.#lost(); });
      isCounted = true;
    };
  }

  /**
   * Opens a socket that closes itself after a silent outage. It reports its end at once, because the client waits for that event,
   * and a browser sends it only after a handshake or a long time.
   * @param {string} url @param {() => void} ended
   */
  #open(url, ended) {
    let socket;
    this.#url = url;
    try {
      socket = this.#socket = new WebSocket(url);
    } catch (error) {
      this.#owner.report(error);  // such as ws:// in an https:// page; no later attempt would do better
      this.#lost();
      throw error;
    }
    const liveness = this.#liveness = new Liveness({ isOnline: () => Boolean(this.session), ping: () => this.nats?.flush(), close: () => socket.close() }, this.#link);
    const over = () => {
      liveness.stop();
      ended();
    };
    socket.addEventListener("message", ({ data }) => {
      liveness.received();
      this.#hasReachedServer ||= decode(new Uint8Array(data)).startsWith("INFO");
      if (!this.session && decode(new Uint8Array(data)).startsWith(`-ERR '${kLineTooLong}'`)) this.#loginTooLong();
    });
    socket.addEventListener("close", over);
    socket.addEventListener("error", over);
    const send = socket.send.bind(socket), close = socket.close.bind(socket);
    socket.send = (/** @type {ArrayBuffer} */ bytes) => {
      send(bytes);
      liveness.sent(bytes.byteLength);
    };
    socket.close = (code, reason) => {
      over();
      close(code, reason);
      // The package `ws` calls this for a close frame, before the client has read the frames that came with it. The client would
      // finish its login afterwards, and stay connected to the closed socket.
      const schedule = this.session && code === undefined ? queueMicrotask : setTimeout;
      schedule(() => socket.onclose?.(/** @type {CloseEvent} */ ({ wasClean: true })));
    };
    return socket;
  }
}
