/** I33: the tasks of a group start and end together. I34: tasks end with their executor. */
import { calmFrom } from "./core.ts";
import type { Evidence } from "./evidence.ts";
import { type ExecutorVersion, isRestored, type Launch } from "./registry-log.ts";
import { isEnd } from "./states-table.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";
import { livedUntil } from "./witnesses.ts";

/** An executor has this long to subscribe after its agent was restarted (6.8). */
const RESUBSCRIBE_MS = 60_000;

export function executors(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  return [groupsAreAtomic(evidence, options), tasksEndWithExecutor(evidence, options)];
}

/** I33. Tests each group in which a task started, or in which a task failed before any started. */
function groupsAreAtomic(evidence: Evidence, options: CheckOptions): Verdict {
  const { settleMs, beatGapMs } = options;
  const tally = new Tally("I33");
  for (const group of evidence.registry.byGroup.values()) {
    const lives = group.map((launch) => evidence.witnesses.lives.filter((life) => life.launch === launch.launch));
    const started = Math.min(...lives.flat().map(({ start }) => start.t));
    const due = (since: number): number => evidence.faults.deadline(since, settleMs);
    if (!isPresent(evidence, group[0]!.agent)) continue;
    if (started === Infinity) checkIncompleteGroup(tally, evidence, group, options);
    if (due(started) > evidence.horizon) continue;
    tally.tested();
    for (const [index, launch] of group.entries()) {
      const isAccountedFor = lives[index]!.length > 0 || evidence.registry.firstEnd(launch) !== undefined;
      if (!isAccountedFor) tally.violated(`${launch.task} never started, and others of its group did`, launch.versions[0]!.commit);
    }
    // A custom executor decides for itself what happens to the other tasks.
    if (hasProcess(evidence, group[0]!)) continue;
    for (const launch of group) {
      const end = failureOf(evidence, launch);
      if (end === undefined) continue;
      // An agent that reported the failure kills the other tasks itself. If the master ended the task, the agent must be informed first.
      const isByMaster = launch.versions.some(({ row }) => row?.settled === true);
      const until = isByMaster ? due(end.t) : evidence.faults.deadlineOn(evidence.hostOf(launch.agent), end.t, settleMs);
      if (until > evidence.horizon) continue;
      const survivor = lives.flat().find((life) => livedUntil(life, beatGapMs) > until);
      if (survivor !== undefined) tally.violated(`${launch.task} did not finish, and ${survivor.task} of its group ran on`, end, survivor.start);
    }
  }
  return tally.verdict();
}

/** If a group can never start completely, its remaining tasks must end too, even in a core that has to work alone. */
function checkIncompleteGroup(tally: Tally, evidence: Evidence, group: readonly Launch[], options: CheckOptions): void {
  const { registry, faults, horizon } = evidence;
  const [first] = group.flatMap((launch) => failureOf(evidence, launch) ?? []).sort((a, b) => a.t - b.t);
  if (first === undefined) return;
  const since = Math.max(first.t, ...group.map((launch) => registry.undoneAt(launch) ?? 0));
  const timeoutMs = options.settleMs + resubscribeAllowanceMs(evidence, group[0]!);
  const due = Math.min(faults.deadline(since, timeoutMs), Math.max(since, calmFrom(evidence, options)) + timeoutMs);
  if (due > horizon) return;
  tally.tested();
  for (const launch of group) {
    const end = registry.knownEnd(launch);
    const waits = end === undefined ? registry.last(launch).row !== undefined : end.commit.t > due;
    if (waits) tally.violated(`${launch.task} waits for another of its group, which has ended`, first, launch.versions[0]!.commit);
  }
}

/** Returns the commit that records an unsuccessful end. A task that ever finished is excluded: a restore may have undone that (13.2). */
function failureOf({ registry }: Evidence, launch: Launch) {
  if (launch.versions.some(({ latest }) => latest === "TASK_FINISHED")) return undefined;
  const end = registry.knownEnd(launch);
  const state = end?.row?.latest ?? end?.past;
  return state === undefined ? undefined : end!.commit;
}

/** I34. Tests the termination of executors and their processes, shutdown instructions, and the FAILURE events of frameworks. */
function tasksEndWithExecutor(evidence: Evidence, { settleMs }: CheckOptions): Verdict {
  const tally = new Tally("I34");
  const { registry, horizon } = evidence;
  const tasks = Map.groupBy(registry.launches.values(), ({ executor }) => executor ?? "");
  const starts = Map.groupBy(evidence.of("executorStart"), ({ value }) => value.launch);
  const exits = new Map(evidence.of("executorExit").map((event) => [event.value.launch, event]));
  for (const [, [first, again]] of starts)
    if (again !== undefined) tally.violated(`the executor ${first!.value.executor} started twice`, first, again);
  for (const [launch, versions] of registry.executors) {
    const { executor, agent, hasProcess: isProcess } = versions.find(({ row }) => row !== undefined)!.row!;
    if (!isPresent(evidence, agent)) continue;
    const own = tasks.get(launch) ?? [];
    const end = endOf(versions);
    const undoneAt = versions.findLast(isRestored)?.commit.t ?? 0;
    const due = (since: number): number => evidence.faults.deadline(Math.max(since, undoneAt), settleMs);
    if (end !== undefined && due(end.t) <= horizon) {
      tally.tested();
      const [start] = starts.get(launch) ?? [];
      const exit = exits.get(launch);
      if (start !== undefined && (exit === undefined || exit.t > due(end.t)))
        tally.violated(`the executor ${executor} ended in the registry, and still ran`, end, start);
      for (const task of own) {
        // A task counts as ended even if its framework has not acknowledged the terminal update or an earlier one (7.1).
        const over = task.versions.find(({ latest }) => latest !== undefined && isEnd(latest));
        const last = registry.last(task);
        // A restore also undid its launch (13.2). I13 checks whether it runs anyway.
        if (over === undefined && isRestored(last) && last.latest === undefined) continue;
        if (over === undefined || over.commit.t > due(end.t))
          tally.violated(`${task.task} goes on without its executor ${executor}`, end, task.versions[0]!.commit);
      }
    }
    const shutdown = versions.find(({ row, undone }) => row?.killed === true && undone !== true)?.commit;
    if (shutdown !== undefined && due(shutdown.t) <= horizon) {
      tally.tested();
      if (end === undefined || end.t > due(shutdown.t)) tally.violated(`the executor ${executor} was told to end, and goes on`, shutdown);
    }
    const over = isProcess ? exits.get(launch)?.t : lastEnd(evidence, own);
    if (over === undefined || due(over) > horizon) continue;
    tally.tested();
    if (end === undefined || end.t > due(over))
      tally.violated(`the executor ${executor} is over, and the registry keeps what it took`, exits.get(launch), versions.at(-1)!.commit);
  }
  checkFailureEvents(tally, evidence);
  return tally.verdict();
}

/** FAILURE is best effort, but must never be sent for an executor that has not ended. */
function checkFailureEvents(tally: Tally, evidence: Evidence): void {
  const all = [...evidence.registry.executors.values()];
  for (const event of evidence.of("failure")) {
    const { framework, agent, executor } = event.value;
    if (executor === undefined) continue;
    tally.tested();
    const own = all.filter((versions) =>
      versions.some(({ row }) => row?.executor === executor && row.agent === agent && row.framework === framework),
    );
    const hasEnded = own.some((versions) => versions.some((version) => isOver(version) && version.commit.t <= event.t + evidence.watchLagMs));
    if (!hasEnded) tally.violated(`${framework} was told that the executor ${executor} has ended, and it has not`, event);
  }
}

/** Returns the commit from which the executor stays terminated or deleted. */
function endOf(versions: readonly ExecutorVersion[]) {
  const alive = versions.findLastIndex((version) => !isOver(version));
  return versions[alive + 1]?.commit;
}

function isOver({ row }: ExecutorVersion): boolean {
  return row === undefined || isEnd(row.latest);
}

/** Returns the time at which the last task ended, or undefined if any has not ended. */
function lastEnd({ registry }: Evidence, tasks: readonly Launch[]): number | undefined {
  const ends = tasks.map((task) => registry.knownEnd(task)?.commit.t ?? Infinity);
  const last = Math.max(...ends);
  return Number.isFinite(last) ? last : undefined;
}

/** A restarted agent cannot know whether a disconnected executor has the task. It waits up to this long for the executor to subscribe. */
export function resubscribeAllowanceMs(evidence: Evidence, launch: Launch): number {
  if (!hasProcess(evidence, launch) || evidence.hasHadTask(launch.executor!)) return 0;
  return evidence.of("agentStarted").some(({ t, value }) => value.agent === launch.agent && t > launch.versions[0]!.commit.t) ? RESUBSCRIBE_MS : 0;
}

/** Whether the task runs in a custom executor. */
function hasProcess({ registry }: Evidence, { executor = "" }: Launch): boolean {
  return registry.executors.get(executor)?.some(({ row }) => row?.hasProcess === true) ?? false;
}

/** The state of an agent that is gone or disconnected is unknown. */
function isPresent(evidence: Evidence, agent: string): boolean {
  return evidence.isInReach(agent);
}
