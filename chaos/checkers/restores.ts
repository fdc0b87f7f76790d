/** I66: what a restore loses ends as docs/recover/after-a-restore.md describes. I13 and I41 check running tasks and volumes. */
import type { EventOf } from "../history/event.ts";
import type { Branch, Evidence } from "./evidence.ts";
import type { LostWrites } from "./lost-writes.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: lost launches, updates and writes to stores, and rows of a backup that changed without an update. */
export function restores(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I66");
  for (const branch of evidence.branches) {
    if (branch.lost === undefined) continue;
    launchesAreAdopted(tally, evidence, branch, branch.lost);
    rowsCatchUpOnce(tally, branch);
    updatesAreRepeated(tally, evidence, branch, branch.lost);
    storesRevert(tally, evidence, branch, branch.lost);
  }
  return [tally.verdict()];
}

/** A lost launch returns only as the task that it was. */
function launchesAreAdopted(tally: Tally, evidence: Evidence, { history }: Branch, lost: LostWrites): void {
  for (const adopted of history.registry.launches.values()) {
    const original = evidence.registry.launches.get(adopted.launch)!;
    const [first, again] = [original.versions[0]!, adopted.versions[0]!];
    if (!lost.includes(first.commit) || first.row === undefined || again.row === undefined) continue;
    tally.tested();
    for (const field of ["task", "framework", "agent"] as const) {
      if (adopted[field] === original[field]) continue;
      tally.violated(`${original.task} was adopted with the ${field} ${adopted[field]} instead of ${original[field]}`, first.commit, again.commit);
    }
  }
}

/** A row of the backup takes over its agent's state once, without an update (13.2). */
function rowsCatchUpOnce(tally: Tally, { history, from }: Branch): void {
  for (const { task, versions } of history.registry.launches.values()) {
    const saved = versions.findLast(({ commit }) => commit.t < from)?.row;
    if (saved === undefined || saved.uuid === "") continue;
    const changes = versions.filter(({ row, commit }, index) => {
      const before = versions[index - 1]?.row;
      const hasSavedUpdate = row?.uuid === saved.uuid && before?.uuid === saved.uuid;
      return commit.t >= from && hasSavedUpdate && !row.settled && (row.state !== before.state || row.seq !== before.seq);
    });
    tally.tested(changes.length);
    if (changes.length <= 1) continue;
    tally.violated(`the restored row of ${task} changed ${changes.length} times without an update`, ...changes.map(({ commit }) => commit));
  }
}

/** An agent repeats a lost update unchanged. The master reports a drained task as gone, so it is killed once its drain is lost. */
function updatesAreRepeated(tally: Tally, evidence: Evidence, branch: Branch, lost: LostWrites): void {
  const { history, from } = branch;
  const later = history.of("update").filter(({ t, value }) => t >= from && value.uuid !== "");
  const repetitions = new Map(later.map((update) => [update.value.uuid, update]));
  for (const first of evidence.of("update")) {
    const repeated = repetitions.get(first.value.uuid);
    if (repeated === undefined || !lost.includes(first)) continue;
    tally.tested();
    const { uuid, task, agent, state, reason } = first.value;
    const wasDrained = state === "TASK_GONE_BY_OPERATOR" && reason === "REASON_AGENT_DRAINING";
    const hasSameState = repeated.value.state === state || (wasDrained && repeated.value.state === "TASK_KILLED");
    const hasSameTask = repeated.value.task === task && repeated.value.agent === agent;
    if (hasSameState && hasSameTask) continue;
    if (hasSameTask && state === "TASK_KILLED" && isDrainedAfterLostKill(branch, repeated.value)) {
      tally.exempted("I66: a drain reports a task as gone whose earlier kill the backup lacks");
    } else tally.violated(`update ${uuid} of ${task} was ${state} before the restore, and ${repeated.value.state} after it`, first, repeated);
  }
}

/** The backup lacks the kill, so a drain evicts the task again, and the master takes the agent's TASK_KILLED for the result (17.5). */
function isDrainedAfterLostKill({ history, from }: Branch, { uuid, state, reason }: EventOf<"update">["value"]): boolean {
  if (state !== "TASK_GONE_BY_OPERATOR" || reason !== "REASON_AGENT_DRAINING") return false;
  return [...history.registry.launches.values()].some(({ versions }) => {
    const saved = versions.findLast(({ commit }) => commit.t < from)?.row;
    return saved?.killed !== true && versions.some(({ row }) => row?.uuid === uuid && row.evicted === true);
  });
}

/** A framework loads the older state, so it has no key that was both sent and confirmed between the backup and the restore. */
function storesRevert(tally: Tally, evidence: Evidence, { history, from }: Branch, { firstCommit }: LostWrites): void {
  const writes = evidence.of("frameworkWrite").filter(({ t, value }) => t < from && (value.sentAt ?? -Infinity) > (firstCommit?.t ?? Infinity));
  for (const read of history.of("frameworkRead").filter(({ t }) => t >= from)) {
    for (const write of writes.filter(({ value }) => value.framework === read.value.framework)) {
      tally.tested();
      const { framework, key } = write.value;
      if (read.value.keys.includes(key)) tally.violated(`${framework} still has ${key}, which a restore has undone`, write, read);
    }
  }
}
