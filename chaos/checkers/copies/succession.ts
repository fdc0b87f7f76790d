/** I67 to I70: data has one writer at a time, and each writer finds all earlier writes except those that a recovery has stated as lost. */
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { followsPurgedGeneration, isAcceptedLoss, leftBy, type Writer, Writers } from "./writers.ts";

/** The product's times are whole milliseconds. */
const ROUNDING_MS = 2;

export function copySuccession(evidence: Evidence): readonly Verdict[] {
  const writers = new Writers(evidence);
  return [oneWriter(writers), generations(evidence, writers), ...losses(evidence, writers)];
}

/** Tested: starts that follow another. */
function oneWriter(writers: Writers): Verdict {
  const tally = new Tally("I67");
  for (const { start, previous } of writers.all) {
    const { task, state } = start.value;
    if (state !== undefined && state.role !== "writer") tally.violated(`${task} started on a set that is ${state.role}`, start);
    if (previous !== undefined) tally.tested();
    for (let other = previous; other !== undefined; other = other.previous) {
      if (other.endedAt > start.t) tally.violated(`${task} started while ${other.start.value.task} wrote to the same data`, other.start, start);
    }
  }
  return tally.verdict();
}

/** Tested: changes of a set's generation, and starts on another set. */
function generations(evidence: Evidence, writers: Writers): Verdict {
  const tally = new Tally("I68");
  for (const [volume, changes] of Map.groupBy(evidence.of("setChanged"), ({ value }) => value.volume)) {
    for (const [position, change] of changes.slice(1).entries()) {
      const earlier = changes[position]!;
      const [before, after] = [earlier.value.state, change.value.state];
      if (before === undefined || after === undefined || earlier.value.change === "dissolve") continue;
      if (after.lineage !== before.lineage) tally.violated(`volume ${volume} has changed its lineage`, earlier, change);
      if (after.generation !== before.generation) tally.tested();
      if (after.generation < before.generation) tally.violated(`the generation of volume ${volume} has fallen`, earlier, change);
    }
  }
  for (const writer of writers.all) {
    const { start, previous } = writer;
    const { task, volume, state } = start.value;
    const before = previous?.start.value;
    if (before?.state === undefined || before.volume === volume) continue;
    tally.tested();
    // A start that dissolves its set has no state any more, so the state at that step counts.
    const dissolved = evidence
      .of("setChanged")
      .findLast(({ seq, value }) => previous!.start.seq < seq && seq < start.seq && value.volume === volume && value.change === "dissolve");
    if (((state ?? dissolved?.value.state)?.generation ?? 0) > before.state.generation) continue;
    if (followsPurgedGeneration(evidence, writer)) {
      tally.exempted("I68: a restore revives an unsealed writer whose successors were all destroyed");
    } else {
      tally.violated(`${task} started on another set than ${before.task}, without a higher generation`, previous!.start, start);
    }
  }
  return tally.verdict();
}

/** I69. Tested: starts that follow another. I70. Tested: starts that lost writes. */
function losses(evidence: Evidence, writers: Writers): Verdict[] {
  const silent = new Tally("I69");
  const stated = new Tally("I70");
  for (const writer of writers.all) {
    const { start, previous } = writer;
    if (previous === undefined) continue;
    silent.tested();
    const gaps = writers.lostBy(writer);
    if (gaps.length === 0 || writer.hasReturned || isAcceptedLoss(evidence, writer)) continue;
    const [first, last] = [Math.min(...gaps.map((gap) => gap.first)), Math.max(...gaps.map((gap) => gap.last))];
    const what = `${start.value.task} did not find the writes from ${Math.round(first)} to ${Math.round(last)} ms`;
    const recoveries = recoveriesBefore(evidence, writer);
    if (recoveries.length === 0 && followsPurgedGeneration(evidence, writer)) {
      silent.exempted("I69: a restore revives an unsealed writer whose successors were all destroyed");
      continue;
    }
    if (recoveries.length === 0) {
      silent.violated(`${what}, and no recovery was announced`, previous.start, start);
      continue;
    }
    if (!mayBeRecovered(evidence, writer)) silent.violated(`${what}, and its recovery had neither a request nor a lease`, ...recoveries, start);
    stated.tested();
    const from = Math.min(...recoveries.map(({ value }) => value.lost?.from ?? Infinity));
    const until = Math.max(...recoveries.map(({ value }) => value.lost?.until ?? -Infinity));
    const isEndCovered = last <= until + ROUNDING_MS;
    if (isEndCovered && first >= from - ROUNDING_MS) continue;
    if (isEndCovered && mayBeMisdated(evidence, writers, writer)) {
      stated.exempted("I70: the clock has jumped on the host that took the snapshot");
    } else if (isEndCovered && isRequestedReturnTo(evidence, writers, writer, from)) {
      stated.exempted("I70: a requested return to a snapshot undoes a later recovery");
    } else {
      stated.violated(`${what}, but its recovery stated ${Math.round(from)} to ${Math.round(until)} ms`, previous.start, ...recoveries, start);
    }
  }
  return [silent.verdict(), stated.verdict()];
}

/** The interval begins at the time of the snapshot with which the writer started. That time comes from the host that took it. */
function mayBeMisdated(evidence: Evidence, writers: Writers, { start }: Writer): boolean {
  return matchingSnapshots(evidence, writers, start).some(({ value: { host } }) =>
    evidence.faults.all.some(({ name, target, from }) => name === "jumpWallClock" && target === `agent/${host}` && from < start.t),
  );
}

/** The earlier snapshots that have exactly the data with which a writer started. */
function matchingSnapshots(evidence: Evidence, writers: Writers, start: Writer["start"]): EventOf<"setChanged">[] {
  const { found } = start.value;
  return evidence.of("setChanged").filter(({ t, value: { change, data = {} } }) => {
    if (change !== "takeSnapshot" || t > start.t) return false;
    return writers.gaps(found, data).length === 0 && writers.gaps(data, found).length === 0;
  });
}

/**
 * Whether the writer has found the snapshot that a user named, and that is exactly the live data of the stated time.
 *
 * For example, a recovery at 40 s brings back the writes from 4 to 12 s, which an earlier one had discarded. A return to the snapshot of
 * 39 s undoes it. That removes those writes again, although they are older than the snapshot.
 */
function isRequestedReturnTo(evidence: Evidence, writers: Writers, { start, previous }: Writer, time: number): boolean {
  const { service, index, found } = start.value;
  const requests = evidence.of("recoveryRequested").filter(({ t }) => previous!.start.t < t && t < start.t);
  const own = requests.filter(({ value }) => value.service === service && value.index === index && value.as === undefined);
  const matching = new Set(matchingSnapshots(evidence, writers, start).map(({ value }) => value.snapshot));
  if (!own.some(({ value }) => matching.has(value.snapshot))) return false;
  let earlier = previous;
  while (earlier !== undefined && earlier.start.t > time) earlier = earlier.previous;
  if (earlier === undefined) return false;
  const live = leftBy(earlier, time + ROUNDING_MS);
  return writers.gaps(found, live).length === 0 && writers.gaps(live, found).every(({ first }) => first >= time - ROUNDING_MS);
}

function mayBeRecovered(evidence: Evidence, { start }: Writer): boolean {
  const { service, index, state } = start.value;
  const isLeased = ({ t, value: { instruction } }: EventOf<"copyTask">): boolean =>
    t < start.t && instruction.action === "write" && instruction.lineage === state?.lineage && instruction.leaseSeconds !== undefined;
  const isRequest = ({ t, value }: EventOf<"recoveryRequested">): boolean =>
    t < start.t && value.service === service && value.index === index && value.as === undefined;
  return evidence.of("recoveryRequested").some(isRequest) || evidence.of("copyTask").some(isLeased);
}

/** The last statement of each recovery that had not yet started an instance when the previous writer started. */
function recoveriesBefore(evidence: Evidence, { start, previous }: Writer): EventOf<"transferShown">[] {
  const { service, index } = start.value;
  const shown = evidence.of("transferShown").filter(({ value }) => value.service === service && value.index === index && value.kind === "recovery");
  return [...Map.groupBy(shown, ({ value }) => value.id).values()].flatMap((stages) => {
    const launchedAt = stages.find(({ value }) => value.stage === "starting")?.t ?? Infinity;
    const isUsed = launchedAt < previous!.start.t && stages.every(({ t, value }) => t < previous!.start.t || value.stage === "done");
    return isUsed
      ? []
      : (statementAtLaunch(
          evidence,
          stages.filter(({ t, value }) => t <= start.t && value.lost !== undefined),
        ) ?? []);
  });
}

/** A restore can show an earlier stage again, whose interval is still provisional, while the instance is already being started. */
function statementAtLaunch(evidence: Evidence, statements: readonly EventOf<"transferShown">[]): EventOf<"transferShown"> | undefined {
  const last = statements.at(-1);
  const launched = statements.findLast(({ value }) => value.stage === "starting");
  if (last === undefined || launched === undefined) return last;
  return evidence.of("restored").some(({ seq }) => launched.seq < seq && seq < last.seq) ? launched : last;
}
