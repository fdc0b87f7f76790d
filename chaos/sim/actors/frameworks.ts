/**
 * Frameworks: schedulers that want a number of services to run and jobs to be done, and go about it like any user. Some
 * speak through the SDK, some do not know it. The scheduler process may die; what the framework remembers stays.
 *
 * - Half of the frameworks are SDK sessions, and half are clients without the SDK. They hold offers, forget to acknowledge, read slowly,
 *   kill tasks early, die and freeze.
 * - A quarter of the frameworks set checks on most of their tasks. Some tasks become unhealthy, and only these may be killed by a health
 *   check. Some checks hang, or the host cannot start them.
 */
import { MOVES_TASKS_LABEL } from "../../../src/core/model/labels.ts";
import { isTerminal, TaskState, type Offer, type SchedulerEvent, type TaskStatus } from "../../../src/sdk/index.ts";
import { launchOperation } from "../../../src/sdk/scheduler/calls.ts";
import type { Offer_Operation, OperationStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { CallName, CallValue, ObservationName, Unrecorded } from "../../history/event.ts";
import { type OpenCall, Recorder } from "../../history/recorder.ts";
import { operationUpdateOf, unreservedOf } from "../../history/reservations.ts";
import { amountsOf } from "../../history/rows.ts";
import { hex, isNotDone, offerOf, updateOf } from "../../history/sessions.ts";
import { Chance } from "../world/chance.ts";
import { loseLaunch, mayLoseLaunch } from "../lost-launch.ts";
import type { Meddler } from "./meddling.ts";
import type { Network } from "../world/network.ts";
import { PlainScheduler } from "./plain-scheduler.ts";
import type { SchedulerClient, SchedulerListener, Send } from "./schedulers.ts";
import { SdkScheduler } from "./sdk-scheduler.ts";
import { SimProcess, type VirtualTime } from "../world/virtual-time.ts";
import { PARENT_ROLE, VolumeWorkload } from "./volume-workload.ts";
import { executorOf, type KnownTask, Workload, type WorkloadPlan } from "./workload.ts";
import { ClaimList } from "./claims.ts";

export interface FrameworkPlan extends WorkloadPlan {
  readonly failoverTimeoutS: number;
  readonly partitionAware: boolean;
  /** It has the label that makes a safe drain wait until its tasks end. */
  readonly movesTasks?: boolean;
  /** How often an update is not acknowledged at first. */
  readonly forgetsAck: number;
  /** Its schedulers speak through the SDK. */
  readonly sdk: boolean;
  /** The agent that its offer constraints exclude. */
  readonly avoids?: number;
  /** The share of its offers that it uses for reservations and volumes. With this it has a role of its own. */
  readonly volumes?: number;
}

export interface FrameworksWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly masters: readonly string[];
  readonly write: (event: Unrecorded) => void;
  /** When faults end. Until then there is always more to do. */
  readonly healAt: number;
}

/** Between two questions about tasks that were launched and of which nothing is heard. */
const SILENCE_MS = 30_000;
/** Launched with one offer. */
const TASKS_AT_ONCE = 4;
/** By then the next update may be what waits for an acknowledgement. */
const ACKNOWLEDGES_TWICE = 0.1;
/** Times that one update goes without its acknowledgement. */
const FORGETS_AT_MOST = 2;
/** What it was never told; nothing must come of it (I19). */
const ACKNOWLEDGES_WRONGLY = 0.02;
/** An offer is kept for a while, so often, and for so long at most. */
const HOLDS = 0.2;
const HOLD_MS = 4_000;
/** So many frameworks want no offers while they want nothing, and look so often whether that is so. */
const RESTS = 0.4;
const REST_MS = 7_000;
/** Who wants nothing declines for so much longer: offers that nobody needs were a quarter of all that happened. */
const PATIENCE = 4;
/** What was offered before may be read so much later, as long as it runs. */
const READ_MS = 5_000;
/** A task is killed in the same breath in which it is launched. */
const KILLS_AT_ONCE = 0.05;
/** Between TERM and KILL, as a kill does not say. */
const GRACE_MS = 3_000;
/** An ACCEPT with operations is sent twice. */
const ACCEPTS_TWICE = 0.2;
const CLAIM_MS = 1_000;

type CallOutcome = "ok" | "fail" | "unknown";

export class SimFramework implements SchedulerListener, Meddler {
  readonly plan: FrameworkPlan;
  over = false;
  readonly #world: FrameworksWorld;
  readonly #chance: Chance;
  /** For what it does to executors. */
  readonly #dealings: Chance;
  readonly #workload: Workload;
  readonly #volumes: VolumeWorkload;
  readonly #volumeChance: Chance;
  readonly #recorder: Recorder;
  readonly #claims: ClaimList | undefined;
  /** Calls under way, and the attempts to subscribe. */
  readonly #open = new Map<OpenCall, CallName>();
  /** Offers that it has not decided upon. */
  readonly #held = new Map<string, Offer>();
  #process: SimProcess | undefined;
  #client: SchedulerClient | undefined;
  #subscribed = false;
  #starts = 0;
  /** Wants nothing more, and ends what it has. */
  #closing = false;
  #killsNext = false;
  #losesNext = false;
  #messages = 0;
  /** Updates that it did not acknowledge, and how often. */
  readonly #forgotten = new Map<string, number>();
  /** Tasks that it asked about by name, or has to, and has heard nothing of since. */
  readonly #unanswered = new Set<string>();
  /** It may have no offers because it wanted none, and surely has none since then. */
  #resting = false;
  #restsSince = Infinity;
  /** Away, and not to be started. */
  #retired = false;

  constructor(world: FrameworksWorld, plan: FrameworkPlan) {
    this.#world = world;
    this.plan = plan;
    this.#chance = new Chance(world.seed, `framework/${plan.name}`);
    this.#workload = new Workload(plan, this.#chance, new Chance(world.seed, `executors/${plan.name}`), new Chance(world.seed, `checks/${plan.name}`), () => world.time.now / world.healAt);
    this.#dealings = new Chance(world.seed, `dealings/${plan.name}`);
    this.#volumeChance = new Chance(world.seed, `operations/${plan.name}`);
    this.#volumes = new VolumeWorkload(this.#role, plan.name, this.#volumeChance);
    this.#recorder = new Recorder(() => world.time.now, { write: world.write, close: () => {} });
    const { name: framework, priority } = plan;
    this.#claims = priority && new ClaimList(priority, (id, isOpen) => this.#observe("claim", { framework, id, priority, isOpen }));
  }

  get name(): string {
    return this.plan.name;
  }

  get process(): SimProcess | undefined {
    return this.#process?.alive ? this.#process : undefined;
  }

  get #role(): string {
    return this.plan.volumes === undefined ? "*" : `${PARENT_ROLE}/${this.name}`;
  }

  get #usesVolumes(): boolean {
    return this.plan.volumes !== undefined && this.#world.time.now < this.#world.healAt;
  }

  get #avoids(): string | undefined {
    return this.plan.avoids === undefined ? undefined : `a${this.plan.avoids + 1}`;
  }

  /** What it wants and does not have, in words; empty when it is content. On agents that are `lost` nothing can be done. */
  wishes(lost: ReadonlySet<string>): string[] {
    return this.over || this.#retired ? [] : this.#workload.wishes(lost);
  }

  start(): void {
    if (this.process !== undefined || this.over || this.#retired) return;
    const { time, network, masters, seed } = this.#world;
    const { failoverTimeoutS, partitionAware, sdk } = this.plan;
    const actor = `framework/${this.name}`;
    this.#starts += 1;
    const process = new SimProcess(time, actor, this.name);
    this.#process = process;
    const Client = sdk ? SdkScheduler : PlainScheduler;
    this.#client = new Client({
      process,
      network,
      masters,
      seed,
      framework: this.name,
      failoverTimeoutS,
      partitionAware,
      labels: this.plan.movesTasks === true ? { [MOVES_TASKS_LABEL]: "true" } : {},
      role: this.#role,
      avoids: this.#avoids,
      start: this.#starts,
      listener: this,
      mark: (name) => this.#observe("mark", { name }),
      complain: (message) => this.#complain(message),
    });
    this.#resting = false;
    this.#restsSince = Infinity;
    this.#askAboutSilence(process);
    if (this.#claims !== undefined) this.#keepClaiming(process);
    else if (new Chance(seed, `rests/${this.name}`).happens(RESTS)) void this.#rest(process, this.#client);
  }

  kill(): void {
    this.#process?.kill();
    this.#subscribed = false;
    this.#held.clear();
    // What a scheduler had asked and not yet heard of is not remembered by its successor, which reconciles instead.
    for (const call of [...this.#open.keys()]) call.unknown("the scheduler died");
  }

  retire(): void {
    this.kill();
    this.#retired = true;
  }

  hire(): void {
    this.#retired = false;
  }

  /**
   * After a restore: it starts, though it may have been told that it is removed, and asks by name about what it has. Of a
   * task that the backup lacks nobody tells it by himself if its agent is removed before it is heard.
   */
  reopen(): void {
    for (const { id } of this.#workload.open) this.#unanswered.add(id);
    if (this.over && !this.#closing) {
      this.over = false;
      this.kill();
    }
    this.start();
  }

  /** Ends everything it has. */
  teardown(): void {
    this.#closing = true;
    if (!this.over) void this.#call("teardown", { framework: this.name }, (client) => client.teardown());
  }

  /** Kills one of its tasks, if any runs. */
  killOne(): void {
    const { running } = this.#workload;
    if (running.length > 0) void this.#kill(this.#chance.pick(running));
  }

  /** Kills the next task that it launches, as soon as it knows that it did. */
  killNext(): void {
    this.#killsNext = true;
  }

  /** Kills a task of the next group that it launches before their agent can hear of them. */
  killUnheard(): void {
    this.#losesNext = true;
  }

  /** Ends one of its executors, and what runs in it. */
  shutdownOne(): void {
    const tasks = this.#workload.inOneExecutor(this.#dealings);
    if (tasks.length > 0 && !this.#closing) void this.#shutdown(tasks);
  }

  /** Says something to one of its executors, which answers. */
  messageOne(): void {
    const [task] = this.#workload.inOneExecutor(this.#dealings);
    if (task === undefined || !this.#subscribed || this.#closing) return;
    this.#messages += 1;
    this.#client!.message(task.agent, executorOf(task), `${this.name}/${executorOf(task)}: ${this.#messages}`).catch(() => {});
  }

  meddle<K extends CallName>(op: K, value: CallValue<K>, send: Send): void {
    if (this.#subscribed && !this.#closing) void this.#call(op, value, send);
  }

  /** Asks about everything, or about each task it thinks is open. */
  reconcile(explicit: boolean): void {
    const open = this.#workload.open.map(({ id }) => id);
    if (!explicit || open.length > 0) this.#reconcile(explicit ? open : []);
  }

  asks(): OpenCall {
    const { name, failoverTimeoutS, partitionAware, movesTasks } = this.plan;
    return this.#invoke("subscribe", { framework: name, failoverTimeoutMs: failoverTimeoutS * 1_000, partitionAware, ...(movesTasks && { movesTasks }) });
  }

  subscribed(): void {
    this.#subscribed = true;
    this.#claims?.repeat();
    this.#observe("subscribed", { framework: this.name });
    if (this.#starts > 1 || this.#chance.happens(0.3)) this.reconcile(this.#chance.happens(0.5));
  }

  disconnected(): void {
    this.#subscribed = false;
    this.#observe("disconnected", { framework: this.name });
    // The SDK has told of each before.
    if (this.plan.sdk && this.#held.size > 0) this.#complain("offers of a leader that is lost were not taken back");
    this.#held.clear();
  }

  told(event: SchedulerEvent): void {
    if (event.type === "offers") for (const offer of event.offers) this.#offered(offer);
    else if (event.type === "update") this.#updated(event.status);
    else if (event.type === "operationUpdate") this.#operationUpdated(event.status);
    else if (event.type === "inverseOffers") this.#client!.acceptInverseOffers(event.offers.map(({ id }) => id?.value ?? "")).catch(() => {});
    else if (event.type === "message") this.#answered(event.executorId, Buffer.from(event.data).toString());
    else if (event.type === "failure") {
      const { agentId: agent = "", executorId: executor } = event;
      this.#observe("failure", { framework: this.name, agent, ...(executor !== undefined && { executor }) });
    }
    else if (event.type === "rescinded") {
      for (const offer of event.offerIds) {
        this.#held.delete(offer);
        this.#observe("rescind", { framework: this.name, offer });
      }
    }
  }

  /** All else that matters is said again, or can be asked for. */
  unread(event: SchedulerEvent): void {
    if (event.type !== "update" || !isTerminal(event.status.state!)) return;
    const { task, uuid, reason } = updateOf(this.name, event.status);
    if (uuid === "" && reason !== "REASON_RECONCILIATION") this.#observe("refusalUnread", { framework: this.name, task });
  }

  refused(message: string): void {
    this.#subscribed = false;
    this.#observe("frameworkError", { framework: this.name, message });
    if (!/removed/.test(message)) return;
    this.over = true;
    for (const [call, op] of [...this.#open]) {
      if (op === "teardown") call.ok();
      else call.unknown(message);
    }
  }

  /** After a restore masters say nothing of what an agent may still tell (5.4), so silence is asked about again. */
  #askAboutSilence(process: SimProcess): void {
    process.clock.after(SILENCE_MS, () => {
      const silent = this.#workload.open.filter(({ id, state }) => state === TaskState.TASK_STAGING || this.#unanswered.has(id)).map(({ id }) => id);
      if (this.#subscribed && silent.length > 0) this.#reconcile(silent);
      this.#askAboutSilence(process);
    });
  }

  #keepClaiming(process: SimProcess): void {
    if (this.#subscribed) this.#claim([]);
    process.clock.after(CLAIM_MS, () => this.#keepClaiming(process));
  }

  #claim(offered: readonly string[]): void {
    const claims = this.#claims?.update(this.#world.time.now, this.#closing ? 0 : this.#workload.missing, offered);
    if (claims !== undefined) this.#client!.claim(claims).catch(() => {});
  }

  async #rest(process: SimProcess, client: SchedulerClient): Promise<void> {
    for (;;) {
      await new Promise<void>((resolve) => process.clock.after(REST_MS, resolve));
      const isContent = this.#isContent;
      if (isContent === this.#resting) continue;
      this.#resting = true;
      this.#restsSince = Infinity;
      try {
        await (isContent ? client.suppress() : client.revive());
        if (isContent) this.#restsSince = process.ranMs;
        else this.#resting = false;
      } catch {
        // Whether it rests is not known. If it is not to, it asks for offers again.
      }
    }
  }

  get #isContent(): boolean {
    return !this.#usesVolumes && this.#workload.wishes(new Set()).length === 0 && this.#workload.surplus === undefined;
  }

  /** A repeated request names the task's agent. Without it, the answer waits for every agent that is missing since a restore (5.4). */
  #reconcile(tasks: readonly string[]): void {
    const references = tasks.map((taskId) => ({ taskId, agentId: this.#unanswered.has(taskId) ? this.#workload.get(taskId)?.agent : undefined }));
    for (const task of tasks) this.#unanswered.add(task);
    void this.#call("reconcile", { framework: this.name, tasks }, (client) => client.reconcile(references));
  }

  #offered(offer: Offer): void {
    this.#observe("offer", offerOf(this.name, offer));
    if (offer.hostname === this.#avoids) this.#complain("offers come of an agent that its offer constraints exclude");
    if (this.#process!.ranMs - this.#restsSince > READ_MS) this.#complain("offers come that are not wanted");
    const id = offer.id?.value ?? "";
    this.#held.set(id, offer);
    const decide = (): void => {
      if (this.#held.delete(id)) this.#decide(offer);
    };
    if (this.#chance.happens(HOLDS)) this.#process?.clock.after(this.#chance.between(0, HOLD_MS), decide);
    else decide();
  }

  #decide(offer: Offer): void {
    const { surplus } = this.#workload;
    if (surplus !== undefined) void this.#kill(surplus);
    const { offer: id, agent } = offerOf(this.name, offer);
    if (this.#usesVolumes && this.#volumeChance.happens(this.plan.volumes!) && this.#operate(offer, agent)) return;
    const resources = amountsOf(unreservedOf(offer.resources));
    const room = Math.floor(Math.min((resources["cpus"] ?? 0) / 500, (resources["mem"] ?? 0) / 64_000));
    const tasks = this.#closing ? [] : this.#workload.next(agent, Math.min(room, TASKS_AT_ONCE));
    this.#claim(offer.claims?.ids ?? []);
    if (tasks.length > 0) return void this.#launch(offer, agent, tasks);
    const refuseSeconds = this.#chance.between(1, 4) * (this.#isContent ? PATIENCE : 1);
    void this.#call("decline", { framework: this.name, offers: [id] }, (client) => client.decline(offer, refuseSeconds));
  }

  /** Returns whether it used the offer. */
  #operate(offer: Offer, agent: string): boolean {
    const step = this.#volumes.next(offer);
    if (step === undefined) return false;
    const { operations, volume } = step;
    if (volume !== undefined) {
      void this.#launch(offer, agent, [this.#workload.onVolume(agent, volume)], operations);
      return true;
    }
    const value = { framework: this.name, agent, offers: [offer.id?.value ?? ""], operations: operations.map(({ id }) => id?.value ?? "") };
    const send = (): void => void this.#call("operate", value, (client) => client.accept(offer, operations));
    send();
    if (this.#volumeChance.happens(ACCEPTS_TWICE)) this.#process?.clock.after(this.#volumeChance.between(0, 2_000), send);
    return true;
  }

  #operationUpdated(status: OperationStatus): void {
    const update = operationUpdateOf(this.name, status);
    const { operation, uuid } = update;
    this.#observe("operationUpdate", update);
    if (uuid === "" || (this.#usesVolumes && this.#volumes.willRepeat(operation))) return;
    void this.#call("acknowledgeOperation", { framework: this.name, operation }, (client) => client.acknowledgeOperation(status));
  }

  async #launch(offer: Offer, agent: string, tasks: readonly KnownTask[], operations: readonly Offer_Operation[] = []): Promise<void> {
    const infos = tasks.map(({ info }) => info);
    const launches = infos.map((info) => ({ task: info.taskId?.value ?? "", resources: amountsOf(info.resources) }));
    const value = { framework: this.name, offers: [offer.id?.value ?? ""], agent, tasks: launches };
    const isLost = this.#losesNext && tasks[0]!.group !== undefined && mayLoseLaunch(this.#world);
    if (isLost) loseLaunch(this.#world, offer.hostname!);
    const launched = this.#call("launch", value, (client) =>
      operations.length === 0 ? client.launch(offer, infos, tasks[0]!.group?.executor) : client.accept(offer, [...operations, launchOperation(infos)]),
    );
    // Only sessions of the SDK keep such calls in order (10.8).
    if (this.plan.sdk && this.#chance.happens(KILLS_AT_ONCE)) void this.#kill(tasks[0]!);
    const outcome = await launched;
    for (const task of tasks) task.launch = outcome === "unknown" ? "unknown" : "answered";
    if (outcome !== "ok" || !(this.#killsNext || isLost)) return;
    if (isLost) this.#losesNext = false;
    else this.#killsNext = false;
    this.#process?.clock.after(this.#chance.between(0, 15), () => void this.#kill(tasks[0]!));
  }

  async #kill(task: KnownTask): Promise<void> {
    if (this.#closing || isTerminal(task.state)) return;
    task.killing = true;
    const agent = this.#chance.happens(0.5) ? task.agent : undefined;
    const outcome = await this.#call("kill", { framework: this.name, task: task.id, graceMs: GRACE_MS }, (client) => client.kill(task.id, agent));
    if (outcome === "unknown") task.killing = false;
  }

  async #shutdown(tasks: readonly KnownTask[]): Promise<void> {
    for (const task of tasks) task.killing = true;
    const { agent } = tasks[0]!;
    const executor = executorOf(tasks[0]!);
    const outcome = await this.#call("shutdown", { framework: this.name, agent, executor }, (client) => client.shutdown(agent, executor));
    if (outcome === "unknown") for (const task of tasks) task.killing = false;
  }

  /** An executor says again what it was told, with its own name. */
  #answered(executor: string, text: string): void {
    const name = `${this.name}/${executor}: `;
    const number = text.startsWith(name + name) ? Number(text.slice(2 * name.length)) : NaN;
    if (number > 0 && number <= this.#messages) this.#observe("mark", { name: "message answered by an executor" });
    else this.#complain(`a message came that nobody can have sent: ${text}`);
  }

  #updated(status: TaskStatus): void {
    const update = updateOf(this.name, status);
    this.#observe("update", update);
    this.#workload.told(update.task, status.state!);
    this.#unanswered.delete(update.task);
    // Nothing that it launches is wrong in itself.
    if (update.state === "TASK_ERROR" && !/more resources/.test(status.message ?? "")) this.#complain(`${update.task} was refused: ${status.message}`);
    if (update.uuid === "" || (this.#chance.happens(this.plan.forgetsAck) && this.#forgets(update.uuid))) return;
    if (this.#chance.happens(ACKNOWLEDGES_WRONGLY)) this.#acknowledge({ ...status, uuid: Uint8Array.from(status.uuid!).reverse() });
    this.#acknowledge(status);
    if (this.#chance.happens(ACKNOWLEDGES_TWICE)) this.#process?.clock.after(this.#chance.between(0, 5_000), () => !this.#closing && this.#acknowledge(status));
  }

  /** Not for ever: its agent says the same update less and less often. */
  #forgets(uuid: string): boolean {
    const times = (this.#forgotten.get(uuid) ?? 0) + 1;
    this.#forgotten.set(uuid, times);
    return times <= FORGETS_AT_MOST;
  }

  #acknowledge(status: TaskStatus): void {
    const value = { framework: this.name, agent: status.agentId?.value ?? "", task: status.taskId?.value ?? "", uuid: hex(status.uuid) };
    void this.#call("acknowledge", value, (client) => client.acknowledge(status));
  }

  /** Resolves with what became of the call. */
  #call<K extends CallName>(op: K, value: CallValue<K>, send: Send): Promise<CallOutcome> {
    return new Promise((resolve) => {
      const call = this.#invoke(op, value, (outcome) => {
        if (op === "teardown" && outcome === "ok") this.over = true;
        resolve(outcome);
      });
      send(this.#client!).then(
        (at) => call.ok(at),
        (error: unknown) => (isNotDone(error) ? call.fail(String(error)) : call.unknown(String(error))),
      );
    });
  }

  #invoke<K extends CallName>(op: K, value: CallValue<K>, onEnd: (outcome: CallOutcome) => void = () => {}): OpenCall {
    const recorded = this.#recorder.invoke(`framework/${this.name}`, op, value);
    const end = (outcome: CallOutcome, record: () => void): void => {
      if (!this.#open.delete(call)) return;
      record();
      onEnd(outcome);
    };
    const call: OpenCall = {
      ok: (at) => end("ok", () => recorded.ok(at)),
      fail: (error, at) => end("fail", () => recorded.fail(error, at)),
      unknown: (error) => end("unknown", () => recorded.unknown(error)),
    };
    this.#open.set(call, op);
    return call;
  }

  #complain(message: string): void {
    this.#observe("complaint", { of: this.name, message });
  }

  #observe(op: ObservationName, value: object): void {
    this.#recorder.record({ actor: `framework/${this.name}`, kind: "observe", op, value } as unknown as Unrecorded);
  }
}
