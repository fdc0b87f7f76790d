/** Reads the masters, the services and cron's latest report for one check. */
import { hostName } from "../../../../../core/model/problems/hosts.ts";
import { problemOf } from "../../../../../core/model/problems/problem.ts";
import { healthCondition } from "../../../../../core/model/problems/workloads.ts";
import { type AgentView, type Clock, MesarchError, type OperatorClient, type Status } from "../../../../../sdk/index.ts";
import { scaled } from "../../../../../util/async/timeout.ts";
import type { FailingJob } from "../../../../common/failing-jobs.ts";
import { pacer } from "../../../../common/machine-runner.ts";
import { Forecast } from "../../capacity/feature.ts";
import { liveIngresses } from "../../routes/machine/ingresses.ts";
import type { State } from "../../../machine/state.ts";
import { absentIngresses, routingProblems } from "../../routes/problems.ts";
import type { Services } from "../../../services.ts";
import type { Check } from "./alerts.ts";
import { type ClusterView, findClusterProblems } from "./cluster-problems.ts";
import type { Incidents } from "./incident.ts";
import { Findings } from "./problem.ts";
import { addProjectHosts } from "./projects.ts";
import { findServiceProblems, SERVICE_KINDS, type ServiceFacts } from "./service-problems.ts";

export interface CheckDeps {
  readonly operator: Pick<OperatorClient, "call" | "masters" | "searchAgents">;
  readonly services: Pick<Services, "machine" | "queries" | "isCutOff" | "signal">;
  readonly clock: Clock;
}

const TIMEOUT_MS = 3_000;
const MAX_AGENTS = 1_000;
/** A newly lost host comes first, so that many old ones cannot hide it. */
const SEARCHES = [["silent"], ["unreachable", "disconnected", "draining", "drained", "silent"]];
/** An unreachable agent stays listed for two weeks. While the counts are unchanged, the searches cost the leader at most 2,000 rows a second. */
const REUSE_MS_PER_AGENT = 1;
const MAX_DEPENDENCIES = 20;

export class ClusterCheck {
  /** Cron's latest report in this term. It stays in effect while cron is down. */
  jobs: readonly FailingJob[] | undefined;
  readonly #deps: CheckDeps;
  #list: (Pick<ClusterView, "agents" | "isPartial" | "agentsOn"> & { readonly counts: string; readonly until: number }) | undefined;

  constructor(deps: CheckDeps) {
    this.#deps = deps;
  }

  /** Resolves with undefined while no leader answers, because the services may then be out of date too. */
  async check(incidents: Incidents): Promise<Check | undefined> {
    const { services, clock } = this.#deps;
    const view = services.isCutOff ? undefined : await this.#readCluster(incidents).catch(ignoreOutage);
    if (view === undefined) return undefined;
    const findings = new Findings();
    findClusterProblems(findings, view, incidents);
    const startedAt = clock.now();
    await this.#findServices(findings, incidents);
    findJobs(findings, this.jobs);
    const isEtcdFull = view.status.overview?.warnings.some(({ kind }) => kind === "storeFull") === true;
    return services.isCutOff ? undefined : { findings, cluster: view.status.clusterId, isEtcdFull, busyMs: clock.now() - startedAt };
  }

  async #readCluster(incidents: Incidents): Promise<ClusterView> {
    const { operator, services, clock } = this.#deps;
    const options = { signal: services.signal, timeoutMs: scaled(TIMEOUT_MS) };
    const [{ answer }, masters] = await Promise.all([
      operator.call({ $case: "getStatus", value: { overview: true } }, options),
      operator.masters(options),
    ]);
    const status = answer!.value as Status;
    const { agentsIn, agentsConfirmed, agentsSilent = 0, agentsUnreachable, overview } = status;
    const unusual = [agentsIn - agentsConfirmed, agentsSilent, agentsUnreachable, overview?.agentsDraining ?? 0, overview?.agentsDrained ?? 0];
    const counts = [...unusual, agentsIn, incidents.size].join();
    if (this.#list?.counts === counts && clock.now() < this.#list.until) return { status, masters, ...this.#list };
    const agents = unusual.some((count) => count > 0) ? await listAgents(operator, options) : [];
    const names = new Set(agents.map(({ record }) => hostName(record?.info?.hostname ?? "")));
    for (const { kind, subject } of incidents.values()) if (kind === "host") names.add(subject);
    const registered = await this.#agentsByHost(names);
    const until = clock.now() + REUSE_MS_PER_AGENT * (agentsIn + agentsUnreachable);
    this.#list = { agents, isPartial: agents.length > MAX_AGENTS, agentsOn: (name) => registered.get(name) ?? [], counts, until };
    return { status, masters, ...this.#list };
  }

  async #agentsByHost(names: ReadonlySet<string>): Promise<Map<string, string[]>> {
    const { services, clock } = this.#deps;
    const result = new Map<string, string[]>();
    const pace = pacer(clock);
    for (const { agentId, hostname } of names.size === 0 ? [] : services.machine.read(({ roster }) => roster.agents())) {
      const name = hostName(hostname ?? "");
      if (names.has(name)) result.set(name, [...(result.get(name) ?? []), agentId]);
      await pace();
    }
    return result;
  }

  async #findServices(findings: Findings, incidents: Incidents): Promise<void> {
    const { services, clock } = this.#deps;
    const { read } = services.machine;
    const pace = pacer(clock);
    for (const id of read((state) => state.services.keys())) {
      read((state) => findServiceProblems(findings, factsOf(state, services.queries, id), incidents, state.now));
      await pace();
    }
    read((state) => findRouting(findings, state, incidents));
    await addProjectHosts(findings, incidents, clock.wall(), pace);
    for (const { key, kind, source, subject, share } of incidents.values()) {
      const isOfService = source !== "masters" && SERVICE_KINDS.includes(kind) && share !== "summary";
      if (isOfService && services.queries.definition(subject) === undefined) findings.removed.add(key);
    }
    for (const source of ["services", "instances", "routes", "volumes"] as const) findings.sources.add(source);
  }
}

/** A refusal does not end by itself, so it must reach the log. */
function ignoreOutage(error: unknown): undefined {
  if (error instanceof MesarchError && error.code === "refused") throw error;
  return undefined;
}

/** Stops after the page that exceeds `MAX_AGENTS`. */
async function listAgents(operator: CheckDeps["operator"], options: { signal: AbortSignal; timeoutMs: number }): Promise<AgentView[]> {
  const agents = new Map<string, AgentView>();
  for (const states of SEARCHES) {
    for await (const page of operator.searchAgents({ states }, options)) {
      for (const agent of page) agents.set(agent.id, agent);
      if (agents.size > MAX_AGENTS) return [...agents.values()];
    }
  }
  return [...agents.values()];
}

export function factsOf(state: State, queries: Services["queries"], id: string): ServiceFacts {
  const view = queries.service(id)!;
  const isDown = (other: string): boolean => state.services.get(other)?.readyCount === 0;
  return {
    view,
    isUnconfirmed: state.services
      .get(id)!
      .instances.values()
      .some(({ phase }) => phase === "unconfirmed"),
    promotion: state.services.get(id)!.record.promotion,
    lacksForecast: !state.of(Forecast).isComplete,
    ownHosts: () => [...hostsOf(state, id), ...(view.sharing?.host === undefined ? [] : [hostName(view.sharing.host)])],
    absentIngresses: () => absentIngresses(state).map(({ host }) => host),
    dependencyHosts: () =>
      queries
        .dependencies(id)
        .filter(isDown)
        .slice(0, MAX_DEPENDENCIES)
        .flatMap((other) => hostsOf(state, other)),
  };
}

function hostsOf({ services }: State, id: string): string[] {
  const { instances, volumes } = services.get(id)!;
  const hosts = [
    ...instances.values().flatMap(({ record }) => (record.launch === undefined ? [] : [record.launch.host])),
    ...volumes.values().map(({ host }) => host),
  ];
  return [...new Set(hosts)].map(hostName);
}

function findRouting(findings: Findings, state: State, incidents: Incidents): void {
  for (const problem of routingProblems(state)) findings.addListed(problem, { hosts: findings.hostsAt(problem.subject) });
  // An absent ingress may leave the list after an hour, which does not bring it back.
  const live = new Set(liveIngresses(state).map(({ host }) => host));
  for (const { key, kind, subject } of incidents.values()) if (kind === "ingress" && !live.has(subject)) findings.unknown.add(key);
}

function findJobs(findings: Findings, jobs: readonly FailingJob[] | undefined): void {
  if (jobs === undefined) return;
  for (const { name, owner, reason, host } of jobs) {
    const hosts = host === undefined ? [] : [hostName(host)];
    findings.addListed(problemOf(healthCondition("job", { name, health: { state: "failing", reason } })), { owner, hosts });
  }
  findings.sources.add("jobs");
}
