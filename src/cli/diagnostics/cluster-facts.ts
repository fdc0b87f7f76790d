/** Collects what the masters know, and contacts each master and a sample of the agents. */
import { hostOf, hostPort, parseHostPort } from "../../core/model/network/host-port.ts";
import type { AgentView, MasterView, Status } from "../../sdk/index.ts";
import type { DaemonPage } from "../../sdk/operator/daemon-page.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { MesarchError } from "../../util/base/errors.ts";

/** The sampled agents are contacted concurrently. */
const MAX_AGENTS = 100;

export interface Daemon {
  readonly kind: "master" | "agent";
  readonly name: string;
  /** The host:port of its HTTP API. */
  readonly address: string;
}

export interface Probe extends Daemon {
  readonly page: DaemonPage | Error;
}

export interface ClusterFacts {
  readonly status: Status;
  /** No leader answered, so the facts are the last that a standby knew. */
  readonly isStale: boolean;
  readonly masters: readonly MasterView[];
  readonly agents: readonly AgentView[];
  readonly probes: readonly Probe[];
}

export async function readClusterFacts(operator: OperatorClient): Promise<ClusterFacts> {
  const request = { $case: "getStatus", value: { overview: true } } as const;
  const { answer, stale } = await operator.call(request).catch((error: unknown) => {
    if (!(error instanceof MesarchError) || !["no_leader", "timed_out", "unavailable"].includes(error.code)) throw error;
    return operator.call(request, { allowStale: true });
  });
  if (answer?.$case !== "status") throw new MesarchError("internal", "the master did not respond with its status");
  const [masters, agents] = await Promise.all([operator.masters({ allowStale: stale }), operator.agents({ allowStale: stale })]);
  const probes = daemonsOf(masters, agents).map(async (daemon) => ({ ...daemon, page: await readPage(operator, daemon, "/version") }));
  return { status: answer.value, isStale: stale, masters, agents, probes: await Promise.all(probes) };
}

export function readPage(operator: OperatorClient, { kind, address }: Daemon, path: string): Promise<DaemonPage | Error> {
  return operator.readPage(kind, address, path).catch((error: Error) => error);
}

/** Returns the agents that should answer. Only a leader knows which are connected, so without one all registered agents count. */
export function presentAgents({ agents, isStale }: ClusterFacts): AgentView[] {
  if (!isStale) return agents.filter(({ connected, silence }) => connected && silence === undefined);
  return agents.flatMap((agent) => (agent.record?.standing?.$case === "in" ? { ...agent, connected: true } : []));
}

/** Returns the daemons that serve HTTP. */
export function daemonsOf(masters: readonly MasterView[], agents: readonly AgentView[]): Daemon[] {
  const ofMasters = masters.flatMap(({ name, httpAddress: address }): Daemon[] => (address === undefined ? [] : [{ kind: "master", name, address }]));
  const ofAgents = agents.flatMap(({ connected, record }): Daemon[] => {
    const [host, { port = 0, hostname = "" } = {}] = [parseHostPort(record?.address ?? "")?.host, record?.info];
    return connected && host !== undefined && port !== 0 ? [{ kind: "agent", name: hostname, address: hostPort(hostOf(host), port) }] : [];
  });
  return [...ofMasters, ...ofAgents.slice(0, MAX_AGENTS)];
}
