/** Starts drains, for operators (17.4) and for agents whose host is being preempted (17.7). */
import type { DrainAgent, DrainRecord, SafeDrain } from "../../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { maintenanceLimits } from "../../model/machines.ts";
import { drainInEffect, stampOf } from "../../registry/held-maintenance.ts";
import { setActive } from "../agents/sessions.ts";
import * as allocation from "../offers/allocation.ts";
import * as offers from "../offers/offers.ts";
import * as notices from "../outbound/operator-events.ts";
import { requestReview } from "../state/review-queue.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";

export interface DrainOptions extends Omit<DrainAgent, "agentId">, Pick<DrainRecord, "endsWithPreemption"> {
  readonly safe?: Pick<SafeDrain, "stopImmovable"> | undefined;
}

/** The `killAt` of a safe drain: 3,000 years of the cluster clock. Any other drain is earlier, and so replaces it (17.8). */
export const NEVER = 1e11;

/** A repeated drain replaces the options, but never postpones the deadline. */
export function startDrain(state: MasterState, tx: Tx, agentId: string, row: AgentRecord, options: DrainOptions): void {
  const drain = { ...drainRecord(state, tx.now, options, drainInEffect(state.tables, row)), ...stampOf(state.tables) };
  tx.put({ table: "agents", id: agentId, record: { ...row, deactivated: true, drain } });
  offers.rescindAgent(state, tx, agentId);
  allocation.agentActive(state, agentId, false, tx.now);
  notices.agent(state, tx, agentId);
}

/** The agent repeats its report with each pong, so one that cannot be stored now is ignored. */
export function preemptionReported(state: MasterState, tx: Tx, { session, deadlineMs }: Extract<Input, { kind: "agentPreemption" }>): void {
  const stream = state.agents.open.get(session);
  if (stream?.phase !== "confirmed" || state.readOnly !== "") return;
  const { agentId } = stream;
  const row = state.tables.agents.get(agentId)!;
  const { drain } = row;
  if (deadlineMs === undefined) {
    if (drain?.endsWithPreemption !== true) return;
    setActive(state, tx, agentId, true);
    return requestReview(state, agentId, tx.now);
  }
  const current = drainInEffect(state.tables, row);
  if (current !== undefined && !isEarlier(killTime(state, tx.now, deadlineMs), current)) return;
  startDrain(state, tx, agentId, row, {
    deadlineMs: Math.min(deadlineMs, maintenanceLimits.drainMs),
    // An operator's options stay, and so does a deactivation that an operator ordered.
    maxGraceMs: current?.maxGraceMs,
    markGone: current?.markGone ?? false,
    endsWithPreemption: row.deactivated ? drain?.endsWithPreemption : true,
  });
}

/** Rounded up, so that no task is killed before the time in the inverse offers. Undefined means immediately. */
function killTime(state: MasterState, now: number, deadlineMs: number): number | undefined {
  return deadlineMs === 0 ? undefined : state.clockAtStart + Math.ceil((now - state.startedAt + deadlineMs) / 1000);
}

function isEarlier(killAt: number | undefined, drain: DrainRecord | SafeDrain): boolean {
  return (killAt ?? -1) < (drain.killAt ?? -1);
}

function drainRecord(state: MasterState, now: number, given: DrainOptions, before: DrainRecord | undefined): DrainRecord {
  const { maxGraceMs, markGone, deadlineMs, endsWithPreemption } = given;
  const nowMs = Math.floor(wallClock(state, now));
  const options = {
    maxGraceMs: maxGraceMs === undefined ? undefined : Math.min(maxGraceMs, maintenanceLimits.drainMs),
    markGone,
    endsWithPreemption,
  };
  const killAt = killTime(state, now, deadlineMs);
  const drained = before?.drained ?? false;
  // A drain of the other mode starts with its own deadline. That also matters on a drained agent, which may return with tasks.
  if (given.safe !== undefined) {
    const safe = { declinedBy: [], ...before?.safe, ...given.safe };
    if (before?.safe !== undefined && !isEarlier(killAt, before.safe)) return { ...before, ...options, safe };
    const startedMs = before?.startedMs ?? nowMs;
    return { ...options, drained, startedMs, killAt: NEVER, deadlineMs: nowMs + deadlineMs, safe: { ...safe, killAt } };
  }
  if (before !== undefined && before.safe === undefined && !isEarlier(killAt, before)) return { ...before, ...options };
  return {
    ...options,
    drained,
    startedMs: before?.startedMs ?? nowMs,
    killAt,
    deadlineMs: killAt === undefined ? undefined : nowMs + deadlineMs,
  };
}
