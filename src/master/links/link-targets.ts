/** Chooses the hosts and ports that each daemon tests (29.1). Their number does not depend on the size of the cluster. */
import { MAX_PATHS } from "../../core/model/network/cluster-network.ts";
import { hostOf, isLoopback, parseHostPort } from "../../core/model/network/host-port.ts";
import { MAX_TARGETS, type PortKind } from "../../core/model/network/links.ts";
import { hostName } from "../../core/model/problems/hosts.ts";
import type { Tables } from "../../core/registry/tables.ts";
import type { LinkPort, LinkTarget } from "../../wire/gen/mesarch/v1/links.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";

/** A daemon other than an agent. */
export interface Listener extends LinkPort {
  readonly kind: PortKind;
  readonly host: string;
  /** The name of a master. */
  readonly name?: string;
}

/** In a larger cluster, agents take turns, so that about this many test the host of a master in each round. */
export const TESTERS_OF_A_MASTER = 16;
const MAX_SCANNED = 64;
/** A failed link can take a daemon off the lists before it is noticed itself. */
const REMEMBERED_MS = 60_000;
const USED_BY_AGENTS: readonly PortKind[] = ["agent", "master", "services"];

export class LinkTargets {
  readonly #tables: () => Tables;
  /** By host and kind. */
  readonly #listeners = new Map<string, Listener & { readonly seenAt: number }>();
  /** The id of the agent on each host with a failed link. It remains a target when it is marked unreachable. */
  #kept = new Map<string, string | undefined>();

  constructor(tables: () => Tables) {
    this.#tables = tables;
  }

  get masterHosts(): string[] {
    return [...this.#listeners.values()].flatMap(({ kind, host }) => (kind === "master" ? host : []));
  }

  get hostCount(): number {
    const { byHost } = this.#tables().agents;
    return byHost.size + new Set([...this.masterHosts, ...this.#kept.keys()]).difference(byHost).size;
  }

  /** `failing` has the hosts with a failed link. */
  update(listeners: readonly Listener[], failing: ReadonlySet<string>, now: number): void {
    for (const listener of listeners) this.#listeners.set(`${listener.host} ${listener.kind}`, { ...listener, seenAt: now });
    for (const [key, { host, seenAt }] of this.#listeners) if (now - seenAt >= REMEMBERED_MS && !failing.has(host)) this.#listeners.delete(key);
    this.#kept = new Map(failing.values().map((host) => [host, this.agentIdAt(host)]));
  }

  agentIdAt(host: string): string | undefined {
    return this.#tables().agents.byHost.get(host)?.values().next().value ?? this.#kept.get(host);
  }

  nameOf(host: string): string {
    return hostName(this.#agentAt(host)?.info?.hostname || this.#listeners.get(`${host} master`)?.name || host);
  }

  /** Returns the host's known ports, or only those of these kinds. */
  at(host: string, kinds?: readonly PortKind[]): LinkTarget {
    const agent = this.#agentAt(host);
    const subnet = subnetOf(agent);
    const [agentPort, tunnelPort] = [parseHostPort(agent?.address ?? "")?.port, this.#tables().meta?.network?.settings?.port];
    const ports = [...this.#listeners.values()].flatMap(({ kind, port, host: at }) => (at === host ? { kind, port } : []));
    if (agentPort !== undefined) ports.push({ kind: "agent", port: agentPort });
    if (subnet !== 0 && tunnelPort !== undefined) ports.push({ kind: "tunnel", port: tunnelPort });
    return { host, subnet, ports: isLoopback(host) ? [] : ports.filter(({ kind }) => kinds?.includes(kind) ?? true) };
  }

  /** `keepsTesting` returns whether the agent tests that host of a master in every round. */
  ofAgent(id: string, agent: AgentRecord, keepsTesting: (host: string) => boolean): LinkTarget[] {
    const own = hostOf(agent.address);
    if (isLoopback(own)) return [];
    const kinds = subnetOf(agent) === 0 ? USED_BY_AGENTS : [...USED_BY_AGENTS, "tunnel" as const];
    const peers = this.peersAfter(id, own);
    const share = Math.min(1, TESTERS_OF_A_MASTER / this.hostCount);
    const masters = this.masterHosts.filter((host) => host !== own && !peers.includes(host));
    const targets = [
      ...peers.map((host) => this.at(host, kinds)),
      ...masters.map((host) => ({ ...this.at(host, kinds), share: keepsTesting(host) ? 1 : share })),
    ];
    return targets.filter(({ ports }) => ports.length > 0).slice(0, MAX_TARGETS);
  }

  /** Returns the hosts of the next agents in the ring of ids, so that all agents together cover every host. */
  peersAfter(id: string, own: string): string[] {
    const { agents } = this.#tables();
    const following = agents.idsAfter(id, MAX_SCANNED);
    const ring = following.length < MAX_SCANNED ? [...following, ...agents.idsAfter("", MAX_SCANNED)] : following;
    // The ring may consist of the rows of former agents.
    const hosts = new Set([...ring.map((each) => hostOf(agents.get(each)!.address)), ...agents.byHost.keys().take(MAX_PATHS + 1)]);
    return [...hosts].filter((host) => host !== own && this.#agentAt(host) !== undefined).slice(0, MAX_PATHS);
  }

  #agentAt(host: string): AgentRecord | undefined {
    const agent = this.#tables().agents.get(this.agentIdAt(host) ?? "");
    return agent?.standing?.$case === "goneAt" ? undefined : agent;
  }
}

/** It is 0 for an agent that cannot provide the network, which no firewall rule would repair. */
function subnetOf(agent: AgentRecord | undefined): number {
  return agent?.network?.problem === "" ? agent.network.subnet : 0;
}
