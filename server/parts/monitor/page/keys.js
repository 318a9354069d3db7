"use strict";
// The keys of a key-value bucket. The page asks for them as the user who is signed in, so it shows what that user may read.
const keys = { of: "", entries: [], more: false, note: "" };
const kKeysShown = 50, kKeysTried = 500, kListedUnasked = 10000;

async function showKeys(pattern) {
  const of = keys.of, stream = at.args[1], found = { entries: [], more: false, note: "" };
  // A mirror has the subjects of the bucket that it copies.
  const info = valid(pattern, true) ? await askJetStream(`STREAM.INFO.${stream}`, { subjects_filter: `$KV.*.${pattern}` })
    : { error: { description: "A key must not contain spaces or empty tokens." } };
  const subjects = Object.keys(info.state?.subjects ?? {}).sort();
  let error = info.error, tried = 0;
  // A deleted key still has a message, which says so.
  while (!error && tried < Math.min(subjects.length, kKeysTried) && found.entries.length < kKeysShown) {
    const some = await Promise.all(subjects.slice(tried, tried += 10).map(subject => getMessage(stream, { last_by_subj: subject })));
    error = some.find(m => m.error && m.error.err_code !== kNoMessage)?.error;
    found.entries.push(...some.filter(m => !m.error && !/^(KV-Operation: *(DEL|PURGE)|Nats-Marker-Reason:)/m.test(m.headers))
      .map(m => ({ ...m, subject: m.subject.split(".").slice(2).join(".") })));
  }
  found.more = tried < subjects.length;
  found.note = error?.description ?? (found.entries.length ? "" : "None.");
  if (of !== keys.of) return;
  Object.assign(keys, found);
  draw();
}

function bucketKeys(s) {
  if (!s.name.startsWith("KV_")) return "";
  if (!nats || (who.account && who.account !== s.account))
    return section("Keys", "", `<p>${nats ? `Users of ${own(s.account)} can see them.` : `${data.server.login ? "Sign in" : "Connect"} below to see them.`}</p>`);
  if (keys.of !== JSON.stringify(at.args)) {
    const many = s.messages > kListedUnasked;
    Object.assign(keys, { of: JSON.stringify(at.args), entries: [], more: false, note: many ? "This bucket is large. Enter a pattern to list its keys." : "Loading …" });
    if (!many) showKeys(">");
  }
  return section("Keys", `with their latest values${keys.more ? "; there are more" : ""}`, `<div id="keys">${keys.note ? `<p>${esc(keys.note)}</p>` : messageTable(keys.entries, true)
    }</div><form class="row" id="which-keys"><label>Key, with * and &gt;<input id="key-pattern" class="mono" size="18" autocomplete="off" spellcheck="false" placeholder="&gt;"></label><button>Show</button></form>`);
}
