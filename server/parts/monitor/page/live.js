"use strict";
// Live messages, publishing, and the messages of a stream. They need a login, which this page keeps in memory only.
let nats = null, who = null, loginError = "", signing = false;
// `taken`: messages in this second; `count` and `most`: those that the subscription has had, and may have.
const live = { subject: "", sid: 0, taken: 0, count: 0, most: 0, messages: [], more: false, paused: false, error: "" };
let result = null;                                       // of a publish, a request or a trace
const stored = { of: "", messages: [], error: "", from: 0 };
const kKept = 500, kASecond = 100, kShown = 100;

const local = () => /^(localhost|127(\.\d+){3}|\[::1\])$/.test(location.hostname);
const safe = () => location.protocol === "https:" || local();

async function signIn(credentials) {
  if (signing) return;
  signing = true;
  loginError = "";
  draw();
  try {
    const url = new URL(base() + "nats", location.href);
    url.protocol = url.protocol.replace("http", "ws");
    nats = await Nats.open(url, credentials);
    const user = who = { user: credentials.user };  // the page may be drawn before the broker has said more
    nats.onend = () => { nats = who = null; live.sid = 0; keys.of = ""; draw(); };
    nats.onerror = tellError;
    const [answer] = await nats.ask("$SYS.REQ.USER.INFO");
    if (answer && !status(answer)) Object.assign(user, JSON.parse(decode(answer.data)).data);
  } catch (error) {
    // The server does not tell a stranger which of the two it is.
    const hint = /Authorization Violation/i.test(error.message) ? ". The name or password is wrong, or the user's connection_types lack WEBSOCKET, which this page uses." : "";
    loginError = error.message + hint;
    nats = who = null;
  }
  signing = false;
  follow();
  draw();
}
function signOut() {
  nats?.close();
  nats = who = result = null;
  Object.assign(live, { sid: 0, messages: [], error: "" });
  stored.of = keys.of = "";
  draw();
}
const status = message => /^NATS\/1\.0 (\d+)/.exec(message.headers)?.[1];

const login = () => !safe()
  ? `<p>To view messages, open this page over HTTPS, or on the broker's own machine. Plain HTTP would expose your password.</p>`
  : !data.server.login && !loginError ? `<p>${signing ? "Connecting …" : '<button class="main" id="enter">Connect</button>'}</p>`
  : `<p>Any user who may connect by WebSocket can sign in. That user's permissions apply.</p>${loginError ? `<p class="bad" role="alert">${esc(loginError)}</p>` : ""
    }<form class="row" id="login"><label>User<input id="user" autocomplete="username"></label><label>Password or token<input id="password" type="password" autocomplete="current-password"></label><button class="main"${signing ? " disabled" : ""}>Sign in</button></form>`;

// ---- how a message is shown
// `cut`: it may end within a character.
function decode(payload, cut = false) {
  try { return new TextDecoder("utf-8", { fatal: true }).decode(payload, { stream: cut }); } catch { return null; }
}
// Formats the text itself, because JSON.parse() rounds large numbers, and changes the order of keys.
function indented(json) {
  let depth = 0;
  const line = () => "\n" + "  ".repeat(Math.min(depth, 40));
  return json.replace(/"(?:[^"\\]|\\.)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, part => {
    if (part === "{" || part === "[") { ++depth; return part + line(); }
    if (part === "}" || part === "]") { --depth; return line() + part; }
    return part === "," ? part + line() : part === ":" ? ": " : part.trim();
  });
}
function readable(payload) {
  const text = decode(payload.subarray(0, 65536), payload.length > 65536);
  if (text === null || /[\0-\x08\x0e-\x1f]/.test(text))
    return { line: `${num(payload.length)} bytes`, all: [...payload.subarray(0, 1024)].map(b => b.toString(16).padStart(2, "0")).join(" ") };
  let all = text;
  if (/^\s*[[{]/.test(text)) try { JSON.parse(text); all = indented(text); } catch { /* it is no JSON */ }
  return { line: text.slice(0, 400), all: all + (payload.length > 65536 ? `\n… ${num(payload.length)} bytes in all` : "") };
}
function messageTable(messages, numbered) {
  const row = m => {
    const { line, all } = m.shown ??= readable(m.data), ms = Math.floor(m.at % 1000), headers = m.headers?.trim().split("\r\n").slice(1).join("\n");
    return `<tr>${numbered ? `<td class="n soft wideonly">${num(m.seq)}</td>` : ""}<td class="soft">${time(m.at)}<span class="wideonly">.${String(ms).padStart(3, "0")}</span></td>` +
      `${m.answers ? "" : `<td class="mono"><div class="subject">${own(m.subject)}</div></td>`}<td class="mono"><details><summary>${line ? own(line) : '<span class="soft">empty</span>'}</summary><pre>${headers ? `<span class="soft">${esc(headers)}</span>\n\n` : ""}${own(all)}</pre></details></td></tr>`;
  };
  return `<table class="messages"><tbody>${messages.map(row).join("")}</tbody></table>`;
}

// ---- watching a subject: at most 100 messages a second, renewed each second
function watch(subject) {
  if (nats && live.sid) nats.unsubscribe(live.sid);
  Object.assign(live, { subject, sid: 0, taken: 0, messages: [], more: false, error: "" });
  follow();
}
function subscribe() {
  if (live.sid) nats.unsubscribe(live.sid);
  Object.assign(live, { count: 0, most: kASecond });
  live.sid = nats.subscribe(live.subject, message => {
    ++live.taken;
    ++live.count;
    live.messages.unshift({ ...message, at: Date.now() });
    live.messages.length = Math.min(live.messages.length, kKept);
    drawSoon();
  }, kASecond);
  nats.flush().then(tellError);
}
function tellError(text) { if (text) { live.error = text; draw(); } }
// It raises the limit of the subscription: a new subscription would lose the messages that are on their way.
async function follow() {
  if (!nats || live.paused || !live.subject || at.view !== "live") return;
  const { sid, most } = live;
  live.more = live.taken >= kASecond;
  live.taken = 0;
  if (!sid || live.count >= most) return subscribe();
  nats.limit(sid, live.most = live.count + kASecond);
  tellError(await nats.flush());
  if (live.sid === sid && live.count === most) subscribe();  // it has ended before the broker had the new limit
}
setInterval(() => {
  if (nats && live.sid && (at.view !== "live" || live.paused || document.hidden)) { nats.unsubscribe(live.sid); live.sid = 0; }
  else if (live.taken || !live.sid) follow();
}, 1000);

// ---- publish, request, and who would get it
const valid = (subject, wild) => /^[^\s\0]+$/.test(subject) && !/(^|\.)(\.|$)/.test(subject) && (wild || !/(^|\.)[*>](\.|$)/.test(subject));
async function trace(subject, payload, headers) {
  const told = await nats.ask(subject, payload, [...headers, "Nats-Trace-Only: true"], { most: 1, ms: 1500, header: "Nats-Trace-Dest" });
  return told.length ? JSON.parse(decode(told[0].data)).events ?? [] : null;
}
async function send(how) {
  const value = id => document.getElementById(id).value;
  const subject = value("to").trim(), payload = value("payload"), headers = value("headers").split("\n").map(line => line.trim()).filter(Boolean);
  if (!valid(subject)) return tellResult("Invalid subject", "A subject must not contain spaces, wildcards or empty tokens.");
  const wrong = headers.find(line => !/^[^\s:]+:/.test(line));
  if (wrong) return tellResult("Invalid header", `“${wrong}” must start with a name and a colon.`);
  if (how === "request") {
    const began = performance.now(), { 0: answer, refused } = await nats.ask(subject, payload, headers, { ms: 5000 });
    if (refused) return tellResult("Refused", refused);
    if (!answer) return tellResult("No answer within 5 s", live.subject ? "While you watch a subject, you count as its subscriber. So a request that no service answers waits, instead of failing at once." : "");
    if (status(answer) === "503") return tellResult("No service", "Nobody subscribes to this subject.");
    result = { title: `Answered after ${(performance.now() - began).toFixed(1)} ms`, message: { ...answer, answers: true, at: Date.now() } };
    return draw();
  }
  const events = await trace(subject, payload, headers), stores = events?.some(e => e.type === "js" && !e.nointerest);
  if (how === "who") { result = { title: "Who would get it", events }; return draw(); }
  let number;
  if (stores) {
    const { 0: answer, refused } = await nats.ask(subject, payload, headers);
    if (refused) return tellResult("Refused", refused);
    const told = answer && decode(answer.data);
    try { number = JSON.parse(told); } catch { /* a service was quicker than the stream */ }
    if (number?.error) return tellResult("Refused", number.error.description);
  } else {
    nats.publish(subject, payload, headers);
    const refused = await nats.flush();
    if (refused) return tellResult("Refused", refused);
  }
  result = { title: `Published at ${time(Date.now())}`, events, seq: number?.seq };
  draw();
}
function tellResult(title, text) { result = { title, text }; draw(); }
function showResult() {
  if (!result) return "";
  const { title, text, events, seq, message } = result;
  const line = e => {
    if (e.type === "js") return `<tr><td>${who.account ? `<a href="${href("stream", who.account, e.stream)}">${own(e.stream)}</a>` : own(e.stream)}</td><td>${e.error ? `refuses it: ${esc(e.error)}` : `stores it${seq ? " as sequence " + num(seq) : ""}`}</td></tr>`;
    if (e.type !== "eg") return `<tr><td>account ${own(e.acc)}</td><td>gets it as <code>${own(e.to)}</code></td></tr>`;
    const by = e.sub ? ` <code>${own(e.sub)}</code>` : "";
    return `<tr><td>${own(e.name || `client ${e.cid}`)}</td><td>${e.queue ? `one of the queue group <code>${own(e.queue)}</code>, by${by}` : `subscribes to${by}`}${e.error ? `; does not get it: ${esc(e.error)}` : ""}</td></tr>`;
  };
  const shown = events?.filter(e => (e.type === "eg" && e.name !== "monitoring page") || ["js", "si", "se"].includes(e.type));
  const body = message ? messageTable([message]) : text !== undefined ? `<p>${esc(text)}</p>`
    : !events ? "<p>The recipients are unknown, because this user may not trace messages.</p>"
    : shown.length ? `<table><tbody>${shown.map(line).join("")}</tbody></table>` : "<p>Nobody in this account: no client subscribes to this subject, and no stream stores it. Accounts that import the subject are shown only if their import has <code>allow_trace</code>.</p>";
  return `<section id="result" role="status"><div class="head"><h2>${esc(title)}</h2></div>${body}</section>`;
}

views.live = () => {
  if (!nats) return state() + section(data.server.login ? "Sign in to see and send messages" : "See and send messages", "", login()) + facts(strayFacts());
  const subject = live.subject;
  const heard = live.error ? `<span class="bad">${esc(live.error)}</span>` : live.paused ? "paused" : live.more ? "more than 100 a second; not all are shown"
    : live.messages.length ? `the latest ${num(Math.min(live.messages.length, kShown))}` : subject ? "nothing has arrived yet" : "";
  return `${state()}<div class="two live"><section><div class="head"><h2>Watch a subject</h2><span class="soft">${heard}</span></div>` +
    `<form class="row" id="watching"><label class="wide">Subject, with * and &gt;<input id="watch" class="mono" autocomplete="off" spellcheck="false" placeholder="orders.&gt;" value="${esc(subject)}"></label><button class="main">Watch</button><button type="button" id="pause">${live.paused ? "Resume" : "Pause"}</button><button type="button" id="clear">Clear</button></form>${
    live.messages.length ? messageTable(live.messages.slice(0, kShown)) : subject ? "<p>Messages published to this subject appear here.</p>" : ""}</section>` +
    `<div class="stack"><section><div class="head"><h2>Publish</h2></div><form class="row" id="publish"><label class="wide">Subject<input class="mono" id="to" autocomplete="off" spellcheck="false"></label>` +
    `<label class="whole">Message<textarea id="payload" spellcheck="false"></textarea></label><label class="whole">Headers, one per line<textarea id="headers" class="low" spellcheck="false" placeholder="Nats-Msg-Id: 88415"></textarea></label>` +
    `<button class="main" type="submit">Publish</button><button type="button" id="request">Request a reply</button><button type="button" id="who">Who would get it?</button></form></section>${showResult()}${facts(strayFacts())}</div></div>`;
};

// ---- messages of a stream, read by sequence, which does not consume them
const kNoMessage = 10037;
async function askJetStream(what, body) {
  const { 0: answer, refused } = await nats.ask(`$JS.API.${what}`, JSON.stringify(body));
  return answer && decode(answer.data) ? JSON.parse(decode(answer.data)) : { error: { description: refused ?? "no answer" } };
}
async function getMessage(stream, which) {
  const { error, message: m } = await askJetStream(`STREAM.MSG.GET.${stream}`, which);
  if (error) return { error };
  const raw = text => Uint8Array.from(atob(text ?? ""), c => c.charCodeAt(0));
  return { seq: m.seq, subject: m.subject, at: Date.parse(m.time), data: raw(m.data), headers: new TextDecoder().decode(raw(m.hdrs)) };
}
async function getMessages(stream, from, subject) {
  const get = which => getMessage(stream, which);
  const found = [];
  if (subject) {
    for (let seq = from; found.length < 8;) {
      const m = await get({ seq, next_by_subj: subject });
      if (m.error) { if (!found.length) stored.error = m.error.description; break; }
      found.unshift(m);
      seq = m.seq + 1;
    }
  } else {
    // Skips deleted messages, but tries at most 64 sequences.
    for (let seq = from, tries = 0; seq > 0 && tries < 8 && found.length < 8; seq -= 8, ++tries) {
      const some = await Promise.all(Array.from({ length: Math.min(8, seq) }, (_, i) => get({ seq: seq - i })));
      found.push(...some.filter(m => !m.error));
      if (some.every(m => m.error) && some[0].error.err_code !== kNoMessage) { stored.error = some[0].error.description; break; }
    }
  }
  return found.slice(0, 8);
}
async function showStored(from, subject = "") {
  const stream = at.args[1];
  stored.error = "";
  const found = await getMessages(stream, from, subject);
  if (stream !== at.args[1]) return;
  Object.assign(stored, { of: JSON.stringify(at.args), messages: found, from });
  draw();
}
function lastMessages(s) {
  if (!nats) return section("Last messages", "", login());
  if (who.account && who.account !== s.account) return section("Last messages", "", `<p>You are signed in to ${own(who.account)}. Users of ${own(s.account)} can see them.</p>`);
  if (stored.of !== JSON.stringify(at.args)) { Object.assign(stored, { of: JSON.stringify(at.args), messages: [] }); showStored(s.last_seq); }
  return section("Last messages", "viewing does not consume them", `${stored.error ? `<p>${esc(stored.error)}</p>` : stored.messages.length ? messageTable(stored.messages, true) : "<p>None.</p>"
    }<form class="row" id="stored"><button type="button" id="latest">Latest</button><button type="button" id="earlier">Earlier ones</button><label>From sequence<input id="from" size="12" inputmode="numeric" autocomplete="off"></label><label>Subject<input id="of-subject" class="mono" size="18" autocomplete="off" spellcheck="false" placeholder="&gt;"></label><button>Show</button></form>`);
}
