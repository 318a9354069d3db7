// Joins six pictures of the gallery into docs/examples.webp, which the README shows. It is no test.
//
//   node tests/docs/examples_picture.mjs
import { readFileSync, writeFileSync } from "node:fs";
import { Chromium } from "../interop/chromium.mjs";

/** Runs in the browser. The pictures and the result are WebP in base64. @param {string[]} pictures */
async function join(pictures) {
  const width = 600, height = 375, gap = 8;
  const canvas = Object.assign(document.createElement("canvas"), { width: 3 * (width + gap) + gap, height: 2 * (height + gap) + gap });
  const context = canvas.getContext("2d");
  context.fillStyle = "#c8ccd2";
  context.fillRect(0, 0, canvas.width, canvas.height);
  for (const [index, picture] of pictures.entries()) {
    const image = await createImageBitmap(await (await fetch(`data:image/webp;base64,${picture}`)).blob());
    context.drawImage(image, gap + index % 3 * (width + gap), gap + Math.floor(index / 3) * (height + gap));
  }
  return canvas.toDataURL("image/webp", 0.8).split(",")[1];
}

const docs = new URL("../../docs/", import.meta.url);
const pictures = ["chat", "editor", "floe", "prices", "coffee", "fleet"]
  .map((name) => readFileSync(new URL(`examples/pictures/${name}.webp`, docs), "base64"));
const chromium = await Chromium.start();
try {
  await chromium.open("data:text/html,");
  writeFileSync(new URL("examples.webp", docs), await chromium.evaluate(`(${join})(${JSON.stringify(pictures)})`), "base64");
} finally {
  await chromium.close();
}
