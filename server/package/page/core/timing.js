// Timeouts and retry delays that the SDK's classes share.

export const kRequestMs = 10_000, kSendMs = 5000, kMaxRetryMs = 5000, kPingAfterMs = 10_000;
export const kSlowestBytesPerMs = 2;  // of an upload
export const kLongestTimerMs = 2 ** 31 - 1;

export const sleep = (/** @type {number} */ ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
export const backoffMs = (/** @type {number} */ failures, maxMs = kMaxRetryMs) => Math.min(250 * 2 ** failures, maxMs) * (0.5 + Math.random() / 2);

let lastMoment = 0;
/** Unix milliseconds that rise with each call, so they order the events of one tab exactly, and those of several tabs closely. */
export const moment = () => lastMoment = Math.max(Date.now(), lastMoment + 0.001);

/** Resolves like the promise, or with undefined when the time is over. @template T @param {number} ms @param {Promise<T>} promise */
export function within(ms, promise) {
  /** @type {ReturnType<typeof setTimeout>} */ let timer;
  /** @type {Promise<undefined>} */ const late = new Promise((resolve) => { timer = setTimeout(resolve, ms); });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}
