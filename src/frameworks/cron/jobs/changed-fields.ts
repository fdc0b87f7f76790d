import { sameContent } from "../../../util/base/same-content.ts";
import type { JobSpec } from "./job.ts";

export function changedFields(before: JobSpec, after: JobSpec): (keyof JobSpec)[] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)] as (keyof JobSpec)[]);
  return [...names].filter((name) => !sameContent(before[name], after[name]));
}
