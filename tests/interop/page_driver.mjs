// What tests do with the monitoring page that is open in a Chromium. With PICTURES=folder, look() leaves its pictures there.
import { deepEqual, ok } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

export function drivePage(chromium) {
  // Resolves with the text of the element once it matches.
  const shows = (selector, pattern) => chromium.evaluate(`new Promise((resolve) => {
    const look = () => {
      const text = document.querySelector(${JSON.stringify(selector)})?.innerText;
      if (text !== undefined && ${pattern}.test(text)) resolve(text);
    };
    new MutationObserver(look).observe(document, { childList: true, subtree: true, characterData: true });
    look();
  })`);
  // Resolves once the page has left the view that it showed.
  const go = (hash) => chromium.evaluate(`new Promise((resolve) => {
    if (location.hash === ${JSON.stringify(hash)}) return resolve();
    addEventListener("hashchange", () => resolve(), { once: true });
    location.hash = ${JSON.stringify(hash)};
  })`);
  // The page gives up on an answer after a few seconds, which an overloaded machine may need.
  const bePatient = () => chromium.evaluate(`{
    const ask = Nats.prototype.ask;
    Nats.prototype.ask = function(subject, data, headers, options) {
      return ask.call(this, subject, data, headers, { ...options, ms: 60_000 });
    };
    0 }`);
  // Nothing is cut off at either width.
  async function look(name) {
    for (const width of [390, 1360]) {
      const picture = await chromium.picture(width, width < 500 ? 1600 : 1100);
      if (process.env.PICTURES) writeFileSync(join(process.env.PICTURES, `${name}-${width}.png`), picture);
      ok(await chromium.evaluate("document.documentElement.scrollWidth") <= width, `width of ${name}`);
      deepEqual(await chromium.evaluate(`[...document.querySelectorAll(".scroll")]
        .filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.id)`), [], `tables of ${name} that scroll`);
    }
  }
  return { shows, go, bePatient, look };
}
