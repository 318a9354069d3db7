// Checks what a page passes to the module.
import { headers } from "@nats-io/nats-core";
import { kEnd, kMaxCount } from "./messages.js";

/** @param {string} subject @param {boolean} mayHaveWildcards */
export function checkSubject(subject, mayHaveWildcards) {
  if (typeof subject !== "string" || !/^[^\s\p{Cc}.]+(\.[^\s\p{Cc}.]+)*$/u.test(subject)) throw new TypeError(`"${subject}" is not a valid subject`);
  if (!mayHaveWildcards && /(^|\.)[*>](\.|$)/.test(subject)) throw new TypeError(`"${subject}" must not have wildcards`);
}

/** @param {number} count */
export function checkCount(count) {
  if (!Number.isInteger(count) || count < 1 || count > kMaxCount) throw new RangeError(`the count must be an integer from 1 to ${kMaxCount}`);
}

/** @param {number | undefined} value @param {string} name */
export function checkNatural(value, name) {
  if (value !== undefined && !(Number.isInteger(value) && value >= 0 && value < kEnd)) throw new RangeError(`${name} must be a non-negative integer`);
}

/** Returns Unix milliseconds. @param {Date | number | undefined} time @param {string} name */
export function timeOf(time, name) {
  if (time === undefined) return undefined;
  const ms = time instanceof Date || typeof time === "number" ? new Date(time).getTime() : NaN;
  if (!(ms >= 0)) throw new RangeError(`${name} must be a Date or Unix milliseconds`);
  return ms;
}

/** Checks and copies the headers of `send`. @param {Record<string, string> | undefined} fields */
export function headersOf(fields) {
  if (fields === undefined) return undefined;
  if (typeof fields !== "object" || !fields || Symbol.iterator in fields) throw new TypeError("`headers` must be a plain object");
  for (const [name, value] of Object.entries(fields)) {
    if (!name || typeof value !== "string") throw new TypeError(`The header "${name}" needs a name and a string value.`);
    if (/^Nats-(Msg-Id$|Batch-)/i.test(name)) throw new TypeError(`\`send\` cannot retry a message with its own header ${name}. Use \`request\`.`);
    headers().set(name, value);  // throws for characters that the protocol forbids
  }
  return { ...fields };
}

/** Copies bytes, because the page may use its buffer again. @param {string | Uint8Array} data */
export function payloadOf(data) {
  if (typeof data === "string") return data;
  if (data instanceof Uint8Array) return new Uint8Array(data);
  throw new TypeError("A message must be a string or a Uint8Array.");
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
