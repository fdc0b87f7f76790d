/** Detects that a later command has replaced the version that this command has created. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";

/**
 * Versions are times in ISO 8601, which only increase, so they are compared as strings. A scaling creates no definition version. An
 * automatic rollback does, but it keeps the failure of the version that it has undone.
 * @param isScaling the command asks only for a number of instances, of whichever version.
 */
export function refuseOvertaken(report: ChangeReport, view: ServiceView | undefined, isScaling: boolean): void {
  if (view === undefined || isScaling) return;
  // Release 0.9.0 reports one version for the whole change. After a repeated request, it is that of only one of the services.
  const own = report.definitionVersions?.[view.id] ?? (report.changes.length === 1 ? report.version : undefined);
  const latest = view.rollout?.failure === undefined || view.rollout.state === "failed" ? view.definitionVersion : undefined;
  if (own !== undefined && (latest ?? view.rollout?.failure?.runVersion ?? view.runVersion) > own) throw overtakenError(view.id);
}

export function overtakenError(id: string): MesarchError {
  return new MesarchError("conflict", `${id} was changed again during its rollout`, {
    remedy: `See mesarch service events ${id} for the later change. To replace it, repeat this command.`,
  });
}
