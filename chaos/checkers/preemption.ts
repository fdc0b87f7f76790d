/** I59: only batch tasks are preempted, and only for a higher priority. I60: a claim has one set of victims. I61: claims are met, and holds end. */
import type { RowChange } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { atomsOf, type Commit, hidesOrder } from "./registry-log.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Hold = NonNullable<Extract<RowChange, { table: "agent" }>["hold"]>;

/** A hold lasts at least 20 s from the step that made it. If it expires without an offer, its claim may preempt elsewhere. */
const HOLD_MS = 15_000;
/** Without faults: a hold on a lost agent expires, and the next one is met. */
const BOUND_MS = 90_000;
/** Less than a new leader keeps a stored hold, so that its expiry cannot hide that it was never continued. */
const RESUME_MS = 15_000;

interface Victim {
  readonly launch: string;
  readonly agent: string;
  readonly priority: string;
  readonly hasVolume: boolean;
  readonly launchedAt: number;
  readonly hold: Hold | undefined;
  readonly commit: Commit;
}

interface StoredHold {
  readonly agent: string;
  readonly hold: Hold;
  readonly commit: Commit;
  endedAt: number;
}

/** Tested: preempted tasks and executors, and claims and holds that began long enough before the end. */
export function preemption(evidence: Evidence): readonly Verdict[] {
  const victims = victimsOf(evidence);
  const progress = new Tally("I61");
  claimsAreMet(progress, evidence);
  for (const stored of storedHolds(evidence)) {
    holdEnds(progress, evidence, stored);
    holdResumes(progress, evidence, stored);
  }
  return [onlyBatch(victims), onlyOnce(evidence, victims), progress.verdict()];
}

function victimsOf({ registry }: Evidence): Victim[] {
  const holds = new Map<string, Hold | undefined>();
  const launchTimes = new Map<string, number>();
  const victims = new Map<string, Victim>();
  for (const { commit, atom } of registry.commits.flatMap((commit) => atomsOf(commit).map((atom) => ({ commit, atom })))) {
    for (const change of atom) if (change.table === "agent") holds.set(change.id, change.hold);
    for (const change of atom) {
      const task = change.table === "task" ? change.task : undefined;
      const row = change.table === "executor" ? change.executor : task;
      if (row === undefined) continue;
      const launchedAt = launchTimes.get(change.id) ?? commit.t;
      launchTimes.set(change.id, launchedAt);
      if (row.preempted !== true || victims.has(change.id)) continue;
      const { agent, priority = "normal" } = row;
      const hasVolume = task?.volumes !== undefined;
      victims.set(change.id, { launch: change.id, agent, priority, hasVolume, launchedAt, hold: holds.get(agent), commit });
    }
  }
  return [...victims.values()];
}

function onlyBatch(victims: readonly Victim[]): Verdict {
  const tally = new Tally("I59");
  for (const { launch, agent, priority, hasVolume, hold, commit } of victims) {
    tally.tested();
    if (priority !== "batch") tally.violated(`${launch} was preempted, but has the priority ${priority}`, commit);
    if (hasVolume) tally.violated(`${launch} was preempted, but has a persistent volume`, commit);
    if (hidesOrder(commit, "agent", agent)) continue;
    if ((hold?.priority ?? "batch") === "batch") tally.violated(`${launch} was preempted without a stored hold of a higher priority`, commit);
  }
  return tally.verdict();
}

/** One set of victims may take several commits, but it is on one agent, and all of it ran before the first. */
function onlyOnce({ registry }: Evidence, victims: readonly Victim[]): Verdict {
  const tally = new Tally("I60");
  const firsts = new Map<string, Victim>();
  for (const victim of victims.filter(({ commit }) => !registry.isUndone(commit.revision!))) {
    for (const claim of victim.hold?.ids.map((id) => `${id} of ${victim.hold!.framework}`) ?? []) {
      tally.tested();
      const first = firsts.get(claim);
      if (first === undefined || victim.commit.t > first.commit.t + HOLD_MS) firsts.set(claim, victim);
      else if (victim.agent !== first.agent || victim.launchedAt > first.commit.t) {
        tally.violated(`the claim ${claim} preempted ${first.launch}, and then ${victim.launch}`, first.commit, victim.commit);
      }
    }
  }
  return tally.verdict();
}

/** The plans that record claims always have enough batch tasks to preempt. */
function claimsAreMet(tally: Tally, evidence: Evidence): void {
  const events = evidence.of("claim").filter(({ value }) => value.priority !== "batch");
  for (const [claim, [opened, closed]] of Map.groupBy(events, ({ value }) => `${value.id} of ${value.framework}`)) {
    const due = evidence.faults.deadline(opened!.t, BOUND_MS);
    if (due > evidence.end) continue;
    tally.tested();
    if ((closed?.t ?? Infinity) > due) tally.violated(`the claim ${claim} was not met within ${BOUND_MS} ms without faults`, opened);
  }
}

function storedHolds({ registry, end }: Evidence): StoredHold[] {
  const all: StoredHold[] = [];
  const open = new Map<string, StoredHold | undefined>();
  for (const commit of registry.commits) {
    for (const { id: agent, hold } of commit.value.rows.filter((row) => row.table === "agent")) {
      const earlier = open.get(agent);
      if (JSON.stringify(earlier?.hold) === JSON.stringify(hold)) continue;
      if (earlier !== undefined) earlier.endedAt = commit.t;
      const stored = hold && { agent, hold, commit, endedAt: end };
      open.set(agent, stored);
      if (stored !== undefined) all.push(stored);
    }
  }
  return all;
}

function holdEnds(tally: Tally, { faults }: Evidence, { agent, commit, endedAt }: StoredHold): void {
  tally.tested();
  if (endedAt <= faults.deadline(commit.t, BOUND_MS)) return;
  tally.violated(`a hold on ${agent} lasted for more than ${BOUND_MS} ms without faults`, commit);
}

/** A restored hold meets its claim once its agent and its claimant have returned. */
function holdResumes(tally: Tally, evidence: Evidence, { agent, hold: { framework, ids }, commit, endedAt }: StoredHold): void {
  const promotion = evidence.of("leads").findLast(({ t }) => t > commit.t && t < endedAt);
  if (promotion === undefined) return;
  const isSince = (t: number): boolean => t >= promotion.t && t <= endedAt;
  const obeyed = evidence.of("agentObeys").findLast(({ t, value }) => isSince(t) && value.agent === agent);
  const subscribed = evidence.of("subscribed").findLast(({ t, value }) => isSince(t) && value.framework === framework);
  if (obeyed === undefined || subscribed === undefined) return;
  const due = evidence.faults.deadline(Math.max(obeyed.t, subscribed.t), RESUME_MS);
  const claims = evidence.of("claim").filter(({ t, value }) => t <= due && value.framework === framework && ids.includes(value.id));
  if (due >= endedAt || claims.length === 0 || claims.some(({ value }) => !value.isOpen)) return;
  tally.violated(`the restored hold on ${agent} was not offered to ${framework} within ${RESUME_MS} ms without faults`, commit, promotion);
}
