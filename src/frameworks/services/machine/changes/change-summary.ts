import type { Proposed } from "./proposal.ts";

const MAX_FIELDS = 5;

/** Describes a change for the history. It names only top-level fields, because not every reader may see their values. */
export function summarizeChange({ action, before, after, differences, edit }: Proposed): string {
  if (after === undefined) return "removed";
  if (edit.restores !== undefined) return "restored";
  if (before === undefined) return "created";
  const fields = [...new Set(differences.map(({ field }) => (field === "imageDigest" ? "image" : field.split(/[.[]/)[0]!)))];
  const listed = `${fields.slice(0, MAX_FIELDS).join(", ")}${fields.length > MAX_FIELDS ? " and more" : ""}`;
  if (edit.isRollback === true) return fields.length === 0 ? "rolled back" : `rolled back ${listed}`;
  if (listed === "instances") return `scaled from ${before.instances} to ${after.instances}`;
  if (fields.length === 0) return action === "restart" ? "restarted" : "applied again";
  return `changed ${listed}`;
}
