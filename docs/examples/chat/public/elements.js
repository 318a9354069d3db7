// Makes the elements of the chat. Strings become text nodes, so what visitors write is never read as HTML.

export const $ = (id) => document.getElementById(id);

export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

// "login#ann" is Ann. A message of a back end may have no sender.
export const nameOf = (id) => id.replace("login#", "").replace(/^./u, (first) => first.toUpperCase()) || "Server";

export function avatar(id) {
  const made = element("span", { className: "avatar", ariaHidden: "true" }, [...nameOf(id)][0]);
  made.style.setProperty("--hue", [...id].reduce((hue, character) => (hue * 97 + character.codePointAt(0) * 47) % 360, 0));
  return made;
}

const clock = new Intl.DateTimeFormat([], { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat([], { month: "short", day: "numeric" });
export const isSameDay = (a, b) => a.toDateString() === b.toDateString();
export const timeOf = (date) => clock.format(date);
export const dayOf = (date) => isSameDay(date, new Date()) ? "Today" : calendar.format(date);

let noteTimer;

// Shows a text for a while, and perhaps a button.
export function note(...children) {
  $("note").replaceChildren(...children);
  clearTimeout(noteTimer);
  noteTimer = setTimeout(() => $("note").replaceChildren(), 12_000);
}
