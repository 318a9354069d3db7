// The page of the chat. What visitors write is only ever shown as text.
import { headers } from "@nats-io/nats-core";
import { follow } from "./follow.js";
import { connect } from "./login.js";

const $ = (id) => document.getElementById(id);
const element = (tag, textContent, more) => Object.assign(document.createElement(tag), { textContent, ...more });
const note = (text) => { $("note").textContent = text; };
const sender = (message) => message.headers.get("Pipit-User").replace("login#", "");  // the server wrote it
const onSubmit = (id, act) => { $(id).onsubmit = (event) => { event.preventDefault(); act().catch((error) => note(error.message)); }; };
let nats, room, leave, typingTimer, draftId = crypto.randomUUID();

async function ban(identity) {
  const { error } = (await nats.request("$PIPIT.BAN", JSON.stringify({ identity, duration: "1m" }))).json();
  note(error?.description ?? "Banned for a minute.");
}

function enter() {
  leave?.();
  room = $("room").value;
  const clear = () => $("messages").replaceChildren(), online = new Map();
  const show = (message) => $("messages").append(element("li", `${sender(message)}: ${message.string()}`));
  const listen = (subject, use) => nats.subscribe(subject, { callback: (error, message) => error ? note(error.message) : use(message) });
  clear();
  const unfollow = follow(nats, `chat.${room}`, { show, clear, note });
  const presence = listen(`$PIPIT.PRESENCE.chat.${room}`, (message) => {
    const { present, joined = [], left = [] } = message.json();
    if (present) online.clear();
    for (const { id, name } of [...present ?? [], ...joined]) online.set(id, name);
    for (const { id } of left) online.delete(id);
    $("online").replaceChildren(...[...online].map(([id, name]) =>
      element("button", name, { title: `Ban ${name}`, onclick: () => ban(id).catch((error) => note(error.message)) })));
  });
  const typing = listen(`typing.${room}`, (message) => {
    if (sender(message) === $("name").value) return;
    $("typing").textContent = `${sender(message)} is typing`;
    clearTimeout(typingTimer);
    typingTimer = setTimeout(() => $("typing").replaceChildren(), 3000);
  });
  leave = () => { unfollow(); presence.unsubscribe(); typing.unsubscribe(); };
}

onSubmit("login", async () => {
  const login = await connect($("name").value, $("password").value);
  nats = login.nats;
  nats.closed().then(() => note("You are signed out."));
  $("room").replaceChildren(...login.rooms.map((name) => element("option", name)));
  [$("login").hidden, $("chat").hidden, $("room").onchange] = [true, false, enter];
  $("text").oninput = () => { draftId = crypto.randomUUID(); nats.publish(`typing.${room}`); };
  note("");
  enter();
});

// The text stays in its field until the stream has it. Thanks to its id, a second attempt does not store it twice.
onSubmit("say", async () => {
  const fields = headers();
  fields.set("Nats-Msg-Id", draftId);
  const { error } = (await nats.request(`chat.${room}`, $("text").value, { headers: fields, timeout: 5000 })).json();
  note(error?.description ?? "");
  if (!error) $("say").reset();
});
