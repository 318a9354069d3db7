// login.js
import { tokenAuthenticator, wsconnect } from "@nats-io/nats-core";

export async function connect(name, password) {
  let login, renewAt;
  async function renew(proof) {
    const answer = await fetch("http://127.0.0.1:8000/", { method: "POST", body: JSON.stringify(proof) });
    if (!answer.ok) throw Object.assign(new Error("You are not signed in."), { status: answer.status });
    login = await answer.json();
    renewAt = Date.now() + login.expires_in * 900;  // after nine tenths of its life
  }
  await renew({ name, password });
  const nats = await wsconnect({
    servers: location.origin.replace("http", "ws"),
    authenticator: tokenAuthenticator(() => login.token),
    inboxPrefix: `_INBOX.${name.replaceAll(".", "//")}`,  // no other visitor can read these replies
    maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, reconnectTimeWait: 1000,
  });
  const timer = setInterval(() => {
    if (Date.now() > renewAt) renew({ session: login.session }).catch((error) => error.status === 401 && nats.close());
  }, 3000);
  nats.closed().then(() => clearInterval(timer));
  (async () => { for await (const { type } of nats.status()) if (type === "disconnect") renewAt = 0; })();
  return { nats, rooms: login.rooms };
}
