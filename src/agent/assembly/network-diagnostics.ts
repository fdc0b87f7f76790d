/** The agent's endpoints for `mesarch network isolate` and `mesarch doctor`. Concurrent callers share one examination. */
import { join } from "node:path";
import { livingIn, type Run } from "../../core/agent/state.ts";
import { CLUSTER_NETWORK, type ServicesPath } from "../../core/model/network/cluster-network.ts";
import type { NetworkedTask, TaskConnections } from "../../core/model/network/network-connections.ts";
import { BRIDGE } from "../../core/model/network/networks.ts";
import type { OpenPortsReport } from "../../core/model/network/public-ports.ts";
import { displayName } from "../../core/model/task-name.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { surveyConnections } from "../networks/connections/survey.ts";
import type { Subject } from "../../core/interfaces/network-subjects.ts";
import { subjectsIn } from "../runs/network-subjects.ts";
import { namespaceIn } from "../networks/run-networks.ts";
import { testServicesPaths } from "../services-api/services-paths.ts";
import type { Assembly } from "./assembly.ts";
import type { ClusterNetwork } from "./open-cluster-network.ts";

export interface NetworkDiagnostics {
  readonly connections: () => Promise<TaskConnections[]>;
  readonly openPorts: () => Promise<OpenPortsReport>;
  readonly servicesPaths: () => Promise<ServicesPath[]>;
}

export function networkDiagnostics({ options, paths, clock, agent, services }: Assembly, { member }: ClusterNetwork): NetworkDiagnostics {
  const connections = async (): Promise<TaskConnections[]> => {
    if (agent.agent === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
    if (member.range === undefined) return [];
    const subjects = subjectsIn(agent.agent.state);
    const runs = [...agent.agent.state.runs.values()].flatMap((run) => {
      const task = networkedTaskOf(run, subjects.get(run.id)!);
      return task === undefined ? [] : { runId: run.id, task, namespace: run.networks && namespaceIn(join(paths.networks, run.id)) };
    });
    return surveyConnections(runs, member.range, () => clock.now());
  };
  const openPorts = async (): Promise<OpenPortsReport> => {
    if (agent.agent === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
    const { runs } = agent.agent.state;
    const tasks = [...((await agent.privatePorts?.openPorts()) ?? [])].flatMap(([runId, ports]) => {
      const { task, framework } = livingIn(runs.get(runId))[0]?.accepted ?? {};
      if (task === undefined) return [];
      return { name: displayName(task) || (task.executor?.executorId?.value ?? ""), framework: framework?.name ?? "", ports };
    });
    return { problem: await agent.privatePorts?.problem(), acceptsOpenPorts: options.acceptsOpenPorts, tasks };
  };
  return { connections: shared(connections), openPorts: shared(openPorts), servicesPaths: shared(() => testServicesPaths(services, clock)) };
}

/** Returns undefined unless the run is running, in a network that isolation applies to. */
function networkedTaskOf(run: Run, { policy, isRunning, hasOwnNetwork }: Subject): NetworkedTask | undefined {
  const { task, framework } = livingIn(run)[0]?.accepted ?? {};
  const address = run.networks?.find(({ name }) => name === CLUSTER_NETWORK || name === BRIDGE)?.ipAddresses[0]?.ipAddress;
  if (!isRunning || task === undefined || (hasOwnNetwork && address === undefined)) return undefined;
  return { taskId: task.taskId?.value ?? task.executor?.executorId?.value ?? "", framework: framework?.name ?? "", policy, address };
}

function shared<T>(work: () => Promise<T>): () => Promise<T> {
  let pending: Promise<T> | undefined;
  return () => (pending ??= work().finally(() => (pending = undefined)));
}
