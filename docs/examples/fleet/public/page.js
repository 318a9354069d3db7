// The page of fleet.py. It follows the hub's stream, and draws each measurement on the map.
import { Pipit } from "pipit-page";
import { Latest } from "pipit-page/latest";

const kColours = ["#2f6fde", "#1f9d68", "#a04bd1"];
const kTrail = 160;      // points of a van on the map
const kLateS = 2;        // what arrives later than that was kept in the van
const kSvg = "http://www.w3.org/2000/svg";

const element = (id) => document.getElementById(id);
const make = (tag, textContent = "", more = {}) => Object.assign(document.createElement(tag), { textContent, ...more });
const draw = (parent, tag, attributes) => {
  const made = document.createElementNS(kSvg, tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  parent.append(made);
  return made;
};

class Van {
  isCut = false;
  points = [];

  constructor({ name, round }, colour) {
    Object.assign(this, { name, colour });
    draw(element("roads"), "polygon", { class: "road", points: round.join(" ") });
    this.marker = draw(element("markers"), "g", {});
    draw(this.marker, "circle", { r: 15, fill: colour, stroke: "#fff", "stroke-width": 3 });
    draw(this.marker, "text", { y: -24 }).textContent = name;
    this.card = make("section");
    const title = make("h2", name), dot = make("i");
    dot.style.background = colour;
    title.prepend(dot);
    this.told = make("output");
    this.button = make("button");
    this.button.onclick = () => this.cut(!this.isCut);
    this.card.append(title, this.told, this.button);
    element("vans").append(this.card);
    this.clear();
  }

  // `next` is the number of the measurement that is expected.
  clear() {
    Object.assign(this, { arrived: 0, late: 0, missing: 0, next: undefined });
    for (const point of this.points.splice(0)) point.remove();
    this.show();
  }

  async cut(isCut) {
    const answer = await fetch(`${isCut ? "cut" : "mend"}/${this.name}`, { method: "POST" }).catch(() => undefined);
    if (!answer?.ok) element("status").textContent = `The line of ${this.name} is unchanged, because the fleet's program does not answer.`;
  }

  take({ number, time, x, y, celsius }, storedAt) {
    if (this.next !== undefined && number !== this.next) ++this.missing;
    this.next = number + 1;
    ++this.arrived;
    const isLate = storedAt / 1000 - time > kLateS;
    if (isLate) ++this.late;
    this.celsius = celsius;
    const point = draw(element("trails"), "circle", { cx: x, cy: y, r: isLate ? 5 : 4, fill: this.colour });
    if (isLate) point.classList.add("late");
    this.points.push(point);
    if (this.points.length > kTrail) this.points.shift().remove();
    this.marker.setAttribute("transform", `translate(${x} ${y})`);
    this.show();
  }

  show() {
    this.card.className = this.isCut ? "cut" : "";
    this.marker.classList.toggle("away", this.isCut);
    this.button.textContent = this.isCut ? "Reconnect" : "Disconnect";
    const state = this.isCut ? "No line. The van goes on measuring." : `Load at ${this.celsius ?? "–"} °C.`;
    this.told.textContent =
      `${state} ${this.arrived} measurements arrived, ${this.late} of them later, ${this.missing} missing.`;
  }
}

async function open() {
  const { server, vans: known } = await (await fetch("fleet")).json();
  const vans = Object.fromEntries(known.map((van, i) => [van.name, new Van(van, kColours[i])]));
  const pipit = new Pipit({ servers: server, onState: ({ name }) => {
    element("status").textContent = name === "online" ? "Disconnect a van, wait, and reconnect it. Orange: measured while offline." : `The hub: ${name}.`;
  } });
  pipit.follow("telemetry.*", {
    last: kTrail * known.length,
    onMessage: ({ subject, text, time }) => vans[subject.split(".")[1]]?.take(JSON.parse(text), time),
    onReset: () => Object.values(vans).forEach((van) => van.clear()),
  });
  const lines = new Latest(pipit, "line.*");
  lines.watch(() => {
    for (const van of Object.values(vans)) Object.assign(van, { isCut: JSON.parse(lines.values.get(`line.${van.name}`)?.text ?? "{}").cut }).show();
  });
}
open().catch((error) => { element("status").textContent = error.message; });
