// Keeps the SDK's objects out of the proxies of reactive frameworks, because private fields cannot be read through a Proxy.

/**
 * Vue wraps only objects whose string tag is that of a plain object or a collection. With its own tag, a class is treated like WebSocket.
 * @param {{ prototype: object }} type @param {string} name
 */
export function markOpaque({ prototype }, name) {
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
}
