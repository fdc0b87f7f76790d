/** I39 and I40: an agent's reservations are the result of its operations, and each operation is applied at most once. */
import type { Amounts } from "../history/event.ts";
import { parseReservedKey, sumOf } from "../history/reservations.ts";
import type { Evidence } from "./evidence.ts";
import { isApplied, type Operation, operationLog } from "./operation-log.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";

export function operations(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const log = operationLog(evidence);
  return [totalsAgree(evidence, log, options), appliedOnce(evidence, log)];
}

/** I39. Tested: agents that had operations and are reachable at the horizon. */
function totalsAgree(evidence: Evidence, log: ReadonlyMap<string, Operation>, { settleMs }: CheckOptions): Verdict {
  const tally = new Tally("I39");
  const { horizon } = evidence;
  for (const [agent, all] of Map.groupBy(log.values(), ({ row }) => row.agent)) {
    if (!evidence.isInReach(agent)) continue;
    const pending = all.filter(({ last }) => last?.state === "OPERATION_PENDING");
    // A DESTROY waits for tasks that a restore made the leader forget, and these end by themselves.
    for (const { row, commit } of pending.filter(({ commit: { t } }) => evidence.faults.deadline(t, 2 * settleMs) < horizon)) {
      tally.violated(`operation ${row.operation} on ${agent} is still pending at the end`, commit);
    }
    if (pending.length > 0 || all.some(({ commit, last }) => commit.t > horizon || last?.state === "OPERATION_UNKNOWN")) continue;
    tally.tested();
    const expected = sumOf(all.filter(isApplied).map(({ row }) => row.change));
    const version = evidence.registry.agents.get(agent)!.findLast(({ commit }) => commit.t <= horizon)!;
    for (const text of differences(version.reserved ?? {}, expected)) tally.violated(`the row of ${agent} has ${text}`, version.commit);
    for (const event of evidence.of("agentReservations").filter(({ value }) => value.agent === agent)) {
      for (const text of differences(event.value.reserved, expected)) tally.violated(`the journal of ${agent} has ${text}`, event);
      const volumes = new Set(
        Object.keys(expected)
          .map(parseReservedKey)
          .map(({ role, volume }) => `${role} ${volume}`),
      );
      for (const volume of event.value.stored.filter((each) => !volumes.has(each)))
        tally.violated(`${agent} still stores the volume ${volume}`, event);
    }
  }
  return tally.verdict();
}

function differences(actual: Amounts, expected: Amounts): string[] {
  const keys = [...new Set([...Object.keys(actual), ...Object.keys(expected)])].filter((key) => actual[key] !== expected[key]);
  return keys.map((key) => `${actual[key] ?? 0} of "${key.trim()}", but its operations add up to ${expected[key] ?? 0}`);
}

/** I40. Tested: operations that were applied, and statuses that frameworks received. */
function appliedOnce(evidence: Evidence, log: ReadonlyMap<string, Operation>): Verdict {
  const tally = new Tally("I40");
  const applied = [...log.values()].filter((operation) => isApplied(operation) && operation.row.operation !== "");
  const byId = Map.groupBy(applied, ({ row }) => row.operation);
  for (const [id, [first, second]] of byId) {
    tally.tested();
    if (second !== undefined && !wasReused(evidence, id, second)) tally.violated(`operation ${id} was applied twice`, first!.commit, second.commit);
  }
  const hasJournals = evidence.of("agentReservations").length > 0;
  for (const event of evidence.of("operationUpdate")) {
    const { operation: id, state, uuid } = event.value;
    tally.tested();
    const operation = log.get(uuid);
    if (state === "OPERATION_DROPPED" && operation !== undefined && isApplied(operation))
      tally.violated(`operation ${id} was reported as dropped, but was applied`, event);
    if (state !== "OPERATION_FINISHED") continue;
    const isDone = ({ finished, journaledAt = Infinity }: Operation): boolean =>
      (finished?.t ?? Infinity) <= event.t + evidence.watchLagMs && (!hasJournals || journaledAt <= event.t);
    if (byId.get(id)?.some(isDone) !== true) tally.violated(`operation ${id} was reported as finished before it was applied and committed`, event);
  }
  for (const event of evidence.of("agentOperation")) {
    const { agent, uuid } = event.value;
    if ((log.get(uuid)?.commit.t ?? Infinity) > event.t) tally.violated(`${agent} journaled operation ${uuid} before it was committed`, event);
  }
  return tally.verdict();
}

/** After its acknowledgement an id may be used again, but only with another offer (15.6). */
function wasReused(evidence: Evidence, id: string, { commit }: Operation): boolean {
  const offers = new Set(evidence.calls("operate").flatMap(({ value }) => (value.operations.includes(id) ? value.offers : [])));
  return offers.size > 1 && evidence.calls("acknowledgeOperation").some(({ value, invokedAt }) => value.operation === id && invokedAt <= commit.t);
}
