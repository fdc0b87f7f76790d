/** Reads the state of the cluster that decides where a task can run: agents, their use, maintenance and quota. */
import { CUT_OFF_VALUE, NO_NETWORK_ATTRIBUTE } from "../../../core/model/network/cluster-network.ts";
import { workDiskFailureOf } from "../../../core/model/problems/hosts.ts";
import { Resources } from "../../../core/model/resources/resources.ts";
import { type AgentView, type Clock, type Offer, type OperatorClient, type QuotaView, type Resource, Value_Type } from "../../../sdk/index.ts";
import { scaled } from "../../../util/async/timeout.ts";

export interface AgentSnapshot {
  readonly id: string;
  /** The host:port of its gRPC server. */
  readonly address?: string | undefined;
  /** Set if the masters assign nothing to it. */
  readonly outage: "maintenance" | "deactivated" | "disconnected" | undefined;
  /** Set if it counts as disconnected because it cannot write to its work directory. */
  readonly hasFailedDisk?: true;
  readonly total: Resources;
  readonly used: Resources;
  /** By role: the part of `used` that preemption could free. */
  readonly preemptible: ReadonlyMap<string, Resources>;
  /** The agent as placement rules see it. It has no resources. */
  readonly offer: Offer;
}

export interface ClusterSnapshot {
  readonly agents: readonly AgentSnapshot[];
  /** The cluster has more agents than these. */
  readonly isPartial: boolean;
  readonly quotas: readonly QuotaView[];
  /** The priorities that operators have set, by role. Undefined if nothing can be preempted, or if they cannot be read. */
  readonly priorities?: ReadonlyMap<string, string | undefined> | undefined;
}

type Source = Pick<OperatorClient, "searchAgents" | "quotas" | "roles" | "maintenance">;

const MAX_AGENTS = 2_000;
const PAGE_SIZE = 100;
const TIMEOUT_MS = 3_000;
/** A snapshot is reused for this long, so that callers who poll cost the leader at most 200 agents per second. */
const REUSE_MS = { base: 100, perAgent: 5, afterFailure: 5_000 };
const NO_NETWORK = { name: NO_NETWORK_ATTRIBUTE, type: Value_Type.TEXT, text: { value: "true" } };
const CUT_OFF = { ...NO_NETWORK, text: { value: CUT_OFF_VALUE } };

/** Quota and maintenance windows are left out if they cannot be read, for example because an ACL hides them. */
export async function readSnapshot(source: Source, signal?: AbortSignal): Promise<ClusterSnapshot> {
  const options = { signal, timeoutMs: scaled(TIMEOUT_MS) };
  const quotas = source.quotas(options).catch(() => []);
  const agents: AgentSnapshot[] = [];
  let windows: Map<string, Offer["unavailability"]> | undefined;
  let examined = 0;
  for await (const page of source.searchAgents({ limit: PAGE_SIZE }, options, { withPreemptible: true })) {
    examined += page.length;
    if (examined > MAX_AGENTS) break;
    if (windows === undefined && page.some(({ machineState }) => machineState === "scheduled")) {
      const scheduled = await source.maintenance.agents(options).catch(() => []);
      windows = new Map(scheduled.map(({ agentId, unavailability }) => [agentId, unavailability]));
    }
    for (const view of page) if (view.record?.standing?.$case !== "goneAt") agents.push(agentSnapshot(view, windows?.get(view.id)));
  }
  const roles = agents.some(({ preemptible }) => preemptible.size > 0) ? await source.roles(options).catch(() => undefined) : undefined;
  const priorities = roles && new Map(roles.map(({ role, priority }) => [role, priority]));
  return { agents, isPartial: examined > MAX_AGENTS, quotas: await quotas, priorities };
}

export function agentSnapshot(view: AgentView, unavailability?: Offer["unavailability"]): AgentSnapshot {
  const { hostname = "", attributes = [], domain } = view.record?.info ?? {};
  const offer: Offer = {
    id: undefined,
    frameworkId: undefined,
    agentId: { value: view.id },
    hostname,
    attributes: view.network?.problem ? [...attributes, view.network.isCutOff === true ? CUT_OFF : NO_NETWORK] : attributes,
    domain,
    unavailability,
    executorIds: [],
    resources: [],
  };
  const preemptible = new Map(view.preemptible?.shares.map(({ role, resources }) => [role, resourcesOf(resources)]));
  return {
    id: view.id,
    address: view.record?.address,
    outage: outageOf(view),
    ...(workDiskFailureOf(view) !== undefined && { hasFailedDisk: true }),
    total: resourcesOf(view.total),
    used: resourcesOf(view.used),
    preemptible,
    offer,
  };
}

export function resourcesOf(resources: readonly Resource[]): Resources {
  const parsed = Resources.fromMesos(resources);
  return parsed.ok ? parsed.value : Resources.none;
}

function outageOf({ record, confirmed, silence, drainState, machineState }: AgentView): AgentSnapshot["outage"] {
  if (drainState !== undefined || machineState === "down") return "maintenance";
  if (!confirmed || silence !== undefined) return "disconnected";
  return record?.deactivated === true ? "deactivated" : undefined;
}

/** Shares one snapshot among all callers of a framework. Nothing is read while no caller asks. */
export class SnapshotCache {
  readonly #source: Source;
  readonly #clock: Clock;
  readonly #isConnected: () => boolean;
  #latest: Promise<ClusterSnapshot | undefined> = Promise.resolve(undefined);
  #expiresAt: number = -Infinity;

  constructor(source: Source, clock: Clock, isConnected: () => boolean) {
    this.#source = source;
    this.#clock = clock;
    this.#isConnected = isConnected;
  }

  /** Resolves with undefined if the masters do not answer. */
  read(): Promise<ClusterSnapshot | undefined> {
    if (!this.#isConnected()) return Promise.resolve(undefined);
    if (this.#clock.now() >= this.#expiresAt) this.#latest = this.#renew();
    return this.#latest;
  }

  /** Reads no agents. Resolves with no roles if the masters do not answer. */
  async rolesWithQuota(): Promise<string[]> {
    const quotas = this.#isConnected() ? await this.#source.quotas({ timeoutMs: scaled(TIMEOUT_MS) }).catch(() => []) : [];
    return quotas.map(({ role }) => role);
  }

  async #renew(): Promise<ClusterSnapshot | undefined> {
    this.#expiresAt = Infinity;
    const snapshot = await readSnapshot(this.#source).catch(() => undefined);
    const reuseMs = snapshot === undefined ? REUSE_MS.afterFailure : REUSE_MS.base + REUSE_MS.perAgent * snapshot.agents.length;
    this.#expiresAt = this.#clock.now() + reuseMs;
    return snapshot;
  }
}
