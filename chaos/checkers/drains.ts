/** I46: an acknowledged drain is carried out under every leader, and only a drain or a machine that is down evicts a task. */
import type { Call } from "../history/calls.ts";
import type { Evidence } from "./evidence.ts";
import { FaultWindows } from "./fault-windows.ts";
import { type AgentVersion, at, isRestored, type Launch } from "./registry-log.ts";
import { isEnd } from "./states-table.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";
import { livedUntil } from "./witnesses.ts";

/** Tested: drains that were acknowledged, that finished or ended, and tasks that were evicted. */
export function drains(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const tally = new Tally("I46");
  // A drain must not wait for a framework that is disconnected.
  const faults = new FaultWindows(evidence.events.filter((event) => event.op !== "fault" || !hitsOnlyFrameworks(event.value.targets)));
  for (const call of evidence.calls("drain")) if (call.outcome === "ok") carriedOut(tally, evidence, faults, call, options);
  for (const [agent, versions] of evidence.registry.agents) {
    for (const [index, version] of versions.entries()) {
      const before = versions[index - 1]?.drain;
      if (version.drain === before || isRestored(version) || version.standing === undefined || version.standing === "gone") continue;
      if (version.drain === "drained") vacated(tally, evidence, agent, version, options);
      if (version.drain === undefined) endedByCommand(tally, evidence, agent, version);
    }
  }
  for (const launch of evidence.registry.launches.values()) evictedWithCause(tally, evidence, launch);
  return [tally.verdict()];
}

/** Whether an operator may have had the agent's machine down at this time. A restore can bring that state back. */
export function mayBeDown(evidence: Evidence, agent: string, t: number): boolean {
  const host = evidence.hostOf(agent);
  const calls = evidence.calls("setDown").filter(({ value, outcome, invokedAt }) => value.host === host && outcome !== "fail" && invokedAt <= t);
  const restoredAt = evidence.of("restored").findLast((event) => event.t <= t)?.t ?? -Infinity;
  const upAt = calls.findLast(({ value, endedAt }) => !value.down && endedAt < t - evidence.watchLagMs)?.invokedAt ?? -Infinity;
  return calls.some(({ value, endedAt }) => value.down && Math.max(endedAt, restoredAt) >= upAt);
}

function hitsOnlyFrameworks(targets: readonly string[]): boolean {
  return targets.length > 0 && targets.every((target) => target.startsWith("framework/"));
}

function carriedOut(tally: Tally, evidence: Evidence, faults: FaultWindows, call: Call<"drain">, { settleMs }: CheckOptions): void {
  const { registry, horizon } = evidence;
  const { agent, deadlineMs } = call.value;
  const versions = registry.agents.get(agent) ?? [];
  const acknowledged = call.revision === undefined ? versionDuring(evidence, versions, call) : at(versions, call.revision);
  if (acknowledged?.standing === "gone") return;
  tally.tested();
  if (acknowledged?.drain === undefined) {
    if (!mayHaveEnded(evidence, agent, call.invokedAt, call.endedAt))
      tally.violated(`the drain of ${agent} was acknowledged, but is not in its row`, call.end);
    return;
  }
  const overAt =
    versions.find((each) => each.revision >= acknowledged.revision && (each.drain !== "draining" || each.standing !== "in"))?.commit.t ?? Infinity;
  // The backup may have an earlier drain of the agent, with other terms.
  const restore = evidence.of("restored").find(({ revision, value }) => value.to < acknowledged.revision && acknowledged.revision < revision!);
  const isOverdue = (due: number): boolean => due < Math.min(overAt, horizon, restore?.t ?? Infinity);
  const launches = registry.byAgent.get(agent) ?? [];
  const killDue = faults.deadline(call.endedAt, deadlineMs + settleMs);
  for (const launch of isOverdue(killDue) ? launches : []) {
    if (spares(evidence, call, launch.framework)) continue;
    const row = launch.versions.findLast(({ commit }) => commit.t <= killDue)?.row;
    if (row !== undefined && !isEnd(row.latest) && !row.killed)
      tally.violated(`${launch.task} was not killed at the deadline of the drain of ${agent}`, call.end);
  }
  // The drain also waits for executors and acknowledgements, so the time counts from when the agent's last row is deleted.
  const executors = [...registry.executors.values()].filter((all) => all.some(({ row }) => row?.agent === agent));
  const rows = [...launches.map((launch) => launch.versions), ...executors].filter(([first]) => first!.commit.t < overAt);
  // It waits for pending operations too, which an agent with a full disk applies only when they are sent again.
  const appliedAt = evidence.of("agentOperation").findLast(({ t, value }) => value.agent === agent && t < overAt)?.t ?? 0;
  const emptyAt = Math.max(call.endedAt, appliedAt, ...rows.map((all) => (all.at(-1)!.row === undefined ? all.at(-1)!.commit.t : Infinity)));
  if (emptyAt < Infinity && evidence.isInReach(agent) && isOverdue(faults.deadline(emptyAt, settleMs))) {
    tally.violated(`nothing is left on ${agent}, but its drain did not finish`, call.end);
  }
}

/** A safe drain never kills a task of a framework that moves its tasks itself (17.8). */
function spares(evidence: Evidence, drain: Call<"drain">, framework: string): boolean {
  return drain.value.safe === true && evidence.calls("subscribe").some(({ value }) => value.framework === framework && value.movesTasks === true);
}

/** The SDK does not return the revision of a response. */
function versionDuring(evidence: Evidence, versions: readonly AgentVersion[], { invokedAt, endedAt }: Call<"drain">): AgentVersion | undefined {
  const written = versions.find(({ commit, drain }) => drain !== undefined && commit.t >= invokedAt && commit.t <= endedAt + evidence.watchLagMs);
  return written ?? versions.findLast(({ commit }) => commit.t <= endedAt);
}

function vacated(tally: Tally, evidence: Evidence, agent: string, { commit, standing }: AgentVersion, { beatGapMs }: CheckOptions): void {
  tally.tested();
  // The leader has given up the tasks of an unreachable agent.
  if (standing !== "in") return;
  for (const life of evidence.witnesses.lives) {
    if (
      evidence.registry.launches.get(life.launch)?.agent !== agent ||
      life.start.t > commit.t ||
      livedUntil(life, beatGapMs) <= commit.t + (Number.isFinite(beatGapMs) ? beatGapMs : 0)
    )
      continue;
    tally.violated(`${agent} is drained while ${life.task} still runs`, life.start, commit);
  }
}

function endedByCommand(tally: Tally, evidence: Evidence, agent: string, { commit, revision }: AgentVersion): void {
  tally.tested();
  if (!mayHaveEnded(evidence, agent, commit.t - evidence.watchLagMs, commit.t))
    tally.violated(`the drain of ${agent} disappeared at revision ${revision} without a command`, commit);
}

function mayHaveEnded(evidence: Evidence, agent: string, from: number, to: number): boolean {
  const calls = [...evidence.calls("cancelDrain"), ...evidence.calls("setActive").filter(({ value }) => value.active)];
  return calls.some(({ value, outcome, invokedAt, endedAt }) => value.agent === agent && outcome !== "fail" && invokedAt <= to && endedAt >= from);
}

function evictedWithCause(tally: Tally, evidence: Evidence, { task, agent, framework, versions }: Launch): void {
  const version = versions.find(({ row }) => row?.evicted === true);
  if (version === undefined) return;
  tally.tested();
  const { commit, revision } = version;
  if (mayBeDown(evidence, agent, commit.t)) return;
  const isDraining = [revision - 1, revision].some((each) => at(evidence.registry.agents.get(agent), each)?.drain !== undefined);
  const due = evidence
    .calls("drain")
    .filter(({ value, outcome, invokedAt }) => value.agent === agent && outcome !== "fail" && invokedAt + value.deadlineMs <= commit.t);
  if (due.length === 0 || !(isDraining || mayHaveEnded(evidence, agent, commit.t - evidence.watchLagMs, commit.t)))
    tally.violated(`${task} was evicted from ${agent}, but no drain was due`, commit);
  else if (due.every((call) => spares(evidence, call, framework)))
    tally.violated(`${task} was evicted from ${agent} by a safe drain, which must wait for ${framework}`, commit);
}
