/** I47 and I48: the services framework destroys only the volumes, and starts only the versions, that its users' changes allow. */
import type { EventOf } from "../history/event.ts";
import { coversVolume, includesVolume } from "./copies/requests.ts";
import { Writers } from "./copies/writers.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";
import { volumeOf } from "./volumes.ts";

type Process = EventOf<"serviceProcess">;

/** The times are Infinity for what never happened. */
type Change = EventOf<"serviceChange"> & { readonly storedAt: number; readonly deployedAt: number };

export function serviceChanges(evidence: Evidence): readonly Verdict[] {
  return [volumes(evidence, changesOf(evidence)), versions(evidence)];
}

function changesOf(evidence: Evidence): Change[] {
  const timeOf = (op: "serviceChangeStored" | "serviceDeployed", change: number): number =>
    evidence.of(op).find(({ value }) => value.change === change)?.t ?? Infinity;
  return evidence.of("serviceChange").map((event): Change => {
    const { change } = event.value;
    return { ...event, storedAt: timeOf("serviceChangeStored", change), deployedAt: timeOf("serviceDeployed", change) };
  });
}

/** I47. Tested: volumes that an instance has written to. */
function volumes(evidence: Evidence, changes: readonly Change[]): Verdict {
  const tally = new Tally("I47");
  const written = new Set(evidence.of("serviceProcess").flatMap(({ value }) => volumeOf(evidence, value.task) ?? []));
  tally.tested(written.size);
  for (const removal of evidence.of("volumeRemoved")) {
    const volume = volumeOf(evidence, removal.value.writers[0]!) ?? "";
    if (!written.has(volume)) continue;
    // Restoring a service withdraws its removal, even if a restore of etcd brings the removal back.
    const decidedAt = destroyedAt(evidence, volume, removal.t);
    const reclaimed = changes.findLast(({ value, storedAt }) => value.volumes.includes(volume) && storedAt < decidedAt);
    const requests = evidence
      .of("volumesReleased")
      .filter((request) => coversVolume(evidence, request, volume) && request.seq > (reclaimed?.seq ?? -1));
    const due = requests.filter(({ t, value }) => t + value.retentionMs <= removal.t);
    if (due.some((request) => includesVolume(evidence, request, volume))) continue;
    const problem = requests.length > 0 ? "before its retention had ended" : "without a request";
    if (due.length > 0) tally.exempted("I47: a request after a restore covers a writer that the backup has as a copy");
    else tally.violated(`volume ${volume} was destroyed ${problem}`, removal, ...requests);
  }
  return tally.verdict();
}

/** When the masters stored the last DESTROY before the files were removed. An agent that loses power removes them much later. */
function destroyedAt(evidence: Evidence, volume: string, removedAt: number): number {
  const isDestroy = ({ value }: EventOf<"commit">): boolean =>
    value.rows.some((row) => row.table === "operation" && row.operation?.state === "OPERATION_PENDING" && row.operation.destroys.includes(volume));
  return evidence.of("commit").findLast((commit) => commit.t <= removedAt && isDestroy(commit))?.t ?? removedAt;
}

/** I48. Tested: starts. Each is judged at the time of its launch, because an agent may start a task much later. */
function versions(evidence: Evidence): Verdict {
  const tally = new Tally("I48");
  const writers = new Writers(evidence);
  for (const process of evidence.of("serviceProcess")) {
    const { task, service, release } = process.value;
    const launchedAt = evidence.attempts(task)[0]?.invokedAt ?? process.t;
    const changes = changesOf(evidence.historyAt(launchedAt)).filter(({ t, value }) => value.service === service && t <= launchedAt);
    if (changes.length === 0) continue;
    tally.tested();
    const problem = launchProblem(evidence, writers, process, changes, launchedAt);
    if (problem !== undefined) tally.violated(`${task} started release ${release}, although ${problem}`, process, changes.at(-1));
  }
  return tally.verdict();
}

/**
 * For example, release 1 runs in index 0. Release 2 is stored, and the response to release 3 is lost. Both 2 and 3 may then be current.
 * Release 1 may start as a fallback in index 0, until one of them is deployed or has used the volume of that index.
 * If release 2 or 3 is scaled and has no volumes, release 1 may start in any index.
 */
function launchProblem(evidence: Evidence, writers: Writers, process: Process, changes: readonly Change[], launchedAt: number): string | undefined {
  const { task, service, release, index } = process.value;
  const lastStored = changes.findLastIndex(({ storedAt }) => storedAt < launchedAt);
  const current = changes.slice(Math.max(0, lastStored));
  if (current.some(({ value }) => value.release === release)) return undefined;
  if (current.every(({ value }) => value.leaves === release)) return "a rollback had left it";

  const since = changes.slice(changes.findLastIndex(({ value }) => value.release === release) + 1);
  if (since.some(({ value, storedAt }) => value.release === undefined && storedAt < launchedAt)) return "its service had been stopped since";
  if (since.some(({ deployedAt }) => deployedAt < launchedAt)) return "a later release had been deployed";

  const started = evidence.of("serviceProcess").filter(({ t, value }) => t < launchedAt && value.service === service);
  const earlier = started.filter(({ value }) => value.index === index);
  const volume = volumeOf(evidence, task);
  const firstStart = started.find(({ value }) => value.release === release)?.t ?? Infinity;
  const wasScaled = volume === undefined && changes.some(({ t, value }) => t >= firstStart && value.isScaling === true && value.release !== release);
  if (!wasScaled && !earlier.some(({ value }) => value.release === release)) return `it is not current, and never ran in index ${index}`;
  const known = new Set(evidence.historyAt(launchedAt).of("serviceProcess"));
  // The data may have moved to another volume, or have been set back by a recovery.
  const found = writers.of(task)?.start.value.found;
  const hasWritten = ({ value }: Process): boolean => (found === undefined ? volumeOf(evidence, value.task) === volume : value.task in found);
  const writer = earlier.findLast((other) => known.has(other) && volume !== undefined && hasWritten(other));
  if (writer === undefined || writer.value.release === release) return undefined;
  // A recovery can bring back the data of an earlier release, which a later one may use.
  const isEarlier = found !== undefined && !since.some(({ value }) => value.release === writer.value.release);
  return isEarlier ? undefined : `release ${writer.value.release} had used its volume`;
}
