/** A history, looked at from all sides that several checkers need; each is worked out once, when first asked for. */
import { pairCalls, type Call, type PairedCalls } from "../history/calls.ts";
import type { CallName, EventOf, HistoryEvent, ObservationName } from "../history/event.ts";
import { FaultWindows } from "./fault-windows.ts";
import { LostWrites } from "./lost-writes.ts";
import { RegistryLog } from "./registry-log.ts";
import { isEnd } from "./states-table.ts";
import { updateLog, type UpdateLog } from "./update-log.ts";
import type { CheckOptions } from "./verdict.ts";
import { gatherLives, type Witnesses } from "./witnesses.ts";

/** The history as it stands at the start of the run, or after one restore. */
export interface Branch {
  /** The writes up to the backup, and all from the restore to the next one. It has no `restored` event. */
  readonly history: Evidence;
  /** The time of the restore. Earlier events are judged in an earlier branch. */
  readonly from: number;
  /** Undefined in the first branch. */
  readonly lost: LostWrites | undefined;
}

export class Evidence {
  /** In the order of time. */
  readonly events: readonly HistoryEvent[];
  /** Time of the last event: of what would come later nothing is known. */
  readonly end: number;
  /** See `CheckOptions`. */
  readonly watchLagMs: number;
  readonly #byOp = new Map<string, HistoryEvent[]>();
  #paired: PairedCalls | undefined;
  #callsByOp: Map<string, Call[]> | undefined;
  #registry: RegistryLog | undefined;
  #branches: readonly Branch[] | undefined;
  #faults: FaultWindows | undefined;
  #witnesses: Witnesses | undefined;
  #attempts: Map<string, Call<"launch">[]> | undefined;
  #journal: readonly EventOf<"agentUpdate">[] | undefined;
  #kills: Map<string, Call<"kill">[]> | undefined;
  #failures: Map<string, number> | undefined;
  #ill: Map<string, number> | undefined;
  #used: Set<string | undefined> | undefined;
  #hosts: Map<string, string> | undefined;
  #connected: Map<string, number> | undefined;
  #updates: Map<string, EventOf<"update">[]> | undefined;
  #updateLog: UpdateLog | undefined;

  constructor(events: readonly HistoryEvent[], { watchLagMs = 5_000 }: Pick<CheckOptions, "watchLagMs"> = {}) {
    this.watchLagMs = watchLagMs;
    this.events = isInOrder(events) ? events : [...events].sort((a, b) => a.t - b.t || a.seq - b.seq);
    this.end = this.events.at(-1)?.t ?? 0;
    for (const event of this.events) {
      const list = this.#byOp.get(event.op);
      if (list === undefined) this.#byOp.set(event.op, [event]);
      else list.push(event);
    }
  }

  of<K extends ObservationName | "fault">(op: K): readonly EventOf<K>[] {
    return (this.#byOp.get(op) ?? []) as unknown as readonly EventOf<K>[];
  }

  /** In the order of their invocations. */
  calls<K extends CallName>(op: K): readonly Call<K>[] {
    this.#callsByOp ??= Map.groupBy(this.paired.calls, (call) => call.op);
    return (this.#callsByOp.get(op) ?? []) as unknown as readonly Call<K>[];
  }

  get paired(): PairedCalls {
    return (this.#paired ??= pairCalls(this.events));
  }

  get registry(): RegistryLog {
    return (this.#registry ??= new RegistryLog(this.of("commit"), this.of("restored")));
  }

  /** A checker that runs on each branch needs no rule for restores. I66 compares the branches with what was lost. */
  get branches(): readonly Branch[] {
    if (this.#branches !== undefined) return this.#branches;
    const losses = this.of("restored").map((restore) => new LostWrites(this, restore));
    this.#branches = [undefined, ...losses].map((lost, index): Branch => {
      const next = losses[index]?.restore;
      const earlier = losses.slice(0, index);
      const isInTime = ({ op, t, revision }: HistoryEvent): boolean => next === undefined || (op === "commit" ? revision! < next.revision! : t < next.t);
      const events = this.events.filter((event) => event.op !== "restored" && isInTime(event) && !earlier.some((each) => each.includes(event)));
      return { history: losses.length === 0 ? this : new Evidence(events, this), from: lost?.restore.t ?? -Infinity, lost };
    });
    return this.#branches;
  }

  /** The history as it stands at this time. */
  historyAt(time: number): Evidence {
    return this.branches.findLast(({ from }) => from <= time)!.history;
  }

  get faults(): FaultWindows {
    return (this.#faults ??= new FaultWindows(this.events));
  }

  get witnesses(): Witnesses {
    return (this.#witnesses ??= gatherLives(this.events));
  }

  /** What agents journaled, each update where it stands first: a new journal begins with a copy of what the old one held. */
  get journal(): readonly EventOf<"agentUpdate">[] {
    if (this.#journal === undefined) {
      const known = new Set<string>();
      this.#journal = this.of("agentUpdate").filter(({ value }) => {
        const key = `${value.launch}\0${value.uuid}\0${value.state}`;
        return !known.has(key) && known.add(key);
      });
    }
    return this.#journal;
  }

  /** Calls that launch the task, whatever became of them. */
  attempts(task: string): readonly Call<"launch">[] {
    if (this.#attempts === undefined) {
      this.#attempts = new Map();
      for (const call of this.calls("launch")) for (const { task: id } of call.value.tasks) add(this.#attempts, id, call);
    }
    return this.#attempts.get(task) ?? [];
  }

  /** Whether the task is another framework's, as far as anybody has launched it. */
  isAnothers({ task, framework }: { readonly task: string; readonly framework: string }): boolean {
    const owner = this.attempts(task)[0]?.value.framework ?? this.registry.byTask.get(task)?.[0]?.framework;
    return owner !== undefined && owner !== framework;
  }

  /** Calls that may have killed the task, or another of its group: its own framework's, but for those that were refused. */
  kills(task: string): readonly Call<"kill">[] {
    if (this.#kills === undefined) {
      this.#kills = new Map();
      for (const call of this.calls("kill")) {
        if (call.outcome === "fail" || this.isAnothers(call.value)) continue;
        for (const each of new Set([call.value.task, ...this.companions(call.value.task)])) add(this.#kills, each, call);
      }
    }
    return this.#kills.get(task) ?? [];
  }

  /** Tasks that were launched with this one as a group. */
  companions(task: string): string[] {
    const { byTask, byGroup } = this.registry;
    const groups = (byTask.get(task) ?? []).flatMap(({ group }) => (group === undefined ? [] : (byGroup.get(group) ?? [])));
    return groups.map((launch) => launch.task).filter((other) => other !== task);
  }

  /** Since when another task of its group has ended otherwise than by finishing, or never starts, as its agent or its process says: then it is killed (6.9). */
  groupFailedAt(task: string): number {
    if (this.#failures === undefined) {
      const ends = this.journal.filter(({ value }) => isEnd(value.state));
      this.#failures = new Map(ends.filter(({ value }) => value.state !== "TASK_FINISHED").map(({ value, t }) => [value.task, t]));
      const ended = new Set(ends.map(({ value }) => value.launch));
      for (const { value, t } of this.of("agentForgot")) {
        const withdrawn = ended.has(value.launch) ? undefined : this.registry.launches.get(value.launch);
        if (withdrawn !== undefined) this.#failures.set(withdrawn.task, t);
      }
    }
    const others = this.companions(task);
    const times = others.map((other) => this.#failures!.get(other) ?? Infinity);
    // An agent acts on an end before its journal takes it, which a full disk may keep it from for long.
    const exits = others.flatMap((other) => this.witnesses.byTask.get(other) ?? []).flatMap(({ exit }) => exit ?? []);
    times.push(...exits.filter(({ value }) => value.status !== 0).map(({ t }) => t));
    // What never began may wait for one that never came to its agent, until a leader ends that.
    if (!this.witnesses.byTask.has(task)) times.push(...others.map((other) => this.#settledAt(other)));
    return Math.min(Infinity, ...times);
  }

  /** When a leader ended the task by its own word. */
  #settledAt(task: string): number {
    const versions = this.registry.byTask.get(task)?.flatMap((launch) => launch.versions);
    return versions?.find(({ row }) => row?.settled === true)?.commit.t ?? Infinity;
  }

  /** When its health check first failed (7.7), or it began to take more than it was given: from then on it may be killed. */
  illAt(task: string): number {
    this.#ill ??= new Map([...this.of("witnessStorm"), ...this.of("witnessIll").toReversed()].map(({ value, t }) => [value.task, t]));
    return this.#ill.get(task) ?? Infinity;
  }

  /** When the task's maximum completion time is over at the earliest. From then on its agent may kill it. */
  overdueAt(task: string): number {
    const [first] = this.attempts(task);
    const completionMs = first?.value.tasks.find((each) => each.task === task)?.completionMs;
    return completionMs === undefined ? Infinity : first!.invokedAt + completionMs;
  }

  /** When its framework first asked the executor of this launch to end, if it is one, and there it still was. */
  shutdownAt(launch: string | undefined): number {
    const versions = this.registry.executors.get(launch ?? "") ?? [];
    const [first] = versions;
    const row = versions.find((version) => version.row !== undefined)?.row;
    if (first === undefined || row === undefined) return Infinity;
    const isMeant = ({ value, outcome, endedAt }: Call<"shutdown">): boolean =>
      value.executor === row.executor && value.agent === row.agent && value.framework === row.framework && outcome !== "fail" && endedAt >= first.commit.t;
    return this.calls("shutdown").find(isMeant)?.invokedAt ?? Infinity;
  }

  /** When the launch, a task or an executor, was first marked for eviction or preemption. I46 and I59 check that the mark had a cause. */
  evictedAt(launch: string | undefined): number {
    const versions = this.registry.launches.get(launch ?? "")?.versions ?? this.registry.executors.get(launch ?? "") ?? [];
    return versions.find(({ row }) => row?.evicted === true || row?.preempted === true)?.commit.t ?? Infinity;
  }

  /** Whether any task ever began in the executor of this launch. */
  hasHadTask(executor: string): boolean {
    this.#used ??= new Set(this.witnesses.lives.map(({ launch }) => this.registry.launches.get(launch)?.executor));
    return this.#used.has(executor);
  }

  /** What its own framework was told of the task. */
  updates(task: string): readonly EventOf<"update">[] {
    this.#updates ??= Map.groupBy(this.of("update").filter(({ value }) => !this.isAnothers(value)), ({ value }) => value.task) as Map<string, EventOf<"update">[]>;
    return this.#updates.get(task) ?? [];
  }

  /** Whether its framework's scheduler died after this answer to a launch, or its connection broke, with the refusal of the task unread. */
  isRefusalUnread(task: string, answer: HistoryEvent): boolean {
    return this.of("refusalUnread").some(({ t, value }) => value.task === task && t >= answer.t);
  }

  get updateLog(): UpdateLog {
    return (this.#updateLog ??= updateLog(this));
  }

  /** The host of an agent, by what the agent says of itself; else the name given is taken for the host's. */
  hostOf(agent: string): string {
    if (this.#hosts === undefined) {
      this.#hosts = new Map();
      for (const op of ["agentStarted", "agentObeys"] as const) {
        for (const { actor, value } of this.of(op)) this.#hosts.set(value.agent, actor.replace(/^agent\//, ""));
      }
    }
    return this.#hosts.get(agent) ?? agent;
  }

  /** When the run had settled and final readings began; undefined if it never came to that. */
  get finalAt(): number | undefined {
    return this.phaseAt("final");
  }

  phaseAt(name: EventOf<"phase">["value"]["name"]): number | undefined {
    return this.of("phase").find(({ value }) => value.name === name)?.t;
  }

  /** Until when what is owed has to be done: the final readings, or the end of the history. */
  get horizon(): number {
    return this.finalAt ?? this.end;
  }

  /** Since when the framework has the stream that it has at the horizon; undefined if it has none or is removed. */
  connectedSince(framework: string): number | undefined {
    if (this.#connected === undefined) {
      this.#connected = new Map();
      const { horizon } = this;
      for (const { op, value, t } of this.events) {
        if (t > horizon) break;
        if (op === "subscribed") this.#connected.set(value.framework, t);
        if (op === "disconnected" || op === "frameworkError") this.#connected.delete(value.framework);
      }
    }
    const removal = this.registry.lastingRemoval(framework);
    return removal !== undefined && removal.t <= this.horizon ? undefined : this.#connected.get(framework);
  }

  /** Whether the agent is a member at the horizon, and neither it nor its host is broken then. */
  isInReach(agent: string): boolean {
    const { horizon } = this;
    // A restore can bring back the row of an agent that no longer exists. I23 checks that nothing else does.
    if (this.of("agentSetUp").some(({ t, value }) => t <= horizon && value.agent === agent)) return false;
    const host = this.hostOf(agent);
    const last = this.registry.agents.get(agent)?.findLast(({ commit }) => commit.t <= horizon);
    return last?.standing === "in" && !this.faults.hit([`agent/${host}`, "agent/*", `host/${host}`, "host/*"], horizon, horizon);
  }
}

function isInOrder(events: readonly HistoryEvent[]): boolean {
  return events.every((event, index) => index === 0 || events[index - 1]!.t <= event.t);
}

function add<V>(map: Map<string, V[]>, key: string, value: V): void {
  const list = map.get(key);
  if (list === undefined) map.set(key, [value]);
  else list.push(value);
}
