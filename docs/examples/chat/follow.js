// follow.js
// Shows the last 50 messages of a subject and all later ones, each once. Returns the function that ends this.
export function follow(nats, subject, { show, clear, note }) {
  let subscription, stream, seen;
  function start(from) {
    subscription?.unsubscribe();
    subscription = nats.subscribe(`$PIPIT.${from}.${subject}`, { callback });
  }
  function callback(error, message) {
    if (error) return note(error.message);
    const [seq, previous, id, gap] =
      ["Nats-Sequence", "Nats-Last-Sequence", "Pipit-Stream", "Pipit-Gap"].map((name) => message.headers.get(name));
    if (stream && (id !== stream || gap === "reset")) { stream = seen = undefined; clear(); return start("LAST.50"); }
    if (+seq <= seen) return;                            // sent again after a reconnect
    if (+previous > seen) return start(`AFTER.${seen}`); // a hole
    if (gap && seen) note("Some messages may have expired.");
    [stream, seen] = [id, +seq];
    show(message);
  }
  start("LAST.50");
  // A room that is still empty may get more than 50 messages while the page is offline.
  (async () => { for await (const { type } of nats.status()) if (type === "disconnect") seen ??= 0; })();
  return () => subscription.unsubscribe();
}
