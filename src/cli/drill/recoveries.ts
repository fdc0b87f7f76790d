/** Collects the volumes that are recovered from a copy or a snapshot during a drill, in all services that the user may view. */
import type { RecoveryReport } from "../../core/model/drill-application.ts";
import { persistentVolumes } from "../../frameworks/services/definitions/app.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";

export class Recoveries {
  /** The keys of the recoveries from before the drill. */
  readonly #earlier: ReadonlySet<string>;
  /** A view has only the latest transfer of each index, so the earlier ones are kept here. */
  readonly #found = new Map<string, RecoveryReport>();

  constructor(before: readonly ServiceView[]) {
    this.#earlier = new Set(recoveriesIn(before).map(([key]) => key));
  }

  observe(views: readonly ServiceView[]): void {
    for (const [key, report] of recoveriesIn(views)) if (!this.#earlier.has(key)) this.#found.set(key, report);
  }

  /** The largest loss first. */
  get reports(): RecoveryReport[] {
    return [...this.#found.values()].sort((a, b) => b.lost_ms - a.lost_ms);
  }
}

function recoveriesIn(views: readonly ServiceView[]): [key: string, RecoveryReport][] {
  return views.flatMap(({ id, app, copies = [] }) =>
    copies.flatMap(({ index, transfer }): [string, RecoveryReport][] => {
      // A seed fills a new service, and takes no data from a running one.
      if (transfer?.kind !== "recovery" || transfer.cause === "seed" || transfer.lost === undefined) return [];
      const { from, until } = transfer.lost;
      const volumes = persistentVolumes(app).map(({ containerPath }) => containerPath);
      const lost = { lost_from: new Date(from).toISOString(), lost_until: new Date(until).toISOString(), lost_ms: Math.round(until - from) };
      return [[`${id} ${index} ${transfer.id}`, { service: id, index, volumes, ...lost }]];
    }),
  );
}
