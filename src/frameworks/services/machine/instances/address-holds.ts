/**
 * Acknowledges the end of an instance only when no table can lead to it. Until then, its agent holds its ports and addresses (28.2).
 *
 * The task's label `mesarch.launch_facts` has the time of the launch, and whether the service had routes. The terminal status repeats it,
 * so a term needs no record of the instance. If the service has been removed too, the term assumes that it had routes. Without the label
 * and the record, it also assumes that every sender knew the instance.
 */
import { holdIn, launchFactsIn } from "../../../../core/model/network/address-holds.ts";
import { COPY_LABEL } from "../../../../core/model/volumes/copy-tasks.ts";
import { labelOf } from "../../../../core/model/labels.ts";
import { isTerminal, type TaskStatus } from "../../../../sdk/index.ts";
import type { Call } from "../../../common/machine-runner.ts";
import type { Hold } from "./hold-state.ts";
import { parseTaskId, serviceIdOfTask } from "./task-ids.ts";
import type { State } from "../state.ts";
import { DRAIN_CHECK_MS } from "./drains.ts";
import { pastTime } from "../past-times.ts";

/** For one agent, which has 253 addresses, and by default 1,001 ports. Without them, a sender that fails to apply every table would use up both. */
const MAX_HOLDS = 200;
const MAX_HELD_PORTS = 500;
/** At rest, this many lasting holds are reviewed in each interval, however many there are. */
const HOLDS_PER_SWEEP = 100;
const SWEEP_MS = 5_000;
/** Between the parts of a review of all lasting holds. */
const BUSY_SWEEP_MS = 20;

/** Call it before the tracker gets the status, because the instance is then forgotten. */
export function beginHold(state: State, status: TaskStatus): void {
  const { holds } = state;
  const taskId = status.taskId?.value ?? "";
  const held = isTerminal(status.state) && status.uuid?.length && !holds.byTaskId.has(taskId) ? holdIn(status) : undefined;
  if (held === undefined) return;
  const instance = state.instances.byTaskId.get(taskId);
  const facts = launchFactsIn(status);
  const stagedAt = pastTime(state, facts?.stagedAt ?? stagedAtOf(state, taskId));
  const isRouted = facts?.isRouted === true || mayHaveHadRoutes(state, taskId, stagedAt);
  const agentId = status.agentId?.value ?? "";
  const hold: Hold = { ...held, taskId, agentId, status, isRouted, stagedAt, endedAt: state.now };
  holds.byTaskId.set(taskId, hold);
  holds.byAgent.add(agentId, hold);
  // DNS forwarders may still have an instance that was not stopped in order, and a primary is killed without that wait.
  const hasLeftDns = instance?.record.stopReason !== undefined && instance.app.primaryCheck === undefined;
  state.deadlines.set(`hold:${taskId}`, state.now + (hasLeftDns ? 0 : state.settings.deregistrationMs));
}

/** A route may be added after the launch. Nothing is known about that once the service has been removed. */
function mayHaveHadRoutes({ instances, services, orphans }: State, taskId: string, stagedAt: number): boolean {
  const id = serviceIdOfTask(taskId);
  const service = services.get(id);
  if (service === undefined || service.wasRouted === true || orphans.survivingServices.has(id)) return true;
  const isSameService = instances.byTaskId.has(taskId) || Date.parse(service.record.createdAt ?? "") <= stagedAt;
  return !isSameService;
}

/** Without the instance's record, it returns a time that is not later than the launch. */
function stagedAtOf({ instances, settings, termStartedAt }: State, taskId: string): number {
  const isOfThisTerm = parseTaskId(taskId).uuid.startsWith(settings.idPrefix);
  return instances.byTaskId.get(taskId)?.record.launch?.stagedAt ?? (isOfThisTerm ? termStartedAt : 0);
}

/** Returns the calls to make now. */
export function withoutHeldEnds({ holds }: State, calls: Call[]): Call[] {
  if (holds.byTaskId.size === 0) return calls;
  return calls.filter(
    (call) => call.type !== "acknowledge" || !isTerminal(call.status.state) || !holds.byTaskId.has(call.status.taskId?.value ?? ""),
  );
}

/** A young hold has its own deadline. After the limit of a drain, the sweep takes it over. */
export function reviewHold(state: State, taskId: string): void {
  const { holds, settings, deadlines, now } = state;
  const hold = holds.byTaskId.get(taskId)!;
  if (endIfDue(state, hold)) return;
  const ageMs = now - hold.endedAt;
  if (ageMs <= settings.drainMs) deadlines.set(`hold:${taskId}`, now + Math.max(DRAIN_CHECK_MS, ageMs / 10));
  else {
    holds.lasting.add(hold);
    deadlines.setEarlier("holdSweep:", now + SWEEP_MS);
  }
  const [oldest] = holds.byAgent.get(hold.agentId);
  if (now - oldest!.endedAt > settings.drainMs) limitHolds(state, hold.agentId);
}

/** Reviews the next lasting holds. One cause usually has many, so a release leads to a review of all. */
export function sweepHolds(state: State): void {
  const { holds } = state;
  for (const hold of holds.lasting.values().take(HOLDS_PER_SWEEP).toArray()) {
    holds.lasting.delete(hold);
    holds.unswept -= 1;
    if (endIfDue(state, hold)) holds.unswept = holds.lasting.size;
    else holds.lasting.add(hold);
  }
  if (holds.lasting.size > 0) state.deadlines.set("holdSweep:", state.now + (holds.unswept > 0 ? BUSY_SWEEP_MS : SWEEP_MS));
}

/** Call it when an agent's state has changed. */
export function reviewHoldsOn({ holds, deadlines, now }: State, agentId: string): void {
  for (const hold of holds.byAgent.get(agentId)) if (holds.lasting.has(hold)) deadlines.set(`hold:${hold.taskId}`, now);
}

/** Returns whether the hold has ended. */
function endIfDue(state: State, hold: Hold): boolean {
  const agentState = state.roster.stateOf(hold.agentId);
  const isOld = state.now - hold.endedAt > state.settings.drainMs;
  // The masters finish a drain only when this end is acknowledged (17.4).
  const blocksDrain = agentState !== "active" && agentState !== "removed" && labelOf(hold.status, COPY_LABEL) !== undefined;
  // If the agent returns, it sends the status again.
  if (agentState === "removed" && isOld) forget(state, hold);
  else if ((blocksDrain && isOld) || !mayBeInTable(state, hold)) release(state, hold);
  else return false;
  return true;
}

function mayBeInTable(state: State, hold: Hold): boolean {
  hold.waits ??= state.features.flatMap((feature) => feature.beginHold?.(state, hold) ?? []);
  return hold.waits.some((isWaiting) => isWaiting());
}

/** The owner that holds the most loses its newest hold, so a tenant cannot displace the holds of a smaller one by restarting instances. */
function limitHolds(state: State, agentId: string): void {
  const holds = [...state.holds.byAgent.get(agentId)];
  const portCount = (list: readonly Hold[]): number => list.reduce((sum, { ports }) => sum + ports.length, 0);
  const sizeOf = holds.length > MAX_HOLDS ? (list: readonly Hold[]) => list.length : portCount;
  if (holds.length <= MAX_HOLDS && portCount(holds) <= MAX_HELD_PORTS) return;
  const [largest] = [...Map.groupBy(holds, ({ owner }) => owner).values()].sort((a, b) => sizeOf(b) - sizeOf(a));
  release(state, largest!.at(-1)!);
}

function release(state: State, hold: Hold): void {
  forget(state, hold);
  state.calls.push({ type: "acknowledge", status: hold.status });
}

function forget({ holds, deadlines }: State, hold: Hold): void {
  holds.byTaskId.delete(hold.taskId);
  holds.lasting.delete(hold);
  holds.byAgent.delete(hold.agentId, hold);
  deadlines.clear(`hold:${hold.taskId}`);
}
