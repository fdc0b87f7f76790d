/** Decides which events of a history a restore takes back (13.2). `Evidence.branches` leaves them out. */
import type { EventOf, HistoryEvent } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";

export class LostWrites {
  readonly restore: EventOf<"restored">;
  /** The first commit that the backup lacks. */
  readonly firstCommit: EventOf<"commit"> | undefined;
  /** When the services framework loads the backup. It keeps its old state until its next term. */
  readonly servicesLoadedAt: number;
  readonly #evidence: Evidence;
  /** A write that was confirmed before this time is in the backup. */
  readonly #savedAt: number;

  constructor(evidence: Evidence, restore: EventOf<"restored">) {
    this.#evidence = evidence;
    this.restore = restore;
    this.firstCommit = evidence.of("commit").find(({ revision }) => revision! > restore.value.to);
    const nextTerm = evidence.of("frameworkTerm").find(({ seq, value }) => seq > restore.seq && value.framework === "services");
    this.servicesLoadedAt = (nextTerm ?? restore).t;
    // A real run reads its commits with a delay, so it records the time of its backup.
    this.#savedAt = evidence.of("fault").find(({ value }) => value.name === "save-backup")?.t ?? this.firstCommit?.t ?? Infinity;
  }

  /** Whether the event is a lost write, or follows from a write that may be lost. */
  includes(event: HistoryEvent): boolean {
    const { registry } = this.#evidence;
    switch (event.op) {
      case "commit":
        return this.#hasRevision(event.revision);
      case "serviceProcess":
      case "everyHostProcess":
        return this.#hasRevision(registry.byTask.get(event.value.task)?.[0]?.versions[0]?.revision);
      case "update":
        return this.#overlaps(event.t, event.t) || (event.t >= this.restore.t && registry.isUndoneUpdate(event));
      case "frameworkWrite":
        return this.#overlaps(event.value.sentAt ?? event.t, event.t);
      case "serviceChangeStored":
      case "serviceDeployed": {
        const request = this.#evidence.of("serviceChange").find(({ value }) => value.change === event.value.change);
        // A request that changes nothing needs no write, so the old term can confirm it after the restore.
        const isFromOldState = this.restore.t < event.t && event.t < this.servicesLoadedAt;
        if (isFromOldState && request?.value.isUnchanged === true) return true;
        return this.#overlaps(request?.t ?? event.t, event.t);
      }
      default:
        return false;
    }
  }

  #hasRevision(revision: number = 0): boolean {
    return this.restore.value.to < revision && revision < this.restore.revision!;
  }

  #overlaps(sentAt: number, confirmedAt: number): boolean {
    return sentAt <= this.restore.t && confirmedAt >= this.#savedAt;
  }
}
