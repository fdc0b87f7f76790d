/** I89: work that no fault touched is neither stopped nor unlisted, and loses no write. */
import { ARCHIVE, hostDiskFaultNames, isSecondDiskFault } from "../../history/disk-faults.ts";
import { type Writer, Writers } from "../copies/writers.ts";
import type { Evidence } from "../evidence.ts";
import type { FaultWindow } from "../fault-windows.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { instancesOf, type InstanceTimeline } from "./instances.ts";
import { Periods } from "./periods.ts";
import { checkRule, HostTimeline } from "./timeline.ts";

/** Discovery is sampled, so it is recorded a little after a change. */
const LAG_MS = 200;
/** A recovery, or the end of a lease, can follow its fault by this long. */
const AFTERMATH_MS = 30_000;
/** These stops leave another instance in the index, which I55 checks. */
const EXCHANGES: ReadonlySet<string | undefined> = new Set(["duplicate", "rebalanced"]);

/** Tested: instances that ran during a fault of something that they do not use. */
export function bystanders(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I89");
  const timeline = new HostTimeline(evidence);
  for (const { value } of evidence.of("serviceSteady")) {
    const instances = instancesOf(evidence, value.service);
    for (const instance of instances) checkInstance(tally, timeline, instance, instances);
  }
  const writers = new Writers(evidence);
  for (const writer of writers.all) {
    checkLease(tally, evidence, writer);
    checkWrites(tally, evidence, writers, writer);
  }
  return [tally.verdict()];
}

/** The steady services use no second disk, and have no check that a failed disk could fail. */
function checkInstance(tally: Tally, timeline: HostTimeline, instance: InstanceTimeline, all: readonly InstanceTimeline[]): void {
  const { task, host, index, launchedAt, listed, running, stop, killedAt, movesFrom, event } = instance;
  const untilEndOf = ({ all: periods }: Periods): Periods => new Periods(periods.filter(([from]) => from <= launchedAt));
  const isExchanged = stop !== undefined && (EXCHANGES.has(stop.value.reason) || stop.value.listed.includes(movesFrom ?? ""));
  const wanted = Periods.between(listed.all[0]?.[0] ?? Infinity, isExchanged ? stop.t : Infinity);
  const untouched = timeline.due(wanted.and(untilEndOf(timeline.healthy(host))), LAG_MS);
  checkRule(tally, { during: untouched, must: running.and(listed) }, `${task} is stopped or unlisted, although no fault has touched it`, event);

  const successors = all.filter((other) => other.index === index && other !== instance && other.listed.all.some(([, to]) => to > launchedAt));
  const replacedAt = Math.min(...successors.flatMap((other) => other.listed.and(timeline.diskFailed(host)).all.map(([from]) => from)));
  const alive = wanted.and(untilEndOf(timeline.answering(host))).and(Periods.between(0, Math.min(replacedAt, killedAt)));
  const surviving = timeline.due(alive.and(timeline.diskFailed(host)), LAG_MS);
  checkRule(tally, { during: surviving, must: listed }, `${task} is unlisted before its replacement is ready, although ${host} answers`, event);
}

function checkLease(tally: Tally, evidence: Evidence, writer: Writer): void {
  const { start, endedAt } = writer;
  tally.tested(faultsBetween(evidence, start.t, endedAt).filter((fault) => isUnusedDisk(fault, writer)).length);
  const expiry = evidence.of("leaseExpired").find(({ value }) => value.task === start.value.task);
  const faults = expiry === undefined ? [] : faultsBetween(evidence, expiry.t - AFTERMATH_MS, expiry.t);
  if (faults.length > 0 && faults.every((fault) => isUnusedDisk(fault, writer))) {
    tally.violated(`the lease of ${start.value.task} ended because of a disk that it does not use`, start, expiry);
  }
}

function checkWrites(tally: Tally, evidence: Evidence, writers: Writers, writer: Writer): void {
  const { start, previous, hasReturned } = writer;
  if (previous === undefined || hasReturned) return;
  const isRequested = evidence
    .of("recoveryRequested")
    .some(({ t, value }) => value.service === start.value.service && previous.start.t - AFTERMATH_MS < t && t < start.t);
  const faults = faultsBetween(evidence, previous.endedAt - AFTERMATH_MS, start.t);
  if (isRequested || faults.length === 0 || !faults.every((fault) => allowsRounds(fault, previous))) return;
  tally.tested();
  if (writers.lostBy(writer).length === 0) return;
  tally.violated(`writes of ${previous.start.value.task} are lost, although it could be copied`, previous.start, start);
}

function faultsBetween(evidence: Evidence, from: number, to: number): FaultWindow[] {
  return evidence.faults.all.filter((fault) => fault.from <= to && fault.to >= from);
}

function isUnusedDisk(fault: FaultWindow, { start: { value } }: Writer): boolean {
  // A service that was recovered under another name has the archive's definition.
  return isSecondDiskFault(fault) && value.service !== ARCHIVE && value.service !== "/staging";
}

/** Whether the fault leaves the writer's volumes, its copy and the link between them alone. */
function allowsRounds(fault: FaultWindow, writer: Writer): boolean {
  const { host, service } = writer.start.value;
  if (fault.name === "cutWriterFromMasters") return fault.target.split(">").includes(host);
  if (hostDiskFaultNames.some((name) => name === fault.name)) return service === ARCHIVE && fault.target === `agent/${host}`;
  return isUnusedDisk(fault, writer);
}
