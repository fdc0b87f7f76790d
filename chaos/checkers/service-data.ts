/** I65: the data of a service is neither deleted nor replaced without its owner's request. I47 covers the volumes that were never set aside. */
import type { EventOf, HistoryEvent } from "../history/event.ts";
import { Writers } from "./copies/writers.ts";
import type { Evidence } from "./evidence.ts";
import { isEnd } from "./states-table.ts";
import { Tally, type Verdict } from "./verdict.ts";
import { volumeOf } from "./volumes.ts";

type Served = EventOf<"volumeServed">;

/** An agent that has just returned needs this long to be asked for its volumes, and to answer. */
const LISTING_MS = 2_000;

/** Tested: volumes that were set aside, and volumes that followed another in their index. */
export function serviceData(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I65");
  for (const kept of evidence.of("volumeKept")) checkKept(tally, evidence, kept);
  const writers = new Writers(evidence);
  for (const uses of Map.groupBy(evidence.of("volumeServed"), ({ value }) => `${value.service} ${value.index}`).values()) {
    for (const next of firstUses(writers, uses).slice(1)) checkSuccession(tally, evidence, writers, uses.slice(0, uses.indexOf(next)), next);
  }
  return [tally.verdict()];
}

/** Keeping a volume withdraws all earlier requests to destroy it. */
function checkKept(tally: Tally, evidence: Evidence, kept: EventOf<"volumeKept">): void {
  const { volume, sentAt } = kept.value;
  tally.tested();
  const removal = evidence.of("volumeRemoved").find(({ t, value }) => t >= sentAt && volumeOf(evidence, value.writers[0]!) === volume);
  if (removal === undefined) return;
  const requests = evidence.of("volumesReleased").filter(({ t, value }) => t >= sentAt && value.volumes.includes(volume));
  if (requests.some(({ t, value }) => t + value.retentionMs <= removal.t)) return;
  tally.violated(`volume ${volume} was destroyed, although it had to be kept`, kept, removal);
}

/**
 * `next` is the first use of a volume, and `uses` are the earlier ones in its index. For example, the index has used v, a backup is made,
 * and a wipe gives it w. After a restore, it must use v again, because the wipe is lost. If the backup is older than v, it gets a new volume,
 * which must wait for an acceptance if a host in contact has w, or an instance on w has been reported.
 */
function checkSuccession(tally: Tally, evidence: Evidence, writers: Writers, uses: readonly Served[], next: Served): void {
  const { service, index, volume } = next.value;
  // A restore does not undo the change to a volume with snapshots (21.7), so the requests that led to it still count.
  const firstWriter = writers.all.find(
    ({ start }) => start.value.state !== undefined && writers.familyOf(start.value.volume) === writers.familyOf(volume),
  );
  const createdAt = firstWriter?.start.t ?? Infinity;
  const past = lostPeriods(evidence).filter(({ until }) => until <= next.t);
  const gaps = past.filter(({ from, until }) => createdAt < from || until <= createdAt);
  const isLost = ({ t }: HistoryEvent): boolean => gaps.some(({ from, until }) => from <= t && t < until);
  const isInEffect = (request: HistoryEvent): boolean => request.seq < next.seq && !isLost(request);
  const familyOf = ({ value }: Served): string => writers.familyOf(value.volume);
  const requests = evidence.of("volumesReleased").filter(isInEffect);
  const acceptances = evidence
    .of("volumeAccepted")
    .filter((event) => isInEffect(event) && event.value.service === service && (event.value.index ?? index) === index);
  const report = (earlier: Served, cause: string): void =>
    tally.violated(`instance ${index} of ${service} got traffic on volume ${volume} in place of ${earlier.value.volume}, ${cause}`, earlier, next);
  tally.tested();

  const known = uses.filter((use) => !isLost(use));
  const newest = firstUses(writers, known).at(-1);
  if (newest !== undefined) {
    // A use is recorded once it is stored. During an outage of etcd, that can be after the requests to leave its volume.
    const switchedTo = switchesFrom(newest.value.volume, acceptances);
    // After a restore or a switch back, the index may have returned to an even earlier volume.
    const earlier = [newest.value.volume, known.at(-1)!.value.volume, ...switchedTo];
    // An inventory may also have continued with a later one, whose use the backup lacks (21.7).
    const lastWriter = writers.all.findLast(({ start: { t, value } }) => t < createdAt && value.service === service && value.index === index);
    const isContinued = lastWriter !== undefined && lastWriter.start.t >= (gaps.at(-1)?.until ?? Infinity);
    const families = [...earlier, ...(isContinued ? [lastWriter.start.value.volume] : [])].map((each) => writers.familyOf(each));
    const isGivenUp = requests.some(({ value }) => value.volumes.some((released) => families.includes(writers.familyOf(released))));
    const isAccepted = acceptances.some(({ seq }) => seq > newest.seq);
    if (!isGivenUp && !isAccepted && !switchedTo.includes(volume)) return report(newest, "without a request");
  }

  const last = uses.at(-1)!;
  const wipes = requests.filter(({ value }) => uses.some((use) => value.volumes.some((each) => writers.familyOf(each) === familyOf(use))));
  if (!isLost(last) || [...acceptances, ...wipes].some(({ seq }) => seq > last.seq)) return;
  if (isRequestedSeed(evidence, next, last)) return;
  const isUnrecorded = known.every((use) => familyOf(use) !== familyOf(last));
  // Only generations show which volume is the later one, and a plain volume has none (21.7).
  const isComparable = [last, next].every((use) => hasSnapshots(writers, use));
  const isReturn = !isComparable && wasInBackup(evidence, next, last) && !isLeft(evidence, volume, isInEffect);
  const isNamed = evidence.of("volumeNamed").some(({ t, value }) => {
    const isOfIndex = value.service === service && value.index === index;
    return isOfIndex && t >= gaps.at(-1)!.until && writers.familyOf(value.volume) === familyOf(last);
  });
  const reportUnlessReturn = (cause: string): void =>
    isReturn && isNamed
      ? tally.exempted("I65: an index returns to the volume that the backup has, and a notice names the later one")
      : report(last, cause);
  if (isUnrecorded && wasInContact(evidence, last.value.volume, next)) return reportUnlessReturn("although a host in contact has that one");
  if (evidence.of("restoreAccepted").some((event) => isInEffect(event) && event.seq > last.seq)) return;
  if (wasReported(evidence, last.value.volume, gaps.at(-1)!.until, volume)) reportUnlessReturn("although an instance on that one was reported");
  else tally.exempted("I65: an empty volume replaces one that the backup lacks, and that no host in contact has");
}

/** The volumes to which a chain of switches has led from the given one. */
function switchesFrom(volume: string, acceptances: readonly EventOf<"volumeAccepted">[]): string[] {
  const reached: string[] = [];
  for (const { from = [], to = [] } of acceptances.map(({ value }) => value)) {
    if (from.some((each) => each === volume || reached.includes(each))) reached.push(...to);
  }
  return reached;
}

/** Whether the volume began with a snapshot from which a user, after the earlier use, asked to create this service. */
function isRequestedSeed(evidence: Evidence, { value: { service, volume } }: Served, earlier: Served): boolean {
  const task = evidence.of("writerStart").find(({ value }) => value.volume === volume)?.value.task;
  const launch = evidence.of("copyTask").find(({ value }) => value.task === task);
  if (launch?.value.instruction.action !== "write" || launch.value.instruction.seed === undefined) return false;
  return evidence.of("recoveryRequested").some(({ seq, value }) => earlier.seq < seq && seq < launch.seq && value.as === service);
}

/** From the first write that a backup lacks, until the framework loads that backup. */
function lostPeriods(evidence: Evidence): { readonly from: number; readonly until: number }[] {
  return evidence.branches.flatMap(({ lost }) => {
    if (lost === undefined) return [];
    const { restore, firstCommit = restore } = lost;
    return { from: Math.min(firstCommit.t, restore.t), until: lost.servicesLoadedAt };
  });
}

/** Whether the record of the volume was stored before `lostUse`, and no restore has undone that write. */
function wasInBackup(evidence: Evidence, use: Served, lostUse: Served): boolean {
  const stored = evidence.of("commit").find(({ value }) => value.rows.some(({ id }) => id.endsWith(`/volume/${use.value.volume}`)));
  if (stored === undefined || stored.seq > lostUse.seq) return false;
  return !evidence.branches.some(({ lost }) => lost !== undefined && lost.restore.seq < use.seq && lost.includes(stored));
}

/** Whether a wipe, a removal or a switch back has taken the volume from its index, and no later request has returned it. */
function isLeft(evidence: Evidence, volume: string, isInEffect: (request: HistoryEvent) => boolean): boolean {
  const lastOf = (requests: readonly HistoryEvent[]): number => Math.max(-1, ...requests.filter(isInEffect).map(({ seq }) => seq));
  const releases = evidence.of("volumesReleased").filter(({ value }) => value.volumes.includes(volume));
  const changes = evidence.of("serviceChange").filter(({ value }) => value.volumes?.includes(volume) === true);
  const switches = (side: "from" | "to"): HistoryEvent[] =>
    evidence.of("volumeAccepted").filter(({ value }) => value[side]?.includes(volume) === true);
  return lastOf([...releases, ...switches("from")]) > lastOf([...changes, ...switches("to")]);
}

function hasSnapshots(writers: Writers, { t, value }: Served): boolean {
  const family = writers.familyOf(value.volume);
  return writers.all.some(({ start }) => start.t <= t && start.value.state !== undefined && writers.familyOf(start.value.volume) === family);
}

/** Whether the volume exists, and its agent has answered one leader both before the use, in the framework's current term, and after it. */
function wasInContact(evidence: Evidence, volume: string, use: Served): boolean {
  if (evidence.of("volumeRemoved").some(({ value }) => volumeOf(evidence, value.writers[0]!) === volume)) return false;
  const task = evidence.of("witnessStart").find(({ value }) => volumeOf(evidence, value.task) === volume)?.value.task;
  const agent = evidence.registry.byTask.get(task ?? "")?.[0]?.agent;
  const term = evidence.of("frameworkTerm").findLast(({ t, value }) => value.framework === "services" && t <= use.t);
  const contacts = evidence.of("agentContact").filter(({ t, value }) => value.agent === agent && t >= (term?.t ?? Infinity));
  const before = contacts.findLast(({ t }) => t + LISTING_MS <= use.t);
  return before !== undefined && contacts.some(({ t, epoch }) => t >= use.t && epoch === before.epoch);
}

/** Whether the restored framework had learned of an instance on the volume, running or ended, before it launched one on the replacement. */
function wasReported(evidence: Evidence, volume: string, since: number, replacement: string): boolean {
  const launch = evidence.calls("launch").find(({ value }) => value.tasks.some(({ task }) => volumeOf(evidence, task) === replacement));
  return evidence.of("update").some(({ t, value }) => {
    const isOfInstance = value.state === "TASK_RUNNING" || (value.source === "agent" && isEnd(value.state));
    return isOfInstance && t >= since && t < (launch?.invokedAt ?? 0) && volumeOf(evidence, value.task) === volume;
  });
}

/** The volumes of one family have the same data, which I69 checks. */
function firstUses(writers: Writers, uses: readonly Served[]): Served[] {
  return Array.from(Map.groupBy(uses, ({ value }) => writers.familyOf(value.volume)).values(), ([first]) => first!);
}
