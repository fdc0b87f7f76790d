/** What the agent's process tells of itself and its tasks to operators who speak Mesos. */
import type { AgentFacts } from "../api/agent-operator.ts";
import { type DaemonFacts, NO_FILES } from "../api/daemon-calls.ts";
import type { Clock } from "../async/clock.ts";
import { type ExecutorOnAgent, executorIdOf, executorsOf } from "../core/agent/executors.ts";
import { type AgentState, hasProcess, type Run } from "../core/agent/state.ts";
import type { Write } from "../core/agent/step.ts";
import { agentCapabilities, agentPid } from "../model/agent-info.ts";
import { hostOf } from "../model/host-port.ts";
import { MESOS_VERSION } from "../model/master-info.ts";
import type { Containers, RunUsage } from "../ports/containers.ts";
import type { LaunchedContainers } from "../ports/launched-containers.ts";
import type { SandboxOwner } from "../ports/sandboxes.ts";
import { hostLoad } from "../telemetry/metrics/host.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { Verbosity } from "../telemetry/logs/verbosity.ts";
import type { AgentInfo, Metric, Resource, ResourceStatistics, VersionInfo } from "../wire/gen/mesos/v1/mesos.ts";
import { EndedTasks } from "./ended-tasks.ts";
import { agentMetrics, type FetchReport, type HostActivity, UpdateCounts } from "./mesos-metrics.ts";
import { PodUse } from "./pod-use.ts";
import { ownerBehind } from "./run-spec.ts";
import type { SandboxNames, SandboxPaths } from "./sandbox-paths.ts";

/** What whoever started the process knows. */
export interface OwnFacts extends Pick<DaemonFacts, "flags" | "files"> {
  /** When it was built, as far as that is known. */
  readonly build: Omit<VersionInfo, "version">;
  readonly logFile: string | undefined;
  readonly sandboxes: Pick<SandboxPaths, "pathOf">;
  /** Undefined: none can be launched here. */
  readonly launched?: LaunchedContainers | undefined;
  /** Undefined: no task can have one here. */
  readonly images?: AgentFacts["images"];
  /** Of the sandbox of a task that the agent has forgotten. */
  readonly ownerOfForgotten?: ((run: string) => Promise<SandboxOwner | undefined>) | undefined;
  /** Undefined: nothing is fetched here. */
  readonly fetches?: FetchReport | undefined;
  readonly activity?: HostActivity | undefined;
  /** How long one is kept at most after its task. */
  readonly sandboxKeepMs: number;
}

const UNKNOWN: OwnFacts = { flags: [], files: NO_FILES, build: {}, logFile: undefined, sandboxes: { pathOf: ({ run }) => run }, sandboxKeepMs: 0 };

export interface AgentReportOptions {
  readonly state: Readonly<AgentState>;
  readonly containers: Containers;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly own: OwnFacts | undefined;
  /** host:port of the leader that the agent obeys. Default: nobody knows. */
  readonly leader?: () => string | undefined;
}

const MEBIBYTE = 1024 * 1024;

export class MesosReport implements AgentFacts {
  readonly capabilities = agentCapabilities;
  readonly startedAtMs: number;
  readonly verbosity: Verbosity;
  readonly #options: AgentReportOptions;
  readonly #own: OwnFacts;
  readonly #ended = new EndedTasks();
  readonly #counts = new UpdateCounts();
  readonly #pods = new PodUse();

  constructor(options: AgentReportOptions) {
    this.#options = options;
    this.#own = options.own ?? UNKNOWN;
    this.startedAtMs = options.clock.wall();
    this.verbosity = new Verbosity(options.telemetry.log, options.clock);
    for (const task of options.state.tasks.values()) if (task.ended) this.#ended.add(task);
  }

  /** A step decided to write this. */
  decided(write: Write): void {
    const record = write.kind === "record" ? write.record.record : undefined;
    if (record?.$case !== "update") return;
    const task = this.#options.state.tasks.get(record.value.launchId);
    if (task?.ended === true) this.#ended.add(task);
    if (task !== undefined && record.value.status !== undefined) this.#counts.add(record.value.status, task);
  }

  get version(): VersionInfo {
    return { version: MESOS_VERSION, ...this.#own.build };
  }

  get flags(): OwnFacts["flags"] {
    return this.#own.flags;
  }

  get files(): OwnFacts["files"] {
    return this.#own.files;
  }

  get logFile(): string | undefined {
    return this.#own.logFile;
  }

  get launched(): LaunchedContainers | undefined {
    return this.#own.launched;
  }

  get images(): AgentFacts["images"] {
    return this.#own.images;
  }

  get info(): AgentInfo {
    const { identity, settings } = this.#options.state;
    const resources = settings.resources.toMesos({ reservations: "both" });
    return { ...settings.info, resources, ...(identity.agentId !== "" && { id: { value: identity.agentId } }) };
  }

  get pid(): string {
    const { info, ip } = this.#options.state.settings;
    return agentPid(ip, info.port);
  }

  get masterHostname(): string | undefined {
    const leader = this.#options.leader?.();
    return leader && hostOf(leader);
  }

  metricsPage(): Promise<string> {
    return this.#options.telemetry.metricsPage();
  }

  metrics(): Metric[] {
    const { state } = this.#options;
    const metrics = agentMetrics({
      state,
      executors: this.executors(),
      counts: this.#counts,
      host: hostLoad(),
      fetches: this.#own.fetches,
      activity: this.#own.activity,
      sandboxKeepMs: this.#own.sandboxKeepMs,
    });
    return [...metrics].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => ({ name, value }));
  }

  executors(): ExecutorOnAgent[] {
    return executorsOf(this.#options.state, this.#ended);
  }

  containers(): ExecutorOnAgent[] {
    return this.executors().filter(({ isAlive }) => isAlive);
  }

  ownerOf(run: string): ReturnType<AgentFacts["ownerOf"]> {
    const [held] = this.#options.state.runs.get(run)?.tasks.values() ?? [];
    const { accepted } = held ?? [...this.#ended].find((ended) => ended.run.id === run) ?? {};
    if (accepted === undefined) {
      const task = this.launched?.taskOf(run);
      return task === undefined ? undefined : this.ownerOf(task);
    }
    return ownerBehind(accepted);
  }

  async sandboxOwnerOf(run: string): ReturnType<AgentFacts["sandboxOwnerOf"]> {
    return this.ownerOf(run) ?? this.#own.ownerOfForgotten?.(run);
  }

  /** Of all of them, without the rest. */
  *sandboxes(): Generator<SandboxNames, void> {
    for (const { accepted, run, host } of new Set([...this.#ended, ...this.#options.state.tasks.values()])) {
      const names = { framework: accepted.framework?.id?.value ?? "", executor: executorIdOf(accepted), run: run.id };
      yield host === undefined || host === run ? names : { ...names, within: { run: host.id, task: accepted.task?.taskId?.value ?? "" } };
    }
  }

  directoryOf({ framework, info, containerId }: ExecutorOnAgent): string {
    return this.#own.sandboxes.pathOf({ framework: framework.id?.value ?? "", executor: info.executorId?.value ?? "", run: containerId });
  }

  async usage(executors: readonly ExecutorOnAgent[]): Promise<ReadonlyMap<string, ResourceStatistics>> {
    const { containers, clock } = this.#options;
    const pods = new Map(executors.flatMap(({ containerId }) => this.#podIn(containerId) ?? []).map((run) => [run.id, run]));
    const runs = executors.flatMap(({ containerId }) => {
      const pod = pods.get(containerId);
      return pod === undefined ? [containerId] : [...pod.members.values()].map((task) => task.run.id);
    });
    const used = (await containers.usage?.([...new Set(runs)])) ?? new Map<string, RunUsage>();
    const about = { timestamp: clock.wall() / 1000, diskStatistics: [], netTrafficControlStatistics: [] };
    return new Map(
      executors.flatMap((executor) => {
        const { containerId } = executor;
        const pod = pods.get(containerId);
        const usage = pod === undefined ? used.get(containerId) : this.#pods.of(pod, used);
        return usage === undefined ? [] : [[containerId, { ...about, ...this.#limitsOf(executor), ...usage }] as const];
      }),
    );
  }

  /** An executor that is no process, but its tasks are. */
  #podIn(containerId: string): Run | undefined {
    const run = this.#options.state.runs.get(containerId);
    return run === undefined || hasProcess(run) ? undefined : run;
  }

  /** What all in it may use together: all of the agent's, where a limit is infinite. */
  #limitsOf({ resources, tasks }: ExecutorOnAgent): Partial<ResourceStatistics> {
    const { settings } = this.#options.state;
    const living = tasks.filter(({ standing }) => standing === "queued" || standing === "launched");
    const requested = (name: string): number => amountOf(resources, name);
    const beyond = (name: string): number =>
      living.reduce((sum, { info }) => {
        const limit = info.limits[name]?.value;
        return limit === undefined ? sum : sum + limit - amountOf(info.resources, name);
      }, 0);
    const most = (name: string): number =>
      Math.min(requested(name) + beyond(name), Math.max(requested(name), settings.resources.scalar(name) / 1000));
    const bytes = (amount: number): bigint => BigInt(Math.round(amount * MEBIBYTE));
    return {
      cpusLimit: most("cpus"),
      cpusSoftLimit: requested("cpus"),
      memLimitBytes: bytes(most("mem")),
      memSoftLimitBytes: bytes(requested("mem")),
      ...(requested("disk") > 0 && { diskLimitBytes: bytes(requested("disk")) }),
    };
  }
}

function amountOf(resources: readonly Resource[], name: string): number {
  return resources.reduce((sum, each) => sum + (each.name === name ? (each.scalar?.value ?? 0) : 0), 0);
}
