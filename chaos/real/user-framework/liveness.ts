/**
 * Judges whether the user's framework still worked after the faults.
 *
 * | after the faults                      | it holds if                                                              |
 * | ------------------------------------- | ------------------------------------------------------------------------ |
 * | its command has ended                 | it has left no task running                                              |
 * | it runs a task, which the proof kills | it acknowledges all updates or ends; `--proof replace` requires a launch |
 * | it runs no task                       | it has acknowledged all updates, and at least one after a failover       |
 */
import { counted } from "../../../src/cli/output/render.ts";
import type { Evidence } from "../../checkers/evidence.ts";
import type { Tally } from "../../checkers/verdict.ts";
import { failoverTimes } from "./own-history.ts";
import { type Proof, PROOF_TIMEOUT_MS } from "./proof.ts";
import type { UserFrameworkRecord } from "./user-framework.ts";

/** A framework has this long for its first acknowledgement. */
const FIRST_ACKNOWLEDGEMENT_MS = 10_000;
/** The masters acknowledge for a removed framework, and an agent may record that this long before the removal is recorded. */
const REMOVAL_LAG_MS = 1_000;
const IN_TIME = `within ${PROOF_TIMEOUT_MS / 1_000} s`;

/** Returns the sentences for the summary. */
export function assessLiveness(evidence: Evidence, ids: readonly string[], record: UserFrameworkRecord, tally: Tally, notJudged: string[]): string[] {
  const { proof, exit, fates } = record;
  const until = Math.min(exit?.at ?? evidence.end, Math.max(...ids.map((id) => evidence.registry.removal(id)?.t ?? Infinity)) - REMOVAL_LAG_MS);
  const isOwn = (launch: string): boolean => ids.includes(evidence.registry.launches.get(launch)?.framework ?? "");
  const acknowledgedAt = evidence.of("agentAcknowledged").findLast(({ t, value }) => t <= until && isOwn(value.launch))?.t;
  const hadUpdate = evidence.of("agentUpdate").some(({ t, value }) => t < until - FIRST_ACKNOWLEDGEMENT_MS && isOwn(value.launch));
  if (hadUpdate && acknowledgedAt === undefined)
    tally.violated("it never acknowledged an update, so it cannot receive the later states of its tasks");

  if (proof === "skipped" || (proof === undefined && exit === undefined)) {
    notJudged.unshift("whether it still works after the faults");
  } else if (proof === undefined) {
    const abandoned = Object.values(fates).filter((fate) => fate === "alive").length;
    if (abandoned > 0) tally.missing(`its command ended and left ${counted(abandoned, "task")} running, so it did not prove that it still works`);
  } else if ("error" in proof) {
    tally.missing(`the harness could not test whether it still works: ${proof.error}`);
  } else if (proof.exit === undefined && proof.unacknowledged.length > 0) {
    const updates = `${counted(proof.unacknowledged.length, "update")} ${IN_TIME}, such as ${proof.unacknowledged[0]}`;
    tally.violated(`after the faults it did not acknowledge ${updates}. Does it still read its events? Its output is in ${record.log}`);
  } else if (proof.killed !== undefined) {
    return [assessReaction(proof, record, tally, notJudged)];
  } else if (proof.exit !== undefined) {
    if (proof.exit !== 0) tally.violated(`its command ended (${proof.exit}) after the faults; its output is in ${record.log}`);
  } else if (proof.hasLaunched) {
    return ["After the faults it still launched tasks."];
  } else if (record.mustReplace === true || (acknowledgedAt ?? -Infinity) < (failoverTimes(evidence, ids)[0] ?? -Infinity)) {
    tally.missing("it had no task with which to prove that it still works: let one run until the end, or exit with 0 when the work is done");
  } else {
    notJudged.unshift("whether it still worked after its last task had ended");
  }
  return [];
}

function assessReaction({ killed, hasLaunched, exit }: Proof, { mustReplace }: UserFrameworkRecord, tally: Tally, notJudged: string[]): string {
  if (!hasLaunched && mustReplace === true) tally.violated(`it did not replace its task ${killed} ${IN_TIME}`);
  if (!hasLaunched && mustReplace !== true) notJudged.unshift("whether it can still launch tasks (--proof replace requires that)");
  const reaction =
    exit === undefined ? `It acknowledged that, and launched ${hasLaunched ? "another" : "no other"}` : `Its command then ended (${exit})`;
  return `After the faults the harness killed its task ${killed}. ${reaction}.`;
}
