import type { Caller } from "../model/access/caller.ts";
import { comparePriorities, type Priority, priorityOfRole, storedPriority } from "../model/offers/priority.ts";
import type { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { denial, type Policy } from "./policy.ts";

/** A caller that may use a role may use its priority and all lower ones. A higher one needs a permission (20.1). */
export function priorityDenial(
  policy: Policy,
  meta: MetaRecord | undefined,
  caller: Caller,
  role: string,
  wanted: string | undefined,
): string | undefined {
  if (wanted === undefined) return undefined;
  const priority: Priority = storedPriority(wanted);
  if (comparePriorities(priority, priorityOfRole(meta, role)) <= 0) return undefined;
  const denied = denial(policy, caller, "raisePriority", { roles: [role] });
  return denied && `${denied}: use a lower priority, or ask an operator for \`mesarch role priority ROLE ${priority}\``;
}
