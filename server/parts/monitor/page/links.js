"use strict";
// Links to other servers, fronts, and outboxes. `part` is the overview, or the list of the view of links.
function linkTable(id, part, ...more) {
  const lost = l => l.cid === undefined, all = [...part.lost_links, ...part.links];
  if (!all.length) return "<p>None.</p>";
  return table(id, "Links", [
    column("Server", l => l.name, l => lost(l) ? `${own(l.name)}<small>${inAccount(l.account)}</small>`
      : `<a href="${href("client", l.cid)}">${own(l.name)}</a><small>${l.is_hub ? "hub" : "leaf node"}${inAccount(l.account)}</small>`),
    column("State", l => lost(l) ? 0 : 1, l => lost(l) ? `<span class="${l.outbox ? "warn" : "bad"}">down</span>${l.fault ? `: ${own(l.fault)}` : ""}` : "connected"),
    column("Duration", l => l.age, l => span(l.age), "n"), column("Round trip", l => l.rtt, l => l.rtt ? l.rtt.toFixed(1) + " ms" : "–", "n wideonly"), ...more], all, { column: 1, way: 1 });
}

function outboxes(id, part, ...more) {
  if (!part.outboxes.length) return "";
  const waited = o => o.waiting && o.oldest ? ago(o.oldest) : 0;
  const isDown = o => part.lost_links.some(l => l.account === o.account && l.outbox === o.name);
  return section("Outboxes", "messages on their way to a hub", table(id, "Outboxes", [
    column("Outbox", o => o.name, o => `${streamLink(o)}<small>${inAccount(o.account)}</small>`), column("Waiting", o => o.waiting, o => num(o.waiting), "n"),
    column("Oldest", waited, o => waited(o) ? span(waited(o)) : "–", "n"), ...more,
    column("State", o => o.fault, o => isDown(o) ? '<span class="warn">the link is down</span>' : o.fault ? `<span class="warn">${own(o.fault)}</span>` : o.waiting ? "sending" : '<span class="soft">all sent</span>')],
    part.outboxes, { column: 1, way: -1 }));
}

// A lag is known only while the front-end server reaches its hub, and its reports arrive here.
function fronts(id) {
  if (!data.fronts.length) return "";
  const states = { up: "connected", down: "the link is down", stalled: "the hub does not answer", silent: "silent" };
  const isCopying = f => f.copies?.some(c => !c.is_complete);
  return section("Front-end servers", "servers that share the rooms of one hub", table(id, "Front-end servers", [
    column("Server", f => f.name, f => `${own(f.name)}<small>${f.is_own ? "this server" : "another server"}${inAccount(f.account)}</small>`),
    column("Messages behind", f => f.lag, f => f.state === "up" ? num(f.lag) : "unknown", "n"),
    column("Revision of bans", f => f.bans_revision, f => num(f.bans_revision), "n wideonly"),
    column("State", f => f.state, f => f.state !== "up" ? `<span class="warn">${states[f.state]}</span>` : isCopying(f) ? '<span class="warn">initial copy in progress</span>' : states.up)],
    data.fronts, { column: 0, way: 1 }));
}

function linksInOverview() {
  const shown = data.links.length + data.lost_links.length;
  return (shown ? section("Links", shown < data.links_total ? `${shown} of ${num(data.links_total)}` : "", linkTable("first-links", data)) : "") + fronts("first-fronts") + outboxes("first-outboxes", data);
}

views.links = () => {
  if (!listAt) return asked();
  const shown = list.links.length + list.lost_links.length;
  const rate = (title, way) => {
    const of = l => l.cid && pace(`client ${l.cid} ${way}`, l[way], l.seen);
    return column(title, of, l => num(of(l)), "n wideonly");
  };
  const count = (title, key) => column(title, o => o[key], o => num(o[key]), "n wideonly");
  return `${state()}<section><div class="head"><h2>Links</h2><span class="soft">${shown < data.links_total ? `${num(shown)} of ${num(data.links_total)}` : "to hubs and leaf nodes"}</span>${filterBox}</div>${
    linkTable("links", list, column("Address", l => l.ip ?? "–", null, "wideonly"), rate("In /s", "in"), rate("Out /s", "out"))}</section>${
    fronts("fronts")}${outboxes("outboxes", list, column("Size", o => o.bytes, o => bytes(o.bytes), "n wideonly"), count("Sent", "sent"), count("Resent", "repeated"), count("Deleted", "deleted"))}`;
};
