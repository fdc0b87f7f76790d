/** How canaries are shown to people. */
import { command } from "../../core/model/problems/problem.ts";
import { type Outcomes, type RequestCounts, unansweredOf } from "../../core/model/usage-reports.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { CanaryView, ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { age } from "../output/render.ts";

/** The counts of both versions. Requests without a response get a line only if the canary has some. */
export function countLines({ requests, outcomes, missesErrors }: CanaryView): string[] {
  if (requests === undefined) return [];
  const failed = ({ requests: all, errors, unanswered }: RequestCounts): string =>
    missesErrors && errors + unanswered === 0 ? `none seen in ${all}` : describeShare(errors + unanswered, all);
  const title = missesErrors ? "failed requests, without gRPC errors in trailers" : "failed requests";
  const lines = [`${title}: canary ${failed(requests.canary)} | earlier version ${failed(requests.earlier)}`];
  if (outcomes === undefined || unansweredOf(outcomes.canary) === 0) return lines;
  const unanswered = (each: Outcomes): string => describeShare(unansweredOf(each), unansweredOf(each) + each.responses);
  return [...lines, `without a response so far: canary ${unanswered(outcomes.canary)} | earlier version ${unanswered(outcomes.earlier)}`];
}

function describeShare(part: number, all: number): string {
  return `${part} of ${all}${all === 0 ? "" : ` (${((100 * part) / all).toFixed(1)}%)`}`;
}

export function hasReadyCanary({ canary, counts }: ServiceView): boolean {
  return canary !== undefined && canary.state !== "starting" && counts.updated >= canary.instances;
}

/** Whether its canary is ready, and only a user can promote it. */
export function awaitsPromotion(view: ServiceView): boolean {
  return hasReadyCanary(view) && view.app.canary?.seconds === undefined;
}

export function promotionLine({ id, runVersion }: ServiceView): string {
  return `to finish the release, run ${command("service promote", id, runVersion)}; to undo it, run ${command("service rollback", id)}`;
}

/** Waiting longer would not help a canary that no count can promote. */
export function throwIfHeld(view: ServiceView): void {
  const { id, canary } = view;
  if (canary?.needsPromotion !== true) return;
  const remedy = `Check the service's own logs and metrics. Then, ${promotionLine(view)}.`;
  throw new MesarchError("conflict", printable(`${id} waits for its promotion: ${canary.message}`), { remedy: printable(remedy) });
}

export function promotedText({ changes }: ChangeReport): string {
  return changes.map(({ id, action }) => `${id}: ${action === "none" ? "this version was promoted already" : "promote the canary"}\n`).join("");
}

/** For `service status`. */
export function canaryLines(view: ServiceView, now: number): string[] {
  const { canary } = view;
  if (canary === undefined) return [];
  const { message, promotesAt = 0 } = canary;
  return [
    promotesAt > now ? `${message}; ${age(promotesAt - now)} are left` : message,
    ...countLines(canary),
    ...(awaitsPromotion(view) || (canary.state === "undecided" && hasReadyCanary(view)) ? [promotionLine(view)] : []),
  ];
}
