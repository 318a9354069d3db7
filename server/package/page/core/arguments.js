// Checks what a page passes to the module.
import { kEnd, kMaxCount } from "./messages.js";

/** @param {string} subject @param {boolean} mayHaveWildcards */
export function checkSubject(subject, mayHaveWildcards) {
  if (typeof subject !== "string" || !/^[^\s.]+(\.[^\s.]+)*$/.test(subject)) throw new TypeError(`"${subject}" is no subject`);
  if (!mayHaveWildcards && /(^|\.)[*>](\.|$)/.test(subject)) throw new TypeError(`"${subject}" must not have wildcards`);
}

/** @param {number} count */
export function checkCount(count) {
  if (!Number.isInteger(count) || count < 1 || count > kMaxCount) throw new RangeError(`a count is from 1 to ${kMaxCount}`);
}

/** @param {number | undefined} value @param {string} name */
export function checkNatural(value, name) {
  if (value !== undefined && !(Number.isInteger(value) && value >= 0 && value < kEnd)) throw new RangeError(`${name} is a whole number from 0 on`);
}

/** Copies bytes, because the page may use its buffer again. @param {string | Uint8Array} data */
export function payloadOf(data) {
  if (typeof data === "string") return data;
  if (data instanceof Uint8Array) return new Uint8Array(data);
  throw new TypeError("A message is a string or a Uint8Array.");
}

/**
 * Resolves the option `servers` against the page's URL. Returns undefined if that URL is needed and missing, as in server-side rendering.
 * @param {string | string[]} servers
 */
export function resolveServers(servers = "/") {
  const urls = [servers].flat(), isRelative = (/** @type {string} */ url) => /^\.{0,2}\//.test(url);
  const base = globalThis.location?.href?.startsWith("http") ? location.href : globalThis.location?.origin;  // a worker may have a blob: URL
  if (!base?.includes("://") && urls.some(isRelative)) return undefined;
  return urls.map((url) => isRelative(url) ? new URL(url, base).href : url);
}
