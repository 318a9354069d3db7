// A server whose tokens name their rooms, and a login service that grants rooms on request.
import { kSecret, tokenFor } from "./module_site.mjs";

const kRoomSubjects = '"chat.{{claim(rooms)}}", "doc.{{claim(rooms)}}.*"';
export const kPrivateRooms = {
  streams: `streams: [ { name: CHAT, subjects: ["chat.*"] }, { name: DOCS, subjects: ["doc.*.edits", "doc.*.snapshot", "doc.*.parts"] } ]`,
  more: 'history: [CHAT, DOCS], presence { subjects: ["chat.*"], grace: "0s" }',
  authorization: `users: [ { user: backend, password: secret } ]
    openid { issuer: login, audience: chat, secret: "${kSecret}", sender_header: true
      permissions { publish: [${kRoomSubjects}, "service"], subscribe: [${kRoomSubjects}, "_INBOX.{{claim(sub)}}.>"] } }`,
};

// Its sessions are valid for one renewal. A renewal without `subjects` gets all permitted rooms.
export class Doors {
  requests = [];  // of renewals
  #sessions = new Set();
  #issued = 0;

  constructor(rooms) { this.permitted = new Set(rooms); }

  login = async (proof = {}) => {
    const { session, subjects } = proof;
    if (session) this.requests.push(proof);
    if (session && !this.#sessions.delete(session)) return null;
    const asked = subjects?.map((subject) => subject.split(".")[1]) ?? (session ? [...this.permitted] : []);
    this.#sessions.add(++this.#issued);
    return { token: tokenFor({ sub: "ann", rooms: [...new Set(asked)].filter((room) => this.permitted.has(room)) }), session: this.#issued };
  };
}
