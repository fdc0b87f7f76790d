import { readdir, rename, rmdir, unlink } from "node:fs/promises";
import { join } from "node:path";
import { assert } from "../../util/base/assert.ts";
import { MesarchError, type ErrorCode } from "../../util/base/errors.ts";
import { systemClock, type Clock } from "../../util/async/clock.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import type {
  Containers,
  InnerCommand,
  InnerCommands,
  InnerEnd,
  MemoryClaim,
  RunLimits,
  RunListener,
  RunSpec,
  RunState,
  RunUsage,
  SharedLimits,
} from "../../core/interfaces/containers.ts";
import type { RunOrigin } from "../../core/interfaces/leftovers.ts";
import { checkHostPaths } from "../util/host-paths.ts";
import type { ControlGroups } from "./cgroups/control-groups.ts";
import { readHostMemory } from "./cgroups/host-memory.ts";
import { MemoryGuard } from "./cgroups/memory-guard.ts";
import { exceededMemoryLimit, recordSurvivedOomKills, wasKilledInShortage } from "./cgroups/memory-limit.ts";
import { OomWatch } from "./cgroups/oom-watch.ts";
import { withSharedLimits } from "./cgroups/shared-group.ts";
import type { DiskLimiter } from "./disk/host-disk-limits.ts";
import { type DiskBounds, defaultDiskBounds, DiskUse } from "./disk/disk-use.ts";
import type { Gpus } from "./host/gpus.ts";
import { describeGpuEnforcement, type HostTools, describeLimitEnforcement, shortcomingsOf, probeTools } from "./host/host-tools.ts";
import { InnerProcesses } from "./inner-processes.ts";
import { inspectRun, isFinal, KILLED_STATUS, type Finding } from "./monitor/inspect-run.ts";
import { KillEnforcer } from "./monitor/kill-enforcer.ts";
import { type ContainerRuntime, isUnderRuntime, removeContainer } from "./oci/runtime.ts";
import { findLaunchFailure, findMonitorFailure, type LaunchFailure, stalledLaunch } from "./oci/launch-failure.ts";
import { hostPathsOf } from "./oci/host-paths-of.ts";
import { lacksFirstProcess, ProgramStarts } from "./oci/program-starts.ts";
import { Visitors } from "./oci/visitors.ts";
import { effectiveLimits } from "./oci/resource-overrides.ts";
import { OpenProcessRuns } from "./io/open-process-runs.ts";
import { append, ledgerPath, readLedger } from "./monitor/ledger.ts";
import { killOrphanedCommands } from "./orphaned-commands.ts";
import { Listeners, portsOfProcesses } from "./statistics/listeners.ts";
import { defaultLogBounds, LogRotation, type LogBounds } from "./io/log-rotation.ts";
import { prepareLedger, prepareRun } from "./monitor/prepare-run.ts";
import { bootId, descendants, isRunning } from "./host/process-identity.ts";
import { hasProcfs } from "./host/process-table.ts";
import { openRunFiles } from "./io/run-files.ts";
import { RunWatch } from "./monitor/run-watch.ts";
import { MONITOR_ENVIRONMENT, spawnMonitor } from "./monitor/spawn-monitor.ts";
import { SPARE_PREFIX, SpareDirectories } from "./monitor/spare-directories.ts";
import { Spawner } from "./monitor/spawner.ts";
import { processesBySession, usageOfAll } from "./statistics/usage.ts";
import { planCommand } from "./plan-command.ts";
import { hostPathKinds } from "../util/host-path-kinds.ts";
import { RUNTIME_FAILURE_STATUS } from "../../core/model/containers/runtime-failures.ts";

/** A task that exceeds its `disk` is killed when it has added this much to a nearly full disk. */
const MAX_GROWTH_IN_SHORTAGE_BYTES = 64 * 1024 ** 2;

export interface ProcessContainersOptions {
  /** Holds one directory per run; created if missing. On a local file system, used by one agent at a time. */
  readonly directory: string;
  readonly clock?: Clock;
  readonly logs?: LogBounds;
  readonly disk?: DiskBounds;
  /** What holds sandboxes to their limits, for those who look after the host. Default: nothing does. */
  readonly diskLimiter?: Pick<DiskLimiter, "how" | "except"> | undefined;
  /** Keeps limits and leaves nothing of a task behind. Without: process groups only. */
  readonly controlGroups?: ControlGroups | undefined;
  /** False if runs may not use swap. */
  readonly swaps?: boolean | undefined;
  /** Absent: runs that ask for some get what any other has. */
  readonly gpus?: Gpus | undefined;
  /** Makes containers of runs that ask for it. Without: they are refused. */
  readonly runtime?: ContainerRuntime | undefined;
  /** How long the runtime may make no progress before a container's launch fails. Default: a minute. */
  readonly runtimeStallMs?: number | undefined;
  /** Called when a container's start has made no progress for a quarter of that time. */
  readonly onSlowRuntime?: () => void;
  /** Called when the runtime has refused to start a container. */
  readonly onRuntimeFailure?: () => void;
  /** Whether the runtime is known to refuse even an empty container. */
  readonly failsAllContainers?: () => boolean;
  /** Identifies a run for a later agent that finds it without this directory (8.20). */
  readonly originOf?: (runId: string) => RunOrigin | undefined;
  /** Precedes the first process of a run on the host's network, when its control group and sandbox exist. A rejection fails the start. */
  readonly closePorts?: (runId: string) => Promise<void> | undefined;
  /** Runs the monitors. Default: /bin/sh. */
  readonly shell?: string;
  /** Default: what the tools of this host turn out to do. */
  readonly tools?: HostTools | undefined;
  /** Failures in the background, all of which are tried again. Default: nobody hears of them. */
  readonly onProblem?: (about: string, problem: unknown) => void;
}

const LAUNCH_ID = /^[0-9a-f]{32}$/;
/** Marks a directory being removed: its run is gone already. */
const REMOVED = "removed-";

/** Command tasks as processes, each under a monitor.sh that outlives the agent. See ledger.ts for how they talk. */
export class ProcessContainers implements Containers, InnerCommands {
  readonly shortcomings: readonly string[];
  readonly limits: string;
  readonly tools: HostTools;
  /** The way in to them. */
  readonly streams = new OpenProcessRuns((runId) => this.#directoryOf(runId));
  readonly #options: ProcessContainersOptions;
  readonly #clock: Clock;
  readonly #boot = bootId();
  readonly #found: readonly string[];
  readonly #kills: KillEnforcer;
  readonly #programs: ProgramStarts;
  readonly #inner: InnerProcesses;
  readonly #visitors = new Visitors((runDirectory, problem) => this.#report(`processes of ${runDirectory}`, problem));
  readonly #listeners = new Listeners();
  readonly #spawner = new Spawner(MONITOR_ENVIRONMENT);
  readonly #spares: SpareDirectories;
  #watch: RunWatch | undefined;
  #rotation: LogRotation | undefined;
  #disk: DiskUse | undefined;
  #oom: OomWatch | undefined;
  readonly #memory: MemoryGuard | undefined;
  #memoryClaimOf: (runId: string) => MemoryClaim | undefined = () => undefined;
  #diskLimitOf: (runId: string) => number | undefined = () => undefined;
  #sharedLimitsOf: SharedLimits = () => undefined;
  #graceOf: (runId: string) => number | undefined = () => undefined;

  private constructor(options: ProcessContainersOptions, tools: HostTools, found: readonly string[]) {
    this.shortcomings = shortcomingsOf(tools, options.controlGroups !== undefined);
    const limits = describeLimitEnforcement(
      options.controlGroups?.enforces,
      tools.diskUse ? (options.disk ?? defaultDiskBounds) : undefined,
      options.diskLimiter,
    );
    const gpus = options.gpus && describeGpuEnforcement(options.gpus.hasDevices, options.controlGroups?.enforces, options.runtime !== undefined);
    this.limits = `${limits}${gpus === undefined ? "" : `; gpus: ${gpus}`}; containers: ${options.runtime === undefined ? "refused, because they need root, control groups and runc" : "supported"}`;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#found = found;
    this.tools = tools;
    this.#spares = new SpareDirectories(options.directory);
    this.#inner = new InnerProcesses(options.directory, tools, options.controlGroups, options.runtime);
    this.#memory =
      options.controlGroups &&
      new MemoryGuard({
        clock: this.#clock,
        groups: options.controlGroups,
        hostMemory: () => readHostMemory(options.swaps ?? true),
        runs: () => this.liveRuns(),
        claimOf: (runId) => this.#memoryClaimOf(runId),
        kill: (runId) => this.#killInShortage(runId).catch((problem: unknown) => this.#report(`kill of run ${runId}`, problem)),
      });
    this.#programs = new ProgramStarts({
      directoryOf: (runId) => this.#directoryOf(runId),
      cpuSecondsOf: (runId) => {
        const { cpusUserTimeSecs = 0, cpusSystemTimeSecs = 0 } = usageOfAll([...new Set(options.controlGroups?.processesIn(runId))]);
        return cpusUserTimeSecs + cpusSystemTimeSecs;
      },
      onStarted: (runId) => this.#watch?.look(runId),
      onSlow: () => options.onSlowRuntime?.(),
      onStalled: (runId, seconds) => this.#abandonRuntime(runId, seconds),
      onProblem: (runId, problem) => this.#report(`start of run ${runId}`, problem),
      stallMs: options.runtimeStallMs,
    });
    this.#kills = new KillEnforcer({
      clock: this.#clock,
      directoryOf: (runId) => this.#directoryOf(runId),
      monitorsKill: hasProcfs,
      signalControlGroup: (...order) => options.controlGroups?.signal(...order),
      onProblem: (runId, problem) => this.#report(`kill of run ${runId}`, problem),
    });
  }

  /** Rejects as the methods do, and with `unavailable` where the host lacks what each task needs. */
  static async open(options: ProcessContainersOptions): Promise<ProcessContainers> {
    return translateErrors("open runs", async () => {
      await makeDirectory(options.directory, 0o700);
      killOrphanedCommands(options.directory);
      const names = await readdir(options.directory);
      for (const name of names.filter((each) => each.startsWith(REMOVED) || each.startsWith(SPARE_PREFIX))) await removeLeftover(options, name);
      for (const runId of names.filter(isLaunchId)) await recoverGpus(options, runId);
      for (const runId of names.filter(isLaunchId)) await adoptEarlierRun(options, runId);
      return new ProcessContainers(options, options.tools ?? (await probeTools(SYSTEM_PATH)), names.filter(isLaunchId));
    });
  }

  checkHostPaths({ runId, container }: RunSpec, signal: AbortSignal): Promise<void> | undefined {
    const paths = container === undefined ? [] : hostPathsOf(container);
    return paths.length === 0 ? undefined : translateErrors(`start run ${runId}`, () => checkHostPaths(paths, signal));
  }

  hostPathKinds(paths: readonly string[], signal: AbortSignal): ReturnType<typeof hostPathKinds> {
    return translateErrors("examine host paths", () => hostPathKinds(paths, signal));
  }

  async start(spec: RunSpec, signal?: AbortSignal): Promise<void> {
    const { gpus, controlGroups } = this.#options;
    const heldSome = gpus?.holds(spec.runId) === true;
    try {
      const limited = await translateErrors(`start run ${spec.runId}`, () => withSharedLimits(spec, controlGroups, this.#sharedLimitsOf));
      await this.#start(limited, signal);
    } catch (error) {
      // What an earlier call began may still have them.
      if (!heldSome) gpus?.release(spec.runId);
      throw error;
    }
  }

  async #start(spec: RunSpec, signal: AbortSignal | undefined): Promise<void> {
    const { runId, sandbox } = spec;
    const runDirectory = this.#directoryOf(runId);
    await translateErrors(`start run ${runId}`, async () => {
      const groups = this.#options.controlGroups;
      if (!groups && spec.limits?.cpuLimit !== undefined) {
        throw new MesarchError("refused", "its CPU limit cannot be enforced, because this host has no control groups for tasks");
      }
      if (spec.terminal !== undefined && !this.tools.terminals) {
        throw new MesarchError("refused", "this host cannot allocate terminals for tasks", {
          remedy: "If it runs Linux, install util-linux (script) and coreutils (stty) there, and restart its agent.",
        });
      }
      // What is within another run has what that has.
      const devices = spec.within === undefined ? await this.#options.gpus?.assign(runId, runDirectory, spec.limits?.gpus ?? 0) : undefined;
      const limits = { ...effectiveLimits(spec), devices };
      const controlGroups = spec.within === undefined ? ((await groups?.create(runId, limits, spec.container !== undefined)) ?? []) : [];
      // From here on groups cannot be made either.
      groups?.anticipate();
      const {
        command,
        account,
        owner,
        joined = [],
        noNewPrivileges = false,
      } = await planCommand({ ...this.#options, tools: this.tools }, { spec, runDirectory, devices }, signal);
      // Attended runs need no log pipes, and a container's directory already has files.
      if (hasProcfs && spec.attended !== true && spec.container === undefined) await this.#spares.moveTo(runDirectory);
      // In a new ledger the grace period costs no further write, and no inspection after that.
      const graceMs = this.#graceOf(runId);
      const launch = { ...command, hostMemoryBytes: this.#memory?.totalBytes };
      await prepareRun(runDirectory, launch, owner, this.tools, graceMs === undefined ? [] : [`grace ${secondsText(graceMs)}`]);
      if (spec.within === undefined && spec.container?.network === undefined) await this.#options.closePorts?.(runId);
      await using files = await openRunFiles(spec, runDirectory, owner);
      signal?.throwIfAborted();
      if (files.attended !== undefined) this.streams.attend(runId, files.attended);
      this.#watch?.add(runId, { kind: "absent" });
      const onExit = (): void => void this.#watch?.lookAfterMonitor(runId);
      const shell = this.#options.shell ?? "/bin/sh";
      const ownGroups = groups?.unit?.monitorGroups;
      const origin: string | undefined = JSON.stringify(this.#options.originOf?.(runId));
      await spawnMonitor(
        { shell, ownGroups, runDirectory, sandbox, origin, controlGroups, joined, account, noNewPrivileges, tools: this.tools, files },
        this.#spawner,
        onExit,
      );
    });
  }

  async cancel(runId: string): Promise<boolean> {
    const runDirectory = this.#directoryOf(runId);
    return translateErrors(`cancel run ${runId}`, async () => {
      await prepareLedger(runDirectory);
      this.#watch?.add(runId, { kind: "absent" });
      return (await append(runDirectory, "start cancelled")).start === "cancelled";
    });
  }

  async inspect(runId: string): Promise<RunState> {
    return translateErrors(`inspect run ${runId}`, async () => (await this.#look(runId)).state);
  }

  async list(): Promise<string[]> {
    return translateErrors("list runs", async () => (await readdir(this.#options.directory)).filter(isLaunchId));
  }

  /** The runs that have not ended. */
  liveRuns(): Iterable<string> {
    return this.#watch?.live() ?? [];
  }

  async kill(runId: string, graceMs: number): Promise<void> {
    const runDirectory = this.#directoryOf(runId);
    const seconds = secondsText(graceMs);
    await translateErrors(`kill run ${runId}`, async () => {
      await prepareLedger(runDirectory);
      this.#watch?.add(runId, { kind: "absent" });
      const { state, ledger } = await inspectRun(runDirectory, this.#boot);
      if (isFinal(state)) return;
      // A run that has exceeded a limit gets no grace period.
      if (graceMs > 0) this.#memory?.noteOrderlyEnd(runId);
      if (Number(seconds) < (ledger.graceSeconds ?? Infinity)) await append(runDirectory, `kill ${seconds}`);
      this.#kills.enforce(runId, await inspectRun(runDirectory, this.#boot));
    });
  }

  abort(runId: string): void {
    this.#kills.abort(runId);
  }

  killWithoutDisk(runId: string, graceMs: number, onEnded: () => void): void {
    this.#kills.killWithoutDisk(runId, graceMs, onEnded);
  }

  async execute(command: InnerCommand, signal: AbortSignal): Promise<InnerEnd> {
    return translateErrors(`run a command beside ${command.runId}`, () => this.#inner.execute(command, signal));
  }

  async resize(runId: string, limits: RunLimits, signal?: AbortSignal): Promise<void> {
    await translateErrors(`resize run ${runId}`, async () => {
      const container = await this.#options.runtime?.waitUntilCreated(runId, signal);
      // A container has the devices that it began with.
      const devices = container === undefined ? await this.#options.gpus?.assign(runId, this.#directoryOf(runId), limits.gpus ?? 0) : undefined;
      await this.#options.controlGroups?.resize(runId, { ...limits, devices });
    });
  }

  async usage(runIds: readonly string[]): Promise<ReadonlyMap<string, RunUsage>> {
    const groups = this.#options.controlGroups;
    // What is in the group of another run is told apart by its session.
    let sessions: ReadonlyMap<number | undefined, readonly number[]> | undefined;
    const ofSession = async (session: number): Promise<RunUsage | undefined> => {
      if (!hasProcfs) return {};
      const pids = (sessions ??= await processesBySession()).get(session);
      return pids && usageOfAll(pids);
    };
    const found = new Map<string, RunUsage>();
    for (const runId of runIds) {
      const state = await this.inspect(runId);
      if (state.kind !== "running") continue;
      const usage = groups?.has(runId) === true ? groups.usage(runId) : await ofSession(state.pid);
      const disk = this.#disk?.bytesOf(runId);
      if (usage !== undefined) found.set(runId, { ...usage, ...(disk !== undefined && { diskUsedBytes: BigInt(disk) }) });
    }
    return found;
  }

  async listeningPorts(
    runIds: readonly string[],
    isRelayed?: (runId: string, port: number) => boolean,
  ): Promise<ReadonlyMap<string, readonly number[]>> {
    const groups = this.#options.controlGroups;
    return groups === undefined ? new Map() : this.#listeners.of(runIds, (runId) => groups.processesIn(runId), isRelayed);
  }

  async portsOf(runId: string): Promise<readonly number[]> {
    return portsOfProcesses(await this.processesOf(runId));
  }

  async processesOf(runId: string): Promise<readonly number[]> {
    const state = await this.inspect(runId);
    if (state.kind !== "running" || !hasProcfs) return [];
    const groups = this.#options.controlGroups;
    return groups?.has(runId) === true ? groups.processesIn(runId) : [state.pid, ...descendants(state.pid)];
  }

  /** Undefined if this host cannot measure sandboxes. */
  get diskUse(): Pick<DiskUse, "measureNow" | "setShortage"> | undefined {
    return this.#disk;
  }

  limitDisk(limitOf: (runId: string) => number | undefined): void {
    this.#diskLimitOf = limitOf;
  }

  guardMemory(claimOf: (runId: string) => MemoryClaim | undefined): void {
    this.#memoryClaimOf = claimOf;
  }

  shareLimits(limitsOf: SharedLimits): void {
    this.#sharedLimitsOf = limitsOf;
  }

  recordGrace(graceOf: (runId: string) => number | undefined): void {
    this.#graceOf = graceOf;
  }

  watch(listener: RunListener): void {
    assert(!this.#watch, "runs have one listener");
    const watch = new RunWatch({
      clock: this.#clock,
      listener,
      onProblem: (runId, problem) => this.#report(`run ${runId}`, problem),
      inspect: (runId, hasMonitorEnded) => this.#look(runId, hasMonitorEnded),
      ledgerPath: (runId) => ledgerPath(this.#directoryOf(runId)),
      onFinding: (runId, finding) => this.#attend(runId, finding),
    });
    this.#watch = watch;
    void watch.adopt(this.#found);
    const runDirectories = (): string[] => [...watch.live()].map((runId) => this.#directoryOf(runId));
    this.#rotation = new LogRotation(this.#clock, this.#options.logs ?? defaultLogBounds, runDirectories, (sandbox, problem) =>
      this.#report(`logs in ${sandbox}`, problem),
    );
    const check = (runId: string): Promise<void> =>
      this.#keepMemoryLimit(runId).catch((problem: unknown) => this.#report(`memory limit of run ${runId}`, problem));
    const hasOomKill = (runId: string): boolean => this.#options.controlGroups?.exceededMemory(runId) !== undefined;
    const guard = this.#memory;
    if (guard !== undefined)
      this.#oom = new OomWatch({ clock: this.#clock, runs: () => watch.live(), hasOomKill, check, onPoll: () => guard.poll() });
    if (!this.tools.diskUse) return;
    this.#disk = new DiskUse({
      clock: this.#clock,
      directory: this.#options.directory,
      intervalMs: this.#diskBounds.intervalMs,
      runs: () => watch.live(),
      onCount: (runId, bytes, grownBytes) =>
        void this.#keepDiskLimit(runId, bytes, grownBytes).catch((problem: unknown) => this.#report(`disk limit of run ${runId}`, problem)),
      onProblem: (problem) => this.#report("count of the disk that tasks use", problem),
    });
  }

  async remove(runId: string): Promise<void> {
    const runDirectory = this.#directoryOf(runId);
    this.#inner.end(runId);
    await translateErrors(`remove run ${runId}`, async () => {
      await this.#removeGroup(runId);
      this.#watch?.forget(runId);
      this.#kills.forget(runId);
      this.#programs.forget(runId);
      this.#options.gpus?.release(runId);
      this.streams.forget(runId);
      await this.#visitors.removed(runDirectory);
      await removeContainer(runDirectory);
      // One step, so that a late monitor finds either its ledger or nothing to write to.
      const removed = REMOVED + runId;
      await rename(runDirectory, join(this.#options.directory, removed)).catch(unlessMissing);
      await removeLeftover(this.#options, removed);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#watch?.[Symbol.dispose]();
    this.#disk?.[Symbol.dispose]();
    this.#oom?.[Symbol.dispose]();
    this.streams[Symbol.dispose]();
    this.#kills[Symbol.dispose]();
    this.#programs[Symbol.dispose]();
    this.#visitors[Symbol.dispose]();
    this.#spawner[Symbol.dispose]();
    await Promise.all([this.#rotation?.[Symbol.asyncDispose](), this.#spares[Symbol.asyncDispose]()]);
  }

  async #removeGroup(runId: string): Promise<void> {
    const groups = this.#options.controlGroups;
    const sharedId = groups?.sharedIdOf(runId);
    await groups?.remove(runId);
    const limits = sharedId === undefined ? undefined : this.#sharedLimitsOf(sharedId);
    if (limits !== undefined) await groups!.share(sharedId!, limits).catch((problem: unknown) => this.#report(`limits of ${sharedId}`, problem));
  }

  /** Appends only a longer one, which bounds the ledger of an executor whose tasks come and go. */
  async #recordGrace(runId: string, { state, ledger }: Finding): Promise<void> {
    const graceMs = state.kind === "running" ? this.#graceOf(runId) : undefined;
    if (graceMs === undefined) return;
    const seconds = secondsText(graceMs);
    if (Number(seconds) > (ledger.shutdownGraceSeconds ?? -1)) await append(this.#directoryOf(runId), `grace ${seconds}`).catch(unlessMissing);
  }

  /** What the run's ledger says, and of one that ended what only its control group knows. */
  async #look(runId: string, hasMonitorEnded = false): Promise<Finding> {
    const finding = this.#kills.withDirectKill(runId, await inspectRun(this.#directoryOf(runId), this.#boot));
    if (finding.state.kind === "absent" && hasMonitorEnded) {
      return { ...finding, state: { kind: "absent", launchError: await findMonitorFailure(this.#directoryOf(runId)) } };
    }
    if (finding.state.kind === "running" && (await this.#programs.isInRuntime(runId))) {
      return { ...finding, state: { ...finding.state, inRuntime: true } };
    }
    if (finding.state.kind !== "exited") return finding;
    const { stalledSeconds, graceSeconds } = finding.ledger;
    const wasAbandoned = stalledSeconds !== undefined && finding.state.killed && finding.state.status === KILLED_STATUS;
    const inRuntime = wasAbandoned || (finding.state.status !== 0 && (await lacksFirstProcess(this.#directoryOf(runId))));
    const { returned, ...state } = { ...finding.state, ...(inRuntime && { inRuntime }) };
    if (inRuntime && stalledSeconds !== undefined && graceSeconds === undefined) {
      const { status, cause } = stalledLaunch(stalledSeconds);
      return { ...finding, state: { ...state, status, killed: false, launchError: cause, isHung: true } };
    }
    const memoryLimit = exceededMemoryLimit(this.#options.controlGroups, runId, finding.ledger);
    // Of a container it is the runtime that returned: its command may have been ended by a signal.
    const isSure = returned === true && !isUnderRuntime(this.#directoryOf(runId));
    if (memoryLimit === undefined && wasKilledInShortage(this.#options.controlGroups, runId, finding.ledger)) {
      return { ...finding, state: { ...state, memoryShortage: true } };
    }
    const failure = state.killed || memoryLimit !== undefined ? undefined : await findLaunchFailure(this.#directoryOf(runId), state.status);
    if (failure !== undefined) return { ...finding, state: { ...state, ...this.#failedLaunch(failure) } };
    return { ...finding, state: { ...state, ...(isSure && { returned }), ...(memoryLimit !== undefined && { memoryLimit }) } };
  }

  #failedLaunch({ status, cause }: LaunchFailure): { status: number; launchError: string; isHostFault?: true } {
    if (status !== RUNTIME_FAILURE_STATUS) return { status, launchError: cause };
    this.#options.onRuntimeFailure?.();
    if (this.#options.failsAllContainers?.() !== true) return { status, launchError: cause };
    return { status, launchError: `${cause}. Not even an empty container starts on this host`, isHostFault: true };
  }

  /** A process that is blocked in the kernel can outlast SIGKILL, but runs no more code. So the exit is recorded without waiting for it. */
  async #abandonRuntime(runId: string, seconds: number): Promise<void> {
    const runDirectory = this.#directoryOf(runId);
    await append(runDirectory, `stalled ${seconds}`);
    if (await this.#programs.isInRuntime(runId)) {
      this.#options.controlGroups?.signal(runId, "SIGKILL");
      await append(runDirectory, "exit 137 1");
    }
    await this.#watch?.look(runId);
  }

  async #keepDiskLimit(runId: string, bytes: number, grownBytes: number): Promise<void> {
    const limit = this.#diskLimitOf(runId);
    if (bytes <= (limit ?? 0)) return;
    if (limit !== undefined && this.#diskBounds.isEnforced) await this.killForDisk(runId, limit);
    else if (grownBytes >= MAX_GROWTH_IN_SHORTAGE_BYTES) await this.killForDisk(runId, limit ?? 0, true);
  }

  /** The reason is written first, and the kill follows from it, whichever agent sees that. A kill under way keeps its own. */
  async killForDisk(runId: string, limit: number, filledDisk = false): Promise<void> {
    const runDirectory = this.#directoryOf(runId);
    const { state, ledger } = await inspectRun(runDirectory, this.#boot);
    if (state.kind !== "running") return;
    if (ledger.graceSeconds !== undefined) return this.kill(runId, 0);
    await append(runDirectory, `exceeded disk ${limit}${filledDisk ? " full" : ""}`);
    await this.#watch?.look(runId);
  }

  /** Ends a run of which the kernel has killed only a part. A kill under way keeps its grace. */
  async #keepMemoryLimit(runId: string): Promise<void> {
    const groups = this.#options.controlGroups;
    if (groups?.exceededMemory(runId) === undefined) return;
    const runDirectory = this.#directoryOf(runId);
    const { state, ledger } = await inspectRun(runDirectory, this.#boot);
    const limit = exceededMemoryLimit(groups, runId, ledger);
    if (limit === undefined || state.kind !== "running" || ledger.graceSeconds !== undefined) return;
    // The reason survives a reboot, unlike the control group. The kill is due even if it cannot be written.
    if (ledger.memoryLimit === undefined) await append(runDirectory, `exceeded memory ${limit}`).catch(() => {});
    await this.kill(runId, 0);
  }

  /** A kill under way keeps its reason, and loses its grace period. */
  async #killInShortage(runId: string): Promise<void> {
    const runDirectory = this.#directoryOf(runId);
    const { state, ledger } = await inspectRun(runDirectory, this.#boot);
    if (state.kind !== "running") return;
    // The kill is due even if its reason cannot be written.
    if (ledger.graceSeconds === undefined) await append(runDirectory, "short of memory").catch(() => {});
    await this.kill(runId, 0);
  }

  get #diskBounds(): DiskBounds {
    return this.#options.disk ?? defaultDiskBounds;
  }

  #attend(runId: string, finding: Finding): void {
    void this.#recordGrace(runId, finding).catch((problem: unknown) => this.#report(`grace period of run ${runId}`, problem));
    try {
      if (finding.state.kind === "running") this.#visitors.running(this.#directoryOf(runId), finding.state.pid);
      if (finding.state.kind === "running" && finding.state.inRuntime === true)
        this.#programs.follow(runId, finding.ledger.graceSeconds !== undefined);
      if (finding.state.kind === "exited" && finding.state.status === 0) this.#memory?.noteOrderlyEnd(runId);
      if (isFinal(finding.state)) {
        this.#programs.forget(runId);
        this.#visitors.ended(this.#directoryOf(runId), finding.ledger.graceSeconds !== undefined);
        this.#options.gpus?.release(runId);
        this.streams.ended(runId);
        this.#inner.end(runId);
        this.#kills.ended(runId, finding);
      } else if (finding.ledger.diskLimit !== undefined && finding.ledger.graceSeconds === undefined) {
        void this.kill(runId, 0).catch((problem: unknown) => this.#report(`kill of run ${runId}`, problem));
      } else this.#kills.enforce(runId, finding);
    } catch (problem) {
      this.#report(`kill of run ${runId}`, problem);
    }
  }

  #report(about: string, problem: unknown): void {
    this.#options.onProblem?.(about, problem);
  }

  /** A run id becomes a path, so it is checked here. */
  #directoryOf(runId: string): string {
    assert(isLaunchId(runId), () => `not a run id: ${JSON.stringify(runId)}`);
    return join(this.#options.directory, runId);
  }
}

/** Brings a run that an earlier release started up to date. A failure must not keep the agent from starting. */
async function adoptEarlierRun({ directory, controlGroups, onProblem }: ProcessContainersOptions, runId: string): Promise<void> {
  if (controlGroups === undefined) return;
  const runDirectory = join(directory, runId);
  try {
    await recordSurvivedOomKills(controlGroups, runId, runDirectory, bootId());
    if (controlGroups.unit === undefined) return;
    // Its monitor is in the agent's own unit.
    const { start } = (await readLedger(runDirectory)) ?? {};
    if (typeof start === "object" && start.boot === bootId() && isRunning(start)) await controlGroups.unit.adopt(start.pid);
  } catch (problem) {
    onProblem?.(`run ${runId}`, problem);
  }
}

/** Those of a run that goes on are not free. */
async function recoverGpus({ directory, gpus }: ProcessContainersOptions, runId: string): Promise<void> {
  const runDirectory = join(directory, runId);
  if ((await gpus?.recover(runId, runDirectory)) !== true) return;
  if (isFinal((await inspectRun(runDirectory, bootId())).state)) gpus!.release(runId);
}

/**
 * Of a run that is gone already, so that nothing waits for it: what cannot be removed is left to the next start. There are
 * only files in it. What else somebody put or mounted there is not ours to go down into.
 */
async function removeLeftover({ directory, onProblem }: ProcessContainersOptions, name: string): Promise<void> {
  const path = join(directory, name);
  try {
    for (const file of await readdir(path)) await unlink(join(path, file));
    await rmdir(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") onProblem?.(`removal of ${path}`, error);
  }
}

/** The ledger's format of a duration. */
function secondsText(ms: number): string {
  return (ms / 1000).toFixed(3);
}

function isLaunchId(name: string): boolean {
  return LAUNCH_ID.test(name);
}

function unlessMissing(error: NodeJS.ErrnoException): void {
  if (error.code !== "ENOENT") throw error;
}

const CODES: Readonly<Record<string, ErrorCode>> = {
  ENOSPC: "exhausted",
  EDQUOT: "exhausted",
  EMFILE: "exhausted",
  ENFILE: "exhausted",
  EAGAIN: "exhausted",
  ENOMEM: "exhausted",
  E2BIG: "invalid",
  ENAMETOOLONG: "invalid",
  // A NUL byte in a path or an argument.
  ERR_INVALID_ARG_VALUE: "invalid",
};

async function translateErrors<T>(operation: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (typeof code !== "string" || error instanceof MesarchError) throw error;
    throw new MesarchError(CODES[code] ?? "unavailable", `${operation}: ${message}`, { cause: error });
  }
}
