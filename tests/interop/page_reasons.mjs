// The browser of `health_test.py PIPIT --page`. For each line of its input, the address of a monitoring port, it prints a
// line of JSON: the kinds of the reasons whose words and advice the page shows now.
import { createInterface } from "node:readline";
import { Chromium } from "./chromium.mjs";

const chromium = await Chromium.start();
try {
  let shown;
  for await (const url of createInterface({ input: process.stdin })) {
    if (url !== shown) {
      if (shown) await chromium.evaluate("void (asking = true, ask = () => {})");  // its broker is gone
      await chromium.open(shown = url);
    }
    console.log(JSON.stringify(await chromium.evaluate(`(async () => {
      while (asking) await new Promise((resolve) => setTimeout(resolve, 1));
      await ask();
      const text = document.getElementById("reasons")?.innerText ?? "";
      return (data?.reasons ?? []).filter(({ what, todo }) => text.includes(what) && text.includes(todo)).map(({ kind }) => kind);
    })()`)));
  }
} finally {
  await chromium.close();
}
