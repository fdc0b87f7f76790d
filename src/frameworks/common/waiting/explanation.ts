/** Why a task has no agent, as the APIs report it. */

/** From the closest miss to the widest. An agent counts for only one cause. */
export const CAUSE_CODES = [
  "quota_limit",
  "quota_guarantees",
  "port_held_by_old_instance",
  "port_held_by_sibling",
  "port_in_use",
  "in_use",
  "revocable",
  "reserved",
  "port_not_offered",
  "too_small",
  "placement",
  "constraint",
  "maintenance",
  "deactivated",
  "disconnected",
  "no_agents",
] as const;

export interface Cause {
  readonly code: (typeof CAUSE_CODES)[number];
  /** How many agents it excludes. */
  readonly agents: number;
  readonly message: string;
  readonly remedy: string;
}

export interface Explanation {
  /** The main causes in one line. */
  readonly message: string;
  readonly remedy: string;
  readonly causes: readonly Cause[];
}

export function withRemedy({ message = "", remedy }: { readonly message?: string | undefined; readonly remedy?: string | undefined }): string {
  return remedy ? `${message}${message.endsWith(".") ? "" : "."} ${remedy}` : message;
}
