"use strict";
// The page's state, and components that several views share.
const kPoints = 360;
let data;                                   // the latest answer of /overviewz
let list = {};                              // the list for the current view
let listAt = 0, lists = 0;                  // when the list arrived, and how many lists have arrived
let silentSince = 0;                        // the broker has not answered since then; 0: it does
let at = { view: "overview", args: [] };    // the current view
let cursor = kPoints - 1, filter = "";
const hour = { last: 0, rows: {} };         // the points of the last hour, by row

const href = (...path) => "#/" + path.map(encodeURIComponent).join("/");
// Accounts may have streams of the same name.
const inAccount = account => account === "$G" ? "" : ` in ${own(account)}`;
// A server without a name has its id in that place, which means nothing to people.
const serverName = () => data.server.host_name || data.server.name;
// Charts begin with the first figures, so that they fill their width during the first hour, too.
function firstPoint() {
  const first = (hour.rows.clients ?? []).findIndex(v => v !== null);
  return first < 0 ? kPoints - 2 : Math.min(first, kPoints - 2);
}
const ago = ms => Math.max(0, data.at - ms);

// ---- rates, computed from two samples of a counter
const counters = new Map();
function pace(key, count, when) {
  const was = counters.get(key);
  if (when < was?.when) return was.pace;  // another view has had newer figures
  if (!was || count < was.count) { counters.set(key, { count, when }); return undefined; }
  if (when - was.when >= 1500) {
    was.pace = (count - was.count) * 1000 / (when - was.when);
    Object.assign(was, { count, when });
  }
  return was.pace;
}
function forgetOldCounters() {
  for (const [key, was] of counters) if (data.at - was.when > 120000) counters.delete(key);
}

function keepHour(history) {
  const { first, last } = history;
  if (last === undefined) return;
  for (const key of ["in", "out", "waiting", "clients", "disk", "cpu", "memory"]) {
    const row = hour.rows[key] ??= new Array(kPoints).fill(null);
    if (hour.last && first > hour.last + 1) row.push(...new Array(Math.min(kPoints, first - hour.last - 1)).fill(null));
    row.push(...history[key]);
    row.splice(0, row.length - kPoints);
  }
  hour.last = last;
}

// ---- the status of a consumer
function why(c) {
  const read = reading(c), lag = c.oldest ? ago(c.oldest) : 0;
  const advance = pace(`advance ${c.account} ${c.stream} ${c.name}`, c.delivered - c.redeliveries, c.seen);
  if (c.paused) return ["", "paused"];
  if (c.absent) return ["soft", "the client is offline"];
  if (c.owner === "outbox" && (c.waiting || c.ack_pending) && !(read > 0)) return [lag > 300000 ? "warn" : "", "waits for the hub"];
  const named = data.reasons.some(r => /^(stopped|unread)$/.test(r.kind) && r.consumer === c.name && r.stream === c.stream && r.account === c.account);
  if (!c.waiting && !named) {
    const idle = c.delivered_at ? ago(c.delivered_at) : 0;
    return ["soft", idle > 60000 ? "up to date, nothing new for " + span(idle) : "up to date"];
  }
  if (c.max_ack_pending > 0 && c.ack_pending >= c.max_ack_pending)
    return [lag > 300000 ? "bad" : "warn", `${num(c.ack_pending)} of ${num(c.max_ack_pending)} unac\u00adknowl\u00adedged`];
  if (c.held && c.held === c.waiting && c.ack_pending >= c.active_keys) return ["", "held behind jobs of their keys"];
  const active = Math.max(c.delivered_at, c.acked_at);
  if (!c.read && !(read > 0) && (!active || ago(active) > 5000))
    return [lag > 300000 ? "warn" : "", active ? `no reader for ${span(ago(active))}` : "no reader"];
  if (lag < 5000) return ["soft", "up to date"];
  const arrive = arriving(c) ?? 0;
  if (advance > arrive * 1.02) return ["", `catching up, ${span(1000 * c.waiting / (advance - arrive))} to go`];
  return [lag > 300000 ? "warn" : "", "slower than messages arrive"];
}
const reading = c => pace(`read ${c.account} ${c.stream} ${c.name}`, c.delivered, c.seen);
// A consumer's arrival rate is its rate of first deliveries plus the growth of its backlog.
function arriving(c) {
  const key = `${c.account} ${c.stream} ${c.name}`;
  return pace(`arrive ${key}`, c.delivered - c.redeliveries + c.waiting, c.seen);
}

// ---- tables: rows keep their order while pointer or focus is in one
const sorts = {}, orders = {};
const column = (title, key, html, css) => ({ title, key, html: html ?? (r => own(key(r))), css });
function table(id, caption, columns, rows, first, name = r => JSON.stringify([r.account, r.stream, r.name, r.cid, r.ip])) {
  const by = sorts[id] ?? first, key = columns[by.column]?.key;
  const held = document.querySelector(`#${id}:hover, #${id}:focus-within`) && orders[id]?.by === JSON.stringify(by) ? orders[id].rows : null;
  const compare = (a, b) => { const x = key(a) ?? -Infinity, y = key(b) ?? -Infinity; return (x > y ? 1 : x < y ? -1 : 0) * by.way; };
  const place = r => { const i = held.indexOf(name(r)); return i < 0 ? held.length : i; };
  const ordered = [...rows].sort(held ? (a, b) => place(a) - place(b) : compare);
  orders[id] = { by: JSON.stringify(by), rows: ordered.map(name) };
  const head = columns.map((c, i) => `<th scope="col" class="${c.css ?? ""}"${
    by.column === i ? ` aria-sort="${by.way > 0 ? "ascending" : "descending"}"` : ""}><button data-sort="${id} ${i} ${
    c.css?.includes("n ") || c.css === "n" ? -1 : 1}">${c.title}</button></th>`);
  return `<div class="scroll" id="${id}"><table><caption class="skip">${caption}</caption><thead><tr>${head.join("")}</tr></thead><tbody>${
    ordered.map(r => `<tr>${columns.map(c => `<td class="${c.css ?? ""}">${c.html(r)}</td>`).join("")}</tr>`).join("")}</tbody></table></div>`;
}
const section = (title, more, body, css = "") =>
  `<section class="${css}"><div class="head"><h2>${title}</h2><span class="soft">${more}</span></div>${body}</section>`;
const filterBox = `<label class="inline">Filter <input type="search" id="filter" autocomplete="off" maxlength="200"></label>`;

// ---- the state
const kWords = { ok: "Healthy", warn: "Needs attention", bad: "In trouble", gone: "No answer" };
const kLevels = { healthy: "ok", attention: "warn", trouble: "bad" };
function tell(worst) {
  document.title = `${{ ok: "✓", warn: "!", bad: "✕", gone: "?" }[worst]} ${kWords[worst]} – ${serverName()}`;
  const colour = { ok: "0b6b38", warn: "e0a000", bad: "b0201a", gone: "3d4751" }[worst];
  const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 24 24' fill='%23${colour}'>${
    kRims[worst].replace(/"/g, "'")}</svg>`;
  const link = document.querySelector("link[rel=icon]");
  if (link.getAttribute("href") !== icon) link.href = icon;
}
function state() {
  const worst = silentSince ? "gone" : kLevels[data.state], reasons = data.reasons, n = reasons.length;
  tell(worst);
  const text = {
    gone: `The broker has not answered since ${time(silentSince)}. This page shows the data from that time. Trying again every 2 s.`,
    ok: data.clients ? `Nothing to do. Up for ${span(data.at - data.server.start)}.` : "Ready. No client is connected.",
  }[worst] ?? `${n} ${n === 1 ? "thing" : "things"} to do${n === 1 ? "" : ", the most urgent first"}.`;
  const word = `<strong role="status">${kWords[worst]}</strong>`;
  // Other views show a one-line summary that links to the overview.
  if (at.view !== "overview")
    return `<div id="state" class="${worst} small">${sign(worst)}${word}<span>${worst === "gone" || !n ? text
      : `${esc(reasons[0].what)}${n > 1 ? `, and ${n - 1} more` : ""}. <a href="${href()}">What to do</a>`}</span></div>`;
  const item = r => `<li>${sign(r.level === "trouble" ? "bad" : "warn")}<div><b>${esc(r.what)}</b><br><small>${esc(r.more)}</small></div><div>${
    esc(r.todo)}${r.show === "stream" && r.stream ? ` <a href="${href("stream", r.account, r.stream)}">Show ${own(r.stream)}${inAccount(r.account)}</a>`
      : /^(clients|links)$/.test(r.show) ? ` <a href="${href(r.show)}">Show ${r.show}</a>` : ""}</div></li>`;
  const shown = reasons.slice(0, 5), rest = n - shown.length;
  return `<div id="state" class="${worst}">${sign(worst)}${word}<span>${text}</span></div>${worst === "gone" || !n ? "" :
    `<ol id="reasons">${shown.map(item).join("")}${rest > 0 ? `<li><span></span><div>and ${num(rest)} more</div></li>` : ""}</ol>`}`;
}
