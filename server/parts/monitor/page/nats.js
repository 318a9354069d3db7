"use strict";
// As much of a NATS client as the page needs, over a WebSocket of the monitoring port.
class Nats {
  #socket; #rest = new Uint8Array(0); #lastSid = 0; #subscriptions = new Map(); #pongs = [];
  #inbox = "_INBOX." + crypto.getRandomValues(new Uint32Array(4)).join("");
  #requests = new Map(); #lastRequest = 0; #encoder = new TextEncoder(); #decoder = new TextDecoder();
  #error = "";                              // the first error since the last PONG
  #inboxError = "";                         // why this user gets no answers
  // `onerror` gets the errors that no flush() waits for.
  info = {}; onend = () => {}; onerror = () => {};

  // Resolves when the login has succeeded.
  static async open(url, credentials) {
    const client = new Nats();
    await client.#connect(url, credentials);
    return client;
  }

  #connect(url, credentials) {
    return new Promise((resolve, reject) => {
      let last = "The broker refuses the connection. To view messages, open this page on the broker's machine, or configure users.";
      this.#socket = new WebSocket(url);
      this.#socket.binaryType = "arraybuffer";
      this.#socket.onmessage = event => this.#take(new Uint8Array(event.data));
      this.onerror = text => { last = text; };
      this.#socket.onclose = () => { reject(new Error(this.#error || last)); this.onend(); };
      this.onopen = () => {
        const login = JSON.stringify({ verbose: false, pedantic: false, lang: "page", version: "1", protocol: 1,
          name: "monitoring page", headers: true, no_responders: true, ...credentials });
        this.#lastSid = 1;
        // One frame: a write after the broker has refused the login resets the connection, and the reason may be lost.
        this.flush(`CONNECT ${login}\r\nSUB ${this.#inbox}.* 1\r\n`).then(error => { this.#inboxError = error; this.onerror = () => {}; resolve(); });
      };
    });
  }

  close() { this.onend = () => {}; this.#socket.close(); }
  // Resolves with the broker's error for the commands since the previous flush, or with "".
  flush(commands = "") { return new Promise(resolve => { this.#pongs.push(resolve); this.#send(commands, "PING\r\n"); }); }

  // `take` receives {subject, reply, headers, data}. `most` limits the number of messages; 0 means
  // no limit.
  subscribe(subject, take, most = 0) {
    const sid = ++this.#lastSid;
    this.#subscriptions.set(sid, take);
    this.#send(`SUB ${subject} ${sid}\r\n${most ? `UNSUB ${sid} ${most}\r\n` : ""}`);
    return sid;
  }
  // `most` counts from the beginning of the subscription, which must not have reached its earlier limit.
  limit(sid, most) { this.#send(`UNSUB ${sid} ${most}\r\n`); }
  unsubscribe(sid) { if (this.#subscriptions.delete(sid)) this.#send(`UNSUB ${sid}\r\n`); }

  // `headers`: lines with a name, a colon and a value.
  publish(subject, data = "", headers = [], reply = "") {
    const body = this.#encoder.encode(data), to = `${subject}${reply ? " " + reply : ""}`;
    if (!headers.length) return this.#send(`PUB ${to} ${body.length}\r\n`, body, "\r\n");
    const head = this.#encoder.encode(`NATS/1.0\r\n${headers.join("\r\n")}\r\n\r\n`);
    this.#send(`HPUB ${to} ${head.length} ${head.length + body.length}\r\n`, head, body, "\r\n");
  }

  // All answers that come within the time, but no more than `most`. If the user may not ask, `refused` of the list says why.
  ask(subject, data = "", headers = [], { most = 1, ms = 2000, header } = {}) {
    return new Promise(resolve => {
      const id = String(++this.#lastRequest), reply = `${this.#inbox}.${id}`, answers = [];
      const end = refused => { clearTimeout(timer); this.#requests.delete(id); resolve(Object.assign(answers, { refused })); };
      const timer = setTimeout(end, ms);
      if (this.#inboxError) return end(this.#inboxError);
      this.#requests.set(id, message => { answers.push(message); if (answers.length >= most) end(); });
      if (header) this.publish(subject, data, [...headers, `${header}: ${reply}`]);
      else this.publish(subject, data, headers, reply);
      this.flush().then(error => { if (error) end(error); });
    });
  }

  #send(...parts) {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    this.#socket.send(new Blob(parts));
  }

  #take(bytes) {
    const all = new Uint8Array(this.#rest.length + bytes.length);
    all.set(this.#rest);
    all.set(bytes, this.#rest.length);
    let at = 0;
    for (;;) {
      const end = all.indexOf(10, at);
      if (end < 0) break;
      const line = this.#decoder.decode(all.subarray(at, end - 1)), words = line.split(" ");
      const verb = words[0].toUpperCase(), headers = verb === "HMSG";
      if (verb !== "MSG" && !headers) { at = end + 1; this.#hear(verb, line); continue; }
      const size = +words.at(-1), head = headers ? +words.at(-2) : 0;
      if (all.length < end + 1 + size + 2) break;
      const body = all.subarray(end + 1, end + 1 + size), reply = words.length > (headers ? 5 : 4) ? words[3] : "";
      at = end + 1 + size + 2;
      this.#deliver(+words[2], { subject: words[1], reply, headers: this.#decoder.decode(body.subarray(0, head)), data: body.slice(head) });
    }
    this.#rest = all.slice(at);
  }

  #hear(verb, line) {
    if (verb === "INFO") { this.info = JSON.parse(line.slice(5)); this.onopen?.(); this.onopen = null; }
    else if (verb === "PING") this.#send("PONG\r\n");
    else if (verb === "PONG") { this.#pongs.shift()?.(this.#error); this.#error = ""; }
    else if (verb === "-ERR") {
      const text = line.slice(5).replace(/^'|'$/g, "");
      if (this.#pongs.length) this.#error ||= text; else this.onerror(text);
    }
  }

  #deliver(sid, message) {
    if (sid === 1) this.#requests.get(message.subject.slice(this.#inbox.length + 1))?.(message);
    else this.#subscriptions.get(sid)?.(message);
  }
}
