/** Measures how long each framework takes to subscribe to the next leader. */
import type { FrameworkReport } from "../../core/model/drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { delay } from "../../util/async/abort.ts";
import { compareEpochs, NO_EPOCH } from "../../util/base/epoch.ts";
import type { FrameworkView } from "../../wire/gen/mesarch/v1/operator.ts";

type Operator = Pick<OperatorClient, "frameworks">;

/** A client of the HTTP API may need three heartbeats of 15 s to notice that its leader has gone. */
const RESUBSCRIBE_MS = 60_000;
const MIN_POLL_MS = 20;
/** The pause between two polls is this share of the time so far, which is also the precision of a measurement. */
const POLL_SHARE = 0.05;
const MAX_NAME_LENGTH = 128;

/** The frameworks that are subscribed now, without the drill's own. */
export async function subscribedFrameworks(operator: Operator, ownId: string, signal: AbortSignal): Promise<FrameworkView[]> {
  return (await operator.frameworks({ signal })).filter(({ id, connected }) => connected && id !== ownId);
}

/** Call it when the fault is requested. Resolves when each framework has subscribed again or was removed, or after `RESUBSCRIBE_MS`. */
export async function awaitResubscriptions(
  operator: Operator,
  before: readonly FrameworkView[],
  signal: AbortSignal,
  clock: Clock = systemClock,
): Promise<FrameworkReport[]> {
  const startedAt = clock.now();
  const waiting = new Map(before.map((framework) => [framework.id, framework]));
  const reports: FrameworkReport[] = [];
  const report = (id: string, outcome: FrameworkReport["outcome"]): void => {
    const name = (waiting.get(id)!.record?.info?.name ?? "").slice(0, MAX_NAME_LENGTH);
    reports.push({ id, name, outcome, after_ms: outcome === "subscribed" ? Math.round(clock.now() - startedAt) : null });
    waiting.delete(id);
  };
  while (waiting.size > 0 && clock.now() - startedAt < RESUBSCRIBE_MS) {
    await delay(Math.max(MIN_POLL_MS, POLL_SHARE * (clock.now() - startedAt)), signal, clock);
    // The request fails while no master leads.
    for (const now of await operator.frameworks({ signal }).catch(() => [])) {
      const earlier = waiting.get(now.id);
      if (earlier === undefined) continue;
      if (now.record?.standing?.$case === "removedAt") report(now.id, "removed");
      else if (now.connected && compareEpochs(epochOf(now), epochOf(earlier)) > 0) report(now.id, "subscribed");
    }
  }
  for (const id of waiting.keys()) report(id, "absent");
  return reports;
}

/** The epoch of the leader to which it has last subscribed. */
function epochOf({ record }: FrameworkView): typeof NO_EPOCH {
  return record?.standing?.$case === "subscribed" ? record.standing.value : NO_EPOCH;
}
