/** Decides which ports of this agent's runs are private, and which are public (19.6). */
import type { AgentState, AgentTask, Run } from "../../core/agent/state.ts";
import { allocatedPortsOf, type PortRange, privatePortsOf, publicPortsOf, withoutPorts } from "../../core/model/network/private-ports.ts";
import { declaredPortsOf, hasEarlierDefinition } from "../../core/model/network/public-ports.ts";
import type { FrameworkPorts } from "../../wire/gen/mesarch/v1/network.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";

export interface HostPorts {
  readonly privatePorts: PortRange[];
  readonly allocatedPorts: PortRange[];
  /** The public ports of each run on the host's network, by run id. They never include a port that is allocated to another task. */
  readonly publicPorts: ReadonlyMap<string, readonly PortRange[]>;
  /** Those of them that are not allocated. It omits a run that has none. */
  readonly unallocatedPorts: ReadonlyMap<string, readonly PortRange[]>;
}

export function hostPortsOf({ runs }: Readonly<AgentState>, entries: readonly FrameworkPorts[]): HostPorts {
  const families = Array.from(Map.groupBy(runs.values(), hostOf), ([host, members]) => {
    const living = livingTasksOf(host);
    const declared = living.flatMap(({ accepted: { task, framework } }) => (task ? declaredPortsOf(task, framework?.name ?? "", entries) : []));
    return { host, members, declared, tasks: infosOf(living) };
  });
  const allocatedPorts = allocatedPortsOf(families.flatMap(({ tasks }) => tasks));
  const publicPorts = new Map<string, readonly PortRange[]>();
  const unallocatedPorts = new Map<string, readonly PortRange[]>();
  for (const { host, members, declared, tasks } of families) {
    if (host.networks !== undefined) continue;
    const wanted = publicPortsOf(tasks, declared);
    const foreign = withoutPorts(wanted, allocatedPortsOf(tasks));
    const unallocated = withoutPorts(foreign, allocatedPorts);
    for (const { id } of members.filter(({ networks }) => networks === undefined)) {
      publicPorts.set(id, [...withoutPorts(wanted, foreign), ...unallocated]);
      if (unallocated.length > 0) unallocatedPorts.set(id, unallocated);
    }
  }
  const privatePorts = families.flatMap(({ tasks, declared }) => privatePortsOf(tasks, declared)).sort((a, b) => a.begin - b.begin);
  return { privatePorts, allocatedPorts, publicPorts, unallocatedPorts };
}

export function hasAllocatedPorts(run: Run): boolean {
  return allocatedPortsOf(infosOf(livingTasksOf(hostOf(run)))).length > 0;
}

export function runsEarlierDefinition(run: Run | undefined): boolean {
  return hasEarlierDefinition(run?.tasks.values().next().value?.accepted.task);
}

/** The tasks of one executor share their ports. */
function hostOf(run: Run): Run {
  return run.tasks.values().next().value?.host ?? run;
}

function livingTasksOf(host: Run): AgentTask[] {
  return [...new Set([...host.tasks.values(), ...host.livingMembers])].filter(({ ended }) => !ended);
}

function infosOf(tasks: readonly AgentTask[]): TaskInfo[] {
  return tasks.flatMap(({ accepted }) => accepted.task ?? []);
}
