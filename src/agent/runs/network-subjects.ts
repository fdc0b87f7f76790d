/** Decides which identity and policy each run starts with (25.1). */
import { type AgentState, livingIn, type Run } from "../../core/agent/state.ts";
import type { Subject, Subjects } from "../../core/interfaces/network-subjects.ts";
import { labelOf } from "../../core/model/labels.ts";
import { identityOf, INTERNAL_NETWORK_LABEL, MAX_GROUPS, projectGroup } from "../../core/model/network/network-policy.ts";
import { DNS_SEARCH_VARIABLE } from "../../core/model/network/service-dns.ts";
import { ownerOfTask } from "../../core/model/access/task-owner.ts";
import { commandBehind, containerBehind } from "./run-spec.ts";

const SERVICES_FRAMEWORK = "services";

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
    isRestricted: launches.some(({ grant }) => grant !== undefined),
  };
}
