/**
 * Four hosts with one service, and what is really on their disks. It throws a `Violation` as soon as a promise about data is broken.
 *
 * Each write has an identity (writes.ts), with which these promises are checked:
 *
 * - There is one writer (I67).
 * - No instance starts on old or other data without a stated loss (I69, I65).
 * - No write or promised snapshot is destroyed unasked (I72, I82).
 * - An empty volume gets no traffic beside earlier data, and an outdated plain volume gets none beside newer data (I65).
 * - No index is held as rolled back without a cause.
 * - When the faults end, the advice of the status must lead to a ready instance with a current copy (I74).
 */
import { EXIT_STATUS_LABEL } from "../../../../../../src/core/model/labels.ts";
import { takenAtOf } from "../../../../../../src/core/model/volumes/copy-tasks.ts";
import { wantsCopy } from "../../../../../../src/frameworks/services/definitions/durability.ts";
import { BACKUP_SCRIPTS, EXIT } from "../../../../../../src/frameworks/services/features/backups/backup-script.ts";
import { isBackupTaskId } from "../../../../../../src/frameworks/services/machine/instances/task-ids.ts";
import { currentVersion } from "../../../../../../src/frameworks/services/machine/state.ts";
import type { Notice } from "../../../../../../src/frameworks/services/views.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import type { ScriptedAgent, SimulatedTask } from "../../../../kit/scripted-agent.ts";
import { instructionIn, MINUTE, SECOND } from "../copies/copy-cluster.ts";
import { GuestCluster } from "../copies/guest-cluster.ts";
import type { ScriptedSet } from "../copies/scripted-sets.ts";
import type { Directory } from "./directory.ts";
import { Writes } from "./writes.ts";

export const HOURLY = 3;
const HOUR = 60 * MINUTE;
const PLAIN = "plain ";
const SETTINGS = { copyReplacementMs: 30 * SECOND };
const RETENTION = { volumeRetentionMs: 50 * MINUTE };

export class Violation extends Error {
  constructor(invariant: string, what: string) {
    super(`${invariant}: ${what}`);
  }
}

interface Volume {
  readonly id: string;
  readonly agent: ScriptedAgent;
  readonly set: ScriptedSet;
}

interface IndexFacts {
  lineage?: string;
  /** The volume on which its latest instance has started. */
  volume?: ScriptedSet;
  /** The generation with which the index has turned to that lineage. */
  since?: number;
  /** Set by the commands that give the index other data. */
  mayChangeLineage: boolean;
  /** The instances that were launched on data which the user had asked for, in that order. */
  readonly requestedLaunches: SimulatedTask[];
  /** Its volumes of which the restored backup knows nothing, until the user chooses data for it. */
  forgotten: Volume[];
  servesEmpty?: boolean;
  /** An index on a plain volume returns to the volume that the restored backup has (I65). */
  returnsTo?: ScriptedSet | undefined;
  /** The volume that has replaced that one, if the backup lacks it. While it exists, the index gets no traffic until the user chooses (21.7). */
  newer?: ScriptedSet | undefined;
  /** The instance that has outlived the wipe of the backup's volume, and whether the index has got traffic because of it (21.7). */
  survivor?: SimulatedTask | undefined;
  servesAfterSurvivor?: boolean;
  /** The plain volumes that a notice had named when the user accepted the index's data without them (21.7). */
  leftBehind?: Volume[];
  /** An instance has started on other data while the index was held. It must get no traffic until the user chooses (I65). */
  awaitsChoice?: boolean;
}

export class World extends GuestCluster {
  readonly tree = new Writes();
  /** The hosts without power, and those of them that never return. */
  readonly off = new Set<ScriptedAgent>();
  readonly lost = new Set<ScriptedAgent>();
  /** The ids of the volumes that a user has asked to destroy. */
  readonly requested = new Set<string>();
  /** By lineage: its latest write, and the generation after which a loss of writes has been stated. */
  readonly latest = new Map<string, number>();
  readonly #statedAfter = new Map<string, number>();
  readonly indexes: IndexFacts[];
  /** The index that the user and the faults are concerned with. */
  index = 0;
  /** The data of the latest backup of the volume. */
  backedUp: number | undefined;
  /** The user's latest definition asks for no copy. */
  areCopiesOff = false;
  /** The user has asked for a kept volume before the inventory had decided (21.7). */
  hasRestoredEarly = false;
  /** Set if the story has a service with a host path. */
  directory: Directory | undefined;
  /** How often each situation has occurred. */
  readonly marks: Map<string, number>;
  readonly #started = new Set<SimulatedTask>();
  readonly #returnedAt = new Map<ScriptedAgent, number>();
  readonly #cutSince = new Map<ScriptedAgent, number>();
  /** The lineages that a machine had when it was restored. */
  readonly #restoredLineages = new Set<string | undefined>();
  /** The lineages of which such a restore has removed a generation from a volume, and those whose choice a restored backup of etcd lacked. */
  readonly #erased = { fromDisk: new Set<string>(), fromEtcd: new Set<string>() };
  /** The lineages that a conversion to or from a plain volume has ended, with the one that continues the data of each. */
  readonly #successors = new Map<string, string>();
  /** The replaced snapshots of writers whose copies the user has switched off. They go with the set (I72). */
  readonly #givenUp = new Set<number>();
  #volumes: Volume[] = [];
  #totals: unknown[] = [];
  /** What the last check found, and no user has given up. */
  #promised: { data: number[]; hours: string[] } = { data: [], hours: [] };

  constructor(marks: Map<string, number> = new Map(), instances: number = 1, hasRetention: boolean = false) {
    super(4, { ...SETTINGS, ...(hasRetention && RETENTION) }, { watchHosts: true });
    this.marks = marks;
    this.indexes = Array.from({ length: instances }, () => ({ mayChangeLineage: true, requestedLaunches: [], forgotten: [] }));
    this.onStep = () => {
      for (const record of this.#records.values()) {
        this.#noteStatedLoss(record.set);
        this.#noteUnwantedCopies(record);
      }
    };
  }

  mark(name: string): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + 1);
  }

  /** The record of the index. Only the checks read it: the user knows what the commands show. */
  get recorded() {
    return this.#records.get(this.index);
  }

  get #records() {
    return this.machine.command(this.now, (state) => state.services.get("/web")?.volumes) ?? new Map();
  }

  /** For all indexes. */
  set mayChangeLineage(value: boolean) {
    for (const facts of this.indexes) facts.mayChangeLineage = value;
  }

  /** The user has chosen data for the index, or for all of them. */
  noteChoice(isForAll: boolean): void {
    const chosen = isForAll ? this.indexes : [this.indexes[this.index]!];
    for (const facts of chosen) Object.assign(facts, { mayChangeLineage: true, forgotten: [], awaitsChoice: false, newer: undefined });
  }

  /** An index of which the backup knows no data gets empty volumes (I65). */
  noteRestoreOfEtcd(): void {
    const isRecorded = ({ id, set }: Volume): boolean =>
      this.machine.command(
        this.now,
        ({ copies, volumes }) => copies.byLineage.get(set.state!.lineage).size > 0 || volumes.releases.has(id.slice(0, -2)),
      );
    for (const facts of this.indexes) if (!this.#isRecorded(facts)) this.#erased.fromEtcd.add(facts.lineage);
    for (const [index, facts] of this.indexes.entries()) {
      const record = this.#records.get(index);
      facts.mayChangeLineage ||= record?.set === undefined;
      facts.returnsTo = isPlain(facts.lineage ?? "") ? this.sets.get(`${record?.token}-0`) : undefined;
      const isOutdated = record !== undefined && record.set === undefined && facts.volume !== this.sets.get(`${record.token}-0`);
      facts.newer = isOutdated && !this.#hasRecord(facts.volume) ? facts.volume : undefined;
      facts.survivor = this.#instanceOn(this.sets.get(`${record?.token}-0`));
      facts.servesAfterSurvivor = false;
      const own = this.volumes.filter(({ set }) => set.state?.name?.startsWith(`/web ${index}`));
      Object.assign(facts, { forgotten: record === undefined ? own.filter((volume) => !isRecorded(volume)) : [], servesEmpty: false });
    }
  }

  /** Whether the volume is that of an index, or a kept one. */
  #hasRecord(set: ScriptedSet | undefined): boolean {
    const kept = this.machine.command(this.now, ({ volumes }) => [...volumes.removals.values().flatMap((removal) => removal.volumes.values())]);
    return [...this.#records.values(), ...kept].some(({ token }) => this.sets.get(`${token}-0`) === set);
  }

  #instanceOn(set: ScriptedSet | undefined): SimulatedTask | undefined {
    return this.liveTasks("/web").find((task) => this.#started.has(task) && this.setOf(task) === set);
  }

  /** The result returns the host to this moment. It keeps running if `withMemory` is set, and its tasks are still the same. */
  saveMachine(agent: ScriptedAgent): (withMemory: boolean) => void {
    const tasks = (): string =>
      this.liveTasks()
        .flatMap((task) => (task.agent === agent ? [task.id, task.status.state] : []))
        .join();
    const [restoreDisk, savedTasks] = [this.saveDisk(agent), tasks()];
    return (withMemory) => {
      if (!withMemory || tasks() !== savedTasks) this.switchOff(agent);
      const own = this.volumes.filter((volume) => volume.agent === agent);
      const affected = [...this.latest].filter(([, latest]) => this.has(own, latest));
      const states = new Map(own.flatMap(({ set }) => (set.state === undefined ? [] : [[set, { ...set.state }] as const])));
      restoreDisk();
      for (const [set, { lineage, generation }] of states) {
        this.#restoredLineages.add(lineage);
        if (set.state?.lineage !== lineage || set.state.generation < generation) this.#erased.fromDisk.add(lineage);
      }
      this.mark(this.off.has(agent) ? "a restored machine" : "a machine restored with its memory");
      // Nothing can notice the loss of writes that no other disk has.
      for (const [lineage, latest] of affected) {
        const left = this.volumes.flatMap(({ set }) => (set.state?.lineage === lineage ? dataOf(set) : []));
        this.latest.set(lineage, Math.max(0, ...left.filter((data) => this.tree.contains(latest, data))));
        if (this.latest.get(lineage) !== latest) this.mark("exemption from I69: only a restored machine had the latest writes");
      }
      for (const facts of this.indexes) facts.forgotten = facts.forgotten.filter(({ set }) => set.state !== undefined);
      this.#promised = this.#inventory((volume) => !this.requested.has(volume.id));
    };
  }

  /** The user has been told that the next generation of this data may lack writes. */
  stateLoss(lineage: string | undefined): void {
    const generations = [...this.sets.values()].flatMap(({ state }) =>
      state?.lineage === lineage && state?.role === "writer" ? [state.generation] : [],
    );
    if (lineage !== undefined) this.#statedAfter.set(lineage, Math.max(0, ...generations));
  }

  noteAcceptance(notices: readonly Notice[]): void {
    const facts = this.indexes[this.index]!;
    facts.leftBehind = [...(facts.leftBehind ?? []), ...this.#plainVolumesHeldFor(notices)];
  }

  #plainVolumesHeldFor(notices: readonly Notice[]): Volume[] {
    const isNamed = ({ id }: Volume): boolean => notices.some(({ code, message }) => code === "volume_lost" && message.includes(` ${id} `));
    return this.volumes.filter((volume) => volume.set.state === undefined && isNamed(volume));
  }

  hasStatedLoss(lineage: string): boolean {
    return this.#statedAfter.has(lineage);
  }

  switchOff(agent: ScriptedAgent): void {
    this.off.add(agent);
    this.powerOff(agent);
  }

  switchOn(agent: ScriptedAgent): void {
    if (this.lost.has(agent)) return;
    this.off.delete(agent);
    this.peersOnly.delete(agent);
    this.#cutSince.delete(agent);
    if (!agent.isReachable) this.#returnedAt.set(agent, this.now);
    this.setReachable(agent, true);
  }

  cut(agent: ScriptedAgent): void {
    if (agent.isReachable) this.#cutSince.set(agent, this.now);
    this.setReachable(agent, false);
  }

  /** It still exchanges snapshots with other hosts. */
  cutFromMasters(agent: ScriptedAgent): void {
    if (!this.off.has(agent)) this.peersOnly.add(agent);
    this.cut(agent);
  }

  /** No leader sees the host go, so the next one takes it for registered until the ping timeout. */
  loseWithoutMasters(agent: ScriptedAgent): void {
    agent.isReachable = false;
    this.failOver();
    this.loseDisk(agent);
  }

  loseDisk(agent: ScriptedAgent): void {
    this.lost.add(agent);
    this.switchOff(agent);
    this.#promised = this.#inventory((volume) => !this.requested.has(volume.id));
  }

  isGone(agent: ScriptedAgent): boolean {
    return this.scenario.tables.agents.get(agent.id)?.standing?.$case === "gone";
  }

  declareGone(agent: ScriptedAgent | undefined): void {
    if (agent === undefined || this.isGone(agent)) return;
    this.mayChangeLineage = true;
    this.markGone(agent);
  }

  /** The steps grow longer, because little happens late in a wait. */
  pass(ms: number): void {
    this.settle();
    for (let passed = 0; passed < ms;) {
      const stepMs = passed < 3 * SECOND ? 500 : passed < 12 * SECOND ? 1_500 : 4 * SECOND;
      this.skip(stepMs - 250);
      this.step();
      passed += stepMs;
    }
    this.#checkDisks();
  }

  /** Passes a long time in one step, during which no host in contact times out. */
  jump(ms: number): void {
    const { settings } = this.scenario;
    const { agentPingTimeoutMs } = settings;
    this.pass(SECOND);
    for (const agent of this.agents) this.scenario.state.deadlines.clear(`agent/${agent.id}`);
    this.skip(ms);
    this.#endLeases();
    Object.assign(settings, { agentPingTimeoutMs: 2 * ms });
    this.settle();
    Object.assign(settings, { agentPingTimeoutMs });
    for (const agent of this.agents) this.scenario.state.deadlines.set(`agent/${agent.id}`, this.monotonic);
    this.pass(2 * SECOND);
  }

  /** The volumes that exist on hosts that can return. */
  get volumes(): Volume[] {
    return this.#volumes.filter(({ agent }) => !this.lost.has(agent));
  }

  has(volumes: readonly Volume[], write: number): boolean {
    return volumes.some(({ set }) => dataOf(set).some((data) => this.tree.contains(data, write)));
  }

  /** The definition that is stored, which a restore of etcd may have set back. */
  get wantsCopy(): boolean {
    return this.machine.command(this.now, ({ services }) => services.has("/web") && wantsCopy(currentVersion(services.get("/web")!).app));
  }

  override onLaunch(task: SimulatedTask): void {
    super.onLaunch(task);
    if (!this.isInstance(task) || task.env["MARATHON_APP_ID"] !== "/web") return;
    if (this.areCopiesOff && instructionIn(task)?.dissolve === true) {
      const { state, snapshots } = this.setOf(task);
      for (const [id, data] of snapshots) if (state?.replaced?.includes(id) === true) this.#givenUp.add(data);
    }
    const facts = this.indexes[indexOf(task)]!;
    if (facts.mayChangeLineage || lineageOf(task) === facts.lineage) facts.requestedLaunches.push(task);
  }

  override settle(): void {
    super.settle();
    // The constructor of the harness settles nothing, so the fields exist.
    if (this.agents.some(({ total }, position) => total !== this.#totals[position])) this.#checkDestruction();
  }

  protected override step(): void {
    this.#endLeases();
    super.step();
    this.indexes.forEach((facts, index) => this.#checkTraffic(facts, index));
    this.indexes.forEach((facts, index) => this.#checkOutdated(facts, index));
    this.directory?.check();
    for (const task of this.liveTasks()) if (isBackupTaskId(task.id) && task.status.state === TaskState.TASK_RUNNING) this.#runRestic(task);
  }

  protected override isInstance(task: SimulatedTask): boolean {
    const action = instructionIn(task)?.action;
    return action === undefined ? super.isInstance(task) : action === "write";
  }

  protected override write(task: SimulatedTask): void {
    const set = this.setOf(task);
    const [lineage, generation] = [lineageOf(task), instructionIn(task)?.generation ?? 0];
    if (!this.#started.has(task)) this.#checkStart(task, set.writes, lineage, generation);
    this.#started.add(task);
    set.writes = this.tree.after(set.writes);
    this.latest.set(lineage, set.writes);
  }

  #checkStart(task: SimulatedTask, data: number, lineage: string, generation: number): void {
    const facts = this.indexes[indexOf(task)]!;
    // A conversion to or from a plain volume gives the same data another lineage.
    const isConverted = facts.volume === this.setOf(task) && isPlain(lineage) !== isPlain(facts.lineage!);
    // After a restore of etcd, a recovery can use a copy from before that.
    const isSameData = isConverted || (!facts.mayChangeLineage && this.#precedes(lineage, facts.lineage));
    const latest = this.latest.get(isSameData ? facts.lineage! : lineage) ?? 0;
    const isStated = generation > (this.#statedAfter.get(lineage) ?? Infinity);
    if (isStated) this.#statedAfter.delete(lineage);
    if (!this.tree.contains(data, latest) && this.has(facts.leftBehind ?? [], latest)) {
      this.mark("a start on older data, accepted after a notice had named the plain volume with the newest");
    } else if (!this.tree.contains(data, latest) && this.has(this.#plainVolumesHeldFor(this.service()?.notices ?? []), latest)) {
      facts.awaitsChoice = true;
      this.mark("a held start on older data, while a notice names the plain volume with the newest");
    } else if (!this.tree.contains(data, latest)) {
      const wasPurged = [...this.requested].some((id) => dataOf(this.sets.get(id)).some((each) => this.tree.contains(each, latest)));
      if (!isStated && !wasPurged) throw new Violation("I69", "an instance starts on old data, and no loss was stated");
      this.mark(isStated ? "a start after a stated loss" : "a start on older data, because the user had destroyed the newest");
    }
    if (task.env["MARATHON_APP_ID"] !== "/web") return;
    const previous = facts.volume;
    facts.volume = this.setOf(task);
    if (lineage === facts.lineage) return;
    if (isConverted) {
      this.#successors.set(facts.lineage!, lineage);
      this.mark(isPlain(lineage) ? "a volume that becomes plain" : "a plain volume that gets snapshots");
    }
    if (isSameData) return void Object.assign(facts, { lineage, since: generation });
    if (this.#wasOvertaken(task, facts)) return this.mark("exemption from I65: a launch from before a wipe starts late");
    if (!facts.mayChangeLineage && this.#isErased(facts)) this.mark("exemption from I65: etcd and every disk with the data were set back");
    else if (facts.volume === facts.returnsTo) this.mark("a return from a plain volume to the one in the backup of etcd");
    else if (!facts.mayChangeLineage) this.#requireHold(facts, previous);
    Object.assign(facts, { lineage, since: generation, returnsTo: undefined });
    const record = this.#records.get(indexOf(task));
    facts.mayChangeLineage = lineage !== (isPlain(lineage) ? `${PLAIN}${record?.token}-0` : record?.set?.lineage);
  }

  /** Without a request, an instance may start on other data only without traffic, while a notice names the plain volume with the newest. */
  #requireHold(facts: IndexFacts, previous: ScriptedSet | undefined): void {
    const isHeld = this.#plainVolumesHeldFor(this.service()?.notices ?? []).some(({ set }) => set === previous);
    // A set that a restore of its machine has erased looks like a plain volume, but does not have the newest data.
    const isEmptied = !isPlain(facts.lineage!) && previous?.writes === 0;
    if (!isHeld || isEmptied) throw new Violation("I65", "an instance starts on other data without a request");
    facts.awaitsChoice = true;
    this.mark("a held start on other data, while a notice names the plain volume with the newest");
  }

  #precedes(earlier: string, later: string | undefined): boolean {
    // The same plain volume can occur twice, and a set's iterator visits each entry once.
    const lineages = new Set([earlier]);
    for (const lineage of lineages) lineages.add(this.#successors.get(lineage) ?? lineage);
    return lineages.has(later!);
  }

  /** An empty volume gets no traffic beside earlier data. If that data appears later, the status must show it (21.14). */
  #checkTraffic(facts: IndexFacts, index: number): void {
    if ((facts.forgotten.length === 0 && facts.awaitsChoice !== true) || !this.machine.isReconciled || !this.#records.has(index)) return;
    if (!this.instances().some((instance) => instance.index === index && instance.isReady)) return;
    if (facts.awaitsChoice === true) throw new Violation("I65", "an instance gets traffic on other data without a request");
    if (facts.forgotten.some((volume) => this.#isFound(volume))) {
      if (facts.servesEmpty !== true) throw new Violation("I65", "an empty volume gets traffic, although a host in contact has the data");
      const isShown = this.service().notices!.some(({ code, indexes }) => code === "volume_found" && indexes.includes(index));
      if (!isShown) throw new Violation("I65", "an empty volume serves, and nothing names the data that was found");
      this.mark("data that is found beside a serving volume");
    }
    facts.servesEmpty = true;
  }

  /** Whether the volume's host has had time to list it. */
  #isFound({ id, agent }: Volume): boolean {
    return agent.isReachable && this.now >= (this.#returnedAt.get(agent) ?? 0) + 2 * SECOND && this.#volumes.some((each) => each.id === id);
  }

  #checkOutdated(facts: IndexFacts, index: number): void {
    if (facts.newer === undefined || !this.machine.isReconciled || !this.#records.has(index)) return;
    const newer = this.volumes.find(({ id, set }) => set === facts.newer && !this.requested.has(id));
    // The inventory returns to the newer volume if the backup's one has got snapshots since.
    if (newer === undefined || newer.id === `${this.#records.get(index).token}-0`) return;
    const instances = this.instances().filter((instance) => instance.index === index);
    if (instances.some(({ isReady }) => isReady)) this.#requireSurvivor(facts, newer);
    if (this.service().notices!.some(({ message }) => message.includes("may have been replaced"))) this.marks.set("a held outdated plain volume", 1);
  }

  /** An instance that has outlived a wipe makes its volume look current, unless its successor is reported. A notice must name the newer one (21.7). */
  #requireSurvivor(facts: IndexFacts, newer: Volume): void {
    if (facts.servesAfterSurvivor !== true) {
      const hasSuccessor = newer.agent.isReachable && this.#instanceOn(newer.set) !== undefined;
      if (hasSuccessor || !this.liveTasks("/web").includes(facts.survivor!))
        throw new Violation("I65", "an outdated plain volume gets traffic, although a host has the newest");
      facts.servesAfterSurvivor = true;
      this.mark("exemption from I65: an instance has outlived a wipe, and its successor is not reported");
    }
    const isNamed = this.service().notices!.some(({ code, message }) => code === "volume_unrecorded" && message.includes(` ${newer.id} `));
    if (this.#isFound(newer) && !isNamed) throw new Violation("I65", "an outdated plain volume serves, and nothing names the newest");
  }

  /** Whether restored machines and a restore of etcd have left no trace that the index had turned to its lineage (21.15). */
  #isErased(facts: IndexFacts): boolean {
    const { lineage = "", since = 0 } = facts;
    const hasTrace = this.#isRecorded(facts) || this.volumes.some(({ set }) => set.state?.lineage === lineage && set.state.generation >= since);
    return this.#erased.fromDisk.has(lineage) && this.#erased.fromEtcd.has(lineage) && !hasTrace;
  }

  #isRecorded({ lineage = "", since = 0 }: IndexFacts): boolean {
    return this.machine.command(this.now, ({ copies }) => [...copies.byLineage.get(lineage)].some(({ set }) => set.generation >= since));
  }

  /** Nothing can recall a launch from a host that is out of contact (21.7). The index must still continue with the later data. */
  #wasOvertaken(task: SimulatedTask, { requestedLaunches }: IndexFacts): boolean {
    const position = requestedLaunches.indexOf(task);
    return position >= 0 && requestedLaunches.slice(position + 1).some((later) => this.#started.has(later));
  }

  /** A recovery shows its lost interval as soon as it has begun its generation. */
  #noteStatedLoss(set): void {
    if (set?.transfer?.stage !== "starting" || set.transfer.lost === undefined || set.from === undefined) return;
    if (!this.#statedAfter.has(set.lineage)) this.#statedAfter.set(set.lineage, set.generation - 1);
  }

  /** Switching copies off is a request to destroy them only while the writer is in contact (I72). */
  #noteUnwantedCopies({ token, host, set }): void {
    if (!this.areCopiesOff || set === undefined || !this.agentOn(host).isReachable || this.wantsCopy) return;
    const copies = this.#volumes.filter(({ id, set: { state } }) => id !== `${token}-0` && state?.role === "copy" && state.lineage === set.lineage);
    for (const { id } of copies) this.requested.add(id);
  }

  /** A host that is cut off reaches neither its copy nor the framework. */
  #endLeases(): void {
    for (const [agent, since] of this.#cutSince) {
      for (const task of this.tasksWith("write")) {
        const isExpired = task.agent === agent && this.now >= since + (instructionIn(task).leaseSeconds ?? Infinity) * SECOND;
        if (isExpired) this.report(task, { state: TaskState.TASK_FAILED });
      }
    }
  }

  #runRestic(task: SimulatedTask): void {
    if (!task.agent.isReachable) return;
    if (task.info.command?.value === BACKUP_SCRIPTS.probe) {
      if (this.backedUp === undefined) return this.report(task, { state: TaskState.TASK_FINISHED });
      this.mark("a new instance that waits beside its backups");
      return this.report(task, { state: TaskState.TASK_FAILED, labels: { labels: [{ key: EXIT_STATUS_LABEL, value: String(EXIT.hasBackups) }] } });
    }
    if (task.info.command?.value === BACKUP_SCRIPTS.restore) {
      this.setOf(task).writes = this.backedUp ?? 0;
      this.mark("a restore of a volume's backup");
      return this.report(task, { state: TaskState.TASK_FINISHED });
    }
    const { volumeId, lineage, generation } = instructionIn(task);
    const { state, writes } = this.sets.get(volumeId) ?? {};
    const isAdmitted = state?.role === "writer" && state.lineage === lineage && state.generation === generation;
    if (isAdmitted) this.backedUp = writes;
    this.report(task, { state: isAdmitted ? TaskState.TASK_FINISHED : TaskState.TASK_FAILED });
  }

  /** Without a request, a volume goes only if hosts in contact have all of its data at that moment. */
  #checkDestruction(): void {
    const before = this.#volumes;
    this.#totals = this.agents.map(({ total }) => total);
    this.#volumes = this.agents.flatMap((agent) =>
      agent.total.volumes().map(({ traits }) => {
        const { id } = traits.volume!;
        if (!this.sets.has(id)) this.sets.set(id, { writes: 0, snapshots: new Map() });
        return { id, agent, set: this.sets.get(id)! };
      }),
    );
    const inContact = this.#volumes.filter(({ agent }) => agent.isReachable);
    for (const { id, set } of before.filter((old) => this.#volumes.every((each) => each.id !== old.id))) {
      if (this.requested.has(id) || (set.state === undefined && set.writes === 0)) continue;
      if (!dataOf(set).every((data) => this.has(inContact, data)))
        throw new Violation("I72", "a volume is destroyed, and no host in contact has its data");
      this.mark("a copy destroyed with proof");
    }
  }

  /** Finds what the deletion of snapshots has lost, too. */
  #checkDisks(): void {
    for (const { set } of this.#records.values().filter((record) => record.set?.isRolledBack)) {
      if (this.#restoredLineages.has(set.lineage)) this.mark("a writer that is held as rolled back");
      // Only a restore of etcd brings back the record of such a set (21.15).
      else if (this.#successors.has(set.lineage)) this.mark("exemption from I74: snapshots were switched off after the backup of etcd");
      else throw new Violation("I74", "an index is held as rolled back, although none of its machines was restored");
    }
    const given = [...this.requested].flatMap((id) => (this.sets.has(id) ? [{ id, set: this.sets.get(id)! }] : []));
    const all = [...this.volumes, ...given];
    for (const data of this.#promised.data.filter((each) => !this.has(all, each))) {
      const isGivenUp = this.#givenUp.values().some((replaced) => this.tree.contains(replaced, data));
      if (!isGivenUp) throw new Violation("I72", "the last snapshot with some writes is deleted");
      this.mark("replaced data that goes when the copies are switched off");
    }
    const hours = new Set(all.flatMap(({ set }) => hoursOf(set)));
    const isDue = (hour: string): boolean => Number(hour.split(" ")[1]) > Math.floor(this.now / HOUR) - HOURLY;
    if (!this.#promised.hours.filter(isDue).every((hour) => hours.has(hour))) throw new Violation("I82", "the only snapshot of an hour is lost");
    this.#promised = this.#inventory((volume) => !this.requested.has(volume.id));
  }

  #inventory(isPromised: (volume: Volume) => boolean) {
    const sets = this.volumes.filter(isPromised).flatMap(({ set }) => (set.state === undefined ? [] : [set]));
    // A new service keeps no history, and the snapshots of a writer only serve its rounds.
    const copies = sets.filter(({ state }) => state!.role === "copy" && state!.source !== undefined);
    return { data: sets.flatMap(dataOf), hours: copies.flatMap(hoursOf) };
  }
}

function indexOf(task: SimulatedTask): number {
  return Number.parseInt(instructionIn(task)?.name.split(" ")[1] ?? task.env["MESARCH_INSTANCE_INDEX"], 10);
}

/** The data of a plain volume is named after that volume. */
function lineageOf(task: SimulatedTask): string {
  const instruction = instructionIn(task);
  const hasSet = instruction !== undefined && instruction.dissolve !== true;
  return hasSet ? instruction.lineage : `${PLAIN}${task.resources.volumes()[0]!.traits.volume!.id}`;
}

function isPlain(lineage: string): boolean {
  return lineage.startsWith(PLAIN);
}

function dataOf(set: ScriptedSet | undefined): number[] {
  if (set === undefined) return [];
  return set.state === undefined || set.state.role === "writer" ? [set.writes, ...set.snapshots.values()] : [...set.snapshots.values()];
}

function hoursOf({ state, snapshots }: ScriptedSet): string[] {
  return Array.from(snapshots.keys(), (id) => `${state?.lineage} ${Math.floor(takenAtOf(id) / HOUR)}`);
}
