// The browser SDK: a login, rooms, sending and presence, on top of the official client. See docs/BROWSERS.md.
// The entries "pipit-page/latest" and "pipit-page/yjs" have their types in latest/ and yjs/.
//
// Feeds and subscriptions may be made at any time. They last through reconnects and changes of the login, until stop().
// A handler may call any method. Its exceptions and rejections go to `onError`, and the feed or subscription continues.
import type { ConnectionOptions, MsgHdrs, NatsConnection } from "@nats-io/nats-core";

export interface Options {
  /**
   * The login service; leave it out if the server needs no token. The SDK POSTs the proof as JSON to a URL, with the type
   * `text/plain`; "/req/SUBJECT" reaches a NATS service. It answers with a `Login`, or refuses with 401 or 403.
   * A function returns null to refuse. The proof is what `signIn` was given, or `{ session }` to renew the token.
   * A refused renewal signs out; one that fails in another way is repeated, and its cause goes to `onError` once.
   */
  login?: string | ((proof: any) => Promise<Login | null>);
  /**
   * Ends the session at the login service when the page calls `signOut`. The SDK POSTs `{ session }` to a URL, as for `login`, or passes
   * it to a function. After an exception, or a status other than 2xx, 401 and 403, it tells `onError` once, and repeats the request
   * while the page is open.
   */
  logout?: string | ((proof: { session: any }) => unknown);
  /**
   * Lets the login service decide when the page opens a room. If the server refuses the subject of a feed, subscription, presence
   * list, count, `send`, `request` or document, the SDK renews the token once, and tries again. Calls through `nats` cause no renewal.
   * Each renewal's proof is then `{ session, subjects }`: up to 200 subjects that were refused at some time, without `$PIPIT` prefixes.
   * The least recently used ones are dropped, unless they are open or have unsent data. Further open subjects get an error.
   * The service must treat them as untrusted, and answer with a token even if it grants none. After 429, `Retry-After` applies, up to 60 s.
   */
  askForSubjects?: boolean;
  /**
   * WebSocket URLs, such as those of several front-end servers. They are tried in random order. Default: the page's origin.
   * A URL that starts with "/", "./" or "../" is relative to the page. Without a page, as in server-side rendering, the default and
   * relative URLs open no connection, and `connected`, `send` and `request` reject.
   * The page leaves a server that has lost its hub for one that is connected. To notice the loss, it must follow or send to a subject
   * whose history it may read.
   */
  servers?: string | string[];
  /**
   * Keeps the login, and unsent messages and edits. With `localStorage` all tabs share one login, and it outlasts them. Null keeps nothing.
   * By default each tab has its own login in `sessionStorage`. Unsent data goes to `localStorage` if `login` is set, and is sent when
   * its author next connects with the same `servers`. If `localStorage` is full or blocked, it goes to `sessionStorage`, and `onError`
   * is told. Outside a browser, which is where `document` exists, the default keeps nothing.
   * `signOut` moves unsent data out of `localStorage`, but out of no other storage.
   * One tab renews a shared login for all, and so do duplicated tabs.
   * That needs Web Locks, which only https:// and localhost have; elsewhere two tabs may renew at once.
   */
  storage?: Pick<Storage, "getItem" | "setItem" | "removeItem" | "key" | "length"> | null;
  /** Keeps the login apart from `storage`. Default: `storage`, or `sessionStorage` if that is not set. */
  loginStorage?: Options["storage"];
  /**
   * The prefix of the storage keys. Two applications of one origin need different ones. Default: "pipit".
   * Without `login` and `nats.user` the SDK cannot tell users apart. It then stores nothing unless this is given, and it
   * must name the user.
   */
  storageKey?: string;
  /**
   * Makes the browser ask before it leaves the page, if that would lose unsent messages or edits because no storage has them.
   * The SDK listens to `beforeunload` only while such data is in memory, and its user is signed in or needs no login. Default: true.
   */
  warnBeforeUnload?: boolean;
  /** The shortest `duplicate_window` of the streams that the page sends to. Default: two minutes, as in the server. */
  duplicateWindowMs?: number;
  /** More options for the official client, such as `user` and `pass`. Default of `inboxPrefix`: `_INBOX.` and the token's `sub`. */
  nats?: ConnectionOptions;
  /** Called with the first state, and with each change. */
  onState?: (state: State) => unknown;
  /** Called when `waiting` may have changed. */
  onWaiting?: (waiting: Waiting[]) => unknown;
  /** Gets the errors that no promise can report: of handlers, subscriptions, the login and the storage. Default: `reportError`. */
  onError?: (error: unknown) => unknown;
}

export interface Login {
  /**
   * A JWT with `iss`, `sub` and `exp`, or any text together with `claims`.
   * It is renewed before four fifths of its remaining life are over, and when the server refuses it.
   * The service may return a cached token.
   * A new token's permissions apply to the open connection: forbidden subscriptions end, and the SDK's refused ones start.
   */
  token: string;
  /**
   * Describes a token that is not a JWT, such as a session id that an embedding program checks in `on_login`. `ISS#SUB` is the user's
   * identity, so `iss` is then "program". `exp` is in Unix seconds.
   */
  claims?: { iss: string; sub: string; exp: number; [name: string]: unknown };
  /** Any JSON value. Without one, the previous one is kept. */
  session?: unknown;
}

export interface User {
  /** The identity, `ISSUER#SUB`. */
  id: string;
  /** The claims of the newest token. */
  claims: Record<string, any>;
}

export interface State {
  /**
   * "connecting" follows a login, a refused token or a change of server. "offline" follows a lost connection or a failed attempt, and a silent
   * outage after 25 s, or later if the browser slows the timers of a hidden tab. A large upload gets a second for each 2 KB.
   * When the browser reports a network change, a dead connection is replaced after about 5 s.
   * In these states and in "banned" the SDK keeps trying to connect.
   */
  name: "connecting" | "online" | "offline" | "banned" | "signed out";
  user?: User;
  /** While banned. The reason is the moderator's text, or empty. */
  ban?: { until: Date; reason: string };
  /**
   * While offline: why the server refused, if it said so, or the address if the server has never been reached. Two causes also go to
   * `onError`: a login that is too long, and a same-origin address that answers HTTP requests but accepts no WebSocket.
   */
  error?: string;
}

/** The sender controls every field except `sender`. Show them as text, never as HTML. */
export interface Message {
  subject: string;
  /** The identity that the server wrote into `Pipit-User`. Empty without `sender_header`. */
  sender: string;
  /** `Nats-Msg-Id`, or empty. */
  id: string;
  text: string;
  data: Uint8Array;
  headers: MsgHdrs;
}

export interface StoredMessage extends Message {
  seq: number;
  time: Date;
  /**
   * The stream may have removed messages just before this one. The oldest stored message has a gap only if the feed could have
   * included them: they may follow its `since` or a nonzero `after`, or were removed after the feed began.
   */
  gap: boolean;
}

export interface FollowOptions {
  /** How many stored messages to begin with, from 1 to 1,000. The feed may get fewer if they are large. Default: 50. */
  last?: number;
  /** Begins after this sequence, and not with the `last` messages. 0 is the start. After `onReset` it begins at the start. */
  after?: number;
  /**
   * Begins with the messages that were stored from this time on, by the server's clock; a number is in Unix milliseconds. If there
   * are none, it begins with the next message. It replaces `last`, excludes `after`, and also applies after `onReset`.
   */
  since?: Date | number;
  /** If the page has missed more than this many messages when it reconnects, `onReset` is called, and the `last` ones follow. */
  skipAfter?: number;
  /** Gets each message once, in the order of the stream. */
  onMessage: (message: StoredMessage) => unknown;
  /**
   * The stored messages have been passed to `onMessage`, if there are any. If the stream has replaced a message during the load, its
   * replacement has been passed, too.
   */
  onLoaded?: () => unknown;
  /**
   * The feed has been reading newer messages for 5 s and is still not loaded, because the stream removes and adds messages faster
   * than the page downloads them. Show what has arrived. `onLoaded` follows if the feed catches up.
   */
  onBehind?: () => unknown;
  /**
   * Remove all messages: the login has ended or changed, the stream was recreated or restored, or the feed skips ahead.
   * The feed starts again.
   */
  onReset?: () => unknown;
  /**
   * The server has refused the history or the subscription, or has no such stream yet. The feed keeps trying where that can help.
   * Without this handler, a refused subscription and a missing stream go to the `onError` of `Options`.
   */
  onError?: (error: unknown) => unknown;
  /** Gets the error when the server's refusal of the subscription is final, and undefined when that refusal no longer applies. */
  onRefusal?: (error: Error | undefined) => unknown;
}

export interface SendOptions {
  /** False: the message does not wait until earlier ones of its subject are stored, so it may overtake them. Default: true. */
  ordered?: boolean;
  /** Such as `Nats-TTL`. `Nats-Msg-Id` and `Nats-Batch-*` are not allowed. If a `Nats-Expected-*` condition fails, `send` rejects. */
  headers?: Record<string, string>;
  /**
   * From this time of the page's clock on, the message is no longer sent, even after a reload; a number is in Unix milliseconds.
   * `send` then rejects with `isExpired`. An earlier attempt may still be stored.
   */
  deadline?: Date | number;
}

export interface RequestOptions {
  /**
   * How long the service may take. Transfer time on a slow link does not count. A page that is not online waits as long again for its
   * connection. Default: 10,000.
   */
  timeoutMs?: number;
  headers?: Record<string, string>;
}

export interface Subscription {
  /** No handler is called after this. */
  stop(): void;
}

export interface Feed extends Subscription {
  /** Whether there are messages before the oldest one that the page was given. */
  readonly more: boolean;
  /**
   * Up to `count` older messages (1 to 1,000, default 50), oldest first. Overlapping calls never return a message twice.
   * Rejects while offline, and if the server cannot give them now.
   */
  older(count?: number): Promise<StoredMessage[]>;
}

export interface Person {
  id: string;
  /** Only for display. */
  name: string;
  /** The claims that `presence_claims` names. */
  data?: Record<string, unknown>;
}

export interface Waiting {
  id: string;
  subject: string;
  /** Empty if `send` was given bytes. */
  text: string;
  /** Only if `send` was given bytes. Do not change them. */
  data?: Uint8Array;
  /** Only if `send` was given these options. */
  headers?: Record<string, string>;
  deadline?: Date;
  /** When `send` was called. */
  time: Date;
  /** Why the last attempt failed. The SDK will retry. */
  error?: string;
  /**
   * This page may have sent the message, so `discard` may come too late. That is assumed of those from the storage.
   * In `waiting`, it does not show the attempts of other tabs.
   */
  mayBeStored?: boolean;
}

/** The SDK has rejected a message, or has stopped retrying it. */
export class SendError extends Error {
  constructor(message: string, unsent: Waiting, isDiscarded?: boolean);
  unsent: Waiting;
  /** This or another tab has called `discard`, or another tab has sent the message after a sign-out in this one. */
  isDiscarded: boolean;
  /** Its `deadline` has passed. */
  isExpired: boolean;
}

/**
 * Returns what the server writes for `{{claim(…)}}` in a subject: "ann@example.org" becomes "ann@example//org". The server accepts
 * dots only in the claim `sub`. Throws a TypeError for a value that gets no permissions, such as one with a space or wildcard.
 */
export function subjectToken(claim: string | number): string;

export class Pipit {
  /** Connects at once if the storage has a login, or if none is needed. */
  constructor(options?: Options);

  readonly state: State;
  /**
   * The official client's connection, from the first "online" of a login until that login ends. It reconnects by itself,
   * and what the callbacks of its subscriptions throw goes to `onError`.
   */
  readonly nats: NatsConnection | undefined;
  /** The messages of the current login that no stream has acknowledged, oldest first. They include edits of shared documents. */
  readonly waiting: Waiting[];
  /**
   * Calls the listener when `state` or `waiting` may have changed, and returns the function that ends this. Both stay the same
   * objects until they change, and `watch` needs no `this`, so they fit React's `useSyncExternalStore`.
   */
  readonly watch: (listener: () => unknown) => () => void;

  /**
   * Asks the login service for a token, and connects. A refusal has the `code` 401. After any error the previous login stays.
   * Calls with the same proof and no `await` between them, as in React's StrictMode, share one request.
   */
  signIn(proof?: unknown): Promise<User>;
  /**
   * Gets a new token now, and resolves when its permissions apply, even if the token is unchanged. Refused feeds, subscriptions and
   * presence lists then start by themselves. Rejects if the login service fails; with the `code` 401 if it refuses, which signs out, or if
   * nobody is signed in; and with 503 if the page is not online with the new token after 10 s.
   */
  renew(): Promise<void>;
  /**
   * Forgets the login, and calls `logout`. The user's unsent messages and edits move from `localStorage` to `sessionStorage`: they are
   * sent if that user signs in again in this tab, and lost when it closes. Later edits stay in memory.
   * Another tab of that user stores its own data again if it is still signed in, and otherwise moves it, too.
   */
  signOut(): void;
  /**
   * The number of unsent messages, plus that of documents with unsent edits, for a question before `signOut`. Unlike `waiting`, it includes
   * edits that a provider still holds and data that other tabs have stored, and it also counts after the login has expired.
   */
  countUnsent(): number;
  /** Resolves with `nats` once the state is "online". Rejects after `close`. */
  connected(): Promise<NatsConnection>;

  /** Reads the history of a subject, and then its new messages. This makes the user present there. */
  follow(subject: string, options: FollowOptions): Feed;

  /**
   * Keeps the message until a stream has it, and resolves with its sequence. Messages to one subject are stored in the order
   * of the calls, unless `ordered` is false. Each is stored once. After half of the duplicate window, the history is searched before each
   * repetition; if the user may not read it, or it no longer has the earlier attempt, the message may then be stored twice.
   * An increment (`Nats-Incr`) rejects instead.
   * The SDK retries until a stream acknowledges, so use `request` to call a service.
   *
   * Rejects with a `SendError` if nobody is signed in, if 1,000 messages or a million characters and bytes are waiting, or if the
   * server refuses this message permanently. After a reload that error goes to `onError`. While no stream answers, or while the stream,
   * its account or its disk is full, the message waits.
   */
  send(subject: string, data: string | Uint8Array, options?: SendOptions): Promise<number>;
  /**
   * Asks a service, and resolves with its reply. The request is sent at most once, and is not kept over a reload.
   *
   * The `code` of an error tells what has happened. No service has got the request after 400 (too large, or a bad header),
   * 401 (nobody is signed in), 403 (no permission to publish) and 503 (offline, or no service subscribes). After 504 (no reply in
   * time, a lost connection, or no permission for the inbox) the service may have acted.
   */
  request(subject: string, data?: string | Uint8Array, options?: RequestOptions): Promise<Message>;
  /**
   * Discards a waiting message, whose `send` rejects. Returns true only if it is certain not to arrive: it lacks `mayBeStored`, and
   * no storage has had it. Another tab may already have sent a message from a storage, so with `login` the result is usually false.
   * With an edit, it discards all unsaved edits of that document, unless the document has a provider, and always returns false.
   * Another tab keeps the edits if the provider that made them is still open there, or if it has later edits of that document.
   */
  discard(id: string): boolean;

  /**
   * Calls the handler with all who are present, at first and after each change. `partial`: the list may be wrong, as when the
   * page is offline or its server is disconnected from other front-end servers. The subject has no wildcards.
   * While the server refuses the subject, the list is empty and partial, and `error` says why.
   */
  presence(subject: string, handler: (people: Person[], partial: boolean, error?: Error) => unknown): Subscription;
  /** Like `presence`, but only their number is sent. */
  count(subject: string, handler: (count: number, partial: boolean, error?: Error) => unknown): Subscription;
  /** A plain subscription. It misses what is published while the page is offline. */
  subscribe(subject: string, handler: (message: Message) => unknown): Subscription;

  /** Ends the connection, all feeds and all subscriptions. The storage keeps what it has, and no waiting `send` settles. */
  close(): void;
}
