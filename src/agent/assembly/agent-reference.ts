/** Servers open before the agent exists, because it reports their ports to the masters. They reach it through this reference. */
import type { Agent } from "../../agent/agent.ts";
import type { NestedContainers } from "../../agent/nested/nested-containers.ts";
import type { ExecutorSessions } from "../../api/agent/executor-sessions.ts";
import { isHolding } from "../../core/agent/address-holds.ts";
import { type AgentState, hasProcess } from "../../core/agent/state.ts";
import type { Forwarder } from "../names/forwarder.ts";
import type { NetworkProbe } from "../networks/cluster/probe.ts";
import type { MesosReport } from "../reporting/mesos-report.ts";
import type { TaskContainer } from "../nested/nested-containers.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import { agentReadiness } from "../reporting/readiness.ts";
import type { SpaceGuard } from "../space/space-guard.ts";
import type { Images } from "../../core/interfaces/images.ts";
import type { PrivatePorts } from "./open-private-ports.ts";

/** Until the agent has recovered its state, every run counts as alive, so that nothing is removed or reported as complete. */
export class AgentReference {
  agent: Agent | undefined;
  nested: NestedContainers | undefined;
  forwarder: Forwarder | undefined;
  privatePorts: PrivatePorts | undefined;
  /** Undefined if this host cannot run containers. */
  networkProbe: NetworkProbe | undefined;
  images: Images | undefined;
  /** Undefined if the agent reserves no disk space. */
  spaceGuard: SpaceGuard | undefined;
  /** The host:port of the agent's gRPC server. */
  address: string | undefined;

  readonly agentId = (): string => this.agent?.state.identity.agentId ?? "";
  readonly clusterId = (): string => this.agent?.state.identity.clusterId ?? "";
  readonly readiness = (): Readiness => agentReadiness(this.agent?.state, this.agent?.parts.disks.fault);
  readonly report = (): MesosReport | undefined => this.agent?.mesos;
  readonly executors = (): ExecutorSessions | undefined => this.agent?.executors;
  readonly runOf = (launchId: string): string => this.agent?.state.tasks.get(launchId)?.run.id ?? launchId;
  readonly mayStillWrite = (launchId: string): boolean => this.agent === undefined || this.agent.state.tasks.get(launchId)?.ended === false;
  readonly needsSandbox = (runId: string): boolean =>
    this.agent === undefined || hasTaskOf(this.agent.state, runId) || this.nested?.holds(runId) === true;
  readonly hasAddress = (address: string): boolean => this.agent !== undefined && isTaskAddress(this.agent.state, address);
  readonly containerOf = (runId: string): TaskContainer | undefined => this.agent?.containerOf(runId);

  /** Returns the run ids of the executor processes that are running. */
  runningExecutors(): string[] {
    return [...(this.agent?.state.executors.values() ?? [])].filter((run) => run.phase === "running" && hasProcess(run)).map(({ id }) => id);
  }
}

/** Whether the agent has a task of this run, ended or not. An address hold does not count (28.1). */
function hasTaskOf({ runs }: Readonly<AgentState>, runId: string): boolean {
  const run = runs.get(runId);
  return run !== undefined && !isHolding(run);
}

/** Whether a task has this address, in a network of its own. */
function isTaskAddress({ runs }: Readonly<AgentState>, address: string): boolean {
  const networks = runs.values().flatMap((run) => run.networks ?? []);
  return networks.some(({ ipAddresses }) => ipAddresses.some(({ ipAddress }) => ipAddress === address));
}
