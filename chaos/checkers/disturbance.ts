/** I9, I10 and I35: what fails beside a task, or above it, does not touch it, and nothing ends but by an order or by itself. */
import type { HistoryEvent } from "../history/event.ts";
import { holderEndsAt } from "./copies/guests.ts";
import type { Evidence } from "./evidence.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";
import { type Life, lastSeen } from "./witnesses.ts";

/** The first signal that a shell adds to 128. */
const BY_SIGNAL = 128;
/** A fault that is over may have caused what is seen this much later. */
const CAUSE_MS = 2_000;

/**
 * Tested: spells of faults that a task lived through, of its agent's process for I10, of everything above it for I9; for I35 tasks
 * and executors that began.
 *
 * A task may be signalled, end by a signal or fall silent if somebody asked for its end, or if a fault names its host or
 * itself; nothing else excuses it. It may stand still while the whole machine does.
 */
export function disturbance(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const control = new Tally("I9");
  const agent = new Tally("I10");
  const orderless = new Tally("I35");
  for (const life of evidence.witnesses.lives) {
    const host = evidence.hostOf(life.agent);
    const agentFaults = [`agent/${host}`, "agent/*"];
    const executor = evidence.registry.launches.get(life.launch)?.executor;
    const [from, to] = [life.start.t, lastSeen(life)];
    agent.tested(evidence.faults.count(agentFaults, from, to));
    control.tested(evidence.faults.controlFaults(from, to));
    orderless.tested();
    for (const { what, from: since, to: until, isEnd, events } of disturbancesOf(evidence, life, options)) {
      if (evidence.faults.excuses(host, life.task, executor, since, until)) continue;
      const isByItself = isEnd && evidence.faults.controlFaults(since, until) === 0;
      const tally = evidence.faults.hit(agentFaults, since, until) ? agent : isByItself ? orderless : control;
      tally.violated(what, ...events);
    }
  }
  executorsGoOn(orderless, evidence);
  return [control.verdict(), agent.verdict(), orderless.verdict()];
}

/** One that never had a task is ended by its agent (6.8). */
function executorsGoOn(tally: Tally, evidence: Evidence): void {
  const { executors } = evidence.registry;
  const exits = new Map(evidence.of("executorExit").map((event) => [event.value.launch, event]));
  for (const start of evidence.of("executorStart")) {
    const { launch, executor } = start.value;
    const row = executors.get(launch)?.find((version) => version.row !== undefined)?.row;
    if (row === undefined || !evidence.hasHadTask(launch)) continue;
    tally.tested();
    const exit = exits.get(launch);
    if (exit === undefined || (exit.value.status ?? BY_SIGNAL) < BY_SIGNAL) continue;
    const host = evidence.hostOf(row.agent);
    const askedAt = Math.min(evidence.shutdownAt(launch), evidence.evictedAt(launch) - evidence.watchLagMs, abandonedAt(evidence, row.framework, row.agent));
    if (exit.t >= askedAt || evidence.faults.excuses(host, "", launch, exit.t - CAUSE_MS, exit.t + CAUSE_MS)) continue;
    tally.violated(`the executor ${executor} was ended, and nobody had asked for it`, start, exit);
  }
}

interface Disturbance {
  readonly what: string;
  /** When it came about. */
  readonly from: number;
  readonly to: number;
  /** It is over, or about to be. */
  readonly isEnd: boolean;
  readonly events: readonly HistoryEvent[];
}

function disturbancesOf(evidence: Evidence, life: Life, { beatGapMs }: CheckOptions): Disturbance[] {
  const found: Disturbance[] = [];
  const { task, seen, signals, exit } = life;
  const askedAt = endAskedAt(evidence, life);
  for (let i = 1; i < seen.length; i++) {
    const gap = seen[i]! - seen[i - 1]!;
    if (gap > beatGapMs && !machineStood(evidence, seen[i - 1]!, seen[i]!)) found.push({ what: `${task} stood still for ${Math.round(gap)} ms`, from: seen[i - 1]!, to: seen[i]!, isEnd: false, events: [life.start] });
  }
  for (const signal of signals) {
    if (signal.t < askedAt) found.push({ what: `${task} got ${signal.value.signal}, and nobody had asked for it`, from: signal.t - CAUSE_MS, to: signal.t, isEnd: true, events: [signal] });
  }
  if (exit !== undefined && exit.value.status >= BY_SIGNAL && signals.length === 0 && exit.t < askedAt) {
    found.push({ what: `${task} was ended by a signal (status ${exit.value.status}), and nobody had asked for it`, from: exit.t - CAUSE_MS, to: exit.t, isEnd: true, events: [exit] });
  }
  const silentSince = lastSeen(life);
  if (exit === undefined && evidence.horizon - silentSince > beatGapMs && silentSince + beatGapMs < askedAt) {
    found.push({ what: `${task} fell silent for ever`, from: silentSince, to: silentSince + beatGapMs, isEnd: true, events: [life.start] });
  }
  return found;
}

function machineStood(evidence: Evidence, from: number, to: number): boolean {
  return evidence.of("hostStall").some(({ t, value }) => t - value.ms < to && t > from);
}

/** From when on the task may be killed: by a kill, by eviction, for its health, at the end of its lease (I73), with its executor or holder, by its framework's end, or with its agent. */
function endAskedAt(evidence: Evidence, { task, launch, agent: host }: Life): number {
  const { framework = evidence.attempts(task)[0]?.value.framework, agent = host, executor } = evidence.registry.launches.get(launch) ?? {};
  const killed = evidence.kills(task).map(({ invokedAt }) => invokedAt);
  const evictedAt = Math.min(evidence.evictedAt(launch), evidence.evictedAt(executor)) - evidence.watchLagMs;
  const unfitAt = Math.min(evidence.illAt(task), evidence.overdueAt(task));
  const expiredAt = evidence.of("leaseExpired").find(({ value }) => value.task === task)?.t ?? Infinity;
  return Math.min(evictedAt, expiredAt, holderEndsAt(evidence, task), evidence.groupFailedAt(task), unfitAt, evidence.shutdownAt(executor), abandonedAt(evidence, framework, agent), ...killed);
}

function abandonedAt(evidence: Evidence, framework: string | undefined, agent: string): number {
  const times: number[] = [];
  for (const { value, outcome, invokedAt } of evidence.calls("teardown")) {
    if (value.framework === framework && outcome !== "fail") times.push(invokedAt);
  }
  for (const { value, outcome, invokedAt } of evidence.calls("markGone")) {
    if (value.agent === agent && outcome !== "fail") times.push(invokedAt);
  }
  const removal = framework === undefined ? undefined : evidence.registry.removal(framework);
  if (removal !== undefined) times.push(removal.t - evidence.watchLagMs);
  return Math.min(Infinity, ...times);
}
