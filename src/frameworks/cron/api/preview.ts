/** Shows what applying a job would change, after the same checks. */
import { definitionsForOutput, type FieldChange } from "../../../core/model/redaction/output.ts";
import type { ApiRequest } from "../../../sdk/index.ts";
import { changedFields } from "../jobs/changed-fields.ts";
import type { ApplyAction } from "../machine/commands.ts";
import { type ApiContext, authorizeApply, targetOf } from "./access.ts";

export interface JobPreview {
  readonly name: string;
  /** The principal that has the job, or would get it. */
  readonly owner: string;
  readonly action: ApplyAction;
  /** The values of variables and commands are hidden, unless the request has `showSecrets=true`. */
  readonly differences: readonly FieldChange[];
  readonly warnings: readonly string[];
}

/** The parameter `planned` names the parents that the client would apply first. */
export async function previewAs(context: ApiContext, request: ApiRequest): Promise<JobPreview> {
  const { user, query } = request;
  const { definition, existing, owner, accessWarnings: warnings } = await authorizeApply(context, request, true, query.getAll("planned"));
  context.cron.checkApply(definition, owner);
  const { spec, disabled } = definition;
  if (existing === undefined) return { name: spec.name, owner: owner.principal, action: "created", differences: [], warnings };
  const showsSecrets = query.get("showSecrets") === "true" && (await user.may("readSecrets", [targetOf(existing)]))[0] === true;
  const [before, after] = showsSecrets ? [existing.spec, spec] : [definitionsForOutput(existing.spec), definitionsForOutput(spec)];
  const differences: FieldChange[] = changedFields(existing.spec, spec).map((field) => ({ field, from: before[field], to: after[field] }));
  if (disabled === !existing.isPaused) differences.push({ field: "disabled", from: existing.isPaused, to: disabled });
  return { name: spec.name, owner: existing.owner.principal, action: differences.length > 0 ? "updated" : "unchanged", differences, warnings };
}
