// Cursors: shares the awareness of a document by plain messages of SUBJECT.cursors, which no stream stores.
// A message is one byte, which is 1 if the sender asks for the states of the others, and then an update of the awareness.
/** @import { Awareness } from "y-protocols/awareness" */
/** @import { Message, Pipit, Subscription } from "../types.js" */
import { applyAwarenessUpdate, encodeAwarenessUpdate, removeAwarenessStates } from "y-protocols/awareness";
import { join } from "./frames.js";

const kPauseMs = 50;  // between two messages, because a pointer moves more often than a visitor may publish

export class Cursors {
  #pipit;
  #subject;
  /** @type {import("../types.js").User | undefined} */ #askedAs;
  #awareness;
  #owner;
  /** @type {Subscription | undefined} */ #subscription;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  #isChanged = false;
  #asks = false;

  /**
   * @param {Pipit} pipit @param {string} subject @param {Awareness} awareness
   * @param {{ origin: unknown, isOnline(): boolean, report(what: string, cause: unknown): void }} owner
   */
  constructor(pipit, subject, awareness, owner) {
    this.#pipit = pipit;
    this.#subject = `${subject}.cursors`;
    this.#awareness = awareness;
    this.#owner = owner;
  }

  /** Call it when the page is online. */
  start() {
    this.#subscription = this.#pipit.subscribe(this.#subject, (message) => this.#receive(message));
    this.#awareness.on("update", this.#onUpdate);
    this.#ask();
  }

  /** Call it when the document is synced. The server has refused the first request if the user has been given access since. */
  askAgainIfRenewed() {
    if (this.#pipit.state.user !== this.#askedAs) this.#ask();
  }

  #ask() {
    this.#askedAs = this.#pipit.state.user;
    this.#asks = true;
    this.announce();
  }

  stop() {
    this.leave();
    this.#subscription?.stop();
    this.#awareness.off("update", this.#onUpdate);
    const { clientID, states } = this.#awareness;
    removeAwarenessStates(this.#awareness, [...states.keys()].filter((client) => client !== clientID), this.#owner.origin);
  }

  /** Peers accept a state only with a newer clock, and setting the state advances the clock. */
  announce() { this.#awareness.setLocalState(this.#awareness.getLocalState()); }

  /** Removes this page from the awareness of the others, who would otherwise wait 30 s. */
  leave() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#publish(new Map());
  }

  #onUpdate = (/** @type {Record<string, number[]>} */ { added, updated, removed }, /** @type {unknown} */ origin) => {
    if (origin === this.#owner.origin || ![...added, ...updated, ...removed].includes(this.#awareness.clientID)) return;
    this.#isChanged = true;
    if (this.#timer === undefined) this.#sendChange();
  };

  #sendChange() {
    this.#timer = this.#isChanged ? setTimeout(() => this.#sendChange(), kPauseMs) : undefined;
    if (this.#isChanged) this.#publish(this.#awareness.states);
  }

  /** @param {Awareness["states"]} states */
  #publish(states) {
    const flag = Number(this.#asks);
    this.#isChanged = this.#asks = false;
    if (!this.#owner.isOnline()) return;
    try {
      this.#pipit.nats?.publish(this.#subject, join([[flag], encodeAwarenessUpdate(this.#awareness, [this.#awareness.clientID], states)]));
    } catch (error) {
      this.#owner.report("cannot share a cursor", error);
    }
  }

  /** @param {Message} message */
  #receive({ data }) {
    try {
      applyAwarenessUpdate(this.#awareness, data.subarray(1), this.#owner.origin);
    } catch (error) {
      this.#owner.report("has an unreadable cursor", error);
    }
    if (data[0] === 1) this.announce();
  }
}
