/** Connects a master to the history of changes: it reports its own actions to the leader, and as the leader exports new entries. */
import { randomUUID } from "node:crypto";
import { ChangeReporter } from "../../api/change-reporter.ts";
import { reportToLeader } from "../../api/grpc/report-to-leader.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { ITSELF } from "../../core/model/access/caller.ts";
import type { ChangeEntry } from "../../core/model/change-history.ts";
import { auditEntries } from "../../security/audit-log.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import { entryForOutput } from "../../wire/change-json.ts";
import type { RecordChange } from "../../wire/gen/mesarch/v1/history.ts";
import type { Master } from "../master.ts";

export function masterReporter(
  current: () => Master | undefined,
  credentials: Parameters<typeof reportToLeader>[2],
  { log }: Telemetry,
): ChangeReporter {
  const send = async (value: RecordChange): Promise<boolean> => {
    const master = current()!;
    if (!master.leading) return reportToLeader([master.operators.leaderAddress], value, credentials);
    await master.operators.call({ allowStale: false, call: { $case: "recordChange", value } }, ITSELF);
    return true;
  };
  return new ChangeReporter({ send, newKey: randomUUID, clock: backgroundClock, log });
}

export function exportEntries(entries: readonly ChangeEntry[], audit: ServerSecurity["audit"], { exportRecord }: Telemetry): void {
  auditEntries(audit, entries);
  if (exportRecord === undefined) return;
  for (const entry of entries) {
    const attributes = Object.entries(entryForOutput(entry)).map(([name, value]) => [`mesarch.change.${name}`, value] as const);
    exportRecord(`${entry.action} ${entry.subject}`, Object.fromEntries(attributes), entry.traceparent);
  }
}
