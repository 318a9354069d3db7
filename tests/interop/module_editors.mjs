// Editors of a shared document that run in Node, with the server of the manual.
import { eventually } from "./deadline.mjs";
import { importPackage, kDocuments, World } from "./module_world.mjs";

export const { compact, Pipit, PipitProvider, Y } = await importPackage();
export const editorOf = (sub) => ({ sub, reads: ["plan"], edits: ["plan"] });

export async function start(t, config = kDocuments) {
  const world = await World.start(t, config);
  // An editor with a line of its own. `emit` sends it an event of the window.
  async function open(claims, { doc = new Y.Doc(), storage = null, subject = "doc.plan", server, login, nats, ...options } = {}) {
    const line = await world.lineTo(server), pipit = await world.page(Pipit, claims, { servers: line.url, storage, nats, ...login && { login } }), window = new EventTarget();
    globalThis.addEventListener = window.addEventListener.bind(window);
    const provider = new PipitProvider(pipit, subject, doc, options), text = doc.getText(), errors = [], events = [];
    delete globalThis.addEventListener;
    world.own(doc, () => doc.destroy());
    provider.on("connection-error", (error) => errors.push(error.message));
    provider.on("status", ({ status }) => events.push(status));
    provider.on("sync", (isSynced) => events.push(isSynced));
    const type = (words) => text.insert(text.length, words);
    return {
      line, pipit, provider, doc, text, errors, events, type,
      emit: (name) => window.dispatchEvent(new Event(name)),
      // One message for each character.
      async store(words) {
        for (const character of words) {
          type(character);
          await new Promise((resolve) => { provider.on("saved", function look(isSaved) { if (isSaved) resolve(provider.off("saved", look)); }); });
        }
      },
      shows: (expected) => eventually(() => text.toString() === expected),
    };
  }
  const synced = async (...values) => {
    const editor = await open(...values);
    await eventually(() => editor.provider.synced);
    return editor;
  };
  const head = async (subject = "doc.plan") => {
    const { message } = (await world.backend.request("$JS.API.STREAM.MSG.GET.SNAPSHOTS", `{"last_by_subj":"${subject}.snapshot"}`, { timeout: 60_000 })).json();
    return message && JSON.parse(atob(message.data));
  };
  // The Pipit of a back end, which has all rights.
  const backEnd = ({ websocketUrl } = world.hub) => world.page(Pipit, null, { login: undefined, servers: websocketUrl, nats: { user: "backend", pass: "secret" } });
  return { world, open, synced, head, backEnd };
}
