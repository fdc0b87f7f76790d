/** Decides which identity and policy each run has (25.1). */
import { type AgentState, livingIn, type Run } from "../../../core/agent/state.ts";
import { labelOf } from "../../../core/model/labels.ts";
import {
  admittedIdentities,
  identityKey,
  identityOf,
  INTERNAL_NETWORK_LABEL,
  MAX_GROUPS,
  type NetworkPolicy,
  projectGroup,
} from "../../../core/model/network-policy.ts";
import { DNS_SEARCH_VARIABLE } from "../../../core/model/service-dns.ts";
import { ownerOfTask } from "../../../core/model/task-owner.ts";
import { commandBehind, containerBehind } from "../../runs/run-spec.ts";
import { ANONYMOUS, type Sender } from "./labels.ts";
import type { Access } from "./rules.ts";

const SERVICES_FRAMEWORK = "services";

/** The facts of a run that the isolation uses. */
export interface Subject {
  /** The policy with which it starts. */
  readonly policy: NetworkPolicy;
  /** The ids under which the services framework may list a later policy. Empty for a run of another framework. */
  readonly taskIds: readonly string[];
  readonly isRunning: boolean;
  readonly hasOwnNetwork: boolean;
}

export interface Subjects {
  /** Also for a run that has ended. */
  get(runId: string): Subject | undefined;
  /** The ids of the runs that have not ended. */
  living(): string[];
}

export function subjectsIn({ runs }: Pick<Readonly<AgentState>, "runs">): Subjects {
  return {
    get: (runId) => (runs.has(runId) ? subjectOf(runs.get(runId)!) : undefined),
    living: () => [...runs.values()].filter((run) => livingIn(run).length > 0).map(({ id }) => id),
  };
}

/** The tasks of a group share the networks of their executor, which may have no command of its own. */
function subjectOf(run: Run): Subject {
  const launches = [...new Set([...run.tasks.values(), ...run.members.values()])].map(({ accepted }) => accepted);
  const first = launches[0]!;
  const owner = ownerOfTask(first.task) ?? first.framework?.principal ?? "";
  const named = containerBehind(first)?.networkInfos.flatMap(({ groups }) => groups) ?? [];
  const variables = launches.flatMap((launch) => commandBehind(launch)?.environment?.variables ?? []);
  const groups = named.length > 0 ? named.slice(0, MAX_GROUPS) : [projectGroup(variables.find(({ name }) => name === DNS_SEARCH_VARIABLE)?.value)];
  const isInternal = launches.some(({ task }) => labelOf(task, INTERNAL_NETWORK_LABEL) !== undefined);
  return {
    policy: { identity: identityOf(owner, groups), peers: [], ...(isInternal && { isInternal }) },
    taskIds: first.framework?.name === SERVICES_FRAMEWORK ? launches.flatMap(({ task }) => task?.taskId?.value ?? []) : [],
    isRunning: run.phase === "running",
    hasOwnNetwork: run.networks !== undefined,
  };
}

export function accessOf(policy: NetworkPolicy): Access {
  const admitted = policy.admitsAll ? "all" : [...new Set(admittedIdentities(policy).map(identityKey))];
  return { sender: identityKey(policy.identity), admitted, isInternal: policy.isInternal === true };
}

/** `hostUsers` are those of the daemons. They and root count as the host, whichever tasks they run. */
export function userIdentities(
  tasks: readonly { readonly uid: number; readonly owner: string }[],
  hostUsers: readonly number[],
): Map<number, Sender> {
  const users = new Map<number, Sender>();
  for (const { uid, owner } of tasks.toSorted((a, b) => a.uid - b.uid)) {
    const sender = identityKey({ owner, groups: [] });
    if (uid !== 0 && !hostUsers.includes(uid)) users.set(uid, (users.get(uid) ?? sender) === sender ? sender : ANONYMOUS);
  }
  return users;
}
