/** The harness with agents that follow section 21. The data of a volume is the number of writes that it has. */
import assert from "node:assert/strict";
import { listedSet, willCreateSet } from "../../../../../../src/core/copies/listing.ts";
import { ownershipOf } from "../../../../../../src/core/copies/ownership.ts";
import { historyOf, replacedOf, stateOf } from "../../../../../../src/core/copies/set-record.ts";
import { HELD_LABEL } from "../../../../../../src/core/model/labels.ts";
import { copyLabel, instructionOf } from "../../../../../../src/core/model/volumes/copy-labels.ts";
import type { CopyInstruction, CopyProblem, CopyReport, ImagesReport } from "../../../../../../src/core/model/volumes/copy-tasks.ts";
import { Resources } from "../../../../../../src/core/model/resources/resources.ts";
import type { IndexCopiesView, MoveRequest, RecoverRequest, TransferView } from "../../../../../../src/frameworks/services/copy-views.ts";
import { move, recover } from "../../../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import type { State } from "../../../../../../src/frameworks/services/machine/state.ts";
import { isTerminal, TaskState, type TaskStatus } from "../../../../../../src/sdk/index.ts";
import type { AgentOptions, ScriptedAgent } from "../../../../kit/scripted-agent.ts";
import { SimulatedCluster, type SimulatedTask } from "../../../driver.ts";
import { becomeCopy, beginWriting, offer, receive, type ScriptedSet, seal, storedSet } from "./scripted-sets.ts";

export const SECOND = 1_000;
export const MINUTE = 60_000;
export const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const STEP_MS = 250;

export class CopyCluster extends SimulatedCluster {
  /** By the id of the first volume. */
  readonly sets = new Map<string, ScriptedSet>();
  /** By agent id. An `old` agent ignores instructions. */
  readonly defects = new Map<string, "silent" | "unsupported">();
  /** By agent id: what it reports about the images of a copy. Undefined is an agent of release 0.4.0. Default: they are present. */
  readonly imageReports = new Map<string, ImagesReport | undefined>();
  /** `after`: the writer becomes a copy, but its last snapshot does not arrive. */
  handoverFails: "before" | "after" | undefined;
  /** How far the clocks of the agents are ahead. */
  skewMs = 0;
  /** While set, every round fails with it. */
  roundProblem: CopyProblem | undefined;
  /** While set, no round begins, and the tasks report it as the reason. */
  wait: CopyReport["wait"];
  /** Tasks that have ended with their host, although its agent still reports them as running. */
  readonly halted = new Set<SimulatedTask>();
  /** The agents that reach other agents, but no master. */
  readonly peersOnly = new Set<ScriptedAgent>();
  /** The writes that the instances have made, and the time during which none ran. */
  writes = 0;
  downMs = 0;
  readonly #progress = new Map<SimulatedTask, { nextAt: number; snapshot?: string; problem?: CopyProblem | undefined }>();
  #requests = 0;

  static running(fields: object = {}, agents: number | AgentOptions[] = 3, prepare: (cluster: CopyCluster) => void = () => {}): CopyCluster {
    const cluster = new CopyCluster(agents);
    prepare(cluster);
    cluster.define(fields);
    cluster.run(20 * SECOND);
    cluster.downMs = 0;
    return cluster;
  }

  define(fields: object = {}): void {
    this.apply({ ...VOLUME, cpus: 1, mem: 512, durability: { everySeconds: 10 }, ...fields }, { isAdmin: true, force: true });
  }

  view(index: number = 0, id: string = "/web"): IndexCopiesView {
    return this.machine.queries.copies(id).find((each) => each.index === index)!;
  }

  agentOn(host: string | undefined): ScriptedAgent {
    return this.agents.find(({ id }) => id === host)!;
  }

  get writerHost(): ScriptedAgent {
    return this.agentOn(this.view().host);
  }

  get copyHost(): ScriptedAgent {
    return this.agentOn(this.view().copies[0]!.host);
  }

  /** The writes in the live files of the running instance. */
  dataOf(id: string = "/web"): number | undefined {
    const task = this.liveTasks(id).find((each) => this.#runs(each));
    return task && this.setOf(task).writes;
  }

  /** The host of each volume that exists. */
  get volumeHosts(): string[] {
    return this.agents.flatMap(({ id, total }) => total.volumes().map(() => id));
  }

  tasksWith(action: CopyInstruction["action"]): SimulatedTask[] {
    return this.liveTasks().filter((task) => instructionIn(task)?.action === action);
  }

  move(request: Partial<MoveRequest> = {}): TransferView {
    return this.command((state) => move(state, "/web", { index: 0, requestId: `request-${++this.#requests}`, ...request }, {}));
  }

  recover(request: Partial<RecoverRequest> = {}): TransferView {
    return this.command((state) => recover(state, "/web", { index: 0, requestId: `request-${++this.#requests}`, ...request }, {}));
  }

  /** Runs a command on the service, and lets it take effect. */
  act<T>(command: (state: State, id: string, ...args: any[]) => T, ...args: unknown[]): T {
    const result = this.command((state) => command(state, "/web", ...args, {}));
    this.run(20 * SECOND);
    return result;
  }

  /** Its tasks are gone when it returns. */
  powerOff(agent: ScriptedAgent): void {
    this.peersOnly.delete(agent);
    this.setReachable(agent, false);
    for (const task of this.liveTasks()) if (task.agent === agent) this.report(task, { state: TaskState.TASK_GONE });
    this.run(0);
  }

  /** Saves the contents of the host's volumes. The result returns them to that state, and empties those that were created since. */
  saveDisk(agent: ScriptedAgent): () => void {
    const ids = (): string[] => agent.total.volumes().map(({ traits }) => traits.volume!.id);
    const image = new Map(ids().map((id) => [id, structuredClone(this.sets.get(id))]));
    const empty = { state: undefined, writes: 0, snapshots: new Map() };
    return () => ids().forEach((id) => Object.assign(this.sets.get(id) ?? {}, structuredClone({ ...empty, ...image.get(id) })));
  }

  runUntil(isDone: () => boolean, limitMs: number = 5 * MINUTE): number {
    const start = this.now;
    while (!isDone()) {
      assert(this.now < start + limitMs, `nothing happens: ${JSON.stringify([this.machine.queries.copies("/web"), this.service()?.waiting])}`);
      this.run(STEP_MS);
    }
    return this.now - start;
  }

  setOf(task: SimulatedTask): ScriptedSet {
    const id = task.resources.volumes()[0]!.traits.volume!.id;
    if (!this.sets.has(id)) this.sets.set(id, { writes: 0, snapshots: new Map() });
    return this.sets.get(id)!;
  }

  override run(ms: number): void {
    super.run(0);
    for (const end = this.now + ms; this.now < end;) this.step();
  }

  /** An `old` agent does not answer. */
  override listSets(agent: ScriptedAgent) {
    if (this.defects.get(agent.id) === "silent") return undefined;
    return Resources.of(agent.total.volumes())
      .toMesos({ reservations: "refined" })
      .flatMap((resource) => {
        const id = resource.disk!.persistence!.id!;
        const set = this.sets.get(id);
        if (set?.state === undefined) return [];
        const task = this.liveTasks().find((each) => each.resources.volumes()[0]?.traits.volume!.id === id && instructionIn(each) !== undefined);
        const user = task && !this.halted.has(task) ? this.#userOf(task) : undefined;
        return [listedSet(storedSet(set, id)!, ownershipOf(resource), [resource.scalar!.value!], user)];
      });
  }

  override listVolumes(agent: ScriptedAgent) {
    return super.listVolumes(agent, (id) => this.sets.get(id)?.state);
  }

  listCreators(agent: ScriptedAgent): string[] {
    const tasks = this.liveTasks().filter((task) => task.agent === agent && !this.halted.has(task) && instructionIn(task) !== undefined);
    return tasks.filter((task) => willCreateSet(this.#userOf(task)) && this.setOf(task).state === undefined).map(({ id }) => id);
  }

  #userOf(task: SimulatedTask) {
    return { taskId: task.id, instruction: instructionIn(task), isRunning: this.#runs(task), isBeingKilled: task.killedAt !== undefined };
  }

  /** The running tasks work for a quarter of a second. */
  protected step(): void {
    super.run(STEP_MS);
    const running = this.liveTasks().filter((task) => this.#runs(task));
    const writers = running.filter((task) => this.isInstance(task));
    const lineages = writers.flatMap((task) => this.setOf(task).state?.lineage ?? []);
    assert.equal(new Set(lineages).size, lineages.length, "there are two writers");
    for (const task of writers) this.write(task);
    this.writes += writers.length;
    if (writers.length === 0) this.downMs += STEP_MS;
    let hasReported = false;
    for (const task of running) hasReported = this.#work(task) || hasReported;
    if (hasReported) super.run(0);
  }

  protected isInstance({ env }: SimulatedTask): boolean {
    return env["MARATHON_APP_ID"] === "/web";
  }

  protected write(task: SimulatedTask): void {
    this.setOf(task).writes += 1;
  }

  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const instruction = instructionIn(task);
    if (instruction === undefined || instruction.action === "read" || this.defects.get(task.agent.id) === "silent")
      return super.report(task, changes);
    // The launch has not arrived.
    if (!this.#reachesPeers(task.agent) && !isTerminal(changes.state)) return;
    const progress = this.#progress.get(task) ?? { nextAt: 0 };
    this.#progress.set(task, progress);
    const set = this.setOf(task);
    const starts = changes.state === TaskState.TASK_RUNNING && task.status.state === TaskState.TASK_STAGING;
    if (this.defects.has(task.agent.id)) progress.problem = { code: "unsupported", message: "it lacks Btrfs" };
    else if (starts) progress.problem = this.#begin(set, instruction);
    const { snapshot, problem } = progress;
    const stored = storedSet(set);
    const report = {
      address: `${task.agent.id}:5051`,
      state: stored && stateOf(stored.state),
      snapshots: stored ? historyOf(stored) : [],
      replaced: stored && replacedOf(stored),
      source: set.state?.source,
      snapshot,
      problem,
      wait: instruction.action === "follow" ? this.wait : undefined,
      images: instruction.images && (this.imageReports.has(task.agent.id) ? this.imageReports.get(task.agent.id) : { state: "present" }),
    };
    const isRefused = starts && problem?.code === "outdated";
    const hold = task.status.labels?.labels.filter(({ key }) => key === HELD_LABEL) ?? [];
    super.report(task, { ...changes, ...(isRefused && { state: TaskState.TASK_FAILED }), labels: { labels: [...hold, copyLabel(report)] } });
  }

  #reachesPeers(agent: ScriptedAgent): boolean {
    return agent.isReachable || this.peersOnly.has(agent);
  }

  #runs(task: SimulatedTask): boolean {
    return task.status.state === TaskState.TASK_RUNNING && !this.halted.has(task);
  }

  #begin(set: ScriptedSet, instruction): CopyProblem | undefined {
    const { action, seed } = instruction;
    if (action === "seal") return seal(set, instruction, this.now + this.skewMs);
    if (action !== "write") return becomeCopy(set, instruction);
    return beginWriting(set, instruction, this.now + this.skewMs, () => this.sets.get(seed.source.volumeId)?.snapshots.get(seed.snapshot));
  }

  /** Returns whether the task has reported. */
  #work(task: SimulatedTask): boolean {
    const [instruction, progress] = [instructionIn(task), this.#progress.get(task)];
    if (instruction === undefined || progress === undefined || this.defects.has(task.agent.id) || this.now < progress.nextAt) return false;
    const { action, isPaused, everySeconds } = instruction;
    if (action === "write" || (action === "follow" && (isPaused === true || this.wait !== undefined))) return false;
    const result = action === "seal" ? "" : this.#fetch(task, instruction);
    if (action !== "seal") Object.assign(progress, typeof result === "string" ? { snapshot: result, problem: undefined } : { problem: result });
    if (action === "follow") progress.nextAt = this.now + everySeconds * SECOND;
    const end = typeof result === "string" ? TaskState.TASK_FINISHED : TaskState.TASK_FAILED;
    // An agent that is cut off sends its latest report when it returns.
    if (action === "follow" && !task.agent.isReachable) return false;
    this.report(task, action === "follow" ? {} : { state: end });
    return true;
  }

  #fetch(task: SimulatedTask, { source, lineage, generation, action, leaseSerial, reached }): string | CopyProblem {
    const [set, writer] = [this.setOf(task), this.sets.get(source.volumeId)];
    if (!this.#reachesPeers(task.agent) || !this.#reachesPeers(this.agentOn(source.agentId))) return UNREACHABLE;
    if (
      writer === undefined ||
      !this.agentOn(source.agentId)
        .total.volumes()
        .some(({ traits }) => traits.volume!.id === source.volumeId)
    )
      return MISSING;
    if (this.roundProblem !== undefined) return this.roundProblem;
    if (action === "handover" && this.handoverFails === "before") return UNREACHABLE;
    const target = { agentId: task.agent.id, volumeId: task.resources.volumes()[0]!.traits.volume!.id };
    const purpose = action === "follow" ? "round" : action;
    const request = { purpose, source, target, lineage, generation, leaseSerial, reached, snapshots: historyOf(storedSet(set)!) };
    const isInUse = action === "handover" && this.tasksWith("write").some((each) => this.setOf(each) === writer && !this.halted.has(each));
    const snapshot = offer(writer, request, isInUse, this.now + this.skewMs);
    if (typeof snapshot !== "string") return snapshot;
    if (action === "handover" && this.handoverFails === "after") return UNREACHABLE;
    return receive(set, writer, request, snapshot, this.now + this.skewMs) ?? snapshot;
  }
}

const MISSING: CopyProblem = { code: "outdated", message: "it has no such volumes with snapshots" };
const UNREACHABLE: CopyProblem = { code: "unreachable", message: "the writer does not answer" };

const instructions = new WeakMap<SimulatedTask, unknown>();

export function instructionIn(task: SimulatedTask): any {
  if (!instructions.has(task)) {
    const checked = instructionOf(task.info);
    instructions.set(task, checked && (checked.ok ? checked.value : assert.fail(checked.error)));
  }
  return instructions.get(task);
}

/** What is reserved on the agent, without its volumes. */
export function reservedOn({ total }: ScriptedAgent): Record<string, number> {
  const amounts: Record<string, number> = {};
  for (const { name, scalar, ranges, role, disk } of total.toMesos()) {
    if (role !== undefined && role !== "*" && disk?.persistence === undefined)
      amounts[name!] = (amounts[name!] ?? 0) + (scalar?.value ?? ranges!.range.length);
  }
  return amounts;
}

/**
 * Repeats a scenario with a crash of the framework after each of its writes and calls. `act` begins what is interrupted, and is repeated
 * like a client's request. Returns the number of crashes.
 */
export function withEachCrash(
  start: () => CopyCluster,
  act: (cluster: CopyCluster) => void,
  ms: number,
  check: (cluster: CopyCluster) => void,
): number {
  for (let effects = 0; ; effects++) {
    const cluster = start();
    const { machine } = cluster;
    cluster.crashAfter(effects);
    act(cluster);
    if (cluster.machine !== machine) {
      cluster.run(0);
      act(cluster);
    }
    cluster.run(ms);
    const hasCrashed = cluster.machine !== machine;
    if (hasCrashed) cluster.run(ms);
    check(cluster);
    if (!hasCrashed) return effects;
  }
}
