// The package for pages with CodeMirror and React, in Chromium, or in Firefox with PIPIT_BROWSER=firefox.
//
//   node --test-reporter=tap module_frameworks.test.mjs [seed]       the seed decides who types what, and where
import { deepEqual, equal, ok } from "node:assert/strict";
import { after, test } from "node:test";
import { Chromium } from "./chromium.mjs";
import { eventually, kTimeLimitMs } from "./deadline.mjs";
import { Firefox } from "./firefox.mjs";
import { kAuthorization, kRooms, Site } from "./module_site.mjs";
import { expireToken, kDocuments, World } from "./module_world.mjs";

const browser = await (process.env.PIPIT_BROWSER === "firefox" ? Firefox : Chromium).start();
after(() => browser.close());

let randomState = Number(process.argv[2] ?? 1);
function random(below) {
  randomState = (Math.imul(randomState, 1664525) + 1013904223) >>> 0;
  return Math.floor(randomState / 2 ** 32 * below);
}

for (const fronts of [0, 2]) {
  test(`five editors converge through cuts, reloads, snapshots and a killed server, ${fronts ? "on two fronts" : "on one server"}`, async (t) => {
    const world = await World.start(t, { ...kDocuments, fronts }), site = world.own(await Site.start("module_frameworks.mjs"));
    site.claims = { reads: ["plan"], edits: ["plan"] };
    const editors = [], markup = "<img src=x onerror=errors.push('ran')>", kept = new Set();
    const open = ({ tab, name, lines }) => tab.run((...values) => openEditor(...values), name, lines.map(({ url }) => url), 20);
    const inAll = (method, ...values) => Promise.all(editors.map(({ tab }) => tab[method](...values)));
    for (const name of ["ann", "ben", "cy", "dan", "eve"]) {
      const tab = await site.open(browser), lines = await Promise.all((fronts ? world.fronts : [world.hub]).map((server) => world.lineTo(server)));
      editors.push({ tab: world.own(tab, tab.leave), name, lines });
      await open(editors.at(-1));
    }
    await inAll("until", () => provider.synced);

    // Each keystroke is a character of its own, so the end shows whether one is lost or repeated.
    let typed = 0;
    async function type(count, among = editors) {
      for (let number = 0; number < count; ++number) {
        const character = String.fromCharCode(0x4e00 + typed++);
        kept.add(character).delete(await among[random(among.length)].tab.run((insert, place, replaces) => {
          const from = Math.floor(place * view.state.doc.length), to = Math.min(from + Number(replaces), view.state.doc.length), old = view.state.sliceDoc(from, to);
          view.dispatch({ changes: { from, to, insert } });
          return old;
        }, character, random(1000) / 1000, random(5) === 0));
      }
    }
    async function reload(editor) {
      deepEqual(await editor.tab.run(() => errors), []);
      await editor.tab.reload();
      await open(editor);
    }
    const [ann, ben, cy] = editors;
    await type(40);
    for (const line of [...ann.lines, ...ben.lines]) line.cut();
    await type(40);
    await type(10, [ann]);
    await reload(ann);  // offline, with edits that wait
    await type(10, [ann, ben]);
    for (const line of [...ann.lines, ...ben.lines]) line.heal();
    await type(20);
    await reload(cy);
    await (world.fronts[0] ?? world.hub).crash(() => type(30));
    await type(20);
    if (fronts) {
      await world.hub.crash(() => type(20));
      await type(20);
    }
    await inAll("until", () => provider.synced && provider.saved);
    await eventually(async () => await world.stored("SNAPSHOTS") > 0);
    await reload(ben);
    const expected = [...kept].sort().join("");
    await inAll("until", (sorted) => provider.synced && [...view.state.doc.toString()].sort().join("") === sorted, expected);
    equal(new Set(await inAll("run", () => view.state.doc.toString())).size, 1);

    await cy.tab.run((insert) => { view.dispatch({ changes: { from: 0, insert } }); showCursor(); }, markup);
    await ben.tab.until((text) => view.state.doc.toString().startsWith(text) && document.querySelector(".cm-ySelectionInfo")?.textContent === "<b>cy</b>", markup);
    ok(await ben.tab.run(() => view.contentDOM.textContent.includes("<img src=x") && !document.querySelector("b, img[src=x]")));
    deepEqual((await inAll("run", () => errors)).flat(), []);
  });
}

test("in StrictMode, React signs in and connects once, and shows the state, the waiting messages, a feed and the latest values", async (t) => {
  const world = await World.start(t, { streams: 'streams: [ { name: CHAT, subjects: ["chat.*"] } ]', more: kRooms, authorization: kAuthorization });
  const site = world.own(await Site.start("module_frameworks.mjs")), line = await world.lineTo(), tab = await site.open(browser);
  const shows = (text) => tab.until((expected) => document.body.textContent === expected, text);
  await world.ask("chat.lobby", "one");
  await tab.run((url) => renderApp(url), line.url);
  await shows("online; waiting ; messages one; latest one");
  deepEqual([site.tokens, await tab.run(() => sockets)], [1, 1]);
  await tab.reload();  // now the instance that StrictMode closes has a login, too
  await tab.run((url) => renderApp(url), line.url);
  await shows("online; waiting ; messages one; latest one");
  equal(await tab.run(() => sockets), 1);
  line.cut();
  await tab.run(() => { pipit.send("chat.lobby", "two"); pipit.send("chat.lobby", "three"); });
  await shows("offline; waiting two,three; messages one; latest one");
  equal(await tab.run(() => { pipit.waiting.reverse(); return pipit.waiting[0].text; }), "two");
  line.heal();
  await shows("online; waiting ; messages one,two,three; latest three");
  deepEqual(await tab.run(() => { root.unmount(); return [pipit.state.name, errors]; }), ["signed out", []]);
});

const hasText = (storage, words) => Object.values(globalThis[storage]).some((value) => [JSON.parse(value)?.base64 ?? []].flat().some((part) => atob(part).includes(words)));

for (const steps of ["signOut, clear", "clear, signOut", "expire, signOut", "expire", "signOut, restore, expire"]) {
  const isKept = steps.endsWith("expire");
  test(`a tab with a shared login ${isKept ? "stores its" : "stores no"} edits after these steps of another: ${steps}`, async (t) => {
    const world = await World.start(t, kDocuments), site = world.own(await Site.start("module_frameworks.mjs")), line = await world.lineTo();
    site.claims = { reads: ["plan"], edits: ["plan"] };
    async function open(url) {
      const tab = await site.open(browser);
      await world.own(tab, tab.leave).run((servers) => openEditor("ann", servers, undefined, { storage: localStorage }), url);
      await tab.until(() => provider.synced);
      return tab;
    }
    const first = await open(world.hub.websocketUrl), second = await open(line.url);
    const type = (words) => second.run((insert) => view.dispatch({ changes: { from: 0, insert } }), words);
    const countEdits = () => Object.keys(localStorage).filter((key) => /^pipit (edits|draft) /.test(key)).length;
    line.cut();
    await second.until(() => pipit.state.name === "offline");
    for (const words of ["queued", "in memory"]) await type(words);
    await eventually(async () => await first.run(countEdits) > 0);
    // Storage events arrive in order, so the last one shows that the others have been handled.
    await second.run(() => addEventListener("storage", ({ key }) => { globalThis.isTold ||= key === "done"; }));
    site.status = 401;
    const login = await first.run(() => localStorage["pipit login"]);
    const code = {
      signOut: "pipit.signOut()",
      clear: "localStorage.clear()",
      // The fastest possible new login of the same user.
      restore: `localStorage["pipit login"] = ${JSON.stringify(login)}; dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true })); await pipit.connected()`,
      expire: `(${expireToken})(pipit); await until(() => pipit.state.name === "signed out", ${kTimeLimitMs})`,
    };
    await first.run(`async () => { ${steps.split(", ").map((step) => code[step]).join("; ")}; localStorage.done = 1; }`);
    await second.until(() => globalThis.isTold && pipit.state.name === "signed out");
    if (!isKept) await eventually(async () => !await second.run(hasText, "localStorage", "queued"));
    await type("afterwards");
    await second.run(() => provider.destroy());
    for (const words of ["queued", "in memory", "afterwards"]) equal(await second.run(hasText, "localStorage", words), isKept, words);
    equal(await second.run(hasText, "sessionStorage", "afterwards"), false);
    if (steps !== "clear, signOut") equal(await second.run(hasText, "sessionStorage", "in memory"), !isKept);
    equal(await second.run(() => localStorage.getItem("pipit login")), null);
  });
}

for (const login of ["ended", "unchanged"]) {
  test(`a tab that returns from the back/forward cache stores edits only with its login, which is ${login}`, async (t) => {
    const world = await World.start(t, kDocuments), site = world.own(await Site.start("module_frameworks.mjs")), line = await world.lineTo();
    site.claims = { reads: ["plan"], edits: ["plan"] };
    const tab = await site.open(browser);
    await world.own(tab, tab.leave).run((servers) => openEditor("ann", servers, undefined, { storage: localStorage }), line.url);
    await tab.until(() => provider.synced);
    line.cut();
    await tab.until(() => pipit.state.name === "offline");
    // A tab gets no storage event for its own change, just as a cached tab gets none for the changes of others.
    if (login === "ended") await tab.run(() => localStorage.clear());
    await tab.run(() => {
      dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }));
      view.dispatch({ changes: { from: 0, insert: "afterwards" } });
      provider.destroy();
    });
    equal(await tab.run(() => Object.keys(localStorage).some((key) => /^pipit (edits|draft) /.test(key))), login === "unchanged");
  });
}

for (const [storage, step] of [["session", "stay"], ["session", "expire"], ["local", "expire"], ["session", "signOut"], ["local", "clear"]]) {
  const isKept = step === "stay" || step === "expire";
  test(`the Back button restores a page, which ${isKept ? "stores its" : "stores no"} edits: ${storage}Storage, ${step}`, { skip: !browser.back }, async (t) => {
    const world = await World.start(t, kDocuments), site = world.own(await Site.start("module_frameworks.mjs"));
    site.claims = { reads: ["plan"], edits: ["plan"] };
    const tab = await site.open(browser);
    async function open() {
      await tab.run((servers, name) => openEditor("ann", servers, undefined, { storage: globalThis.kept = globalThis[name] }),
                    world.hub.websocketUrl, `${storage}Storage`);
      await tab.until(() => provider.synced);
    }
    world.own(tab, tab.leave);
    await open();
    await tab.run(() => addEventListener("pageshow", () => { globalThis.isRestored = true; }));
    await tab.goOn();
    await open();
    site.status = 401;
    await tab.run(`() => { ${{ stay: "", expire: `(${expireToken})(pipit)`, signOut: "pipit.signOut()", clear: "pipit.close(); provider.destroy(); kept.clear()" }[step]} }`);
    if (step !== "stay") await tab.until(() => pipit.state.name === "signed out");
    await tab.goBack();
    equal(await tab.run(() => "pipit" in globalThis), true, "the page was evicted");
    await tab.until(() => globalThis.isRestored);
    deepEqual(await tab.run(() => {
      view.dispatch({ changes: { from: 0, insert: "afterwards" } });
      provider.destroy();
      return [Object.keys(kept).some((key) => /^pipit (edits|draft) /.test(key)), Boolean(pipit.state.user)];
    }), [isKept, step === "stay"]);
    if (step === "stay") await eventually(async () => await world.stored("EDITS") > 0);
  });
}

// An editor in a tab, whose server has stopped or hangs.
async function openWithout(t, server, options) {
  const world = await World.start(t, kDocuments), site = world.own(await Site.start("module_frameworks.mjs")), line = await world.lineTo();
  site.claims = { reads: ["plan", "page"], edits: ["plan", "page"] };
  async function open(tab, more = options) {
    if (!tab) world.own(tab = await site.open(browser), tab.leave);
    await tab.run((servers, given) => openEditor("ann", servers, undefined, given), line.url, more ?? {});
    return tab;
  }
  const tab = await open();
  await tab.until(() => provider.synced);
  if (server === "stopped") line.cut();
  if (server === "hanging") line.freeze();
  return { world, tab, open, recover() { line.thaw(); line.heal(); } };
}
const append = (tab, words) => tab.run((insert) => view.dispatch({ changes: { from: view.state.doc.length, insert } }), words);
// How many listeners there are for `beforeunload`, and whether the browser would ask.
const tryToLeave = (tab) => tab.run(() => [unloadListeners.size, !dispatchEvent(new Event("beforeunload", { cancelable: true }))]);

for (const server of ["stopped", "hanging"]) {
  test(`the browser asks before it leaves only while an edit fits into no storage; the server is ${server}`, async (t) => {
    const { tab, recover } = await openWithout(t, server);
    deepEqual(await tryToLeave(tab), [0, false]);
    for (const words of ["queued", "in memory"]) await append(tab, words);
    deepEqual([await tryToLeave(tab), await tryToLeave(tab)], [[1, false], [0, false]]);
    // No microtask may be needed, because a script can leave the page right after an edit.
    equal(await tab.run(() => { provider.doc.getMap("photos").set("one", new Uint8Array(1_100_000)); return unloadListeners.size; }), 1);
    deepEqual(await tryToLeave(tab), [1, true]);
    await tab.run(() => pipit.signOut());
    deepEqual(await tryToLeave(tab), [0, false]);
    await tab.run(() => pipit.signIn({ name: "ann" }));
    deepEqual(await tryToLeave(tab), [1, true]);
    recover();
    await tab.until(() => provider.saved && unloadListeners.size === 0);
  });

  test(`signOut() moves edits and drafts, and another tab loses none; the server is ${server}`, async (t) => {
    const { tab, open, recover } = await openWithout(t, server);
    await append(tab, "queued, ");
    const other = await open();
    await other.until(() => pipit.countUnsent() === 1);
    await other.reload();  // so that its queue has the first tab's edit
    await open(other);
    await other.run(() => provider.disconnect());
    await append(other, "a draft");
    await other.run(() => dispatchEvent(new Event("visibilitychange")));
    await tab.until(hasText, "localStorage", "a draft");
    await append(tab, "in memory");
    equal(await tab.run(() => pipit.countUnsent()), 1);
    await tab.run(() => pipit.signOut());
    for (const words of ["queued", "in memory"])
      deepEqual([await tab.run(hasText, "localStorage", words), await tab.run(hasText, "sessionStorage", words)], [false, true]);
    await tab.until(hasText, "localStorage", "a draft");
    recover();
    await other.run(() => provider.connect());
    await other.until(() => provider.saved && view.state.doc.toString().includes("queued, "));
    await tab.reload();
    await open(tab);
    await tab.until(() => ["queued, ", "in memory", "a draft"].every((words) => view.state.doc.toString().includes(words)) && pipit.countUnsent() === 0);
  });
}

// The writer's steps before and after the discard, and the text that the server must get in the end.
for (const [before, afterwards, saved] of [
  ["signOut, reload", "open", ""],
  ["signOut, destroy", "newProvider, signIn", ""],
  ["disconnect, type, signOut, reload", "open", ""],  // with a draft
  ["destroy", "newProvider", ""],
  ["signOut", "signIn", "one two"],
  ["", "type, signOut, reload, open", "one two three"],
]) {
  test(`edits that another tab has discarded ${saved ? "stay if needed" : "do not return"}: ${before && `${before}, `}discard, ${afterwards}`, async (t) => {
    const { tab, open, recover } = await openWithout(t, "stopped");
    const steps = {
      open: () => open(tab),
      reload: () => tab.reload(),
      type: () => append(tab, " three"),
      signIn: () => tab.run(async () => { await pipit.signIn({ name: "ann" }); }),
      signOut: () => tab.run(() => pipit.signOut()),
      destroy: () => tab.run(() => provider.destroy()),
      disconnect: () => tab.run(() => provider.disconnect()),
      newProvider: () => tab.run(() => { globalThis.provider = new provider.constructor(pipit, "doc.plan", new provider.doc.constructor()); }),
    };
    const take = async (names) => { for (const name of names.match(/\w+/g) ?? []) await steps[name](); };
    await append(tab, "one");
    const other = await open();
    await other.until(() => pipit.countUnsent() === 1);
    await other.reload();  // so that its queue has the first edit
    await open(other);
    await append(tab, " two");  // after a sign-out, the other tab cannot see this one
    await take(before);
    await tab.run(() => { localStorage.step = 1; });
    await other.until(() => localStorage.step === "1");
    await other.run(() => { provider.destroy(); pipit.discard(pipit.waiting[0].id); pipit.close(); localStorage.step = 2; });
    await tab.until(() => localStorage.step === "2");
    await take(afterwards);
    recover();
    await tab.until(() => provider.synced && provider.saved && pipit.countUnsent() === 0);
    await other.reload();
    await open(other);
    await other.until(() => provider.synced);
    equal(await other.run(() => view.state.doc.toString()), saved);
  });
}

test("a tab stops retrying refused edits that another tab has discarded", async (t) => {
  const { world, tab, open } = await openWithout(t);
  await world.ask("$JS.API.STREAM.DELETE.EDITS");
  await append(tab, "refused");
  await tab.run(() => provider.destroy());
  const other = await open();
  await other.until(() => pipit.waiting.length === 1);
  await other.run(() => { provider.destroy(); pipit.discard(pipit.waiting[0].id); });
  await tab.until(() => pipit.countUnsent() === 0);
});

test("without a storage the browser asks for a waiting message, unless the page has turned that off", async (t) => {
  const { tab, open } = await openWithout(t, "stopped", { storage: null });
  const send = () => { pipit.send("doc.plan.note", "unsent"); };
  await tab.run(send);
  deepEqual(await tryToLeave(tab), [1, true]);
  await tab.run(() => pipit.close());
  await open(tab, { storage: null, warnBeforeUnload: false });
  await tab.run(send);
  deepEqual(await tryToLeave(tab), [0, false]);
});

test("a document is not saved while an edited subdocument has no provider", async (t) => {
  const { tab } = await openWithout(t);
  await tab.run(() => { provider.doc.getMap("pages").set("one", globalThis.page = new provider.doc.constructor({ guid: "one" })); });
  await tab.until(() => provider.saved);
  for (const round of [1, 2]) {
    for (const words of ["some", "more"]) await tab.run((insert) => page.getText().insert(0, insert), words);
    deepEqual(await tab.run(() => [provider.saved, pipit.countUnsent(), errors.length]), [false, 1, round]);
    deepEqual(await tryToLeave(tab), [1, true]);
    await tab.run(() => { globalThis.second = new provider.constructor(pipit, "doc.page", page); });
    await tab.until(() => provider.saved && second.saved && second.synced);
    await tab.run(() => second.destroy());
    deepEqual([await tab.run(() => provider.saved), await tryToLeave(tab)], [true, [0, false]]);
  }
  equal(await tab.run(() => errors[0]),
        "The document doc.plan cannot be saved: its subdocument one has edits, but no provider. Create a PipitProvider for it.");
});
