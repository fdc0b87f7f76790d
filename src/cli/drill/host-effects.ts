/** Finds out whether a fault has reached the hosts that `--hosts` names: their agents and links, and the masters and members of etcd beside them. */
import { hostOf } from "../../core/model/network/host-port.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { delay } from "../../util/async/abort.ts";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";
import type { AgentView, MasterView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { EtcdMember } from "../../wire/gen/mesarch/v1/overview.ts";

export interface ClusterState {
  readonly epoch: Epoch;
  readonly agents: readonly AgentView[];
  readonly masters: readonly MasterView[];
  readonly etcd: readonly EtcdMember[];
  readonly failedLinks: readonly { readonly from: string; readonly to: string }[];
}

const POLL_MS = 500;
const ANSWER_MS = 5_000;

export class HostEffects {
  wasAffected = false;
  /** The named agents that have restarted, fallen silent or lost their connection. */
  readonly #down = new Set<AgentView>();
  readonly #agentIds: ReadonlySet<string>;
  readonly #hosts: ReadonlySet<string | undefined>;
  readonly #daemonsBefore: ReadonlySet<string>;
  readonly #before: ClusterState;
  #epoch: Epoch;

  constructor(agentIds: readonly string[], before: ClusterState) {
    this.#agentIds = new Set(agentIds);
    this.#hosts = new Set(this.#named(before).flatMap(namesOf));
    this.#daemonsBefore = this.#daemons(before);
    this.#before = before;
    this.#epoch = before.epoch;
  }

  /** The names and addresses of the named hosts that were down. */
  get downHosts(): Set<string | undefined> {
    return new Set([...this.#down].flatMap(namesOf));
  }

  /** `state` is undefined if no leader has responded. That is an effect only if a named host takes part in the leadership. */
  observe(state: ClusterState | undefined): void {
    if (state === undefined) return void (this.wasAffected ||= this.#daemonsBefore.size > 0);
    // Agents are not connected to a new leader immediately.
    const isSameLeader = compareEpochs(state.epoch, this.#epoch) === 0;
    this.#epoch = state.epoch;
    const agents = new Map(this.#named(state).map((agent) => [agent.id, agent]));
    const down = this.#named(this.#before).filter((before) => {
      const now = agents.get(before.id);
      if (now === undefined || now.record?.incarnation?.starts !== before.record?.incarnation?.starts) return true;
      return (now.silence !== undefined && before.silence === undefined) || (isSameLeader && before.connected && !now.connected);
    });
    for (const agent of down) this.#down.add(agent);
    const hasLinkFailed = this.#failedLinks(state) > this.#failedLinks(this.#before);
    this.wasAffected ||= down.length > 0 || hasLinkFailed || !this.#daemonsBefore.isSubsetOf(this.#daemons(state));
  }

  /** Polls until it has seen each host down, or the signal fires. */
  async follow(operator: OperatorClient, signal: AbortSignal): Promise<void> {
    while (this.#down.size < this.#agentIds.size) {
      await delay(POLL_MS, signal);
      const state = await readClusterState(operator, signal, ANSWER_MS).catch(() => undefined);
      signal.throwIfAborted();
      this.observe(state);
    }
  }

  #named({ agents }: ClusterState): AgentView[] {
    return agents.filter(({ id }) => this.#agentIds.has(id));
  }

  #failedLinks({ failedLinks }: ClusterState): number {
    return failedLinks.filter(({ from, to }) => this.#hosts.has(from) || this.#hosts.has(to)).length;
  }

  /** The working masters and members of etcd on the named hosts. */
  #daemons({ masters, etcd }: ClusterState): Set<string> {
    const isNamed = (address: string): boolean => this.#hosts.has(hostOf(address.replace(/^\w+:\/\//, "")));
    const working = masters.filter(({ address, role }) => isNamed(address) && role !== "loading");
    const members = etcd.filter(({ endpoint, healthy }) => isNamed(endpoint) && healthy);
    const leaders = working.filter(({ role }) => role === "leader").map(({ address }) => `leader ${address}`);
    return new Set([...working.map(({ address }) => address), ...leaders, ...members.map(({ endpoint }) => endpoint)]);
  }
}

function namesOf({ record }: AgentView): (string | undefined)[] {
  return [hostOf(record?.address ?? ""), record?.info?.hostname];
}

export async function readClusterState(operator: OperatorClient, signal: AbortSignal, timeoutMs?: number): Promise<ClusterState> {
  const options = { signal, timeoutMs };
  const [agents, masters] = await Promise.all([operator.agents(options), operator.masters(options)]);
  // Read last, so that a failover during the other queries shows in the epoch.
  const { answer } = await operator.call({ $case: "getStatus", value: { overview: true } }, options);
  const status = answer?.$case === "status" ? answer.value : undefined;
  return { epoch: status?.epoch ?? NO_EPOCH, agents, masters, etcd: status?.overview?.etcd ?? [], failedLinks: status?.faults?.links?.links ?? [] };
}
