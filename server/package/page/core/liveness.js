// Liveness: detects that one WebSocket has died silently. The client's own pings would mistake a slow download for a dead socket.
//
// A page cannot see the progress of an upload. So pings follow the data, and each ping is allowed the time that the slowest
// supported link needs for the bytes before it. After a network change, the measured speed of the upload replaces that assumption.
import { kPingAfterMs, kSlowestBytesPerMs } from "./timing.js";

const kPongWithinMs = 15_000, kPongAfterChangeMs = 4000;
const kLateDataMs = 500;  // data that arrives this soon after a network change may have crossed the old network
const kPingAfterBytes = 16_384;
const kMaxExtraSilenceMs = 175_000;  // with the usual 25 s, enough for the largest compressed message at 1.5 KB a second

/** Calls the listener when the device has joined a network. @param {() => void} listener @param {AddEventListenerOptions} options */
export function onNetworkChange(listener, options) {
  globalThis.addEventListener?.("online", listener, options);
  // A phone can move from Wi-Fi to mobile data without going offline. This event also fires when only the estimated speed changes.
  const network = /** @type {any} */ (globalThis.navigator)?.connection;
  let type = network?.type;
  network?.addEventListener?.("change", () => {
    if (network.type !== type && network.type !== "none") listener();
    type = network.type;
  }, options);
}

export class Liveness {
  #socket;
  #link;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #changeTimer;
  #isProbing = false;
  #isStopped = false;
  #isPinging = false;
  #backlog = { bytes: 0, at: 0 };  // sent since the last ping, and possibly still in transit
  /** @type {number[]} */ #bytesBeforePings = [];  // one entry for each unanswered ping
  #upload = { beganAt: 0, confirmedAt: 0, confirmedBytes: 0 };  // since the last time that all pings were answered

  /**
   * @param {{ isOnline(): boolean, ping(): Promise<unknown> | undefined, close(): void }} socket
   * @param {{ extraSilenceMs: number }} link Outlasts the socket. A page sees only complete messages, so silence may also mean a very
   *   slow download. It would fail again on the next socket, so each such end doubles the allowed silence, until a probe is quick.
   */
  constructor(socket, link = { extraSilenceMs: 0 }) {
    this.#socket = socket;
    this.#link = link;
  }

  received() {
    this.#isProbing = false;
    this.#wait(() => this.probe(), kPingAfterMs);
  }

  /** A ping ahead of a large message shows whether the socket was dead before the upload. @param {number} bytes */
  willSend(bytes) {
    if (bytes > kPingAfterBytes && this.#bytesBeforePings.length === 0) this.#ping();
  }

  /** @param {number} bytes */
  sent(bytes) {
    this.#backlog = { bytes: this.#backlogBytes() + bytes, at: performance.now() };
    if (this.#backlog.bytes > kPingAfterBytes) this.#ping();
  }

  /** Sends a ping, and closes the socket if nothing arrives in time. */
  probe() {
    const link = this.#link, sentAt = performance.now();
    const answered = () => { if (performance.now() - sentAt < kPongAfterChangeMs) link.extraSilenceMs = 0; };
    if (this.#isProbing || !this.#ping(answered)) return;
    this.#expectData(Math.max(kPongWithinMs + link.extraSilenceMs, this.#bytesBeforePings[0] / kSlowestBytesPerMs), () => {
      link.extraSilenceMs = Math.min(2 * link.extraSilenceMs + kPingAfterMs + kPongWithinMs, kMaxExtraSilenceMs);
    });
  }

  /** Like probe(), with the shortest deadline that a working upload can meet. */
  networkChanged() {
    if (this.#isStopped || this.#changeTimer !== undefined) return;
    this.#changeTimer = setTimeout(() => {
      this.#changeTimer = undefined;
      if (!this.#ping()) return;
      const { beganAt, confirmedAt, confirmedBytes } = this.#upload;
      const halfSpeed = confirmedBytes > kPingAfterBytes ? confirmedBytes / (confirmedAt - beganAt) / 2 : 0;
      const dueAt = confirmedAt + this.#bytesBeforePings[0] / Math.max(halfSpeed, kSlowestBytesPerMs);
      this.#expectData(Math.max(kPongAfterChangeMs, dueAt - performance.now()));
    }, kLateDataMs);
  }

  stop() {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#changeTimer);
  }

  /** The backlog drains at the slowest speed, unless earlier data is still ahead of it. */
  #backlogBytes() {
    const { bytes, at } = this.#backlog;
    if (this.#bytesBeforePings.length > 0) return bytes;
    return Math.max(0, bytes - (performance.now() - Math.max(at, this.#upload.confirmedAt)) * kSlowestBytesPerMs);
  }

  /** Returns whether a ping was sent. */
  #ping(answered = () => {}) {
    if (this.#isStopped || this.#isPinging || !this.#socket.isOnline()) return false;
    // The client first writes what it has buffered, so sent() adds those bytes to this ping.
    this.#isPinging = true;
    const pong = this.#socket.ping(), now = performance.now();
    this.#isPinging = false;
    if (this.#bytesBeforePings.push(this.#backlogBytes()) === 1) this.#upload = { beganAt: now, confirmedAt: now, confirmedBytes: 0 };
    this.#backlog = { bytes: 0, at: now };
    pong?.then(() => {
      this.#upload.confirmedBytes += this.#bytesBeforePings.shift() ?? 0;
      this.#upload.confirmedAt = performance.now();
      answered();
    }, () => {});
    return true;
  }

  /** @param {number} ms */
  #expectData(ms, failed = () => {}) {
    this.#isProbing = true;
    this.#wait(() => {
      failed();
      this.#socket.close();
    }, ms);
  }

  /** @param {() => void} then @param {number} ms */
  #wait(then, ms) {
    clearTimeout(this.#timer);
    if (!this.#isStopped) this.#timer = setTimeout(then, ms);
  }
}
