// The browser SDK in Vue's reactive state, and the manual's components during server-side rendering with React and Vue.
//
//   node --test-reporter=tap module_rendering.test.mjs
import { deepEqual, equal, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { transformSync } from "esbuild";
import React from "react";
import { renderToString as renderReact } from "react-dom/server";
import * as Vue from "vue";
import { renderToString as renderVue } from "vue/server-renderer";
import { eventually } from "./deadline.mjs";
import { importPackage, kDocuments, World } from "./module_world.mjs";

const { Latest, Pipit, PipitProvider, Y } = await importPackage();
const manual = readFileSync(new URL("../../docs/APPS.md", import.meta.url), "utf8");

// Runs the code under a heading of the manual, with `names` in scope.
function exampleOf(heading, names) {
  const { code } = transformSync(/```jsx?\n(.*?)```/s.exec(manual.split(`\n## ${heading}\n`)[1])[1], { loader: "jsx" }), scope = { Latest, Pipit, ...names };
  return new Function("scope", `with (scope) { ${code}; return Prices; }`)(scope);
}

test("the manual's components render on a server", async () => {
  const html = renderReact(React.createElement(exampleOf("React", { React, ...React }), { market: "tea" }));
  equal(html.replaceAll("<!-- -->", ""), "<p>connecting, 0 unsent, 0 prices</p>");
  equal(await renderVue(Vue.createSSRApp(exampleOf("Vue", Vue))), "<p>connecting, 0 prices</p>");
});

test("without a page or an absolute URL, nothing connects, and calls that need the server say why", async () => {
  for (const pipit of [new Pipit(), new Pipit({ servers: "/nats" })]) {
    const provider = new PipitProvider(pipit, "doc.plan", new Y.Doc());
    new Latest(pipit, "prices.*").watch(() => {})();
    for (const call of [() => pipit.connected(), () => pipit.send("a", ""), () => pipit.request("a")]) await rejects(call, /`servers` needs an absolute URL/);
    deepEqual([pipit.state.name, provider.synced], ["connecting", false]);
    provider.destroy();
  }
});

test("the manual's Vue component shows live values", async (t) => {
  const world = await World.start(t, { streams: 'streams: [ { name: PRICES, subjects: ["prices.*"] } ]', more: "history: [PRICES]" });
  const pipit = await world.page(Pipit, null, { login: undefined });
  let shown;
  const { createApp } = Vue.createRenderer({ createElement: () => ({}), insert() {}, remove() {}, parentNode() {}, nextSibling() {}, setElementText: (_, text) => { shown = text; } });
  const app = createApp(exampleOf("Vue", { ...Vue, Pipit: function () { return pipit; } }));
  app.mount({});
  await eventually(() => shown === "online, 0 prices");
  await world.ask("prices.tea", "3");
  await eventually(() => shown === "online, 1 prices");
  app.unmount();
});

test("all three classes work in Vue's reactive state", async (t) => {
  const world = await World.start(t, kDocuments), state = Vue.reactive({ pipit: await world.page(Pipit, null), doc: new Y.Doc() });
  await state.pipit.signIn({ sub: "ann", reads: ["plan"], edits: ["plan"] });
  const provider = Vue.ref(new PipitProvider(state.pipit, "doc.plan", state.doc));
  world.own(provider, () => provider.value.destroy());
  state.latest = new Latest(state.pipit, "doc.plan.edits");
  state.latest.watch(() => {});
  await eventually(() => provider.value.synced && state.latest.isLoaded);
  provider.value.doc.getText().insert(0, "reactive");
  await eventually(() => provider.value.saved && state.latest.values.get("doc.plan.edits")?.text.includes("reactive"));
  deepEqual([state.pipit.state.name, state.pipit.waiting, state.pipit.errors], ["online", [], []]);
});
