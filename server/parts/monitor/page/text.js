"use strict";
// Figures and names as text. A figure keeps its unit and its digits, so that it does not jump about.
const GB = 2 ** 30, MB = 2 ** 20;
const esc = text => String(text ?? "").replace(/[&<>"']/g, c => `&#${c.charCodeAt()};`);
// Escapes and isolates user-supplied text, which may be right-to-left. Unicode isolate marks are replaced, because they would
// change the direction of the following text. Only long words may wrap, or a narrow table would split every word.
const own = text => `<bdi${/\S{13}/.test(text) ? ' class="long"' : ""}>${esc(text).replace(/[\u2066-\u2069\u2029]/g, "\ufffd")}</bdi>`;
const num = n => n === undefined || n === null ? "–" : Math.round(n).toLocaleString("en");
const figure = n => n < 1e7 ? num(n) : (n / 1e6).toFixed(1) + " M";  // 7 characters at most
const bytes = (b, unit = b >= GB ? "GB" : b >= MB ? "MB" : "KB") => unit === "KB" && b > 0 && b < 1024 ? "&lt; 1 KB" :
  (b / { GB, MB, KB: 1024 }[unit]).toFixed(unit === "KB" ? 0 : 1) + " " + unit;
const two = n => String(n).padStart(2, "0");
const time = ms => { const t = new Date(ms); return `${two(t.getHours())}:${two(t.getMinutes())}:${two(t.getSeconds())}`; };

function span(ms) {
  const s = ms / 1000;
  if (s < 1) return "< 1 s";
  if (s < 60) return Math.floor(s) + " s";
  if (s < 3600) return Math.floor(s / 60) + " min";
  if (s < 86400) return Math.floor(s / 3600) + " h" + (s < 36000 ? " " + Math.floor(s / 60) % 60 + " min" : "");
  return Math.floor(s / 86400) + " d";
}

const share = (part, whole, warns = true) => {
  if (!whole || whole < 0) return "no limit";
  const percent = 100 * part / whole;
  return `${Math.round(percent)} %<span class="bar${warns && percent > 90 ? " bad" : ""}" style="--f:${Math.min(100, percent).toFixed(0)}%"></span>`;
};

// A state is a word, a shape and a colour.
const kShapes = {
  ok: '<path d="M6 12.5l4 4 8-9"/>', warn: '<path d="M12 9v5.2M12 17.6v.1"/>',
  bad: '<path d="M7.5 7.5l9 9M16.5 7.5l-9 9"/>', gone: '<path d="M7 12h10"/>' };
const kRims = {
  ok: '<circle cx="12" cy="12" r="10.5"/>', warn: '<path d="M12 2L23 21.5H1z"/>',
  bad: '<path d="M7.5 1.5h9l6 6v9l-6 6h-9l-6-6v-9z"/>', gone: '<circle cx="12" cy="12" r="10.5"/>' };
const sign = level => `<svg class="${level}" viewBox="0 0 24 24" aria-hidden="true" fill="none" stroke="currentColor" ` +
  `stroke-width="2.2" stroke-linejoin="round" stroke-linecap="round">${kRims[level]}${kShapes[level]}</svg>`;
