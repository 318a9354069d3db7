"use strict";
// Polls the broker, renders the page, and handles user input.
const base = () => location.pathname.replace(/\/*$/, "/");
const kListEvery = { streams: 10000, stream: 2000, clients: 5000, client: 2000, links: 2000 };

// ---- draw: existing nodes are reused, which preserves focus, selection and scroll position
function morph(into, from) {
  const old = [...into.childNodes], fresh = [...from.childNodes];
  fresh.forEach((n, i) => {
    const o = old[i];
    if (!o) return into.append(n);
    if (o.nodeName !== n.nodeName || o.id !== n.id) return o.replaceWith(n);
    if (n.nodeType !== 1) { if (o.data !== n.data) o.data = n.data; return; }
    for (const a of [...o.attributes]) if (!n.hasAttribute(a.name) && a.name !== "open") o.removeAttribute(a.name);
    for (const a of n.attributes) if (o.getAttribute(a.name) !== a.value) o.setAttribute(a.name, a.value);
    morph(o, n);
  });
  old.slice(fresh.length).forEach(n => n.remove());
}
function put(selector, html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  morph(document.querySelector(selector), template.content);
}
const isDark = () => document.documentElement.classList.contains("dark") ||
  !document.documentElement.classList.contains("light") && matchMedia("(prefers-color-scheme: dark)").matches;

function header() {
  const tab = (view, title, n) => `<a href="${href(...(view === "overview" ? [] : [view]))}"${at.view.startsWith(view.replace(/s$/, "")) ? ' aria-current="page"' : ""}>${
    title}${n === undefined ? "" : ` <small>${num(n)}</small>`}</a>`;
  const user = who ? `<span class="soft">${who.user ? own(who.user) + " in " : ""}${own(who.account ?? "")}</span><button id="out">Sign out</button>`
    : data.server.login ? `<a href="${href("live")}">Sign in</a>` : '<span class="soft">no login required</span>';
  return `<h1 title="${esc(data.server.name)}">${own(serverName())}</h1><nav aria-label="Views">${tab("overview", "Overview")}${data.server.jetstream ? tab("streams", "Streams", data.streams_total) : ""}${
    tab("clients", "Clients", data.clients)}${data.links_total || data.outboxes_total ? tab("links", "Links", data.links_total) : ""}${tab("live", "Live")}</nav>${user}<button id="theme">${isDark() ? "Light" : "Dark"}</button>`;
}
function draw() {
  if (!data) return;
  put("header", header());
  put("main", views[at.view]());
  put("footer", `Pipit ${esc(data.server.version)}, compatible with nats-server ${esc(data.server.nats)}. Up for ${span(data.at - data.server.start)}. Updated at ${time(data.at)}, and every 2 s while this page is visible.`);
  const when = document.querySelector("#when");
  if (when && document.activeElement !== when) when.value = cursor;
}
let planned = false;
function drawSoon() {
  if (planned || document.hidden) return;
  planned = true;
  setTimeout(() => { planned = false; draw(); }, 200);
}

// ---- ask
let asking = false, timer;
async function ask() {
  clearTimeout(timer);
  if (asking || document.hidden) return;
  asking = true;
  const query = new URLSearchParams({ since: hour.last }), view = at.view, args = at.args.join("/");
  // Rates need two samples, so the second request follows quickly.
  const every = kListEvery[view] && (lists < 2 ? 2000 : kListEvery[view]);
  const wanted = every && (!listAt || !data || performance.now() - listAt > every - 500);
  if (wanted) {
    query.set("view", view);
    if (view === "stream") { query.set("account", at.args[0]); query.set("stream", at.args[1]); }
    else if (view === "client") query.set("cid", /^\d{1,15}$/.test(at.args[0]) ? at.args[0] : 0);
    else if (filter) query.set("text", filter);
    if (view === "clients") query.set("sort", ["", "", "", "", "in", "out", "unsent", "rtt", "age"][(sorts.clients ?? { column: 6 }).column] || "unsent");
  }
  let trouble = "The broker does not answer. Trying again every 2 s.";
  try {
    const answer = await fetch(`${base()}overviewz?${query}`, { cache: "no-store", signal: AbortSignal.timeout(8000) });
    if (answer.status === 403) trouble = await answer.text();
    if (!answer.ok) throw new Error(answer.statusText);
    take(await answer.json(), wanted && view === at.view && args === at.args.join("/"));
    silentSince = 0;
  } catch {
    silentSince ||= data?.at ?? Date.now();
    if (!data) put("main", `<p>${esc(trouble)}</p>`);
  }
  asking = false;
  draw();
  clearTimeout(timer);
  timer = setTimeout(ask, view === at.view && args === at.args.join("/") ? 2000 : 0);
}
// A broker with many streams scans them less often than the page polls, so rates use the time of the scan.
function stamp(part) {
  for (const key of ["streams", "consumers", "clients", "accounts", "links"])
    if (Array.isArray(part[key])) for (const row of part[key]) row.seen = part.store_at ?? data.at;
}
function take(answer, withList) {
  if (data && data.server.id !== answer.server.id) { Object.assign(hour, { last: 0, rows: {} }); counters.clear(); }
  // Responses for other views omit some fields, which keep their previous values.
  data = { ...data, ...answer };
  keepHour(answer.history);
  if (withList && !answer.list_skipped) {
    list = answer.list ?? {};
    listAt = performance.now();
    ++lists;
    stamp(list);
  }
  stamp(answer);
  forgetOldCounters();
}

// ---- navigation
function go() {
  const [, view, ...args] = location.hash.split("/").map(part => { try { return decodeURIComponent(part); } catch { return part; } });
  at = { view: Object.hasOwn(views, view) ? view : "overview", args };
  list = {};
  listAt = lists = 0;
  filter = keys.of = "";
  if (at.view === "live" && args[0] && args[0] !== live.subject) watch(args[0]);
  draw();
  const field = document.querySelector("#watch");
  if (field && live.subject) field.value = live.subject;
  ask();
}
addEventListener("hashchange", go);
document.addEventListener("visibilitychange", () => { if (!document.hidden) ask(); });

const clicks = {
  skip: () => document.querySelector("main").focus(),
  theme() {
    const next = isDark() ? "light" : "dark";
    document.documentElement.className = next;
    try { localStorage.setItem("pipit theme", next); } catch { /* it is forgotten with the page */ }
    draw();
  },
  out: signOut, enter: () => signIn({}),
  pause() { live.paused = !live.paused; follow(); draw(); },
  clear() { live.messages = []; draw(); },
  request: () => send("request"), who: () => send("who"),
  latest: () => { stored.of = ""; draw(); },
  earlier: () => showStored((stored.messages.at(-1)?.seq ?? stored.from + 1) - 1),
};
document.addEventListener("click", event => {
  const { sort } = event.target.dataset;
  if (sort) {
    const [id, column, way] = sort.split(" "), old = sorts[id];
    sorts[id] = { column: +column, way: old?.column === +column ? -old.way : +way };
    delete orders[id];
    if (id === "clients") { listAt = 0; ask(); }
    draw();
  } else if (Object.hasOwn(clicks, event.target.id)) clicks[event.target.id]();
});
// Pause the list while a message is expanded, so that the message does not move.
document.addEventListener("toggle", event => { if (event.target.open && at.view === "live" && !live.paused) clicks.pause(); }, true);
document.addEventListener("submit", event => {
  event.preventDefault();
  const value = id => document.getElementById(id).value;
  if (event.target.id === "login") signIn(value("user") ? { user: value("user"), pass: value("password") } : { auth_token: value("password") });
  if (event.target.id === "publish") send("publish");
  if (event.target.id === "stored") showStored(Math.max(1, parseInt(value("from").replace(/\D/g, ""), 10) || 1), value("of-subject").trim() || ">");
  if (event.target.id === "which-keys") showKeys(value("key-pattern").trim() || ">");
  if (event.target.id === "watching") {
    const subject = value("watch").trim();
    if (!valid(subject, true)) { live.error = "A subject must not contain spaces or empty tokens."; return draw(); }
    live.paused = false;
    if (location.hash === href("live", subject)) watch(subject); else location.hash = href("live", subject);
    draw();
  }
});
let typing;
document.addEventListener("input", event => {
  if (event.target.id === "when") { cursor = +event.target.value; draw(); }
  if (event.target.id !== "filter") return;
  filter = event.target.value.trim();
  clearTimeout(typing);
  typing = setTimeout(() => { listAt = 0; ask(); }, 250);
});
document.addEventListener("pointermove", event => {
  const plot = event.target.closest?.("#hour svg"), box = plot?.getBoundingClientRect(), first = firstPoint();
  const next = box ? Math.round(first + (event.clientX - box.left) / box.width * (kPoints - 1 - first)) : document.activeElement?.id === "when" ? cursor : kPoints - 1;
  if (next !== cursor) { cursor = Math.min(kPoints - 1, Math.max(first, next)); draw(); }
});

try { document.documentElement.className = localStorage.getItem("pipit theme") ?? ""; } catch { /* use the system's theme */ }
go();
