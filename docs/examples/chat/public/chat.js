// The page of the chat: signing in, the choice of the room, writing and moderating. pipit.js is the module for pages, as `run` bundles it.
import { $, avatar, dayOf, element, nameOf, note, timeOf } from "./elements.js";
import { kLoginService } from "./login.js";
import { Pipit, SendError } from "./pipit.js";
import { Room } from "./room.js";

const kOffline = "You are offline. What you write is sent when the connection is back.";
const kMaxLength = 1000;  // of a message, which then fits into the stream's `max_msg_size`
const phone = matchMedia("(width < 44rem)");
const rooms = new Map();
let me, current, shownPeople, invitations;

const pipit = new Pipit({
  login: kLoginService,
  onState: showState,
  onWaiting: (waiting) => { for (const room of rooms.values()) room.showWaiting(waiting); },
  onError: showError,
});

// The stream deletes a removed message, so later pages never get it. Open pages, and those that are offline, learn of it by a
// stored notice. The last notices also cover a front whose copy still has the message.
const removals = { sequences: new Set(), ask: askToRemove };
pipit.follow("removed.CHAT", {
  onMessage: ({ text }) => {
    removals.sequences.add(Number(text));
    for (const room of rooms.values()) room.showRemoved(Number(text));
  },
  onReset: () => removals.sequences.clear(),
});

function showError(error) {
  if (error.code === 503 || error.code === 504) {
    note("The server does not answer. Try again later.");
  } else if (!(error instanceof SendError)) {
    reportError(error);
    note(error.message);
  } else if (!error.isDiscarded) {
    note(`Not sent: ${error.message}`);
    if (error.unsent.subject.startsWith("chat.")) $("text").value ||= error.unsent.text;
  }
}

function showState({ name, user, ban }) {
  const isOther = user?.id !== me?.id;
  me = user;
  [$("welcome").hidden, $("app").hidden] = [Boolean(user), !user];
  $("app").classList.toggle("moderates", Boolean(user?.claims.moderates));  // the server decides by the same claim
  $("app").dataset.state = $("state").textContent = name;
  $("banner").textContent = ban ? `You are banned until ${dayOf(ban.until).replace("Today", "")} ${timeOf(ban.until)}. ${ban.reason && `Reason: ${ban.reason}`}`
    : name === "offline" ? kOffline : "";
  for (const control of $("say").elements) control.disabled = Boolean(ban);
  if (isOther) {
    invitations?.stop();
    invitations = user && pipit.follow(`invited.${user.claims.sub}`, { onMessage: accept });
  }

  // A new token may name other rooms.
  const names = user?.claims.rooms ?? [];
  if (isOther || names.length !== rooms.size || names.some((each) => !rooms.has(each))) {
    for (const room of rooms.values()) {
      if (!isOther && names.includes(room.name)) continue;
      room.close();
      rooms.delete(room.name);
    }
    for (const roomName of names.filter((each) => !rooms.has(each))) {
      rooms.set(roomName, new Room(pipit, roomName, draw, removals));
      $("logs").append(rooms.get(roomName).log);
    }
    for (const room of rooms.values()) room.showWaiting(pipit.waiting);
    $("rooms").replaceChildren(...[...rooms.values()].map(({ link }) => element("li", {}, link)));
    $("my-avatar").replaceChildren(user ? avatar(user.id) : "");
    $("my-name").textContent = user ? nameOf(user.id) : "";
    enter();
  }
  if (!user) $("login").elements.name.focus();
}

// A stored invitation waits for its guest. It is only a hint to get a new token: the login service decides whether that names the room.
async function accept({ sender, text: room }) {
  if (me.claims.rooms.includes(room)) return;
  await pipit.renew();
  if (pipit.state.user?.claims.rooms.includes(room)) note(`${nameOf(sender)} has invited you to ${nameOf(room)}.`);
}

async function invite(guest) {
  const { room, key } = me.claims.hosts;
  const answer = await fetch(kLoginService, { method: "POST", body: JSON.stringify({ guest, key }) }).catch(() => undefined);
  if (!answer?.ok) return note(`${nameOf(guest)} is not invited: the login service ${answer ? "has refused it" : "does not answer"}.`);
  await pipit.send(`invited.${guest}`, room);
  note(`${nameOf(guest)} is invited.`);
}

const guestButton = (guest) => element("button", { name: guest, onclick: () => invite(guest).catch(showError) }, `Invite ${nameOf(guest)}`);

// Opens the room that the address names. A phone shows either the list or a room.
function enter() {
  const left = current;
  if (left) left.draft = $("text").value;
  current = rooms.get(location.hash.slice(1)) ?? (phone.matches ? undefined : rooms.values().next().value);
  for (const room of rooms.values()) [room.log.hidden, room.link.ariaCurrent] = room === current ? [false, "page"] : [true, null];
  $("app").classList.toggle("in-room", Boolean(current));
  $("title").textContent = current ? nameOf(current.name) : "";
  Object.assign($("text"), { value: current?.draft ?? "", placeholder: `Message ${$("title").textContent}` });
  $("show-people").ariaExpanded = "false";
  $("private").hidden = !current?.isPrivate;
  $("guest-list").replaceChildren(...current && current.name === me.claims.hosts?.room ? me.claims.guests.map(guestButton) : []);
  if (me && location.hash.length > 1 && !rooms.has(location.hash.slice(1)))
    note(`${nameOf(location.hash.slice(1))} is private, or does not exist. Its host can invite you.`);
  draw();
  // On a touch screen, a focused field would cover the room with the keyboard.
  (current ? $(matchMedia("(pointer: coarse)").matches ? "title" : "text") : left?.link)?.focus();
}

function draw() {
  if (!document.hidden) current?.markRead();
  const unread = [...rooms.values()].reduce((sum, room) => sum + room.unread, 0);
  document.title = `${unread ? `(${unread}) ` : ""}Pipit chat`;
  const { people = [], isPartial = false, typists = new Map() } = current ?? {};
  const names = [...typists.keys()].map(nameOf);
  const typing = names.length > 2 ? "Several people are typing" : names.length > 0 ? `${names.join(" and ")} ${names[1] ? "are" : "is"} typing` : "";
  if ($("typing").textContent !== typing) $("typing").textContent = typing;
  $("partial").hidden = !isPartial;
  if (people === shownPeople) return;
  shownPeople = people;
  const focused = document.activeElement.closest("#people li")?.dataset.id;
  $("show-people").textContent = `${people.length} here`;
  $("people").replaceChildren(...people.toSorted((a, b) => a.id.localeCompare(b.id)).map(personRow));
  [...$("people").children].find((row) => row.dataset.id === focused)?.querySelector("button")?.focus();
}

function personRow({ id, data }) {
  const about = [id === me.id && "you", data?.role].filter(Boolean).join(", ");
  const row = element("li", {}, avatar(id), element("div", {}, element("b", {}, nameOf(id)), element("span", {}, about)));
  row.dataset.id = id;
  // The role only shows the button. The server decides by its own list of moderators.
  if (me.claims.role === "moderator" && id !== me.id) row.append(element("button", { ariaLabel: `Ban ${nameOf(id)}`, onclick: () => askToBan(id) }, "Ban"));
  return row;
}

async function moderate(verb, request) {
  const { error, fronts, bans } = JSON.parse((await pipit.request(`$PIPIT.${verb}`, JSON.stringify(request))).text);
  if (error) throw new Error(error.description);
  return { bans, delay: fronts?.silent?.length ? ` It reaches ${fronts.silent.join(" and ")} later.` : "" };
}

function lift(identity) {
  $("bans").close();
  moderate("UNBAN", { identity }).then(({ delay }) => note(`The ban of ${nameOf(identity)} is lifted.${delay}`), showError);
}

async function showBans() {
  const { bans } = await moderate("BANS", {});
  $("ban-list").replaceChildren(...bans.map(({ identity, until }) => element("li", {},
    `${nameOf(identity)}, until ${dayOf(new Date(until))} ${timeOf(new Date(until))}`,
    element("button", { ariaLabel: `Lift the ban of ${nameOf(identity)}`, onclick: () => lift(identity) }, "Lift"))));
  $("bans").showModal();
}

function askToBan(identity) {
  const form = $("ban").querySelector("form"), name = nameOf(identity);
  form.reset();
  form.onsubmit = (event) => {
    event.preventDefault();
    $("ban").close();
    moderate("BAN", { identity, duration: form.duration.value, reason: form.reason.value || undefined })
      .then(({ delay }) => note(`${name} is banned.${delay}`, element("button", { onclick: () => lift(identity) }, "Undo")), showError);
  };
  $("ban-title").textContent = `Ban ${name}?`;
  $("ban").showModal();
}

async function remove(seq) {
  const { error } = JSON.parse((await pipit.request("$JS.API.STREAM.MSG.DELETE.CHAT", JSON.stringify({ seq }))).text);
  // It may be deleted already, by another moderator or by an attempt whose answer was lost.
  if (error && !/^(no message found|sequence \d+ not found)$/.test(error.description)) throw new Error(error.description);
  await pipit.send("removed.CHAT", String(seq));
}

function askToRemove({ seq, sender, text }) {
  $("remove").querySelector("form").onsubmit = (event) => {
    event.preventDefault();
    $("remove").close();
    remove(seq).catch((error) => note(`The message may not be removed yet, so try again: ${error.message}`));
  };
  $("remove-title").textContent = `Remove this message of ${nameOf(sender)}?`;
  $("remove-text").textContent = text;
  $("remove").showModal();
}

async function signIn(proof) {
  $("login-error").textContent = "";
  try {
    await pipit.signIn(proof);
    $("login").reset();
  } catch (error) {
    $("login-error").textContent = error.code === 401 ? "The name or the password is wrong." : "The login service does not answer.";
  }
}

$("login").onsubmit = (event) => {
  event.preventDefault();
  signIn(Object.fromEntries(new FormData($("login"))));
};
$("guests").append(...["ann", "ben", "mia"].map((name) =>
  element("button", { type: "button", onclick: () => signIn({ name, password: name + name }) }, avatar(`login#${name}`), nameOf(name))));
$("sign-out").onclick = () => pipit.signOut();
$("show-bans").onclick = () => showBans().catch(showError);
$("bans-close").onclick = () => $("bans").close();
$("ban-cancel").onclick = () => $("ban").close();
$("remove-cancel").onclick = () => $("remove").close();
$("show-people").onclick = () => { $("show-people").ariaExpanded = $("show-people").ariaExpanded !== "true"; };

$("say").onsubmit = (event) => {
  event.preventDefault();
  const text = $("text").value.trim();
  if (text.length > kMaxLength) return note(`Not sent: the message has ${text.length} characters, and the limit is ${kMaxLength}.`);
  $("text").value = "";
  if (text) current.send(text).catch(showError);
  $("text").focus();
};
$("text").oninput = () => current.typed();
$("text").onkeydown = (event) => {
  if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  $("say").requestSubmit();
};

addEventListener("keydown", (event) => {
  if (event.key === "Escape") $("show-people").ariaExpanded = "false";
  const step = event.altKey && { ArrowDown: 1, ArrowUp: -1 }[event.key], names = [...rooms.keys()];
  if (!step || names.length === 0 || document.querySelector("dialog[open]")) return;
  event.preventDefault();
  location.hash = names.at((names.indexOf(current?.name) + step) % names.length);
});
addEventListener("hashchange", enter);
addEventListener("visibilitychange", draw);
phone.addEventListener("change", () => { if (!current) enter(); });
