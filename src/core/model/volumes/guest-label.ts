/** Reads the instruction of a guest (24.1). It is foreign input, so everything is checked and bounded. */
import { idError } from "../ids.ts";
import { jsonLabelOf } from "../images/image-facts.ts";
import { type Labelled, labelOf } from "../labels.ts";
import { pathComponents } from "../containers/privileges.ts";
import { GUEST_LABEL, type GuestInstruction, type GuestMount } from "./shared-volumes.ts";

const LIMITS = { labelLength: 256 * 1024, mounts: 64, pathLength: 1_024, components: 64 } as const;

/** Returns undefined unless the task has a valid one. */
export function guestInstructionOf(task: Labelled | undefined): GuestInstruction | undefined {
  if ((labelOf(task, GUEST_LABEL)?.length ?? Infinity) > LIMITS.labelLength) return undefined;
  const { holder, mounts } = (jsonLabelOf(task, GUEST_LABEL) ?? {}) as Record<string, unknown>;
  if (typeof holder !== "string" || idError(holder) !== undefined) return undefined;
  return Array.isArray(mounts) && mounts.length <= LIMITS.mounts && mounts.every(isMount) ? { holder, mounts } : undefined;
}

function isMount(value: unknown): value is GuestMount {
  const { source, target, isReadOnly } = (value ?? {}) as Record<string, unknown>;
  return isPath(source) && !source.startsWith("/") && isPath(target) && target.startsWith("/") && typeof isReadOnly === "boolean";
}

function isPath(value: unknown): value is string {
  if (typeof value !== "string" || value.length > LIMITS.pathLength || value.includes("\0")) return false;
  const components = pathComponents(value);
  return components.length > 0 && components.length <= LIMITS.components && !components.includes("..");
}
