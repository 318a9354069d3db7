// AddressCheck: probes one server address with HEAD requests while WebSockets to it fail. It has two purposes.
//
// Browsers hide why a WebSocket has failed. If the address answers HTTP requests but accepts no WebSocket, it is probably wrong.
//
// Firefox delays each WebSocket to an address that has failed, by up to 60 s, and each failure in any tab lengthens the delay.
// HTTP requests have no such penalty. So in Firefox, the next WebSocket is opened only when the address answers a probe.

// A proxy may pass WebSockets but no probes, so some attempts ignore the probe. The later ones follow the wall clock: all tabs then
// try together, and Firefox forgets their failures before the next round.
const kFirstBlindAttemptMs = 15_000, kBlindPeriodMs = 90_000;

export class AddressCheck {
  /** The address has answered a probe, and has then refused a WebSocket. */ refusesWebSockets = false;
  #httpUrl;
  #timeoutMs;
  #failures = 0;  // of consecutive WebSockets
  #blindAttemptAt = 0;
  #hasAnswered = false;  // the latest probe got a readable response that is no server error
  #isForbidden = false;  // by the page's Content Security Policy

  /** @param {string} url Of the WebSocket. @param {number} timeoutMs Of a probe. */
  constructor(url, timeoutMs) {
    this.#httpUrl = new URL(url.replace(/^ws/, "http"));
    this.#timeoutMs = timeoutMs;
  }

  /** Resolves with whether to open a WebSocket now. @param {boolean} wantsDiagnosis */
  async admits(wantsDiagnosis) {
    if (this.#failures === 0 || this.#isForbidden) return true;
    if (globalThis.navigator?.userAgent?.includes("Firefox/")) return await this.#probe() || Date.now() >= this.#blindAttemptAt;
    if (wantsDiagnosis && this.#failures > 1) this.#probe();
    return true;
  }

  /** Records the outcome of a new socket. @param {WebSocket} socket */
  observe(socket) {
    const hadAnswered = this.#hasAnswered;
    const failed = () => {
      const now = Date.now();
      this.#blindAttemptAt = ++this.#failures === 1 ? now + kFirstBlindAttemptMs : now - now % kBlindPeriodMs + kBlindPeriodMs;
      this.refusesWebSockets = hadAnswered;
    };
    socket.addEventListener("error", failed, { once: true });
    socket.addEventListener("open", () => {
      socket.removeEventListener("error", failed);
      this.#failures = 0;
      this.#hasAnswered = this.refusesWebSockets = false;
    });
  }

  /** Resolves with whether the server may be up. The status of a cross-origin response is hidden, and reads as 0. */
  async #probe() {
    // Unlike AbortSignal.timeout(), a timer keeps its order with the client's timers in a throttled tab.
    const ending = new AbortController(), { signal } = ending;
    /** @type {any} */ (setTimeout(() => ending.abort(), this.#timeoutMs)).unref?.();
    globalThis.addEventListener?.("securitypolicyviolation", ({ blockedURI, disposition }) => {
      this.#isForbidden ||= disposition === "enforce" && blockedURI.startsWith(this.#httpUrl.origin);
    }, { signal });
    const response = await fetch(this.#httpUrl, { method: "HEAD", mode: "no-cors", cache: "no-store", signal }).catch(() => undefined);
    const mayBeUp = response !== undefined && (response.status < 500 || response.status === 501);  // 501: HEAD is not implemented
    this.#hasAnswered = mayBeUp && response.status > 0;
    return mayBeUp;
  }
}
