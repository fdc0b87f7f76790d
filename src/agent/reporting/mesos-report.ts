/** Provides the data about the agent and its tasks that the Mesos-compatible operator API returns. */
import type { AgentFacts } from "../../api/agent/agent-operator.ts";
import { type DaemonFacts, NO_FILES } from "../../api/daemon-calls.ts";
import type { Clock } from "../../util/async/clock.ts";
import { type ExecutorOnAgent, executorIdOf, executorsOf } from "../../core/agent/executors.ts";
import { type AgentState, hasProcess, type Run } from "../../core/agent/state.ts";
import type { Write } from "../../core/agent/step.ts";
import { agentCapabilities, agentPid } from "../../core/model/agent-info.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import { MESOS_VERSION } from "../../core/model/master-info.ts";
import type { Containers, RunUsage } from "../../core/interfaces/containers.ts";
import type { LaunchedContainers } from "../../core/interfaces/launched-containers.ts";
import type { SandboxOwner } from "../../core/interfaces/sandboxes.ts";
import type { TaskVolumes } from "../../core/interfaces/task-volumes.ts";
import { sandboxMebibytes, volumeSpecOf } from "../../core/model/volumes/volume-spec.ts";
import { hostLoad } from "../../telemetry/metrics/host.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { Verbosity } from "../../telemetry/logs/verbosity.ts";
import type { AgentInfo, DiskStatistics, Metric, Resource, ResourceStatistics, VersionInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { EndedTasks } from "./ended-tasks.ts";
import { agentMetrics, type FetchReport, type HostActivity, UpdateCounts } from "./mesos-metrics.ts";
import { PodUsage } from "./pod-usage.ts";
import { ownerBehind } from "../runs/run-spec.ts";
import type { SandboxNames, SandboxPaths } from "./sandbox-paths.ts";
import { operationMessage } from "../../core/model/operation-messages.ts";

/** Information supplied by the code that starts the agent process. */
export interface AgentProcessInfo extends Pick<DaemonFacts, "flags" | "files"> {
  /** Build information, where available. */
  readonly build: Omit<VersionInfo, "version">;
  readonly logFile: string | undefined;
  readonly sandboxes: Pick<SandboxPaths, "pathOf">;
  /** Undefined if this agent cannot launch containers through its API. */
  readonly launched?: LaunchedContainers | undefined;
  /** Undefined if this agent does not support images. */
  readonly images?: AgentFacts["images"];
  /** Looks up the sandbox owner of a task that is no longer in the agent's state. */
  readonly ownerOfRemovedRun?: ((run: string) => Promise<SandboxOwner | undefined>) | undefined;
  /** Undefined if this agent has no fetcher. */
  readonly fetches?: FetchReport | undefined;
  readonly activity?: HostActivity | undefined;
  /** The maximum time for which a sandbox is retained after its task has ended. */
  readonly sandboxKeepMs: number;
}

const UNKNOWN: AgentProcessInfo = {
  flags: [],
  files: NO_FILES,
  build: {},
  logFile: undefined,
  sandboxes: { pathOf: ({ run }) => run },
  sandboxKeepMs: 0,
};

export interface AgentReportOptions {
  readonly state: Readonly<AgentState>;
  readonly containers: Containers;
  readonly volumes?: Pick<TaskVolumes, "usedBytes"> | undefined;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly own: AgentProcessInfo | undefined;
  /** Returns the host:port of the agent's current leader. By default the leader is unknown. */
  readonly leader?: () => string | undefined;
}

const MEBIBYTE = 1024 * 1024;

export class MesosReport implements AgentFacts {
  readonly capabilities = agentCapabilities;
  readonly startedAtMs: number;
  readonly verbosity: Verbosity;
  readonly #options: AgentReportOptions;
  readonly #processInfo: AgentProcessInfo;
  readonly #ended = new EndedTasks();
  readonly #counts = new UpdateCounts();
  readonly #pods = new PodUsage();

  constructor(options: AgentReportOptions) {
    this.#options = options;
    this.#processInfo = options.own ?? UNKNOWN;
    this.startedAtMs = options.clock.wall();
    this.verbosity = new Verbosity(options.telemetry.log, options.clock);
    for (const task of options.state.tasks.values()) if (task.ended) this.#ended.add(task);
  }

  /** Updates the history and the counters from a write that the state machine has produced. */
  decided(write: Write): void {
    const record = write.kind === "record" ? write.record.record : undefined;
    if (record?.$case !== "update") return;
    const task = this.#options.state.tasks.get(record.value.launchId);
    if (task?.ended === true) this.#ended.add(task);
    if (task !== undefined && record.value.status !== undefined) this.#counts.add(record.value.status, task);
  }

  get version(): VersionInfo {
    return { version: MESOS_VERSION, ...this.#processInfo.build };
  }

  get flags(): AgentProcessInfo["flags"] {
    return this.#processInfo.flags;
  }

  get files(): AgentProcessInfo["files"] {
    return this.#processInfo.files;
  }

  get logFile(): string | undefined {
    return this.#processInfo.logFile;
  }

  get launched(): LaunchedContainers | undefined {
    return this.#processInfo.launched;
  }

  get images(): AgentFacts["images"] {
    return this.#processInfo.images;
  }

  get info(): AgentInfo {
    const { identity, settings } = this.#options.state;
    const resources = settings.resources.toMesos({ reservations: "both" });
    return { ...settings.info, resources, ...(identity.agentId !== "" && { id: { value: identity.agentId } }) };
  }

  get total(): AgentFacts["total"] {
    return this.#options.state.reservations.total.toMesos({ reservations: "both" });
  }

  operations(): ReturnType<AgentFacts["operations"]> {
    return [...this.#options.state.reservations.unfinished.values()].map(({ record }) => operationMessage(record));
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
      fetches: this.#processInfo.fetches,
      activity: this.#processInfo.activity,
      sandboxKeepMs: this.#processInfo.sandboxKeepMs,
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
    const [current] = this.#options.state.runs.get(run)?.tasks.values() ?? [];
    const { accepted } = current ?? [...this.#ended].find((ended) => ended.run.id === run) ?? {};
    if (accepted === undefined) {
      const task = this.launched?.taskOf(run);
      return task === undefined ? undefined : this.ownerOf(task);
    }
    return ownerBehind(accepted);
  }

  async sandboxOwnerOf(run: string): ReturnType<AgentFacts["sandboxOwnerOf"]> {
    return this.ownerOf(run) ?? this.#processInfo.ownerOfRemovedRun?.(run);
  }

  /** Yields only the sandbox names of all current and ended tasks. */
  *sandboxes(): Generator<SandboxNames, void> {
    for (const { accepted, run, host } of new Set([...this.#ended, ...this.#options.state.tasks.values()])) {
      const names = { framework: accepted.framework?.id?.value ?? "", executor: executorIdOf(accepted), run: run.id };
      yield host === undefined || host === run ? names : { ...names, within: { run: host.id, task: accepted.task?.taskId?.value ?? "" } };
    }
  }

  directoryOf({ framework, info, containerId }: ExecutorOnAgent): string {
    return this.#processInfo.sandboxes.pathOf({ framework: framework.id?.value ?? "", executor: info.executorId?.value ?? "", run: containerId });
  }

  async usage(executors: readonly ExecutorOnAgent[]): Promise<ReadonlyMap<string, ResourceStatistics>> {
    const { containers, clock } = this.#options;
    const pods = new Map(executors.flatMap(({ containerId }) => this.#podIn(containerId) ?? []).map((run) => [run.id, run]));
    const runs = executors.flatMap(({ containerId }) => {
      const pod = pods.get(containerId);
      return pod === undefined ? [containerId] : [...pod.members.values()].map((task) => task.run.id);
    });
    const used = (await containers.usage?.([...new Set(runs)])) ?? new Map<string, RunUsage>();
    const common = { timestamp: clock.wall() / 1000, netTrafficControlStatistics: [] };
    return new Map(
      executors.flatMap((executor) => {
        const { containerId } = executor;
        const pod = pods.get(containerId);
        const usage = pod === undefined ? used.get(containerId) : this.#pods.of(pod, used);
        return usage === undefined
          ? []
          : [[containerId, { ...common, ...this.#limitsOf(executor), diskStatistics: this.#volumesOf(executor), ...usage }] as const];
      }),
    );
  }

  #volumesOf({ resources }: ExecutorOnAgent): DiskStatistics[] {
    return resources.flatMap((resource) => {
      const volume = volumeSpecOf(resource);
      if (volume === undefined) return [];
      const used = this.#options.volumes?.usedBytes(volume);
      const { source, persistence } = resource.disk!;
      return [{ source, persistence, limitBytes: BigInt(volume.bytes), usedBytes: used === undefined ? undefined : BigInt(used) }];
    });
  }

  /** Returns the run if it is a default executor, which has no process apart from those of its tasks. */
  #podIn(containerId: string): Run | undefined {
    const run = this.#options.state.runs.get(containerId);
    return run === undefined || hasProcess(run) ? undefined : run;
  }

  /** The combined limits of an executor and its tasks. An infinite limit is capped at the agent's total. */
  #limitsOf({ resources, tasks }: ExecutorOnAgent): Partial<ResourceStatistics> {
    const { settings } = this.#options.state;
    const active = tasks.filter(({ category }) => category === "queued" || category === "launched");
    const requested = (name: string): number => amountOf(resources, name);
    const excess = (name: string): number =>
      active.reduce((sum, { info }) => {
        const limit = info.limits[name]?.value;
        return limit === undefined ? sum : sum + limit - amountOf(info.resources, name);
      }, 0);
    const limitFor = (name: string): number =>
      Math.min(requested(name) + excess(name), Math.max(requested(name), settings.resources.scalar(name) / 1000));
    const bytes = (amount: number): bigint => BigInt(Math.round(amount * MEBIBYTE));
    return {
      cpusLimit: limitFor("cpus"),
      cpusSoftLimit: requested("cpus"),
      memLimitBytes: bytes(limitFor("mem")),
      memSoftLimitBytes: bytes(requested("mem")),
      ...(sandboxMebibytes(resources) > 0 && { diskLimitBytes: bytes(sandboxMebibytes(resources)) }),
    };
  }
}

function amountOf(resources: readonly Resource[], name: string): number {
  return resources.reduce((sum, each) => sum + (each.name === name ? (each.scalar?.value ?? 0) : 0), 0);
}
