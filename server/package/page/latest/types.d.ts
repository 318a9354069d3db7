// The entry "pipit-page/latest": the latest value of each subject, for dashboards. See docs/APPS.md.
import type { Pipit, StoredMessage } from "../types.js";

/**
 * Keeps the newest stored message of each subject. On a slow link it skips values, and each subject gets its turn.
 * It reads only while somebody watches, so it needs no closing.
 */
export class Latest {
  /** The subject may have wildcards. */
  constructor(pipit: Pipit, subject: string);

  /**
   * The newest message of each subject. It stays the same object until something changes, and is never changed itself.
   * A subject disappears when its key is deleted, and within seconds after the stream has lost its messages in any other way.
   */
  readonly values: ReadonlyMap<string, StoredMessage>;
  /**
   * True when `values` has every subject that existed throughout the load. A change of login or stream starts a new load.
   * `values` is empty until then, unless the load takes more than 5 seconds.
   */
  readonly isLoaded: boolean;
  /** Why the server refuses the subject. `values` does not change meanwhile. Listeners are called when this changes, perhaps with no subjects. */
  readonly error: Error | undefined;
  /**
   * Calls each listener first with all subjects, and then with those that have changed, once for the messages that
   * arrive together. Returns the function that ends this. It needs no `this`, so it fits React's `useSyncExternalStore`.
   */
  readonly watch: (listener: (subjects: string[]) => unknown) => () => void;
}
