/** Connects the filter of private ports to the leader's setting and to the agent's tasks. */
import { readdir, stat } from "node:fs/promises";
import type { AgentState } from "../../core/agent/state.ts";
import { type PortRange, withoutPorts } from "../../core/model/network/private-ports.ts";
import { portRangeText } from "../../core/model/network/public-ports.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";
import { ReachablePorts } from "../containers/statistics/reachable-ports.ts";
import { isTenant } from "../daemon-ports/decisions.ts";
import { privatePortsObstacle } from "../networks/firewall/group-filter.ts";
import { type FilterFacts, PortFilter } from "../networks/firewall/port-filter.ts";
import { hasAllocatedPorts, hostPortsOf, runsEarlierDefinition } from "../runs/run-ports.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";
import type { TaskHost } from "./open-task-host.ts";

export interface PrivatePorts {
  readonly receive: (access: HostAccess) => void;
  /** Resolves when outsiders cannot reach the run's allocated private ports. Returns undefined if there is nothing to wait for. */
  readonly protect: (state: Readonly<AgentState>, runId: string) => Promise<void> | undefined;
  /** For a run on the host's network whose control group exists: resolves when outsiders reach only its public ports. Rejects with `refused`. */
  readonly close: (runId: string) => Promise<void>;
  /** Returns the ports that outsiders reach although they are not public, by run id. Returns undefined if they cannot be seen. */
  readonly openPorts: () => Promise<ReadonlyMap<string, readonly string[]> | undefined>;
  /** Returns why the agent cannot enforce the restriction. */
  readonly problem: () => Promise<string | undefined>;
}

const NO_GROUPS = "its tasks have no control groups of version 2";

export async function openPrivatePorts(assembly: Assembly, { controlGroups }: TaskHost, firewall: HostFirewall): Promise<PrivatePorts> {
  const { options, paths, scope, clock, log, agent } = assembly;
  const runsIn = (directory: string): Promise<string[]> =>
    readdir(directory).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? [] : Promise.reject(error)));
  const listRuns = async (): Promise<string[]> => [...(await runsIn(paths.runs)), ...(await runsIn(paths.launched))];
  const filter = await PortFilter.open({ file: paths.hostAccess, firewall: firewall.rules, clock, listRuns });
  const reachable = new ReachablePorts();
  const isExempt = (runId: string): boolean => filter.isEarlierRun(runId) || runsEarlierDefinition(agent.agent?.state.runs.get(runId));
  /** The sandbox belongs to the run's user. */
  const tenantOf = async (runId: string): Promise<number | undefined> => {
    const uid = (await stat(paths.sandbox(runId)).catch(() => undefined))?.uid;
    return uid !== undefined && isTenant(uid) ? uid : undefined;
  };

  const factsOf = async (state: Readonly<AgentState>): Promise<FilterFacts> => {
    const launched = (await runsIn(paths.launched)).map((runId): [string, readonly PortRange[]] => [runId, []]);
    const { publicPorts, unallocatedPorts, ...ports } = hostPortsOf(state, filter.frameworkPorts);
    const groups = [...publicPorts, ...launched].flatMap(([runId, publicPorts]) => {
      const group = isExempt(runId) ? undefined : controlGroups?.socketGroupOf(runId);
      return group === undefined ? [] : { ...group, runId, publicPorts };
    });
    const tenantPorts = [];
    for (const [runId, unallocated] of unallocatedPorts) {
      const uid = await tenantOf(runId);
      if (uid !== undefined) tenantPorts.push({ uid, ports: unallocated });
    }
    return { ...ports, groups, tenantPorts, taskDevices: await firewall.forwarding.taskDevices() };
  };
  const update = async (state = agent.agent?.state): Promise<void> => {
    if (state !== undefined && (await firewall.obstacle()) === undefined) await filter.update(() => factsOf(state));
  };
  const problem = async (): Promise<string | undefined> => {
    if (!filter.isRestricted) return undefined;
    return filter.groupProblem ?? (await privatePortsObstacle()) ?? (controlGroups?.hasSocketGroups === true ? undefined : NO_GROUPS);
  };

  firewall.onRepair(async () => {
    await filter.detectDamage(firewall.monitors.nftables);
    await update();
    if (filter.groupProblem !== undefined) throw new Error(`cannot close the ports of tasks, because ${filter.groupProblem}`);
  });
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
      return filter.isRestricted && run !== undefined && hasAllocatedPorts(run) ? update(state) : undefined;
    },
    close: async (runId) => {
      if (!filter.isRestricted || isExempt(runId)) return;
      await update();
      if (!filter.isRestricted || filter.isClosed(runId) || options.acceptsOpenPorts) return;
      // The rules of iptables recognize a tenant by its uid.
      if ((await firewall.obstacle()) === undefined && (await tenantOf(runId)) !== undefined) return;
      throw new MesarchError("refused", `this agent cannot close the task's ports to outsiders, because ${(await problem()) ?? NO_GROUPS}`, {
        remedy: "Correct that on its host. To leave the ports of its tasks open instead, start the agent with --no-require-protection.",
      });
    },
    openPorts: async () => {
      const state = agent.agent?.state;
      if (!filter.isRestricted) return new Map();
      if (state === undefined || controlGroups === undefined) return undefined;
      await update();
      const { publicPorts, allocatedPorts } = hostPortsOf(state, filter.frameworkPorts);
      const closedByNumber = (await firewall.obstacle()) === undefined ? allocatedPorts : [];
      const open = [...publicPorts.keys()].filter((runId) => !filter.isClosed(runId));
      const found = new Map<string, string[]>();
      for (const [runId, listening] of await reachable.of(open, (id) => controlGroups.processesIn(id))) {
        const rest = withoutPorts(listening, [...closedByNumber, ...publicPorts.get(runId)!]);
        const ports = listening.filter((port) => withoutPorts([port], rest).length === 0);
        if (ports.length > 0 && (await tenantOf(runId)) === undefined) found.set(runId, ports.map(portRangeText));
      }
      return found;
    },
    problem,
  };
}
