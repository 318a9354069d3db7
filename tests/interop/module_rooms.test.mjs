// In Chromium, a user with 10,000 permitted rooms opens $ROOMS of them in turn, in two tabs. It prints the time to open a room.
//
//   ROOMS=600 node --test-reporter=tap module_rooms.test.mjs
import { deepEqual, equal, ok } from "node:assert/strict";
import { after, test } from "node:test";
import { Chromium } from "./chromium.mjs";
import { kTimeLimitMs } from "./deadline.mjs";
import { Doors, kPrivateRooms } from "./module_doors.mjs";
import { Site } from "./module_site.mjs";
import { World } from "./module_world.mjs";

const kPermitted = 10_000, kOpened = Number(process.env.ROOMS ?? 12);
const chromium = await Chromium.start();
after(() => chromium.close());

// In the page. Each tab keeps a home room open, whose plain subscription would show any interruption.
async function visit(servers, isShared, home, timeout) {
  const tab = new Visitor({ servers, subject: null, askForSubjects: true, nats: { timeout }, ...isShared && { storage: localStorage } });
  const { pipit } = globalThis.visitors[0] = tab;
  if (!pipit.state.user) await pipit.signIn({});
  globalThis.enter = (name) => new Promise((resolve) => {
    const began = performance.now(), texts = [], done = (error) => resolve({ ms: performance.now() - began, texts, error: error?.message, stop });
    const { stop } = pipit.follow(`chat.${name}`, { onMessage: ({ text }) => texts.push(text), onLoaded: done, onRefusal: done, onError() {} });
  });
  tab.heard = [];
  pipit.subscribe(`chat.${home}`, ({ text }) => tab.heard.push(text));
  pipit.presence(`chat.${home}`, (people, _, error) => { tab.home = error ? "closed" : people.length; });
  await enter(home);
}

for (const [storage, fronts] of [["sessionStorage", 0], ["localStorage", 0], ["sessionStorage", 2], ["localStorage", 2]]) {
  test(`two tabs with ${storage} open ${kOpened} rooms, with ${fronts} front-end servers`, async (t) => {
    const world = await World.start(t, { ...kPrivateRooms, fronts }), site = world.own(await Site.start());
    const doors = site.doors = new Doors(Array.from({ length: kPermitted }, (_, number) => String(number)));
    // Every third room is empty. The home rooms are the last two.
    const names = Array.from({ length: kOpened }, (_, index) => String(index * 16)), textsOf = (name) => name % 3 ? [name] : [];
    for (const name of names) for (const text of textsOf(name)) await world.ask(`chat.${name}`, text);
    const tabs = [], homes = [String(kPermitted - 1), String(kPermitted - 2)], times = [], said = [];
    for (const [index, home] of homes.entries()) {
      const tab = await site.open(chromium);
      tabs.push(world.own(tab, () => tab.leave()));
      if (index > 0 && storage === "localStorage") await tab.until(() => localStorage["pipit login"]);
      await tab.run(visit, (world.fronts[index] ?? world.hub).websocketUrl, storage === "localStorage", home, kTimeLimitMs);
      await tab.until(() => visitors[0].home === 1);
    }

    // The first tab opens more rooms in a row than the list holds, while the second is idle.
    const split = Math.ceil(kOpened * 0.6), step = Math.min(10, Math.ceil(kOpened / 6));
    for (let at = 0; at < kOpened; at += step) {
      const some = names.slice(at, at + step), tab = tabs[at < split ? 0 : 1 - at / step % 2];
      const opening = tab.run(async (all) => {
        const rooms = [];
        for (const name of all) rooms[rooms.push(await enter(name)) - 1].stop();
        return rooms.map(({ ms, texts, error = "" }) => ({ ms, texts, error }));
      }, some);
      said.push(String(at));
      for (const home of homes) await world.ask(`chat.${home}`, String(at));
      const rooms = await opening;
      deepEqual(rooms.map(({ texts, error }) => [texts, error]), some.map((name) => [textsOf(name), ""]));
      times.push(...rooms.map(({ ms }) => ms));
    }
    for (const tab of tabs) {
      await tab.until((last) => visitors[0].heard.includes(last), said.at(-1));
      deepEqual(await tab.run(() => [visitors[0].heard, visitors[0].errors, visitors[0].states.slice(visitors[0].states.indexOf("online")).filter((name) => name !== "online")]),
                [said, [], []]);
    }
    ok(doors.requests.every(({ subjects }) => subjects.length <= 200));
    times.sort((a, b) => a - b);
    const at = (part) => times[Math.floor(part * (times.length - 1))].toFixed(0);
    t.diagnostic(`a room opens in ${at(0.5)} ms (median), ${at(0.95)} ms (95 %), ${at(1)} ms (maximum), with ${doors.requests.length} renewals`);

    ok(await tabs[0].run(async () => /Permissions Violation/.test((await enter("vault")).error)));
    doors.permitted.delete(homes[1]);
    await tabs[1].run(() => visitors[0].pipit.renew());
    await world.ask(`chat.${homes[1]}`, "secret");
    await tabs[1].until(() => visitors[0].home === "closed");
    equal(await tabs[1].run(() => visitors[0].heard.length), said.length);
    equal(await tabs[0].run(() => visitors[0].home), 1);
  });
}
