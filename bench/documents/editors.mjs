// The editors of one measurement, in a process of their own, so that its CPU time is theirs. compare.mjs bundles and forks it.
// It gets the scene as a message, and answers with what the keystrokes have cost.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Pipit } from "pipit-page";
import { PipitProvider } from "pipit-page/yjs";
import { WebSocket } from "ws";
import { WebsocketProvider } from "y-websocket";
import { createAbsolutePositionFromRelativePosition, createRelativePositionFromTypeIndex, Doc } from "yjs";
import { eventually } from "../../tests/interop/deadline.mjs";

/**
 * @typedef {object} Scene
 * @property {string} url
 * @property {{ name: string, token?: string }[]} editors The document of each. Without a token it uses y-websocket.
 * @property {number} keystrokes Of each editor.
 * @property {number} pauseMs Between two of them, on average.
 * @property {number} photoBytes Each editor pastes such a photo before the measurement.
 * @typedef {{ up: number, down: number, cpuSeconds: number }} Cost Bytes on all sockets, with the frames of WebSocket.
 */

const kPatienceMs = 600_000, kLetters = "etaoin shrdlu cmfwyp";
/** @type {import("node:net").Socket[]} */ const sockets = [];
globalThis.WebSocket = class extends WebSocket {
  /** @param {string} url */
  constructor(url) {
    super(url, { headers: { "User-Agent": "Mozilla/5.0 Chrome/120.0" } });
    this.on("upgrade", ({ socket }) => sockets.push(socket));
  }
};
process.setMaxListeners(0);

let state = 1;
const random = () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;

/** @returns {Cost} */
function costSoFar() {
  const { user, system } = process.cpuUsage(), sum = (/** @type {string} */ name) => sockets.reduce((bytes, socket) => bytes + socket[name], 0);
  return { up: sum("bytesWritten"), down: sum("bytesRead"), cpuSeconds: (user + system) / 1e6 };
}

/** Waits until nothing has been sent for two seconds, because a snapshot may follow the last edit. */
async function quiet() {
  for (let before = -1; costSoFar().up - before > 1000 * sockets.length; await sleep(2000)) before = costSoFar().up;
}

/** @param {string} url @param {Scene["editors"][0]} editor */
async function open(url, { name, token }) {
  const doc = new Doc(), pipit = token && new Pipit({ servers: url, storage: null, login: async () => ({ token }) });
  await pipit?.signIn();
  const provider = pipit ? new PipitProvider(pipit, `doc.${name}`, doc) : new WebsocketProvider(url, name, doc, { disableBc: true });
  provider.awareness.setLocalState(null);  // cursors are not measured
  await eventually(() => provider.synced, kPatienceMs);
  let wake = () => {};
  provider.on("saved", (/** @type {boolean} */ isSaved) => isSaved && wake());
  // A keystroke waits for the previous one, so a busy machine merges none, and does not improve the figures.
  const saved = () => provider.saved === false ? new Promise((resolve) => { wake = resolve; }) : undefined;
  return { name, doc, text: doc.getText(), saved };
}

/** A tenth of the keystrokes delete, and the cursor jumps after 30 on average. @param {Awaited<ReturnType<open>>} editor @param {Scene} scene */
async function type({ text, saved }, { keystrokes, pauseMs }) {
  let cursor = createRelativePositionFromTypeIndex(text, 0);
  for (let count = 0; count < keystrokes; ++count) {
    await sleep(pauseMs * 2 * random());
    await saved();
    let at = createAbsolutePositionFromRelativePosition(cursor, text.doc).index;
    if (random() < 1 / 30) at = Math.floor(random() * text.length);
    if (at > 0 && random() < 0.1) text.delete(--at, 1);
    else text.insert(at++, kLetters[Math.floor(random() * kLetters.length)]);
    cursor = createRelativePositionFromTypeIndex(text, at, -1);
  }
  await saved();
}

/** @type {[Scene]} */ const [scene] = await once(process, "message");
const editors = [];
for (const editor of scene.editors) editors.push(await open(scene.url, editor));
for (const { doc, saved } of scene.photoBytes > 0 ? editors : []) {
  doc.getMap("photos").set("one", `data:image/jpeg;base64,${randomBytes(scene.photoBytes).toString("base64")}`);
  await saved();
}
await quiet();
const before = costSoFar();
await Promise.all(editors.map((editor) => type(editor, scene)));
await quiet();
await eventually(() => editors.every(({ name, text }) => text.toString() === editors.find((other) => other.name === name).text.toString()), kPatienceMs);
process.send(Object.fromEntries(Object.entries(costSoFar()).map(([name, value]) => [name, value - before[name]])), () => process.exit());
