// The login service of the chat, the editor and the coffee bar. It checks a password or a session, and answers with a token for Pipit.
import { createHmac, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

// A real service has a database, with hashes of the passwords, and limits the attempts and sizes of requests.
const people = new Map([
  ["ann", { password: "annann", rooms: ["lobby", "garden", "kitchen"], reads: ["plan"], edits: ["plan"], hosts: { room: "garden", key: randomUUID() } }],
  ["ben", { password: "benben", rooms: ["lobby", "kitchen"], reads: ["plan"], edits: ["plan"] }],
  ["mia", { password: "miamia", rooms: ["lobby", "garden", "kitchen"], reads: ["plan"], role: "moderator", moderates: "CHAT" }],
]);
const sessions = new Map();
const lifetime = Number(process.env.TOKEN_SECONDS ?? 3600);

function tokenFor(sub, { rooms, reads, edits, role, moderates, hosts }) {
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const iat = Math.floor(Date.now() / 1000);
  const claims = { iss: "login", aud: "chat", sub, rooms, reads, edits, role, moderates, hosts, iat, exp: iat + lifetime };
  const signed = `${encode({ alg: "HS256", typ: "JWT" })}.${encode(claims)}`;
  return `${signed}.${createHmac("sha256", process.env.CHAT_SECRET).update(signed).digest("base64url")}`;
}

// Only the token of a private room's host has the key. The guest's next token names the room.
function invite(guest, key) {
  const room = [...people.values()].find(({ hosts }) => hosts && hosts.key === key)?.hosts.room, rooms = people.get(guest)?.rooms;
  if (room && rooms && !rooms.includes(room)) rooms.push(room);
  return Boolean(room && rooms);
}

const server = createServer(async (request, response) => {
  response.setHeader("Access-Control-Allow-Origin", "*");  // it uses no cookie
  let { name, password, session, guest, key } = (await json(request).catch(() => null)) ?? {};
  if (guest) return response.writeHead(invite(guest, key) ? 204 : 403).end();
  if (people.has(name) && people.get(name).password === password) sessions.set(session = randomUUID(), name);
  name = sessions.get(session);
  if (!name) return response.writeHead(401).end();
  const person = people.get(name);
  response.end(JSON.stringify({ session, token: tokenFor(name, person), rooms: person.rooms, expires_in: lifetime }));
});
server.listen(Number(process.env.LOGIN_PORT ?? 8000), "127.0.0.1", () => console.error(`The login service is at http://127.0.0.1:${server.address().port}/`));
