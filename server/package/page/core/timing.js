// Timeouts and retry delays that the SDK's classes share.

export const kRequestMs = 10_000, kSendMs = 5000, kMaxRetryMs = 5000, kPingAfterMs = 10_000;
export const kSlowestBytesPerMs = 2;  // of an upload
export const kLongestTimerMs = 2 ** 31 - 1;

export const sleep = (/** @type {number} */ ms) => new Promise((resolve) => { setTimeout(resolve, ms); });
export const backoffMs = (/** @type {number} */ failures, maxMs = kMaxRetryMs) => Math.min(250 * 2 ** failures, maxMs) * (0.5 + Math.random() / 2);
