// follow.js
// Shows the last 50 messages of a subject and all later ones, each once. Returns the function that ends this.
export function follow(nats, subject, { show, clear, note }) {
  let subscription, stream, seen, newest;
  function start(from) {
    subscription?.unsubscribe();
    subscription = nats.subscribe(`$PIPIT.${from}.${subject}`, { callback });
  }
  function callback(error, message) {
    if (error) return note(error.message);
    const [seq, previous, time, id, gap] = ["Nats-Sequence", "Nats-Last-Sequence", "Nats-Time-Stamp", "Pipit-Stream", "Pipit-Gap"]
      .map((name) => message.headers.get(name));
    const restored = gap === "reset" || (+seq <= seen && Date.parse(time) > newest);  // from an older backup
    if (stream && (id !== stream || restored)) { stream = seen = undefined; clear(); return start("LAST.50"); }
    if (+seq <= seen) return;                            // sent again after a reconnect
    if (+previous > seen) return start(`AFTER.${seen}`); // a hole
    if (gap && seen) note("Some messages may have expired.");
    [stream, seen, newest] = [id, +seq, Math.max(newest ?? 0, Date.parse(time))];
    show(message);
  }
  start("LAST.50");
  // A room that is still empty may get more than 50 messages while the page is offline.
  (async () => { for await (const { type } of nats.status()) if (type === "disconnect") seen ??= 0; })();
  return () => subscription.unsubscribe();
}
