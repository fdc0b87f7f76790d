/** The harness with agents that follow section 21. The data of a volume is the number of writes that it has. */
import assert from "node:assert/strict";
import { copyLabel, instructionOf } from "../../../../../../src/core/model/copy-labels.ts";
import {
  type CopyInstruction,
  type CopyProblem,
  type CopyReport,
  type ImagesReport,
  type SetState,
  snapshotId,
  takenAtOf,
} from "../../../../../../src/core/model/copy-tasks.ts";
import type { IndexCopiesView, MoveRequest, RecoverRequest, TransferView } from "../../../../../../src/frameworks/services/copy-views.ts";
import { move, recover } from "../../../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import type { State } from "../../../../../../src/frameworks/services/machine/state.ts";
import { isTerminal, TaskState, type TaskStatus } from "../../../../../../src/sdk/index.ts";
import type { AgentOptions, ScriptedAgent } from "../../../../kit/scripted-agent.ts";
import { SimulatedCluster, type SimulatedTask } from "../../../driver.ts";

export const SECOND = 1_000;
export const MINUTE = 60_000;
export const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] } };
const STEP_MS = 250;
const KEPT_SNAPSHOTS = 20;

interface VolumeSet {
  state?: SetState;
  writes: number;
  readonly snapshots: Map<string, number>;
  replaced?: string[];
  source?: CopyReport["source"];
  leaseSerial?: number;
}

export class CopyCluster extends SimulatedCluster {
  /** By the id of the first volume. */
  readonly sets = new Map<string, VolumeSet>();
  /** By agent id. An `old` agent ignores instructions. */
  readonly defects = new Map<string, "old" | "unsupported">();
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
    this.setReachable(agent, false);
    for (const task of this.liveTasks()) if (task.agent === agent) this.report(task, { state: TaskState.TASK_GONE });
    this.run(0);
  }

  runUntil(isDone: () => boolean, limitMs: number = 5 * MINUTE): number {
    const start = this.now;
    while (!isDone()) {
      assert(this.now < start + limitMs, `nothing happens: ${JSON.stringify([this.machine.queries.copies("/web"), this.service()?.waiting])}`);
      this.run(STEP_MS);
    }
    return this.now - start;
  }

  setOf(task: SimulatedTask): VolumeSet {
    const id = task.resources.volumes()[0]!.traits.volume!.id;
    if (!this.sets.has(id)) this.sets.set(id, { writes: 0, snapshots: new Map() });
    return this.sets.get(id)!;
  }

  override run(ms: number): void {
    super.run(0);
    for (const end = this.now + ms; this.now < end;) {
      super.run(STEP_MS);
      const running = this.liveTasks().filter((task) => this.#runs(task));
      const writers = running.filter(({ env }) => env["MARATHON_APP_ID"] === "/web");
      const lineages = writers.flatMap((task) => this.setOf(task).state?.lineage ?? []);
      assert.equal(new Set(lineages).size, lineages.length, "there are two writers");
      for (const task of writers) this.setOf(task).writes += 1;
      this.writes += writers.length;
      if (writers.length === 0) this.downMs += STEP_MS;
      for (const task of running) this.#work(task);
      super.run(0);
    }
  }

  override report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const instruction = instructionIn(task);
    if (instruction === undefined || instruction.action === "read" || this.defects.get(task.agent.id) === "old") return super.report(task, changes);
    // The launch has not arrived.
    if (!task.agent.isReachable && !isTerminal(changes.state)) return;
    const progress = this.#progress.get(task) ?? { nextAt: 0 };
    this.#progress.set(task, progress);
    const set = this.setOf(task);
    const starts = changes.state === TaskState.TASK_RUNNING && task.status.state === TaskState.TASK_STAGING;
    if (this.defects.has(task.agent.id)) progress.problem = { code: "unsupported", message: "it lacks Btrfs" };
    else if (starts && instruction.action === "write") progress.problem = this.#admit(set, instruction);
    const { snapshot, problem } = progress;
    const report = {
      address: `${task.agent.id}:5051`,
      state: set.state,
      snapshots: [...set.snapshots.keys()],
      replaced: set.replaced,
      source: set.source,
      snapshot,
      problem,
      wait: instruction.action === "follow" ? this.wait : undefined,
      images: instruction.images && (this.imageReports.has(task.agent.id) ? this.imageReports.get(task.agent.id) : { state: "present" }),
    };
    const isRefused = starts && problem?.code === "outdated";
    super.report(task, { ...changes, ...(isRefused && { state: TaskState.TASK_FAILED }), labels: { labels: [copyLabel(report)] } });
  }

  #runs(task: SimulatedTask): boolean {
    return task.status.state === TaskState.TASK_RUNNING && !this.halted.has(task);
  }

  #admit(set: VolumeSet, instruction: CopyInstruction & { action: "write" }): CopyProblem | undefined {
    const { lineage, generation, from, seed, dissolve } = instruction;
    const { state } = set;
    if (state === undefined) {
      if (from !== undefined) return OUTDATED;
      if (seed !== undefined) set.writes = this.sets.get(seed.source.volumeId)!.snapshots.get(seed.snapshot)!;
    } else if (state.lineage !== lineage || state.generation > generation) return OUTDATED;
    else if (state.generation === generation || from === undefined) {
      if (state.role !== "writer") return OUTDATED;
    } else if (from !== "latest" || state.role !== "writer") {
      const writes = from === "latest" ? [...set.snapshots.values()].at(-1) : set.snapshots.get(from);
      if (writes === undefined) return OUTDATED;
      if (state.role === "writer") set.replaced = [this.#snapshot(set)];
      set.writes = writes;
    }
    set.state = dissolve === true ? undefined : { lineage, generation, role: "writer" };
    return undefined;
  }

  #work(task: SimulatedTask): void {
    const [instruction, progress] = [instructionIn(task), this.#progress.get(task)];
    if (instruction === undefined || progress === undefined || this.defects.has(task.agent.id) || this.now < progress.nextAt) return;
    const set = this.setOf(task);
    if (instruction.action === "seal") {
      if (set.state?.role === "writer" && set.state.generation < instruction.generation) {
        this.#snapshot(set);
        set.state = { ...set.state, role: "sealed" };
      }
      return this.report(task, { state: TaskState.TASK_FINISHED });
    }
    if (instruction.action !== "follow" && instruction.action !== "handover") return;
    if (instruction.action === "follow" && (instruction.isPaused === true || this.wait !== undefined)) return;
    const result = this.#fetch(task, set, instruction);
    Object.assign(progress, typeof result === "string" ? { snapshot: result, problem: undefined } : { problem: result });
    if (instruction.action === "follow") progress.nextAt = this.now + instruction.everySeconds * SECOND;
    const end = typeof result === "string" ? TaskState.TASK_FINISHED : TaskState.TASK_FAILED;
    this.report(task, instruction.action === "follow" ? {} : { state: end });
  }

  #fetch(task: SimulatedTask, set: VolumeSet, instruction: CopyInstruction & { action: "follow" | "handover" }): string | CopyProblem {
    const { source, lineage, generation, action } = instruction;
    const writer = this.sets.get(source.volumeId)!;
    if (set.state !== undefined && (set.state.role !== "copy" || set.state.lineage !== lineage || set.state.generation > generation)) return OUTDATED;
    if (!task.agent.isReachable || !this.agentOn(source.agentId).isReachable) return UNREACHABLE;
    if (writer.state?.role !== "writer" || writer.state.generation !== generation) return OUTDATED;
    if (instruction.action === "follow" && instruction.leaseSerial !== undefined) {
      if (instruction.leaseSerial < (writer.leaseSerial ?? 0)) return OUTDATED;
      writer.leaseSerial = instruction.leaseSerial;
    }
    if (this.roundProblem !== undefined) return this.roundProblem;
    if (action === "handover") {
      assert(!this.tasksWith("write").some((each) => this.setOf(each) === writer && this.#runs(each)), "the instance runs during a handover");
      if (this.handoverFails === "before") return UNREACHABLE;
      writer.state = { ...writer.state, role: "copy" };
    }
    const id = this.#snapshot(writer);
    if (action === "handover" && this.handoverFails === "after") return UNREACHABLE;
    for (const earlier of writer.snapshots.keys()) if (earlier !== id) writer.snapshots.delete(earlier);
    set.snapshots.set(id, writer.writes);
    if (set.snapshots.size > KEPT_SNAPSHOTS) set.snapshots.delete([...set.snapshots.keys()][1]!);
    set.state = { lineage, generation, role: "copy" };
    set.source = { ...source, state: writer.state, snapshots: [...writer.snapshots.keys()] };
    return id;
  }

  #snapshot(set: VolumeSet): string {
    const { generation } = set.state!;
    const wall = this.now + this.skewMs;
    // Ids keep rising after the clock was set back.
    const later = [...set.snapshots.keys()].filter((id) => id.startsWith(`${generation}-`) && takenAtOf(id) > wall);
    const id = snapshotId(generation, Math.max(wall, ...later.map((each) => takenAtOf(each) + 1)));
    set.snapshots.set(id, set.writes);
    return id;
  }
}

const OUTDATED: CopyProblem = { code: "outdated", message: "the instruction contradicts the state" };
const UNREACHABLE: CopyProblem = { code: "unreachable", message: "the writer does not answer" };

export function instructionIn({ info }: SimulatedTask): any {
  const checked = instructionOf(info);
  return checked && (checked.ok ? checked.value : assert.fail(checked.error));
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
