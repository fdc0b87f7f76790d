/** Decides which objects a caller may see. Hidden objects are omitted from lists, and a lookup by id does not find them. */
import { type About, denial, type Policy } from "../authorization/policy.ts";
import type { Tables } from "../registry/tables.ts";
import type { Caller } from "../../model/caller.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** The subject of a visibility check: a framework, and optionally one of its tasks. As in Mesos, a task is visible only if its framework is. */
export interface Seen {
  readonly framework: About;
  readonly task?: About;
}

/** Whether the caller may receive an event about `target`. An event without a target is visible to all callers. */
export function sees(policy: Policy, caller: Caller, target: Seen | undefined): boolean {
  if (target === undefined) return true;
  const { framework, task } = target;
  const may = (action: "viewFramework" | "viewTask", about: About): boolean => denial(policy, caller, action, about) === undefined;
  return may("viewFramework", framework) && (task === undefined || may("viewTask", task));
}

export interface Sight {
  /** Everything is visible, so rows need not be checked. */
  readonly isWhole: boolean;
  framework(id: string): boolean;
  /** `user` is the user that the task runs as, or undefined for the framework's user. */
  task(frameworkId: string, user: string | undefined): boolean;
  executor(frameworkId: string, user: string | undefined): boolean;
  role(name: string): boolean;
}

export const WHOLE: Sight = Object.freeze({ isWhole: true, framework: () => true, task: () => true, executor: () => true, role: () => true });

export function sightOf(tables: Tables, policy: Policy, caller: Caller): Sight {
  if (seesAll(policy, caller)) return WHOLE;
  /** Caches each framework's check. The value is undefined for a hidden framework. */
  const frameworks = new Map<string, About | undefined>();
  const visibleFramework = (id: string): About | undefined => {
    if (frameworks.has(id)) return frameworks.get(id);
    const about = frameworkAbout(tables, id);
    const target = sees(policy, caller, { framework: about }) ? about : undefined;
    frameworks.set(id, target);
    return target;
  };
  const mayView = (frameworkId: string, action: "viewTask" | "viewExecutor", user: string | undefined): boolean => {
    const about = visibleFramework(frameworkId);
    return about !== undefined && denial(policy, caller, action, user ? { ...about, user } : about) === undefined;
  };
  return {
    isWhole: false,
    framework: (id) => visibleFramework(id) !== undefined,
    task: (id, user) => mayView(id, "viewTask", user),
    executor: (id, user) => mayView(id, "viewExecutor", user),
    role: (name) => denial(policy, caller, "viewRole", { roles: [name] }) === undefined,
  };
}

/** Callers with the same key can share a response. The key is empty for callers that see everything. */
export function sightKey(policy: Policy, caller: Caller): string {
  return seesAll(policy, caller) ? "" : JSON.stringify(caller);
}

function seesAll({ acls }: Policy, { kind }: Caller): boolean {
  return acls === undefined && kind !== "framework";
}

/** Returns the target to attach to an event about the framework. */
export function seenFramework(tables: Tables, id: string): Seen {
  return { framework: frameworkAbout(tables, id) };
}

export function seenTask(tables: Tables, frameworkId: string, info: TaskInfo | undefined): Seen {
  const framework = frameworkAbout(tables, frameworkId);
  return { framework, task: { ...framework, user: userOf(info) || framework.user } };
}

/** Returns the user that a task runs as, if the task specifies one. */
export function userOf(info: TaskInfo | undefined): string | undefined {
  return info?.command?.user ?? info?.executor?.command?.user;
}

export function frameworkAbout({ frameworks }: Tables, id: string | undefined): About {
  const record = id === undefined ? undefined : frameworks.get(id);
  return { owner: record?.principal, user: record?.info?.user };
}
