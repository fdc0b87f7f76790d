/** Decides which objects a caller may see. Hidden objects are omitted from lists, and a lookup by id does not find them. */
import { type ActionTarget, denial, isIngress, type Policy } from "../authorization/policy.ts";
import type { Tables } from "../registry/tables.ts";
import type { TaskSummary } from "../registry/task-summary.ts";
import type { Caller } from "../model/access/caller.ts";
import { ownerOfTask, userOfTask } from "../model/access/task-owner.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** The subject of a visibility check: a framework, and optionally one of its tasks. As in Mesos, a task is visible only if its framework is. */
export interface ViewTarget {
  readonly framework?: ActionTarget;
  /** The roles of an operation. An operator's operation has no framework. */
  readonly roles?: readonly string[];
  readonly task?: ActionTarget;
  /** A second subject of the event, which must be visible too. */
  readonly other?: ViewTarget;
}

/** Whether the caller may receive an event about `target`. An event without a target is visible to all callers. */
export function canView(policy: Policy, caller: Caller, target: ViewTarget | undefined): boolean {
  if (target === undefined) return true;
  const { framework, task, roles = [] } = target;
  if (!canView(policy, caller, target.other)) return false;
  if (roles.some((role) => denial(policy, caller, "viewRole", { roles: [role] }) !== undefined)) return false;
  if (framework === undefined) return true;
  const may = (action: "viewFramework" | "viewTask", about: ActionTarget): boolean => denial(policy, caller, action, about) === undefined;
  // The owner of a task sees it without seeing the framework that runs it.
  if (task?.onBehalfOf === caller.principal) return may("viewTask", task);
  return may("viewFramework", framework) && (task === undefined || may("viewTask", task));
}

export interface ViewFilter {
  /** Everything is visible, so rows need not be checked. */
  readonly isWhole: boolean;
  framework(id: string): boolean;
  /** `user` is the user that the task runs as, or undefined for the framework's user. `onBehalfOf` is the owner that it names, if any. */
  task(frameworkId: string, user: string | undefined, onBehalfOf?: string): boolean;
  executor(frameworkId: string, user: string | undefined, onBehalfOf?: string): boolean;
  role(name: string): boolean;
  quota(role: string): boolean;
  allows(action: "viewMaintenanceSchedule" | "viewMaintenanceStatus"): boolean;
}

export const UNFILTERED: ViewFilter = Object.freeze({
  isWhole: true,
  framework: () => true,
  task: () => true,
  executor: () => true,
  role: () => true,
  quota: () => true,
  allows: () => true,
});

export function viewFilterFor(tables: Tables, policy: Policy, caller: Caller): ViewFilter {
  if (seesAll(policy, caller)) return UNFILTERED;
  /** Caches each framework's check. The value is undefined for a hidden framework. */
  const frameworks = new Map<string, ActionTarget | undefined>();
  const visibleFramework = (id: string): ActionTarget | undefined => {
    if (frameworks.has(id)) return frameworks.get(id);
    const about = frameworkTarget(tables, id);
    const target = canView(policy, caller, { framework: about }) ? about : undefined;
    frameworks.set(id, target);
    return target;
  };
  const mayView = (frameworkId: string, action: "viewTask" | "viewExecutor", user: string | undefined, onBehalfOf?: string): boolean => {
    const about = onBehalfOf === caller.principal ? { ...frameworkTarget(tables, frameworkId), onBehalfOf } : visibleFramework(frameworkId);
    return about !== undefined && denial(policy, caller, action, user ? { ...about, user } : about) === undefined;
  };
  return {
    isWhole: false,
    framework: (id) => visibleFramework(id) !== undefined,
    task: (id, user, onBehalfOf) => mayView(id, "viewTask", user, onBehalfOf),
    executor: (id, user, onBehalfOf) => mayView(id, "viewExecutor", user, onBehalfOf),
    role: (name) => denial(policy, caller, "viewRole", { roles: [name] }) === undefined,
    quota: (role) => denial(policy, caller, "viewQuota", { roles: [role] }) === undefined,
    allows: (action) => denial(policy, caller, action) === undefined,
  };
}

/** Callers with the same key can share a response. The key is empty for callers that see everything. */
export function viewFilterKey(policy: Policy, caller: Caller): string {
  return seesAll(policy, caller) ? "" : JSON.stringify(caller);
}

function seesAll({ acls }: Policy, caller: Caller): boolean {
  return acls === undefined && caller.kind !== "framework" && caller.kind !== "reader" && caller.kind !== "deployer" && !isIngress(caller);
}

/** Returns the target to attach to an event about the framework. */
export function frameworkViewTarget(tables: Tables, id: string): ViewTarget {
  return { framework: frameworkTarget(tables, id) };
}

export function taskViewTarget(tables: Tables, frameworkId: string, info: TaskInfo | undefined): ViewTarget {
  const framework = frameworkTarget(tables, frameworkId);
  return { framework, task: { ...framework, user: userOfTask(info) || framework.user, onBehalfOf: ownerOfTask(info) } };
}

export function isTaskVisible(
  filter: ViewFilter,
  { frameworkId, info }: { readonly frameworkId: string; readonly info?: TaskInfo | undefined },
): boolean {
  return filter.isWhole || filter.task(frameworkId, userOfTask(info), ownerOfTask(info));
}

export function isSummaryVisible(filter: ViewFilter, { frameworkId, user, owner }: TaskSummary): boolean {
  return filter.task(frameworkId, user, owner);
}

export function frameworkTarget({ frameworks }: Tables, id: string | undefined): ActionTarget {
  const record = id === undefined ? undefined : frameworks.get(id);
  return { owner: record?.principal, user: record?.info?.user };
}
