// Converts the messages of the official client and of $PIPIT.BEFORE to those of types.d.ts.
/** @import { Msg } from "@nats-io/nats-core" */
/** @import { Message, StoredMessage } from "../types.js" */
import { headers } from "@nats-io/nats-core";

export const kMaxCount = 1000;  // of $PIPIT.BEFORE
export const kEnd = Number.MAX_SAFE_INTEGER;  // a sequence that no stream reaches

const decoder = new TextDecoder();

export const decode = (/** @type {Uint8Array} */ bytes) => decoder.decode(bytes);
export const randomId = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
export const toBase64 = (/** @type {Uint8Array} */ bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** @param {string} text */
export function fromBase64(text) {
  const binary = atob(text), bytes = new Uint8Array(binary.length);
  for (let index = 0; index < bytes.length; ++index) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/** @param {Pick<Msg, "subject" | "data" | "headers">} message @returns {Message} */
export function messageOf({ subject, data, headers: fields = headers() }) {
  return { subject, sender: fields.get("Pipit-User"), id: fields.get("Nats-Msg-Id"), text: decode(data), data, headers: fields };
}

/** @param {any} json A message in the answer to $PIPIT.BEFORE. @returns {StoredMessage} */
export function storedMessageOf({ subject, seq, time, headers: lists = {}, data, base64, gap = false }) {
  const fields = headers();
  for (const [name, values] of Object.entries(lists)) for (const value of values) fields.append(name, value);
  const bytes = base64 === undefined ? new TextEncoder().encode(data) : fromBase64(base64);
  return { ...messageOf({ subject, data: bytes, headers: fields }), seq, time: new Date(time), gap };
}
