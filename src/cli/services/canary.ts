/** How canaries are shown to people. */
import { command } from "../../core/model/problems/problem.ts";
import type { RequestCounts } from "../../core/model/usage-reports.ts";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { CanaryView, ServiceView } from "../../frameworks/services/views.ts";
import { age } from "../output/render.ts";

export function requestsLine({ canary, earlier }: NonNullable<CanaryView["requests"]>): string {
  const describe = ({ requests, errors, unanswered }: RequestCounts): string => {
    const failed = errors + unanswered;
    return `${failed} of ${requests}${requests === 0 ? "" : ` (${((100 * failed) / requests).toFixed(1)}%)`}`;
  };
  return `failed requests: canary ${describe(canary)} | earlier version ${describe(earlier)}`;
}

/** Whether its canary is ready, and only a user can promote it. */
export function awaitsPromotion({ app, canary, counts }: ServiceView): boolean {
  return canary !== undefined && app.canary?.seconds === undefined && canary.state !== "starting" && counts.updated >= canary.instances;
}

export function promotionLine({ id, runVersion }: ServiceView): string {
  return `to finish the release, run ${command("service promote", id, runVersion)}; to undo it, run ${command("service rollback", id)}`;
}

export function promotedText({ changes }: ChangeReport): string {
  return changes.map(({ id, action }) => `${id}: ${action === "none" ? "this version was promoted already" : "promote the canary"}\n`).join("");
}

/** For `service status`. */
export function canaryLines(view: ServiceView, now: number): string[] {
  const { canary } = view;
  if (canary === undefined) return [];
  const { message, promotesAt = 0, requests } = canary;
  return [
    promotesAt > now ? `${message}; ${age(promotesAt - now)} are left` : message,
    ...(requests ? [requestsLine(requests)] : []),
    ...(awaitsPromotion(view) ? [promotionLine(view)] : []),
  ];
}
