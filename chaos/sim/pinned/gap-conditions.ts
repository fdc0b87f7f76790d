/** Recognizes the situations in which a gap is hard to date (I88). situations.ts describes each. */
import type { Evidence } from "../../checkers/evidence.ts";
import type { EventOf } from "../../history/event.ts";

/** A leader and its first heartbeat are this close. */
const FIRST_HEARTBEAT_MS = 100;
const SHORT_TERM_MS = 1_000;

export function batchPrecedesGap(evidence: Evidence): boolean {
  return evidence.faults.all.some(({ name, from }) => {
    if (name !== "killAtCommit") return false;
    const last = evidence.of("commit").find(({ t }) => t >= from);
    return last !== undefined && precedesRecordOfGap(evidence, last);
  });
}

export function restoresBatchBeforeGap(evidence: Evidence): boolean {
  return evidence.of("restored").some(({ value }) => {
    const last = evidence.of("commit").findLast(({ revision = Infinity }) => revision <= value.to);
    return last !== undefined && precedesRecordOfGap(evidence, last);
  });
}

export function leaderIsUnheard(evidence: Evidence): boolean {
  return isCutThroughoutTerm(evidence, -Infinity, FIRST_HEARTBEAT_MS);
}

export function successorIsCutOff(evidence: Evidence): boolean {
  return evidence.faults.all.some(({ name }) => name === "stepDown") && isCutThroughoutTerm(evidence, 0, SHORT_TERM_MS);
}

export function successorWasFrozen(evidence: Evidence): boolean {
  const terms = evidence.of("leads");
  return terms.slice(1).some((next, index) => {
    const freezes = evidence.faults.all.filter(({ name, target }) => name === "freezeMaster" && target === `master/${next.value.master}`);
    return freezes.some(({ from, to }) => from < terms[index]!.t && Math.abs(next.t - to) < SHORT_TERM_MS);
  });
}

function precedesRecordOfGap(evidence: Evidence, commit: EventOf<"commit">): boolean {
  if (commit.value.rows.some(({ table }) => table === "leader")) return false;
  return evidence.of("serviceProbe").findLast(({ t }) => t < commit.t)?.value.isServed === false;
}

/** Whether a clock was set, and masters were cut apart from about the beginning of one leadership until the next. */
function isCutThroughoutTerm(evidence: Evidence, earliestMs: number, latestMs: number): boolean {
  const faults = evidence.faults.all;
  const terms = evidence.of("leads");
  return terms.slice(1).some((next, index) => {
    const beganAt = terms[index]!.t;
    const cuts = faults.filter(({ name, to }) => name === "cutMasterFromPeers" && to >= next.t);
    const wasSet = faults.some(({ name, from }) => name === "jumpWallClock" && from < next.t);
    return wasSet && cuts.some(({ from }) => from - beganAt >= earliestMs && from - beganAt <= latestMs);
  });
}
