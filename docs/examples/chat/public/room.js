// One room: its entry in the list of rooms, its messages, and the people who are present or typing.
import { $, avatar, dayOf, element, isSameDay, nameOf, note, timeOf } from "./elements.js";

const kTypingMs = 4000, kGroupMs = 5 * 60_000;
const kRemoved = "Removed by a moderator";

// Without a storage, or with a full one, a reload forgets what was read.
function withStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return null;
  }
}

const readKeyOf = (user, room) => `read ${user} ${room}`;

// The keys name the user and the private rooms.
export function forgetRead(user) {
  withStorage((storage) => {
    for (const key of Object.keys(storage)) if (key.startsWith(readKeyOf(user, ""))) storage.removeItem(key);
  });
}

export class Room {
  people = [];
  isPartial = false;
  typists = new Map();  // their timers, by identity
  unread = 0;
  draft = "";
  #pipit;
  #me;
  #feed;
  #removals;
  #bodies = new Map();  // of the rows, by the sequences of their messages
  #subscriptions;
  #first;  // the oldest message that is shown, and its row
  #last;
  #readKey;
  #readUntil;
  #waitingRows = new Map();
  #typedAt = 0;
  #preview = element("span", { className: "preview" });
  #time = element("time");
  #badge = element("span", { className: "badge" });
  #older = element("button", { className: "older", hidden: true, onclick: () => this.#loadOlder() }, "Earlier messages");
  #start = element("p", { className: "start", hidden: true });
  #messages = element("ol", { className: "messages" });
  #waiting = element("ol", { className: "waiting", ariaLabel: "Not sent yet" });
  #observer;

  // Calls `changed` when the messages, the people or the typists have changed.
  // `removals` has the sequences of removed messages, and `ask(message)`, which offers a moderator to remove one.
  constructor(pipit, name, changed, removals) {
    this.#removals = removals;
    [this.#pipit, this.#me, this.name, this.subject] = [pipit, pipit.state.user.id, name, `chat.${name}`];
    this.isPrivate = pipit.state.user.claims.private?.includes(name);
    this.#readKey = readKeyOf(this.#me, name);
    this.#readUntil = Number(withStorage((storage) => storage.getItem(this.#readKey)));
    this.#start.append(element("b", {}, `Welcome to ${nameOf(name)}`), "This is where the conversation begins.");
    this.link = element("a", { href: `#${name}` }, element("span", { className: "hash", ariaHidden: "true" }, "#"),
                        element("b", {}, nameOf(name), this.isPrivate ? element("span", { className: "private" }, "Private") : ""), this.#time, this.#preview, this.#badge);
    this.log = element("section", { className: "log", tabIndex: 0, hidden: true, ariaLabel: `Messages in ${name}` },
                       element("div", {}, this.#older, this.#start, this.#messages, this.#waiting));
    this.#observer = new IntersectionObserver((entries) => { if (entries.at(-1).isIntersecting) this.#loadOlder(); }, { root: this.log });
    this.#observer.observe(this.#older);

    this.#feed = pipit.follow(this.subject, {
      onMessage: (message) => { this.#append(message); changed(); },
      onLoaded: () => this.#loaded(),
      onReset: () => { this.#clear(); changed(); },
    });
    this.#subscriptions = [
      this.#feed,
      pipit.presence(this.subject, (people, isPartial) => { Object.assign(this, { people, isPartial }); changed(); }),
      pipit.subscribe(`typing.${name}`, ({ sender }) => {
        if (sender === this.#me) return;
        clearTimeout(this.typists.get(sender));
        this.typists.set(sender, setTimeout(() => { this.typists.delete(sender); changed(); }, kTypingMs));
        changed();
      }),
    ];
  }

  close() {
    for (const subscription of this.#subscriptions) subscription.stop();
    this.#observer.disconnect();
    this.log.remove();
  }

  send(text) {
    this.#typedAt = 0;
    this.log.scrollTop = 0;  // its end, because the log is laid out from the bottom
    return this.#pipit.send(this.subject, text);
  }

  typed() {
    if (this.#pipit.state.name !== "online" || Date.now() - this.#typedAt < kTypingMs / 2) return;
    this.#typedAt = Date.now();
    this.#pipit.nats.publish(`typing.${this.name}`);
  }

  markRead() {
    if (this.unread === 0) return;
    this.#setUnread(0);
    this.#readUntil = this.#last.time.getTime();
    withStorage((storage) => storage.setItem(this.#readKey, this.#readUntil));
  }

  showWaiting(waiting) {
    const own = waiting.filter(({ subject }) => subject === this.subject);
    for (const { id, text } of own.filter((message) => !this.#waitingRows.has(message.id))) {
      const discard = element("button", { onclick: () => this.#discard(id) }, "Discard");
      this.#waitingRows.set(id, this.#waiting.appendChild(element("li", { className: "message own" },
        element("div", { className: "body" }, element("p", { className: "text", dir: "auto" }, text)),
        element("small", {}, element("span"), discard))));
    }
    // A message that was sent cannot be withdrawn: a server that hangs may still store it.
    for (const { id, mayBeStored = false } of own) {
      const [label, discard] = this.#waitingRows.get(id).querySelector("small").children;
      if (mayBeStored && discard === document.activeElement) $("text").focus();
      [label.textContent, discard.hidden] = [mayBeStored ? "Not confirmed yet" : "Waiting to be sent", mayBeStored];
    }
    // The acknowledgement may arrive a moment before the message, and the row should not blink.
    for (const id of this.#waitingRows.keys()) if (!own.some((message) => message.id === id)) setTimeout(() => this.#removeWaiting(id), 1000);
  }

  // Replaces the text of a message, if this room shows it.
  showRemoved(seq) {
    const body = this.#bodies.get(seq);
    if (body?.contains(document.activeElement)) this.log.focus();
    body?.replaceChildren(element("p", { className: "text removed" }, kRemoved));
    if (seq === this.#last?.seq) this.#preview.textContent = kRemoved;
  }

  #discard(id) {
    if (!this.#pipit.discard(id)) note("Discarded. The message still arrives if this window or another has already sent it.");
    this.#removeWaiting(id);
  }

  #removeWaiting(id) {
    const row = this.#waitingRows.get(id);
    if (row?.contains(document.activeElement)) $("text").focus();
    row?.remove();
    this.#waitingRows.delete(id);
  }

  #setUnread(count) {
    this.unread = count;
    this.#badge.replaceChildren(...count ? [count > 49 ? "49+" : count, element("span", { className: "spoken" }, " unread")] : []);
  }

  #row(message, previous) {
    const { seq, sender, time, text, gap } = message, isOwn = sender === this.#me;
    const body = element("div", { className: "body" }, element("p", { className: "text", dir: "auto" }, text),
      element("button", { className: "remove", title: "Remove", ariaLabel: `Remove this message of ${nameOf(sender)}`, onclick: () => this.#removals.ask(message) }));
    this.#bodies.set(seq, body);
    if (this.#removals.sequences.has(seq)) this.showRemoved(seq);
    const isNewDay = !previous || !isSameDay(previous.time, time);
    const continues = !isNewDay && !gap && previous.sender === sender && time - previous.time < kGroupMs;
    return element("li", { className: `message${isOwn ? " own" : ""}${continues ? " continues" : ""}` },
      gap || isNewDay ? element("span", { className: "divider" }, gap ? "Some messages may have expired" : dayOf(time)) : "",
      avatar(sender),
      element("span", { className: "meta" }, element("b", {}, nameOf(sender)), element("time", { dateTime: time.toISOString() }, timeOf(time))),
      body);
  }

  #append(message) {
    const { id, seq, sender, time, text } = message, isOwn = sender === this.#me;
    const row = this.#messages.appendChild(this.#row(message, this.#last));
    this.#first ??= { message, row };
    this.#last = message;
    if (isOwn) this.#removeWaiting(id);
    else if (time > this.#readUntil) this.#setUnread(this.unread + 1);
    clearTimeout(this.typists.get(sender));
    this.typists.delete(sender);
    this.#preview.textContent = this.#removals.sequences.has(seq) ? kRemoved : `${isOwn ? "You" : nameOf(sender)}: ${text}`;
    this.#time.textContent = isSameDay(time, new Date()) ? timeOf(time) : dayOf(time);
  }

  #loaded() {
    this.#older.hidden = !this.#feed.more;
    this.#start.hidden = this.#feed.more;
    this.#messages.ariaLive = "polite";  // screen readers announce only what arrives from now on
    if (!this.#last) this.#preview.textContent = "No messages yet";
  }

  #clear() {
    this.#first = this.#last = undefined;
    this.#bodies.clear();
    this.#messages.ariaLive = "off";
    for (const part of [this.#messages, this.#preview, this.#time]) part.replaceChildren();
    this.#setUnread(0);
  }

  async #loadOlder() {
    const older = await this.#feed.older().catch((error) => { note(error.message); return []; });
    if (older.length > 0) {
      // The row that was the first may now continue another.
      const messages = [...older, this.#first.message], rows = messages.map((message, index) => this.#row(message, messages[index - 1]));
      this.#messages.ariaLive = "off";
      const { scrollTop } = this.log;  // counted from the end, so it still names the reader's place afterwards
      this.#first.row.replaceWith(...rows);
      this.log.scrollTop = scrollTop;
      // The observer reports only changes, and the button may still be in view.
      this.#observer.unobserve(this.#older);
      this.#observer.observe(this.#older);
      this.#first = { message: older[0], row: rows[0] };
    }
    if (!this.#feed.more && document.activeElement === this.#older) this.log.focus();
    requestAnimationFrame(() => this.#loaded());
  }
}
