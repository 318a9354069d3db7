// The entry "pipit-page/yjs": a provider for Yjs with the interface of y-websocket. See docs/APPS.md.
import type { Awareness } from "y-protocols/awareness";
import type { Doc } from "yjs";
import type { Pipit } from "../types.js";

export interface ProviderOptions {
  /** False: it waits for `connect`. Default: true. */
  connect?: boolean;
  /** Default: a new one, which `destroy` destroys. */
  awareness?: Awareness;
  /** For users who may not edit: it sends only cursors. Default: false. */
  readOnly?: boolean;
  /** How many stored edits may follow a snapshot. An editor writes the next one within half as many again. Default: 500. */
  snapshotEvery?: number;
}

export interface ProviderEvents {
  /** "disconnected" includes the time in which the module tries to reconnect. */
  status: (event: { status: "connecting" | "connected" | "disconnected" }) => unknown;
  sync: (isSynced: boolean) => unknown;
  /** Another name of `sync`. */
  synced: (isSynced: boolean) => unknown;
  saved: (isSaved: boolean) => unknown;
  /** The server has refused something, or an edit or snapshot is unreadable. The provider goes on. Default: `reportError`. */
  "connection-error": (error: unknown) => unknown;
}

/**
 * Keeps a document equal to its stored edits, and stores its changes, including those from before and from other providers.
 * It belongs to the first user who is signed in. While another one is, it is disconnected, and keeps its unsent edits.
 */
export class PipitProvider {
  /** `subject` names the document, such as "doc.plan". It has no wildcards. */
  constructor(pipit: Pipit, subject: string, doc: Doc, options?: ProviderOptions);

  readonly doc: Doc;
  /** The states of other users are up to them. Show them as text. */
  readonly awareness: Awareness;
  /** The subject. */
  readonly roomname: string;
  /** Whether it is connected, and the document has all edits that were stored when it connected. */
  readonly synced: boolean;
  /** Whether the stream has all edits that were made here. */
  readonly saved: boolean;
  readonly shouldConnect: boolean;
  readonly wsconnected: boolean;
  readonly wsconnecting: boolean;

  on<Name extends keyof ProviderEvents>(name: Name, listener: ProviderEvents[Name]): void;
  once<Name extends keyof ProviderEvents>(name: Name, listener: ProviderEvents[Name]): void;
  off<Name extends keyof ProviderEvents>(name: Name, listener: ProviderEvents[Name]): void;

  connect(): void;
  /** Stops reading. Later edits wait in memory until `connect`. The `Pipit` stays connected. */
  disconnect(): void;
  /** Passes the unsent edits to the `Pipit`, so call it before `close`. Destroying the document calls it, too. */
  destroy(): void;
}
