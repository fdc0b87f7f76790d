/** A gap during a drill raises no alert. So a framework keeps the label of a drill only if its caller may cause faults. */
import type { FrameworkInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Caller } from "../model/access/caller.ts";
import { DRILL_LABEL, labelOf } from "../model/labels.ts";
import { denial, type Policy } from "./policy.ts";

/** The label is dropped instead of refused, because any framework may measure a fault that someone else causes. */
export function withoutForbiddenDrillLabel(policy: Policy, caller: Caller, info: FrameworkInfo): FrameworkInfo {
  if (labelOf(info, DRILL_LABEL) === undefined || caller.marksDrills === true || denial(policy, caller, "drill") === undefined) return info;
  return { ...info, labels: { labels: info.labels!.labels.filter(({ key }) => key !== DRILL_LABEL) } };
}
