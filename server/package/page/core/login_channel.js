// LoginChannel: shares renewals between tabs that hold copies of one login.
//
// A duplicated tab gets a copy of sessionStorage, and a session may be valid for only one renewal. So each tab broadcasts its login
// when it has loaded or renewed it, and a tab that has a newer one replies. Only holders of the login know the channel's name.
/** @import { StoredLogin } from "./account.js" */
import { sleep } from "./timing.js";

const kReplyMs = 500;

/** Identifies a sign-in across all its renewals. @param {StoredLogin} login */
export const familyOf = ({ family, renewAt, token }) => family ?? `${renewAt} ${token.slice(-16)}`;
const nameOf = (/** @type {StoredLogin} */ login) => `pipit login ${familyOf(login)}`;

export class LoginChannel {
  /** Whether another tab has been seen with this login. */ hasPeers = false;
  /** @type {BroadcastChannel | undefined} */ #channel;
  /** @type {StoredLogin | undefined} */ #login;
  #repliesDueAt = 0;
  #adopt;

  /** @param {(login: StoredLogin) => void} adopt Receives a newer login from another tab. */
  constructor(adopt) { this.#adopt = adopt; }

  /** Sets this tab's login. Undefined closes the channel. @param {StoredLogin | undefined} login */
  setLogin(login) {
    this.#login = login;
    if (login && this.#channel?.name === nameOf(login)) return;
    this.#channel?.close();
    this.hasPeers = false;
    this.#channel = login && new BroadcastChannel(nameOf(login));
    this.#channel?.addEventListener("message", ({ data }) => this.#receive(JSON.parse(data)));
    /** @type {any} */ (this.#channel)?.unref?.();  // lets a Node process exit
  }

  /** Asks the other tabs for renewals that this tab has missed. */
  ask() {
    this.#post(true);
    this.#repliesDueAt = performance.now() + kReplyMs;
  }

  /** Resolves when the other tabs have had time to reply. */
  async settle() {
    if (this.hasPeers) this.ask();  // this tab may have been frozen
    const ms = this.#repliesDueAt - performance.now();
    if (ms > 0) await sleep(ms);
  }

  /** Broadcasts a renewal, even if this tab has signed out meanwhile. @param {StoredLogin} login */
  announce(login) {
    const channel = this.#channel?.name === nameOf(login) ? this.#channel : new BroadcastChannel(nameOf(login));
    channel.postMessage(JSON.stringify({ login }));
    if (channel !== this.#channel) channel.close();
  }

  /** @param {boolean} wantsReply */
  #post(wantsReply) { this.#channel?.postMessage(JSON.stringify({ login: this.#login, wantsReply })); }

  /** @param {{ login: StoredLogin, wantsReply?: boolean }} message */
  #receive({ login, wantsReply }) {
    if (!this.#login || familyOf(login) !== familyOf(this.#login)) return;
    this.hasPeers = true;
    if ((login.renewals ?? 0) > (this.#login.renewals ?? 0)) this.#adopt(login);
    if (wantsReply) this.#post(false);
  }
}
