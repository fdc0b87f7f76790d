/** Connects the filter of private ports to the leader's setting and to the agent's tasks. */
import type { AgentState, Run } from "../../core/agent/state.ts";
import { allocatedPortsOf, type PortRange, privatePortsOf } from "../../core/model/network/private-ports.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { PortFilter } from "../networks/firewall/port-filter.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";

export interface PrivatePorts {
  readonly receive: (access: HostAccess) => void;
  /** Resolves when outsiders cannot reach the run's private ports. Returns undefined if there is nothing to wait for. */
  readonly protect: (state: Readonly<AgentState>, runId: string) => Promise<void> | undefined;
}

export async function openPrivatePorts({ paths, scope, clock, log, agent }: Assembly, firewall: HostFirewall): Promise<PrivatePorts> {
  const filter = await PortFilter.open({ file: paths.hostAccess, firewall: firewall.rules, clock });
  let hasWarned = false;
  const update = async (state = agent.agent?.state): Promise<void> => {
    if (state === undefined) return;
    const obstacle = await firewall.obstacle();
    if (obstacle === undefined) return filter.update(async () => ({ taskDevices: await firewall.forwarding.taskDevices(), ...portsOf(state) }));
    if (filter.isRestricted && !hasWarned) log.warn(`any machine can reach the private ports of this agent's tasks, because ${obstacle}`);
    hasWarned = filter.isRestricted;
  };
  firewall.onRepair(update);
  scope.defer(async () => {
    if (agent.agent?.left?.reason !== "gone") return;
    filter.receive({ isRestricted: false, sources: "" });
    await update().catch((error: unknown) => log.warn("cannot remove the rules for private ports", { error }));
  });
  return {
    receive: (access) => {
      filter.receive(access);
      // The periodic update repeats a failed one, and logs its error.
      update().catch(() => {});
    },
    protect: (state, runId) => {
      const run = state.runs.get(runId);
      return filter.isRestricted && run !== undefined && allocatedPortsOf(tasksSharing(run)).length > 0 ? update(state) : undefined;
    },
  };
}

function portsOf(state: Readonly<AgentState>): { privatePorts: PortRange[]; allocatedPorts: PortRange[] } {
  const runs = [...state.runs.values()].map((run) => [...run.tasks.values()][0]?.host ?? run);
  const groups = [...new Set(runs)].map(tasksSharing);
  const ascending = (a: PortRange, b: PortRange): number => a.begin - b.begin;
  return { privatePorts: groups.flatMap(privatePortsOf).sort(ascending), allocatedPorts: allocatedPortsOf(groups.flat()) };
}

/** The tasks of one executor share their ports. */
function tasksSharing(run: Run): TaskInfo[] {
  const host = [...run.tasks.values()][0]?.host ?? run;
  const tasks = new Set([...run.tasks.values(), ...host.tasks.values(), ...host.livingMembers]);
  return [...tasks].flatMap(({ ended, accepted }) => (ended ? [] : (accepted.task ?? [])));
}
