// Encodes the state of a document without its deleted content.
import { applyUpdate, Doc, encodeStateAsUpdate } from "yjs";

/**
 * An UndoManager keeps deleted content in the page's document, so the state passes through a fresh document, which discards that
 * content. A document with `gc: false` keeps its history.
 * @param {Doc} doc @param {(doc: Doc) => Uint8Array} encode
 */
export function encodeCleanState(doc, encode = encodeStateAsUpdate) {
  if (!doc.gc) return encode(doc);
  const fresh = new Doc();
  try {
    applyUpdate(fresh, encodeStateAsUpdate(doc));
    return encode(fresh);
  } finally {
    fresh.destroy();
  }
}
