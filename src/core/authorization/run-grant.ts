/**
 * Authorizes the process that a task or executor would start (6.10). A framework that may run as root gains nothing from any privilege,
 * so its runs are unrestricted. The runs of every other framework carry a grant, which the agent enforces.
 */
import type { Caller } from "../model/access/caller.ts";
import { accept, type Checked, refuse } from "../model/checked.ts";
import { mountsRequestedBy, privilegesRequestedBy } from "../model/containers/container-requests.ts";
import { coveringHostPath, describeRequest, isGranted, pathComponents } from "../model/containers/privileges.ts";
import type { Resources } from "../model/resources/resources.ts";
import { THOUSANDTHS } from "../model/resources/scalars.ts";
import { effectiveUser, splitUser } from "../model/access/run-user.ts";
import type { RunGrant } from "../../wire/gen/mesarch/v1/registry.ts";
import type { CommandInfo, ContainerInfo, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { denial, nameOf, type Policy, rootDenial, usersOf } from "./policy.ts";
import { privilegesOf } from "./task-privileges.ts";

export interface Launcher {
  readonly caller: Caller;
  /** The principal that the framework belongs to. */
  readonly owner: string;
  readonly frameworkUser: string;
}

/** A TaskInfo or an ExecutorInfo. */
export interface Runnable {
  readonly command?: CommandInfo | undefined;
  readonly container?: ContainerInfo | undefined;
}

/** An image may name any of the first users that are listed for the caller. The bound keeps the grant in each task's row small. */
const MAX_LISTED_USERS = 32;

/** The agent checks each component of each volume's paths as root, before the task's own limits apply. */
const MAX_VOLUMES = 256;
const MAX_PATH = { length: 512, components: 16 };

/** A required memory limit may reach the larger of these. Quota counts only requests, so any higher limit would be free. */
const MAX_REQUIRED_LIMIT = { mebibytes: 4_096, factor: 2 };

/** Returns the grant of the run, or undefined if the run is unrestricted. */
export function authorizeRun(policy: Policy, launcher: Launcher, { command, container }: Runnable): Checked<RunGrant | undefined> {
  const { caller, owner, frameworkUser } = launcher;
  const hostUser = effectiveUser({ command, frameworkUser });
  const denied = command && userDenial(policy, launcher, hostUser);
  if (denied !== undefined) return refuse(denied);
  if (mayRunAsRoot(policy, launcher)) return accept(undefined);

  const listed = usersOf(policy, caller)
    .slice(0, MAX_LISTED_USERS)
    .filter((user) => userDenial(policy, launcher, user) === undefined);
  const users = new Set(listed);
  for (const user of command === undefined ? [] : [hostUser, effectiveUser({ command, frameworkUser, container, grantedUsers: listed })]) {
    // A group is granted only if it was listed with its user. The agent accepts the groups that the account is a member of, too.
    if (users.has(user)) continue;
    const { name } = splitUser(user);
    const nameDenied = userDenial(policy, launcher, name);
    if (nameDenied !== undefined) return refuse(nameDenied);
    users.add(name);
  }

  const oversize = container && volumeBoundError(container);
  if (oversize !== undefined) return refuse(`${nameOf(caller)} may not ${oversize}`);
  const allowed = privilegesOf(policy.taskPrivileges, owner);
  const requests = container === undefined ? [] : privilegesRequestedBy(container);
  const excess = requests.find((request) => !isGranted(allowed, request));
  if (excess !== undefined) {
    return refuse(`${nameOf(caller)} may not ${describeRequest(excess)}: an operator can allow it with --task-privileges on the masters`);
  }
  const hostPaths = new Set(requests.flatMap((request) => (request.kind === "hostPath" ? [coveringHostPath(allowed, request)!] : [])));
  return accept({ ...allowed, users: [...users], hostPaths: [...hostPaths] });
}

/** Returns the reason if a restricted task lacks the memory limit that the cluster requires, or has one that is too high. */
export function memoryLimitDenial(
  policy: Policy,
  grant: RunGrant | undefined,
  resources: Resources,
  limits: TaskInfo["limits"] | undefined,
): string | undefined {
  if (grant === undefined || policy.requiresMemoryLimit !== true) return undefined;
  const requested = resources.scalar("mem") / THOUSANDTHS;
  const limit = limits?.["mem"]?.value ?? requested;
  if (requested === 0 || limit === Infinity) {
    return "this cluster requires a memory limit (--require-memory-limit): request mem, and set no infinite limit for it. In a Compose file, set mem_limit";
  }
  if (limit <= highestRequiredLimit(requested)) return undefined;
  const { mebibytes, factor } = MAX_REQUIRED_LIMIT;
  return (
    `this cluster allows a memory limit above ${mebibytes} MiB only up to ${factor} times the request (--require-memory-limit): ` +
    `lower the limit, or request at least ${Math.ceil(limit / factor)} MiB of mem. In a Compose file, lower mem_limit or raise mem_reservation`
  );
}

/** The highest memory limit that a restricted task with this request may have, if the cluster requires a limit. Both are in MiB. */
export function highestRequiredLimit(requested: number): number {
  return Math.max(MAX_REQUIRED_LIMIT.mebibytes, MAX_REQUIRED_LIMIT.factor * requested);
}

function volumeBoundError(container: ContainerInfo): string | undefined {
  const mounts = mountsRequestedBy(container);
  if (mounts.length > MAX_VOLUMES) return `mount more than ${MAX_VOLUMES} volumes in one container: mount a common parent directory instead`;
  const { length, components } = MAX_PATH;
  const isTooLong = (path: string): boolean => path.length > length || pathComponents(path).length > components;
  if (!mounts.some(({ source, target }) => isTooLong(source) || isTooLong(target))) return undefined;
  return `use a volume path of more than ${length} characters or ${components} components: use a shorter path`;
}

export function mayRunAsRoot(policy: Policy, launcher: Launcher): boolean {
  return ["root", "0"].some((user) => userDenial(policy, launcher, user) === undefined);
}

function userDenial(policy: Policy, { caller, owner }: Launcher, user: string): string | undefined {
  return denial(policy, caller, "runTask", { owner, user }) ?? rootDenial(policy, user);
}
