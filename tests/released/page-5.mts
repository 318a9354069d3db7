// Uses what the browser SDK of 0.5.0 declares beyond page-4.mts: `since`, `headers`, `deadline`, `subjectToken`,
// login failures in `onError`, and `compact` at a document's limit. It also reads the unsent messages that 0.5.0 has left in a
// browser's storage, and the backup of an interrupted `compact`. It is run like page-2.mts, and changes the limits of EDITS.
import { Pipit, SendError, subjectToken } from "pipit-page";
import type { FollowOptions, SendOptions, StoredMessage, Waiting } from "pipit-page";
import { compact, PipitProvider } from "pipit-page/yjs";
import { Doc } from "yjs";

declare const process: { argv: string[]; exit(status: number): never };
const [url, token] = process.argv.slice(2);

function fail(why: unknown): never {
  console.error(`failed: ${why}`);
  process.exit(1);
}
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
async function soon(condition: () => unknown) {
  for (let i = 0; !condition(); ++i) await (i < 1500 ? sleep(10) : fail(condition));
}
setTimeout(fail, 60_000, "it takes too long");

// Streams keep these tokens in their subjects.
const tokens: string = ["ann", 42, "ann@example.org", "team/ann.b", "a%b:.c=", "auth0|a/b"].map(subjectToken).join(" ");
if (tokens !== "ann 42 ann@example//org team%2Fann//b a%25b%3A//c%3D auth0|a/b") fail(`subjectToken gives ${tokens}`);
for (const claim of ["", "a b", "*", "a//b"])
  await Promise.resolve(claim).then(subjectToken).then(() => fail(`"${claim}" has a token`), (error) => error instanceof TypeError || fail(error));

const kept = new Map<string, string>([
  ["pipit unsent e5e5173a2d2252cf94520a0d4a5f5549",
   '{"id":"e5e5173a2d2252cf94520a0d4a5f5549","owner":"login#cy","subject":"prices.rice","text":"4","time":1798884171930,"checked":1798884171930,"since":1798884111050,"isUnordered":false,"headers":{"Unit":"kg"},"deadline":5000000000000}'],
  ["pipit unsent edb64a227ca4b7314807b0acf70e3976",
   '{"id":"edb64a227ca4b7314807b0acf70e3976","owner":"login#cy","subject":"prices.salt","text":"late","time":1798884171931,"checked":1798884171931,"since":1798884111052,"isUnordered":false,"deadline":1798884172430}'],
]);
const expired: string[] = [];
// The SDK retries the edit that the full document has refused, and reports each refusal until `compact` has made room.
const isRefusedRetry = (error: unknown) => /doc\.full\.edits.*maximum messages per subject exceeded/.test(String(error));
const pipit = new Pipit({
  login: async () => ({ token }), servers: url,
  onError: (error) => error instanceof SendError && error.isExpired ? expired.push(error.unsent.text) : isRefusedRetry(error) || fail(error),
  storage: {
    getItem: (key) => kept.get(key) ?? null,
    setItem: (key, value) => void kept.set(key, value),
    removeItem: (key) => void kept.delete(key),
    key: (index) => [...kept.keys()][index] ?? null,
    get length() { return kept.size; },
  },
});
await pipit.signIn();
const nats = await pipit.connected();

async function read(subject: string, start: Pick<FollowOptions, "since" | "after">) {
  const messages: StoredMessage[] = [];
  await new Promise<void>((onLoaded) => pipit.follow(subject, { ...start, onLoaded, onMessage: (message) => messages.push(message) }));
  return messages;
}
const textsOf = (messages: StoredMessage[]) => messages.map(({ text, headers }) => `${text} ${headers.get("Unit")}`).join();

await soon(() => pipit.waiting.length === 0 && expired.join() === "late");
const rice = await read("prices.rice", { after: 0 });
await soon(() => textsOf(rice) === "4 kg");
if ((await read("prices.salt", { after: 0 })).length) fail("an expired message was sent");

await sleep(20);
const since = rice[0].time.getTime() + 10, options: SendOptions = { headers: { Unit: "l" }, deadline: new Date(5e12) };
const sent = pipit.send("prices.oil", "5", options), waiting: Waiting = pipit.waiting[0];
if (waiting.headers?.Unit !== "l" || waiting.deadline?.getTime() !== 5e12) fail("`waiting` lacks the options");
await sent;
const refusalOf = (subject: string, options: SendOptions) =>
  pipit.send(subject, "6", options).then(() => fail(`${subject} is stored`), (error) => error instanceof SendError ? error : fail(error));
if (!(await refusalOf("no.stream", { deadline: Date.now() + 100 })).isExpired) fail("the deadline is not the cause");
if ((await refusalOf("prices.oil", { headers: { "Nats-Expected-Last-Subject-Sequence": "0" } })).isExpired) fail("the condition is not the cause");

const feeds = [await read("prices.*", { since }), await read("prices.*", { since: new Date(since) }), await read("prices.*", { since: 5e12 })];
// Pages with this module depend on the unit `ms` and the field `times`.
const got: unknown[] = [];
nats.subscribe(`$PIPIT.AFTER.${since}ms+mark.prices.*`, { callback: (error, message) => void got.push(error ?? (message.string() || message.headers?.code)) });
await soon(() => got.join() === "5,204");
if (!(await nats.request("$PIPIT.BEFORE.1000000.1.prices.oil", "", { timeout: 15_000 })).json<{ times: boolean }>().times) fail("the reply lacks `times`");
await pipit.send("prices.wine", "7", options);
await soon(() => feeds.map(textsOf).join(";") === "5 l,7 l;5 l,7 l;7 l");

// The server refuses this signature, and the renewal then fails.
const outage = new Error("outage"), errors: Error[] = [];
const refused = new Pipit({
  login: async (proof) => proof === "first" ? { token: token.replace(/[^.]*$/, "A".repeat(43)) } : Promise.reject(outage),
  servers: url, storage: null, onError: (error) => errors.push(error as Error),
});
await refused.signIn("first");
await soon(() => errors.some(({ cause }) => cause === outage) && errors.some(({ cause }) => cause !== outage));
refused.close();

const api = async (call: string, body = {}) => JSON.parse((await pipit.request(`$JS.API.STREAM.${call}.EDITS`, JSON.stringify(body))).text);
const limits = { subjects: ["doc.*.edits", "doc.*.edits.backup"], discard: "new", discard_new_per_subject: true, max_msgs_per_subject: 5 };
const { error } = await api("UPDATE", { ...(await api("INFO")).config, ...limits });
if (error) fail(error.description);
async function has(subject: string, expected: string) {
  const { doc } = new PipitProvider(pipit, subject, new Doc(), { readOnly: true });
  await soon(() => doc.getText("text").toString() === expected);
}

const full = new PipitProvider(pipit, "doc.full", new Doc()), text = full.doc.getText("text");
await soon(() => full.synced);
for (const letter of "abcde") text.insert(text.length, letter), await soon(() => full.saved);
await new Promise((resolve) => { full.on("connection-error", resolve), text.insert(5, "f"); });
full.destroy();  // an open editor would store its own copy again
const result = await compact(pipit, "doc.full");
if (result.removed !== 5 || !result.isComplete) fail(`compact gives ${JSON.stringify(result)}`);
await has("doc.full", "abcdef");

await pipit.send("doc.moved.edits.backup", Uint8Array.from(atob("AAEFmefV4wIABAEEdGV4dAFkRJnn1eMCAAFlRJnn1eMCAQF2RJnn1eMCAgFvRJnn1eMCAwFtAA=="), (byte) => byte.charCodeAt(0)));
await compact(pipit, "doc.moved");
await has("doc.moved", "moved");
process.exit(0);
