/** The priorities of tasks and roles (20.1). */
import { printable } from "../../../util/base/printable.ts";
import type { MetaRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isWithin } from "./roles.ts";

/** Lowest first. */
export const PRIORITIES = ["batch", "normal", "critical"] as const;

/** Only `batch` tasks are ever preempted. */
export type Priority = (typeof PRIORITIES)[number];

export function isPriority(value: unknown): value is Priority {
  return PRIORITIES.includes(value as Priority);
}

export function priorityError(value: string | undefined): string | undefined {
  if (value === undefined || isPriority(value)) return undefined;
  return `the priority '${printable(value.slice(0, 40))}' is unknown: use batch, normal or critical`;
}

/** Positive if `a` is higher. */
export function comparePriorities(a: Priority, b: Priority): number {
  return PRIORITIES.indexOf(a) - PRIORITIES.indexOf(b);
}

/** An older master stores any text without checking it. An unknown name counts as `normal`. */
export function storedPriority(name: string | undefined): Priority {
  return name !== undefined && isPriority(name) ? name : "normal";
}

export function priorityOfTask({ priority, info }: TaskRecord): Priority {
  return storedPriority(priority ?? info?.priority);
}

/** The priority that an operator has set for the role, or else for its nearest ancestor. */
export function configuredPriority(meta: MetaRecord | undefined, role: string): string | undefined {
  return meta?.priorities?.roles.findLast((each) => each.role === role || isWithin(role, each.role))?.priority;
}

export function priorityOfRole(meta: MetaRecord | undefined, role: string): Priority {
  return storedPriority(configuredPriority(meta, role));
}

/** The task as agents and operators receive it: with the priority that it has from its role. */
export function withPriority({ priority, info }: TaskRecord): TaskRecord["info"] {
  return priority === undefined ? info : { ...info!, priority };
}
