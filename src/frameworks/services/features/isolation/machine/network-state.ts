/** The part of the machine's state that concerns network policies (25). */
import type { JoinedRecord } from "./joined-groups.ts";

export class NetworkState {
  /** Output: the ids of the services whose definitions or tasks may have changed. Undefined until policies are first needed. */
  changed: Set<string> | undefined;
  /** By owner. */
  readonly joined = new Map<string, JoinedRecord>();
  /** Output: the owners whose entry in `joined` has changed. */
  readonly changedOwners = new Set<string>();
}
