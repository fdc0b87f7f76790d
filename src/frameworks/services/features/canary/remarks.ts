/** Describes what the counts of a canary do not show. No remark holds back a promotion. */
import { routesOf } from "../../definitions/routes.ts";
import { hasBaseline } from "../../machine/rules/canary.ts";
import { currentVersion, type Service } from "../../machine/state.ts";
import { unansweredOf } from "../../../../core/model/usage-reports.ts";
import { hasBecomeUsual, isUsual } from "./decision.ts";
import type { Observation } from "./observation.ts";

export function mayUseGrpc(service: Service): boolean {
  return routesOf(currentVersion(service).app).some(({ protocol }) => protocol !== undefined);
}

export function remarksOn(service: Service, { outcomes, lacksOutcomes }: Observation): string[] {
  const remarks: [applies: boolean, text: string][] = [
    [mayUseGrpc(service), "gRPC errors in trailers are not seen, so calls that fail that way are not judged"],
    [lacksOutcomes, "an ingress of an earlier release does not see hangs, repeated requests, 4xx or gRPC errors"],
    [!hasBaseline(service) && unansweredOf(outcomes.canary) > 0, "open and abandoned requests are not judged, because no earlier instance runs"],
    [
      !hasBaseline(service) && isUsual(outcomes.canary, "clientErrors"),
      "nearly all of the canary's responses have a 4xx status, which is not judged, because no earlier instance runs",
    ],
    [hasBecomeUsual(outcomes, "redirects"), "nearly all of the canary's responses are redirects, unlike those of the earlier version"],
  ];
  return remarks.flatMap(([applies, text]) => (applies ? [text] : []));
}
