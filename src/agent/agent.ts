/**
 * The agent's shell: inputs from masters, processes and the clock go through one mailbox to the machine; what it writes
 * becomes durable; then what it wants is done. Stopping it, or its death, ends no task.
 */
import { describeDisk, type DiskSpace, fillingDisks, isFull } from "../core/model/volumes/disk-space.ts";
import { ExecutorSessions } from "../api/agent/executor-sessions.ts";
import type { Clock } from "../util/async/clock.ts";
import { retryWithBackoff } from "./util/retry-with-backoff.ts";
import { Mailbox } from "../util/async/mailbox.ts";
import { type Component, Scope } from "../util/async/scope.ts";
import { Timer } from "../util/async/timer.ts";
import { epochText } from "../util/base/epoch.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { Random } from "../util/base/random.ts";
import { heldAddresses, isHolding } from "../core/agent/address-holds.ts";
import { needsScanBefore } from "../core/agent/checks.ts";
import { needsOtherPorts } from "../core/agent/diagnosis.ts";
import type { DaemonPortTaken, Input } from "../core/agent/input.ts";
import { AgentMachine } from "../core/agent/machine.ts";
import { graceOf } from "../core/agent/launches.ts";
import type { Output } from "../core/agent/output.ts";
import type { AgentSettings } from "../core/agent/settings.ts";
import { type AgentState, executorKey, hasProcess, isExecutor, livingIn, latestUpdate, type Run, runIdOf } from "../core/agent/state.ts";
import { containerInGroup, sharesGroupIpc } from "../core/model/containers/group-container.ts";
import { NAMES_OF_LABEL, STABLE_ADDRESSES_LABEL } from "../core/model/network/group-table.ts";
import { imageFactsIn } from "../core/model/images/image-facts.ts";
import { labelOf } from "../core/model/labels.ts";
import { dataMountsOf } from "./runs/image-facts.ts";
import { instanceOf, isServiceInstance } from "../core/model/task-name.ts";
import { limits } from "../core/model/bounds/limits.ts";
import type { Checkpoint, Storage } from "../core/interfaces/checkpoint.ts";
import type { Checks, ProbeResult } from "../core/interfaces/checks.ts";
import type { Containers, RunState, RunUsage } from "../core/interfaces/containers.ts";
import type { CopySource } from "../core/interfaces/copy-transport.ts";
import type { DiskProbe } from "../core/interfaces/disk-probe.ts";
import type { Fetcher } from "../core/interfaces/fetcher.ts";
import type { LeftoverRun, Leftovers } from "../core/interfaces/leftovers.ts";
import type { KnownMasters, MasterDialer } from "../core/interfaces/master-links.ts";
import type { Sandboxes } from "../core/interfaces/sandboxes.ts";
import type { TaskVolumes } from "../core/interfaces/task-volumes.ts";
import type { Volumes } from "../core/interfaces/volumes.ts";
import type { AgentMessage, HostFault } from "../wire/gen/mesarch/v1/agents.ts";
import type { TaskAccepted } from "../wire/gen/mesarch/v1/checkpoint.ts";
import type { MachineIdentity } from "../wire/gen/mesarch/v1/registry.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { runLogFields } from "./reporting/run-log-fields.ts";
import { Copies, type CopyPorts } from "./copies/copies.ts";
import { inventoryAnswer } from "./copies/inventory.ts";
import { Durability } from "./durability.ts";
import { CheckResults, diskReportOf, diskRootsIn, diskRootsOf, journalErrorOf, runDespiteStall, writersOf } from "./health/disk-effects.ts";
import { HostHealth } from "./health/host-health.ts";
import { MasterLinks } from "./links.ts";
import { MesosReport, type AgentProcessInfo } from "./reporting/mesos-report.ts";
import { AgentObserver } from "./reporting/observer.ts";
import type { TaskContainer } from "./nested/nested-containers.ts";
import { mesosVariables } from "./runs/executor-environment.ts";
import { LaunchVolumes, needsContainerForVolumes, runVolumesOf } from "./runs/launch-volumes.ts";
import type { StepDependencies } from "./runs/preparation/steps.ts";
import { networkRunIdOf, probeOf } from "./runs/probe.ts";
import { memoryClaimOf } from "./runs/memory-claim.ts";
import { commandBehind, containerBehind, diskLimitOf, limitsOfAll, noGpuVariables, ownerBehind, runSpecOf, withCpuCap } from "./runs/run-spec.ts";
import { type PortWatchSettings, watchPorts } from "./runs/port-watch.ts";
import { type ContainerRequest, Provisioner } from "./runs/provisioner.ts";
import { sharedGroupOf, sharedLimitsOf } from "./runs/shared-limits.ts";
import { standbyIdsOf, StandbyImages } from "./runs/standby-images.ts";
import { endWithoutProcess, taskContainerOf } from "./nested/task-container.ts";
import { TaskRunner } from "./runs/task-runner.ts";
import { observeTaskUsage } from "./reporting/task-usage.ts";
import { exporterVariables, telemetryEnvironment } from "./runs/telemetry-environment.ts";
import { changeVolumes } from "./volume-changes.ts";
import type { NetworkMember } from "./network-member.ts";

/** What an agent works with; the owner disposes of it after the agent. */
export interface AgentPorts {
  readonly checkpoint: Checkpoint;
  readonly containers: Containers;
  /** Default: the host has no tasks of an earlier agent. */
  readonly leftovers?: Leftovers | undefined;
  readonly checks: Checks;
  readonly fetcher: Fetcher;
  /** Default: tasks that need an image or a network are refused. */
  readonly provisioner?: Provisioner | undefined;
  readonly sandboxes: Sandboxes;
  /** Default: persistent volumes have no storage. */
  readonly volumes?: Volumes | undefined;
  /** Default: tasks do not see their persistent volumes. */
  readonly taskVolumes?: TaskVolumes | undefined;
  /** Default: copy instructions are not carried out. */
  readonly copies?: CopyPorts | undefined;
  readonly dialer: MasterDialer;
  /** Default: the agent takes no part in the cluster network. */
  readonly network?: NetworkMember | undefined;
  /** Default: masters that others name are forgotten with this process. */
  readonly knownMasters?: KnownMasters | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  /** Default: tasks may listen where they like. */
  readonly portBounds?: PortWatchSettings | undefined;
  /** The runs that were killed for a daemon's port before this agent started. */
  readonly evicted?: readonly DaemonPortTaken[] | undefined;
  /** By which an executor proves who it is. Default: none gets one. */
  readonly executorToken?: ((executor: { readonly fid: string; readonly eid: string; readonly cid: string }) => string) | undefined;
  /** Leaves in the sandbox of an executor that is to start what proves that this is its agent. Default: nothing. */
  readonly introduceTo?: ((sandbox: string) => Promise<void>) | undefined;
  /** What operators are to be told of this agent's certificate; empty: nothing. */
  readonly certificateDoubt?: (() => string) | undefined;
  /** The disks that this host's daemons use: as last measured, and measured with a blocking call. */
  readonly disks?: { readonly disks: readonly DiskSpace[]; measureNow(): readonly DiskSpace[] } | undefined;
  /** Default: the agent does not check its disks. */
  readonly diskProbe?: DiskProbe | undefined;
  /** Describes this host for a report (8.22). */
  readonly ownMachine?: (() => MachineIdentity) | undefined;
  /** Returns how many disk checks of this process are durable (8.22). */
  readonly diskChecks?: (() => number) | undefined;
  /** Returns why the host cannot start tasks now. It counts only with `diskProbe`. */
  readonly launchObstacle?: (() => string | undefined) | undefined;
  /** The agent accepts JWTs without checking their issuer, which the leader reports in its status. */
  readonly acceptsAnyIssuer?: boolean | undefined;
  /** What operators are told of this process by Mesos' API. */
  readonly mesos?: AgentProcessInfo | undefined;
  /** Hears what became of each run, before its tasks do. */
  readonly onRun?: ((runId: string, state: RunState) => void) | undefined;
  /** Closes a run's private ports to outsiders before it starts. */
  readonly protectPorts?: ((state: Readonly<AgentState>, runId: string) => Promise<void> | undefined) | undefined;
  readonly isolateUser?: StepDependencies["isolateUser"];
}

/** How an agent that was not stopped came to its end. */
export interface AgentLeft {
  readonly reason: "gone" | "duplicate";
  readonly message: string;
  /** For a duplicate: no agent may start in this work directory again (8.22). */
  readonly isFinal?: boolean | undefined;
  /** For a duplicate: the agent may start again, with a counter above this one. */
  readonly recordedStarts?: number | undefined;
}

/** Inputs handled between two looks at the rest of the world. */
const INPUTS_PER_TURN = 256;
/** Causes of alarms told once; beyond it, no more. */
const MAX_ALARMS = 1000;

export class Agent implements Component {
  /** For operators. */
  readonly mesos: MesosReport;
  readonly executors: ExecutorSessions;
  readonly launchVolumes: LaunchVolumes | undefined;
  readonly #scope = new Scope("agent");
  readonly #settings: AgentSettings;
  readonly #ports: AgentPorts;
  readonly #mailbox: Mailbox<Input>;
  readonly #timer: Timer;
  readonly #observer: AgentObserver;
  readonly #exporter = exporterVariables(process.env);
  readonly #alarms = new Set<string>();
  readonly #machine: AgentMachine;
  readonly #durability: Durability;
  readonly #runner: TaskRunner;
  readonly #provisioner: Provisioner;
  readonly #links: MasterLinks;
  readonly #copies: Copies | undefined;
  readonly #standbyImages: StandbyImages;
  readonly #health: HostHealth | undefined;
  readonly #checkResults = new CheckResults();
  #left: AgentLeft | undefined;

  /** `masters`: host:port of each. Rejects when the runs of earlier processes cannot be looked at. */
  static async start(settings: AgentSettings, masters: readonly string[], ports: AgentPorts): Promise<Agent> {
    const agent = new Agent(settings, masters, ports);
    try {
      await agent.#begin();
      return agent;
    } catch (error) {
      await agent[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(given: AgentSettings, masters: readonly string[], ports: AgentPorts) {
    const { checkpoint, containers, fetcher, clock, random } = ports;
    const settings = { ...given, shortcomings: containers.shortcomings ?? [], limits: containers.limits };
    const telemetry = ports.telemetry.withLog(ports.telemetry.log.child(() => ({ epoch: epochText(this.state.epoch) })));
    this.#mailbox = new Mailbox({ capacity: limits.mailboxInputs, schedule: (wake) => clock.after(0, wake) });
    const deliver = (input: Input): void => void this.#mailbox.deliver(input);
    this.#settings = settings;
    this.#ports = { ...ports, telemetry };
    this.#timer = new Timer(clock, () => deliver({ kind: "deadline" }));
    this.#machine = new AgentMachine({ settings, random, epoch: checkpoint.epoch, records: checkpoint.records });
    this.#observer = new AgentObserver(telemetry, this.#machine.state, () => clock.now());
    const leader = (): string | undefined => this.state.leader && this.#links.addressOf(this.state.leader.link);
    this.mesos = new MesosReport({ state: this.#machine.state, containers, volumes: ports.taskVolumes, clock, telemetry, own: ports.mesos, leader });
    this.#durability = new Durability({
      checkpoint,
      clock,
      snapshot: () => this.#machine.snapshot(),
      release: (outputs) => this.#release(outputs),
      onStorage: (storage, error) => this.#storageChanged(storage, error),
    });
    this.#provisioner = ports.provisioner ?? new Provisioner({ isolation: new Set() });
    const onProblem = (runId: string, what: string, error: unknown): void =>
      telemetry.log.warn(`cannot ${what} a run`, { ...runLogFields(this.state, runId), error });
    const kill = (runId: string): void => {
      this.#abortWriter(runId);
      this.#runner.kill(runId, 0);
    };
    this.#health =
      ports.diskProbe &&
      new HostHealth({
        probe: ports.diskProbe,
        roots: diskRootsIn(settings.resources),
        launchObstacle: ports.launchObstacle,
        clock,
        onChange: (fault) => this.#faultChanged(fault),
        onVolumeDiskChange: (directory, failure) => this.#volumeDiskChanged(directory, failure),
      });
    const diskFailureOf = (runId: string): string | undefined => this.#diskFailureOf(runId);
    const { signal } = this.#scope;
    const onImageProblem = (error: unknown): void => telemetry.log.warn("cannot release the images of a volume's copy", { error });
    const standbyImages = new StandbyImages({ provisioner: this.#provisioner, clock, signal, onProblem: onImageProblem });
    this.#standbyImages = standbyImages;
    const copies = ports.copies && new Copies({ ...ports.copies, standbyImages, state: this.state, clock, random, log: telemetry.log, signal, deliver, kill, diskFailureOf });
    this.#copies = copies;
    this.launchVolumes =
      ports.taskVolumes &&
      new LaunchVolumes({
        state: this.state,
        volumes: ports.taskVolumes,
        containers,
        requireUsable: copies && ((volumes) => copies.requireUsable(volumes)),
        sandbox: (runId) => ports.sandboxes.path(runId),
        send: (output) => this.executors.say(output),
        deliver,
        onProblem,
      });
    this.#runner = new TaskRunner({
      volumes: ports.taskVolumes,
      containers,
      fetcher,
      provisioner: this.#provisioner,
      protectPorts: (runId) => ports.protectPorts?.(this.state, runId),
      isolateUser: ports.isolateUser,
      limitDisk: ports.sandboxes.limit && ((runId) => this.#limitDisk(runId)),
      prepareCopies: copies && ((preparation, cancelled) => copies.prepare(preparation, cancelled)),
      clock,
      random,
      deliver: (input) => (copies !== undefined && input.kind === "runChanged" ? copies.runChanged(input) : deliver(input)),
      signal,
      onProblem,
    });
    const submit = (input: Input): boolean => this.#mailbox.push(input);
    const hasRunWithoutToken = (): boolean => this.state.executors.values().some((run) => run.executor?.accepted.hasToken !== true);
    this.executors = new ExecutorSessions(submit, deliver, ({ frameworkId, executorId }) => {
      const run = this.state.executors.get(executorKey(frameworkId?.value, executorId?.value));
      return run && { id: run.id, hasToken: run.executor?.accepted.hasToken === true };
    }, hasRunWithoutToken);
    const clusterId = (): string => this.state.identity.clusterId;
    this.#links = new MasterLinks({ dialer: ports.dialer, masters, known: ports.knownMasters, clusterId, submit, deliver, clock, random, log: telemetry.log });
  }

  /** For views and tests; never changed from outside. */
  get state(): Readonly<AgentState> {
    return this.#machine.state;
  }

  /** Undefined while it can do its job. */
  get fault(): HostFault | undefined {
    return this.#health?.fault;
  }

  /** The host:port of each master to which it has a link. */
  get linkedMasters(): string[] {
    return this.#links.addresses;
  }

  /** Answers the requests of other agents for snapshots. */
  get copies(): CopySource | undefined {
    return this.#copies?.source;
  }

  /** Resolves when it has ended; rejects when it failed. Its tasks go on either way, unless it is gone. */
  get done(): Promise<void> {
    return this.#scope.done;
  }

  /** Set before `done` settles when the leader sent it away. */
  get left(): AgentLeft | undefined {
    return this.#left;
  }

  /** Whether the agent has a task of this run, ended or not. An address hold does not count (28.1). */
  needsSandbox(runId: string): boolean {
    const run = this.state.runs.get(runId);
    return run !== undefined && !isHolding(run);
  }

  /** The container in which a run keeps its tasks; undefined for one that is not held. */
  containerOf(runId: string): TaskContainer | undefined {
    return taskContainerOf(this.state, runId, this.#ports.sandboxes.path(runId));
  }

  /** Whether a task has this address, in a network of its own. */
  hasAddress(address: string): boolean {
    return [...this.state.runs.values()].some(({ networks = [] }) => networks.some(({ ipAddresses }) => ipAddresses.some((each) => each.ipAddress === address)));
  }

  /** The run that a launch is part of. */
  runOf(launchId: string): string {
    return this.state.tasks.get(launchId)?.run.id ?? launchId;
  }

  /** Whether this launch is held and its process may still write. */
  holdsLive(launchId: string): boolean {
    const task = this.state.tasks.get(launchId);
    return task !== undefined && !task.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.stop();
  }

  async #begin(): Promise<void> {
    const { telemetry, checkpoint } = this.#ports;
    const { checkedTotal, readyVolumes } = this.state.reservations;
    if (!checkedTotal.ok) throw new MesarchError("invalid", checkedTotal.error);
    await this.#ports.volumes?.recover(readyVolumes);
    this.#ports.containers.shareLimits?.((executorRunId) => sharedLimitsOf(this.state, executorRunId));
    this.#ports.containers.recordGrace?.((runId) => this.#graceOf(runId));
    const runs = await this.#runner.inspectAll(this.state.runs.keys());
    this.#scope.defer(telemetry.instruments.epoch.observe((report) => report(this.state.epoch.revision)));
    this.#scope.defer(observeTaskUsage(telemetry.instruments, () => this.#useOfTasks(), () => this.#ports.clock.now()));
    this.#scope.defer(() => this.#timer[Symbol.dispose]());
    this.#scope.defer(() => this.#runner.idle());
    this.#scope.run(() => this.#durability.run());
    this.#scope.defer(() => this.#durability.close());
    this.#scope.defer(() => this.#copies?.stop());
    await this.#findNetworks();
    if (this.#copies !== undefined) await this.#copies.recover(runs, (input) => this.#step(input));
    await this.#findLeftovers();
    this.#step({ kind: "started", runs, evicted: this.#ports.evicted });
    const isLiving = (runId: string): boolean => livingIn(this.state.runs.get(runId)).length > 0;
    const runIds = [...this.state.runs.keys(), ...standbyIdsOf(this.state), ...this.state.leftovers.map(({ runId }) => runId)];
    let isTold = false;
    const onProblem = (error: unknown): void => {
      if (!isTold) telemetry.log.warn("cannot release the networks and file systems of containers that ended while the agent was down; retrying", { error });
      isTold = true;
    };
    retryWithBackoff(() => this.#provisioner.releaseOthers(runIds, isLiving), { ...this.#ports, signal: this.#scope.signal, onProblem }).catch(() => {});
    void this.#findImages();
    this.#runner.watch();
    this.#ports.containers.limitDisk?.((runId) => diskLimitOf(this.state.runs.get(runId)));
    this.#ports.containers.guardMemory?.((runId) => memoryClaimOf(this.state, runId));
    this.launchVolumes?.begin();
    this.#scope.run(() => this.#serve());
    this.#watchPorts();
    this.#scope.run(async (signal) => this.#health?.run(signal));
    const { network } = this.#ports;
    if (network) this.#scope.run((signal) => network.run((subnet) => void this.#mailbox.deliver({ kind: "subnetLost", subnet }), signal));
    this.#scope.defer(() => this.#mailbox.close());
    this.#scope.run((signal) => this.#links.run(signal));
    this.#scope.defer(() => this.executors.end());
    const tasks = [...this.state.tasks.values()].filter((task) => !isExecutor(task)).length;
    telemetry.log.info(`agent started (${checkpoint.starts}), holding ${tasks} tasks`, {
      address: this.#settings.address,
      resources: this.#settings.resources.toString(),
    });
    if (this.#settings.limits !== undefined) telemetry.log.info(`limits of tasks on this host: ${this.#settings.limits}`);
    for (const shortcoming of this.#settings.shortcomings ?? []) telemetry.log.warn(`this host: ${shortcoming}`);
  }

  /** Must precede the first report to a leader (8.20). */
  async #findLeftovers(): Promise<void> {
    const onChange = (runs: readonly LeftoverRun[]): void => void this.#mailbox.deliver({ kind: "leftovers", runs });
    const runs = await this.#ports.leftovers?.find((runId) => this.state.runs.has(runId), onChange);
    if (runs !== undefined) this.#step({ kind: "leftovers", runs });
  }

  /** Of runs that earlier processes started: before anything is told of them, or checked at their addresses. */
  async #findNetworks(): Promise<void> {
    const find = async ({ id, tasks }: Run): Promise<void> => {
      const [task] = tasks.values();
      const networks = task && (await this.#provisioner.networksOf(id, this.#wishOf(task.accepted)));
      if (networks !== undefined) this.#step({ kind: "networksJoined", runId: id, networks });
    };
    const { log } = this.#ports.telemetry;
    await Promise.all(
      [...this.state.runs.values()].map((run) => find(run).catch((error: unknown) => log.warn("cannot determine the network addresses of a task", { ...runLogFields(this.state, run.id), error }))),
    );
  }

  /** Reports the images and host paths of the instances that an earlier process started without reporting them. Never rejects. */
  async #findImages(): Promise<void> {
    for (const task of [...this.state.tasks.values()]) {
      const [info, runId] = [task.accepted.task, task.run.id];
      if (task.ended || !isServiceInstance(info)) continue;
      const reported = imageFactsIn(latestUpdate(task)?.status);
      if (reported !== undefined && (reported.hostPaths !== undefined || dataMountsOf(info!).length === 0)) continue;
      try {
        const facts = await this.#provisioner.imageFactsOf(runId, info!, this.#ports.containers, this.#scope.signal);
        if (facts !== undefined) this.#mailbox.deliver({ kind: "imageRead", runId, facts });
      } catch (error) {
        if (this.#scope.signal.aborted) return;
        this.#ports.telemetry.log.warn("cannot read the image of a running task", { ...runLogFields(this.state, runId), error });
      }
    }
  }

  async #useOfTasks(): Promise<ReadonlyMap<string, RunUsage>> {
    const running = [...this.state.runs.values()].filter(({ phase }) => phase === "running").map(({ id }) => id);
    return (await this.#ports.containers.usage?.(running)) ?? new Map();
  }

  /** A custom executor gets the longest grace period among its own and those of its tasks. */
  #graceOf(runId: string): number | undefined {
    const living = livingIn(this.state.runs.get(runId));
    return living.length === 0 ? undefined : living.reduce((longest, task) => Math.max(longest, graceOf(this.state, task)), 0);
  }

  async #limitDisk(runId: string): Promise<void> {
    const bytes = diskLimitOf(this.state.runs.get(runId));
    if (bytes !== undefined) await this.#ports.sandboxes.limit!(runId, bytes);
  }

  #watchPorts(): void {
    const { portBounds, containers, clock, telemetry } = this.#ports;
    if (portBounds === undefined) return;
    const deliver = (input: Input): void => void this.#mailbox.deliver(input);
    this.#scope.run((signal) => watchPorts({ ...portBounds, state: this.state, containers, deliver, clock, log: telemetry.log }, signal));
  }

  /** Records why a run is being killed. */
  daemonPortTaken(input: DaemonPortTaken): void {
    this.#mailbox.deliver(input);
  }

  /** Reports the time until the cloud stops this host, or undefined if there is no preemption notice. */
  setPreemption(remainingMs: number | undefined): void {
    this.#mailbox.deliver({ kind: "preemption", remainingMs });
  }

  async #serve(): Promise<void> {
    while (await this.#mailbox.ready()) for (const input of this.#mailbox.take(INPUTS_PER_TURN)) this.#step(input);
  }

  #step(input: Input): void {
    const { clock, onRun } = this.#ports;
    if (input.kind === "runChanged") onRun?.(input.runId, input.state);
    const { leader } = this.state;
    const step = this.#machine.step(this.#withFullDisk(input), clock.now(), clock.wall());
    for (const write of step.writes) {
      this.#observer.decided(write);
      this.mesos.decided(write);
    }
    for (const { task } of step.ended) if (!hasProcess(task.run)) onRun?.(task.run.id, endWithoutProcess(task)!);
    for (const { task } of step.ended) this.launchVolumes?.taskEnded(task);
    for (const { task } of step.ended) this.#standbyImages.taskEnded(task);
    this.#copies?.stepped(step);
    if (this.state.leader !== leader && this.#hasFault) this.#reportFault();
    for (const output of step.outputs) if (output.kind === "kill") this.#abortWriter(output.runId);
    this.#durability.push(step);
    this.#timer.armAt(this.#machine.nextDeadline());
  }

  #faultChanged(fault: HostFault | undefined): void {
    const { log } = this.#ports.telemetry;
    if (fault === undefined) log.info("this host takes new tasks again");
    else if (fault.isDiskFailed) log.error(`this host takes no new tasks, because ${fault.cause}`);
    else log.warn(`this host takes no new tasks, because ${fault.cause}`);
    this.#healthChanged();
  }

  #volumeDiskChanged(directory: string, failure: string | undefined): void {
    const { log } = this.#ports.telemetry;
    if (failure === undefined) log.info(`the disk of ${directory} works again`);
    else log.warn(`the disk of ${directory} ${failure}, so it is not offered`);
    this.#healthChanged();
  }

  #diskFailureOf(runId: string): string | undefined {
    return this.#health?.diskFailureFor(diskRootsOf(this.state.tasks.get(runId)));
  }

  get #hasFault(): boolean {
    return (this.#health?.fault ?? this.#health?.failedVolumeDisks[0]) !== undefined;
  }

  #healthChanged(): void {
    this.#mailbox.deliver({ kind: "fault", on: this.#hasFault });
    this.#reportFault();
    for (const { run, ended, killGraceMs } of this.state.tasks.values()) if (!ended && killGraceMs !== undefined) this.#abortWriter(run.id);
  }

  /** The leader learns of a change before the next ping, and a new leader before the report. */
  #reportFault(): void {
    const { leader } = this.state;
    if (leader !== undefined) this.#do({ kind: "say", link: leader.link, message: { session: leader.session, body: { $case: "pong", value: { sequence: 0 } } } });
  }

  /** A usual kill needs the journal and the ledger. A writer that is recovered elsewhere must not wait for them (8.17). */
  #abortWriter(runId: string): void {
    if (this.#diskFailureOf(runId) === undefined) return;
    for (const writer of writersOf(this.state, runId)) this.#ports.containers.abort?.(writer);
  }

  #release(outputs: readonly Output[]): void {
    for (const output of outputs) this.#do(this.#observer.released(output));
  }

  /** The leader hears of the certificate with each pong: it may have been renewed since. */
  #withDoubt(message: AgentMessage): AgentMessage {
    const { body } = message;
    if (body?.$case !== "pong") return message;
    const [certificateDoubt, { acceptsAnyIssuer }] = [this.#ports.certificateDoubt?.(), this.#ports];
    const telemetryFailure = this.#ports.telemetry.exportFailure();
    const fault = this.#health?.fault;
    const diskChecks = this.#ports.diskChecks?.();
    const warnings = { ...(fault && { fault, agentId: this.state.identity.agentId }), ...(certificateDoubt && { certificateDoubt }), ...(telemetryFailure && { telemetryFailure }) };
    const report = this.#health && diskReportOf(this.state, this.#health, this.#checkResults);
    const value = { ...body.value, ...warnings, ...(diskChecks !== undefined && { diskChecks }), ...(report && { disks: report }), ...(acceptsAnyIssuer === true && { acceptsAnyIssuer }) };
    const disks = fillingDisks(this.#ports.disks?.disks ?? []);
    return { ...message, body: { $case: "pong", value: disks.length === 0 ? value : { ...value, fillingDisks: { disks } } } };
  }

  /** A program that fails on a full disk can rarely log why. */
  #withFullDisk(input: Input): Input {
    if (input.kind !== "runChanged" || input.state.kind !== "exited" || input.state.status === 0) return input;
    if (input.state.killed && input.state.filledDisk !== true) return input;
    const disk = this.#ports.disks?.measureNow().find(isFull);
    return disk === undefined ? input : { ...input, state: { ...input.state, fullDisk: describeDisk(disk, "its host") } };
  }

  #withNetwork(message: AgentMessage): AgentMessage {
    if (message.body?.$case !== "greeting" || this.#ports.network === undefined) return message;
    return { ...message, body: { $case: "greeting", value: { ...message.body.value, supportsNetwork: true } } };
  }

  #withOwnMachine(message: AgentMessage): AgentMessage {
    if (message.body?.$case !== "report") return message;
    return { ...message, body: { $case: "report", value: { ...message.body.value, machine: this.#ports.ownMachine?.() } } };
  }

  #do(output: Output): void {
    switch (output.kind) {
      case "say":
        return this.#links.send(output.link, this.#withNetwork(this.#withDoubt(this.#withOwnMachine(output.message))));
      case "network":
        return this.#ports.network?.receive(output.update, (value) =>
          this.#links.send(output.link, { session: output.session, body: { $case: "networkClaim", value } }),
        );
      case "closeLink":
        return this.#links.close(output.link, output.reason);
      case "start":
        return this.#start(output);
      case "cancel":
        return this.#runner.cancel(output.runId);
      case "kill":
        return this.#runner.kill(output.runId, output.graceMs);
      case "endLeftovers":
        return this.#ports.leftovers?.end(output.runIds);
      case "check":
        return void this.#check(output);
      case "scan":
        return void this.#scan(output.task);
      case "resize":
        return this.#runner.resize(output.runId, limitsOfAll(output.launches.map((launch) => withCpuCap(launch, this.#settings))));
      case "freeNetworks":
        return this.#runner.freeNetworks(output.runId);
      case "collect":
        return this.#runner.remove(output.runId, () => void this.#ports.sandboxes.forgotten(output.runId, output.last && ownerBehind(output.last)));
      case "toExecutor":
      case "closeExecutor":
        return this.launchVolumes === undefined ? this.executors.say(output) : this.launchVolumes.send(output);
      case "executorReply":
        return this.executors.say(output);
      case "changeVolumes":
        return void this.#changeVolumes(output).catch(() => {});
      case "acknowledged":
        return this.#copies?.acknowledged(output.runId, output.seq);
      case "listSets":
        return this.#links.send(output.link, inventoryAnswer(this.state, this.#ports.copies?.store, output));
      case "alarm":
        return this.#alarm(output);
      case "leave":
        return this.#leave(output);
    }
  }

  #start({ runId, task }: Extract<Output, { kind: "start" }>): void {
    const context = this.#observer.starting(task);
    const sandbox = this.#ports.sandboxes.path(runId);
    const { agentId } = this.state.identity;
    const { host, run } = this.state.tasks.get(task.launchId) ?? {};
    if (host !== undefined && host !== run) void this.#ports.sandboxes.showTask(runId, host.id, task.task?.taskId?.value ?? "");
    const { introduceTo } = this.#ports;
    const isOfExecutor = isExecutor({ accepted: task });
    const ofMesos = mesosVariables(task, this.#settings, agentId);
    // Until it has a network of its own.
    const address = { MESOS_CONTAINER_IP: this.#settings.ip };
    const gpus = noGpuVariables(task, this.#settings);
    const more = { ...ofMesos, ...address, ...gpus, ...this.#proofOf(runId, task) };
    const sharedGroup = sharedGroupOf(this.state.tasks.get(task.launchId));
    const inheritedTelemetry = telemetryEnvironment(task, agentId, this.#exporter);
    // An executor is capped with its first task, whose cpus it may need in order to start.
    const capped = isOfExecutor ? task : { ...task, task: withCpuCap(task.task!, this.#settings) };
    const spec = { ...runSpecOf(capped, sandbox, agentId, context, more), ...(inheritedTelemetry && { inheritedTelemetry }), ...(sharedGroup !== undefined && { sharedGroup }) };
    this.#copies?.starting(runId);
    const request = { ...this.#wishOf(task), heldAddresses: () => heldAddresses(this.state, task) };
    this.#runner.start(runId, spec, request, isOfExecutor && introduceTo ? () => introduceTo(sandbox) : undefined);
  }

  /** With which an executor shows who it is. */
  #proofOf(cid: string, { hasToken, framework, task }: TaskAccepted): Readonly<Record<string, string>> {
    const { executorToken } = this.#ports;
    if (hasToken !== true || executorToken === undefined) return {};
    const token = executorToken({ fid: framework?.id?.value ?? "", eid: task?.executor?.executorId?.value ?? "", cid });
    return { MESOS_EXECUTOR_AUTHENTICATION_TOKEN: token };
  }

  #wishOf(accepted: TaskAccepted): ContainerRequest {
    const task = this.state.tasks.get(accepted.launchId);
    const { host, run } = task ?? {};
    const volumes = task && { volumes: runVolumesOf(task, (runId) => this.#ports.sandboxes.path(runId)), mountsVolumes: needsContainerForVolumes(task.run) };
    const group = host !== undefined && host !== run && { runId: host.id, sandbox: this.#ports.sandboxes.path(host.id), container: accepted.task?.executor?.container };
    const [command, own] = [commandBehind(accepted)!, containerBehind(accepted)];
    const ownNames = labelOf(accepted.task, STABLE_ADDRESSES_LABEL)?.split(",");
    const namesOf = labelOf(accepted.task, NAMES_OF_LABEL);
    if (!group) return { command, container: own, ownNames, namesOf, ...volumes, ...(instanceOf(accepted.task) !== undefined && { instance: accepted.task }) };
    return { command, container: containerInGroup(own, group.container), sharesGroupIpc: sharesGroupIpc(own, group.container), group, ...volumes };
  }

  async #check(order: Extract<Output, { kind: "check" }>): Promise<void> {
    const { which, task, timeoutMs } = order;
    const networks = this.state.runs.get(runIdOf(task))?.networks;
    const group = this.state.tasks.get(task.launchId)?.host?.id;
    const { agentId } = this.state.identity;
    const variables = { ...mesosVariables(task, this.#settings, agentId), ...noGpuVariables(task, this.#settings) };
    const probe = probeOf(order, this.#ports.sandboxes.path(runIdOf(task)), agentId, networks, this.#settings.ip, group, variables);
    const checked = this.state.tasks.get(task.launchId);
    const run = async (): Promise<ProbeResult> => {
      const result = await this.#ports.checks.run(probe, timeoutMs, this.#scope.signal);
      this.#checkResults.record(checked, which, result);
      return result;
    };
    const finding = await (this.#health === undefined ? run() : runDespiteStall(run, this.#health, diskRootsOf(checked), this.#ports.clock));
    if (needsScanBefore(this.state.tasks.get(task.launchId), which, finding)) await this.#scan(task);
    this.#mailbox.deliver({ kind: "checked", launchId: task.launchId, which, finding });
  }

  async #scan(task: TaskAccepted): Promise<void> {
    const { run, host } = this.state.tasks.get(task.launchId) ?? {};
    const sockets = await this.#ports.checks.listeningSockets?.(run?.networks && networkRunIdOf(task, host?.id), this.#scope.signal);
    if (sockets === undefined) return;
    let otherPorts: readonly number[] | undefined;
    if (needsOtherPorts(this.state, this.state.tasks.get(task.launchId), sockets)) {
      // On the host's network, most of the sockets belong to other programs.
      otherPorts = run?.networks ? sockets.map(({ port }) => port) : await this.#ports.containers.portsOf?.(runIdOf(task)).catch(() => []);
    }
    this.#mailbox.deliver({ kind: "scanned", launchId: task.launchId, sockets, otherPorts });
  }

  /** Rejects only when the agent stops. Its next process repeats the changes. */
  async #changeVolumes({ uuid, ...changes }: Extract<Output, { kind: "changeVolumes" }>): Promise<void> {
    const { volumes, clock, random, telemetry } = this.#ports;
    const options = { clock, random, signal: this.#scope.signal, log: telemetry.log };
    for (const volume of changes.destroy) this.#standbyImages.release(volume);
    const warning = volumes === undefined ? "This agent keeps no volumes on disk" : await changeVolumes(changes, { ...options, volumes });
    this.#mailbox.deliver({ kind: "volumesChanged", uuid, warning });
  }

  #storageChanged(storage: Storage, error: unknown): void {
    const { log } = this.#ports.telemetry;
    if (storage === "good") {
      log.info("the journal is writable again");
      this.#runner.hostRecovered();
    } else {
      log.error(`the journal is ${storage}: new tasks are refused, and running tasks continue`, { error });
      void this.#ports.sandboxes.collect();
    }
    this.#health?.setJournalStall(storage === "stalled" ? { errorCode: journalErrorOf(error) } : undefined);
    this.#mailbox.deliver({ kind: "storage", storage });
  }

  #alarm({ cause, message, traceparent }: Extract<Output, { kind: "alarm" }>): void {
    if (this.#alarms.has(cause) || this.#alarms.size >= MAX_ALARMS) return;
    this.#alarms.add(cause);
    this.#ports.telemetry.log.error(message, { alarm: cause, ...(traceparent && { traceparent }) });
  }

  #leave({ reason, message, isFinal, recordedStarts }: AgentLeft): void {
    if (this.#left !== undefined) return;
    this.#left = { reason, message, isFinal, recordedStarts };
    this.#ports.telemetry.log.error(`the leader told this agent to stop (${reason}): ${message}`);
    if (reason === "duplicate") this.#scope.fail(new MesarchError("conflict", `another agent has this identity: ${message}`));
    else void this.#scope.stop();
  }
}
