/**
 * A framework that wants services to run and jobs to be done, and goes about it like any user of the SDK: what is
 * unanswered it leaves to the session, what it lost sight of it asks about.
 */
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { commandTask, fits, isTerminal, type Offer, type TaskInfo, TaskState, taskStateName, type TaskStatus } from "../../../src/sdk/index.ts";
import { ContainerInfo, ContainerInfo_Type, Image_Type, type OperationStatus, Volume_Mode } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Recorder } from "../../history/recorder.ts";
import type { Chance } from "../../sim/world/chance.ts";
import { type VolumeStep, VolumeWorkload } from "../../sim/actors/volume-workload.ts";
import { imageFiles, mountedPrograms } from "../cluster/images.ts";
import { WITNESS_CPUS } from "../cluster/programs.ts";
import { BUSY_BEATS, BusyVolume } from "./busy-volume.ts";
import type { KnownTask } from "./recall.ts";
import { type Framework, RecordedSession } from "./recorded-session.ts";
import { prepareLaunch, EXECUTOR_RESOURCES, type LaunchMode } from "./launch-modes.ts";

export interface Wants {
  readonly services: number;
  /** Jobs at a time; while it works there is always another one. */
  readonly jobs: number;
  /** How long a job lives, in beats of a fifth of a second. */
  readonly jobBeats: readonly [least: number, most: number];
  /** A service is killed now and then, and replaced. */
  readonly killEveryMs: number | undefined;
  readonly reconcileEveryMs: number | undefined;
  /** How often an update is not acknowledged when it first comes. */
  readonly forgetsAck: number;
  /** Each launch goes one of these; as mere commands if not said. */
  readonly ways?: readonly LaunchMode[];
  /** How often a task is a container. */
  readonly containers?: number;
  /** How often such a one has an image. */
  readonly images?: number;
  /** One in this many jobs in containers ends by taking all memory or all processes that it can get. */
  readonly stormEvery?: number;
  /** The share of jobs that operate on reservations and volumes instead. The framework then needs a role. */
  readonly volumes?: number;
  /** It also tries to destroy a shared volume that a task is using. The framework then needs a role. */
  readonly destroysBusyVolume?: true;
  /** An operator sets quota, drains agents and takes machines down. */
  readonly maintenance?: true;
}

export interface PlayerOptions {
  readonly framework: Framework;
  readonly wants: Wants;
  readonly recorder: Recorder;
  readonly chance: Chance;
  /** Directory that witnesses write to, and the program they are. */
  readonly witnesses: string;
  readonly script: string;
  /** Begins the ids of its tasks; with each start of the process another one. */
  readonly prefix: string;
  readonly known: readonly KnownTask[];
}

/** It names its process by the number that the host knows, and writes where the host reads. */
function containerFor({ witnesses, script }: PlayerOptions, image: string | undefined): ContainerInfo {
  const shown = image === undefined ? [] : [...mountedPrograms, dirname(script)];
  const volumes = [
    { hostPath: witnesses, containerPath: witnesses, mode: Volume_Mode.RW },
    ...shown.map((path) => ({ hostPath: path, containerPath: path, mode: Volume_Mode.RO })),
  ];
  const mesos = image === undefined ? undefined : { image: { type: Image_Type.DOCKER, docker: { name: `file:${image}` } } };
  return ContainerInfo.fromPartial({ type: ContainerInfo_Type.MESOS, mesos, linuxInfo: { sharePidNamespace: true }, volumes });
}

const TICK_MS = 150;
/** An offer not used by then is given back, so that others get it. */
const HOLD_MS = 1_200;
/** Tasks launched with one call. */
const BATCH = 8;
const RECONNECT_MS = 200;
const GRACES_MS = [500, 1_500] as const;
/** Of a task that makes another one a group: long enough to see the end of that. */
const COMPANION_BEATS = 100;
const STORMS = ["memory", "processes"] as const;
const COMMANDS: readonly LaunchMode[] = ["command"];

export class Player {
  readonly #options: PlayerOptions;
  readonly #tasks: Map<string, KnownTask>;
  readonly #offers = new Map<string, { readonly offer: Offer; readonly since: number }>();
  readonly #volumes: VolumeWorkload;
  readonly #busyVolume: BusyVolume | undefined;
  #session: RecordedSession | undefined;
  /** The last one, for now. */
  #unacknowledged: TaskStatus | undefined;
  #serial = 0;
  #launched = 0;
  #containedJobs = 0;
  #working = true;
  /** A recovery lasts until the next launch (I28), so a new leader gets a job even if the framework has enough of them. */
  #needsProbeJob = false;
  /** Single jobs rarely add up to the quota limit on a slow machine, so one offer of a new leader is filled with jobs (I42). */
  #needsBurst = false;
  #over = false;

  constructor(options: PlayerOptions) {
    this.#options = options;
    this.#tasks = new Map(options.known.map((task) => [task.id, task]));
    const role = options.framework.roles?.[0] ?? "*";
    this.#volumes = new VolumeWorkload(role, options.prefix, options.chance, true);
    this.#busyVolume = options.wants.destroysBusyVolume === true ? new BusyVolume(role, options.prefix) : undefined;
  }

  get id(): string {
    return this.#options.framework.id;
  }

  /** What it wants and does not have; empty when it is content. */
  get wishes(): string[] {
    if (this.#over) return [];
    const wishes: string[] = [];
    if (this.#session?.subscribed !== true) wishes.push(`${this.id} is not subscribed`);
    const missing = this.#missingServices();
    if (missing > 0) wishes.push(`${this.id} misses ${missing} services`);
    const waiting = this.#open().filter(({ state, service }) => !service || state !== TaskState.TASK_RUNNING);
    if (waiting.length > 0) wishes.push(`${this.id} waits for ${waiting.length} tasks, of them ${waiting[0]!.id} (${taskStateName(waiting[0]!.state)})`);
    if ((this.#session?.unanswered ?? 0) > 0) wishes.push(`${this.id} waits for ${this.#session!.unanswered} answers`);
    return wishes;
  }

  get running(): number {
    return [...this.#tasks.values()].filter(({ state }) => state === TaskState.TASK_RUNNING).length;
  }

  /** Launches that were answered as done, by this process. */
  get launched(): number {
    return this.#launched + (this.#session?.launched ?? 0);
  }

  /** Plays until it is over; never rejects. */
  async play(): Promise<void> {
    const timers = [
      setInterval(() => this.#tick(), TICK_MS),
      this.#every(this.#options.wants.killEveryMs, () => this.#killOne()),
      this.#every(this.#options.wants.reconcileEveryMs, () => this.#reconcile()),
    ];
    while (!this.#over) {
      try {
        this.#session = await RecordedSession.connect(this.#options.framework, this.#options.recorder);
        if (this.#over) await this.#session.teardown();
        // What it knew of may have changed while it was away, or never have come about.
        this.#session.reconcile([]);
        const open = this.#open().map(({ id }) => id);
        if (open.length > 0) this.#session.reconcile(open);
        for await (const event of this.#session.events()) {
          if (event.type === "offers") for (const offer of event.offers) this.#offers.set(offer.id?.value ?? "", { offer, since: performance.now() });
          if (event.type === "leaderChanged") this.#leaderChanged();
          if (event.type === "rescinded") for (const id of event.offerIds) this.#offers.delete(id);
          if (event.type === "update") this.#updated(event.status);
          if (event.type === "operationUpdate") this.#operationUpdated(event.status);
        }
      } catch {
        // Written down already.
      }
      this.#launched = this.launched;
      this.#session = undefined;
      this.#offers.clear();
      await delay(RECONNECT_MS);
    }
    for (const timer of timers) clearInterval(timer);
  }

  /** Does to what is another's what it would do to its own: nothing may come of it (I26). */
  meddle(other: Player): void {
    const session = this.#session;
    if (session?.subscribed !== true) return;
    const [task] = other.#open();
    if (task !== undefined) {
      session.kill(task.id, GRACES_MS[0], undefined);
      session.reconcile([task.id]);
    }
    if (other.#unacknowledged !== undefined) session.acknowledge(other.#unacknowledged);
    const [held] = other.#offers.values();
    if (held !== undefined) session.launch(held.offer, [this.#newTask(false, held.offer)]);
  }

  /** No new jobs, no more kills: what runs may end. */
  settle(): void {
    this.#working = false;
  }

  /** Ends everything it has, for good. */
  async teardown(): Promise<void> {
    this.#over = true;
    await this.#session?.teardown();
  }

  /** The same for what the history does not tell of any more. */
  async teardownUnrecorded(): Promise<void> {
    this.#over = true;
    await this.#session?.unrecorded.teardown({ timeoutMs: 10_000 }).catch(() => {});
  }

  #every(ms: number | undefined, act: () => void): NodeJS.Timeout | undefined {
    return ms === undefined ? undefined : setInterval(() => this.#working && act(), ms);
  }

  #leaderChanged(): void {
    const { jobs, maintenance } = this.#options.wants;
    this.#needsProbeJob = jobs > 0;
    this.#needsBurst = maintenance === true;
  }

  #tick(): void {
    const { wants, chance } = this.#options;
    if (this.#session?.subscribed !== true) return;
    const largest = this.#largest();
    const jobs = this.#open().filter(({ service }) => !service).length;
    let services = this.#missingServices();
    let job = this.#working && (jobs < wants.jobs || this.#needsProbeJob);
    for (const [id, { offer, since }] of this.#offers) {
      const room = fits(offer, largest);
      const destroy = this.#working ? this.#busyVolume?.destroyOperation(offer, performance.now()) : undefined;
      if (destroy !== undefined) {
        this.#offers.delete(id);
        this.#session.operate(offer, [destroy]);
      } else if (room > 0 && services > 0) {
        const count = Math.min(room, services, BATCH);
        services -= count;
        this.#launch(offer, room, Array.from({ length: count }, () => this.#newTask(true, offer)));
      } else if (room > 0 && this.#working && this.#needsBurst) {
        this.#needsBurst = false;
        job = false;
        // The limit is below this sum, so a correct leader offers less room.
        const count = Math.min(room, wants.services + wants.jobs);
        this.#launch(offer, room, Array.from({ length: count }, () => this.#newTask(false, offer)));
      } else if (room > 0 && job) {
        job = false;
        const busyStep = this.#busyVolume?.launchStep(offer);
        if (busyStep !== undefined) this.#busyVolume!.launched(this.#launchOnVolume(offer, busyStep, BUSY_BEATS), offer);
        else if (!(chance.happens(wants.volumes ?? 0) && this.#operate(offer))) this.#launch(offer, room, [this.#newTask(false, offer)]);
      } else if (performance.now() - since > HOLD_MS) {
        this.#offers.delete(id);
        this.#session.decline(offer, chance.between(0.1, 0.5));
      }
    }
  }

  #launch(offer: Offer, room: number, wanted: readonly TaskInfo[]): void {
    const { wants, chance, witnesses } = this.#options;
    this.#offers.delete(offer.id?.value ?? "");
    const way = chance.pick(wants.ways ?? COMMANDS);
    const isAlone = way === "group" && wanted.length === 1 && room > 1;
    const { tasks, executor } = prepareLaunch(way, isAlone ? [...wanted, this.#newTask(false, offer, COMPANION_BEATS)] : wanted, witnesses, chance);
    this.#session!.launch(offer, tasks, executor);
    this.#needsProbeJob = false;
  }

  /** Returns whether it used the offer. */
  #operate(offer: Offer): boolean {
    const step = this.#volumes.next(offer);
    if (step === undefined) return false;
    const { operations, volume } = step;
    this.#offers.delete(offer.id?.value ?? "");
    if (volume === undefined) this.#session!.operate(offer, operations);
    else this.#launchOnVolume(offer, { operations, volume });
    return true;
  }

  /** Returns the id of the task. */
  #launchOnVolume(offer: Offer, { operations, volume }: Required<VolumeStep>, beats?: number): string {
    this.#offers.delete(offer.id?.value ?? "");
    const task = this.#newTask(false, offer, beats);
    task.resources.push(volume);
    task.command!.environment!.variables.push({ name: "VOLUME", value: volume.disk!.volume!.containerPath });
    this.#session!.launch(offer, [task], undefined, operations);
    return task.taskId!.value!;
  }

  #operationUpdated(status: OperationStatus): void {
    const isWithheld = this.#working && this.#volumes.willRepeat(status.operationId?.value ?? "");
    if (status.uuid !== undefined && !isWithheld) this.#session?.acknowledgeOperation(status);
  }

  /** A task with all that may come with it. */
  #largest(): TaskInfo {
    const task = this.#task("", true);
    return this.#options.wants.ways === undefined ? task : { ...task, resources: [...task.resources, ...EXECUTOR_RESOURCES] };
  }

  #newTask(service: boolean, offer: Offer, beats?: number): TaskInfo {
    const id = `${this.#options.prefix}.${service ? "s" : "j"}${(this.#serial += 1)}`;
    this.#tasks.set(id, { id, service, state: TaskState.TASK_STAGING, agent: offer.agentId?.value ?? "", killed: false });
    return this.#task(id, service, beats);
  }

  #task(id: string, service: boolean, beats?: number): TaskInfo {
    const { wants, chance, witnesses, script } = this.#options;
    const env: Record<string, string> = { WITNESSES: witnesses };
    if (!service && id !== "") env["BEATS"] = String(beats ?? chance.integer(...wants.jobBeats));
    // Some services have to be ended with KILL.
    if (service && id !== "" && chance.happens(0.2)) env["STUBBORN"] = "1";
    const isContained = id !== "" && chance.happens(wants.containers ?? 0);
    const storm = isContained && !service ? this.#nextStorm() : undefined;
    if (storm !== undefined) env["STORM"] = storm;
    const task = commandTask({ name: service ? "service" : "job", id, command: ["bash", script, id], env, cpus: WITNESS_CPUS, mem: 16 });
    if (!isContained) return task;
    const image = chance.happens(wants.images ?? 0) ? chance.pick(imageFiles(witnesses)) : undefined;
    return { ...task, container: containerFor(this.#options, image) };
  }

  /** Storms follow a fixed order, so that even a short run tests the memory limit. */
  #nextStorm(): (typeof STORMS)[number] | undefined {
    const { stormEvery } = this.#options.wants;
    const position = this.#containedJobs;
    this.#containedJobs += 1;
    return stormEvery !== undefined && position % stormEvery === 0 ? STORMS[(position / stormEvery) % STORMS.length] : undefined;
  }

  #open(): KnownTask[] {
    return [...this.#tasks.values()].filter(({ state }) => !isTerminal(state) && state !== TaskState.TASK_UNREACHABLE);
  }

  #missingServices(): number {
    return this.#options.wants.services - this.#open().filter(({ service, killed }) => service && !killed).length;
  }

  #updated(status: TaskStatus): void {
    const task = this.#tasks.get(status.taskId?.value ?? "");
    if (task !== undefined) {
      task.state = status.state ?? TaskState.TASK_STAGING;
      if (isTerminal(task.state) || task.state === TaskState.TASK_UNKNOWN) this.#tasks.delete(task.id);
      if (task.state === TaskState.TASK_RUNNING) this.#busyVolume?.running(task.id, performance.now());
      if (!this.#tasks.has(task.id)) this.#busyVolume?.ended(task.id);
    }
    if ((status.uuid?.length ?? 0) === 0) return;
    if (this.#options.chance.happens(this.#options.wants.forgetsAck)) this.#unacknowledged = status;
    else this.#session?.acknowledge(status);
  }

  #killOne(): void {
    const { chance } = this.#options;
    const running = this.#open().filter(({ service, killed, state }) => service && !killed && state === TaskState.TASK_RUNNING);
    if (running.length === 0 || this.#session?.subscribed !== true) return;
    const task = chance.pick(running);
    task.killed = true;
    this.#session.kill(task.id, chance.pick(GRACES_MS), chance.happens(0.5) ? task.agent : undefined);
  }

  #reconcile(): void {
    if (this.#session?.subscribed !== true) return;
    this.#session.reconcile(this.#options.chance.happens(0.5) ? [] : this.#open().map(({ id }) => id));
  }
}
