/** I41: only a committed DESTROY removes a volume's data, never while it is in use, and a destroyed volume does not come back. */
import { parseIssuedId } from "../../src/core/model/ids.ts";
import { epochText } from "../../src/util/base/epoch.ts";
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { type Operation, operationLog } from "./operation-log.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";
import { livedUntil } from "./witnesses.ts";

/** Two tasks that start this close together on a shared volume may write in either order. */
const CONCURRENT_MS = 1_000;

/** Volumes are named by the labels of their reservations. Tested: tasks that read a volume, and volumes that were destroyed. */
export function volumes(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const tally = new Tally("I41");
  const destroys = [...operationLog(evidence).values()].filter(({ row }) => row.destroys.length > 0);
  keepData(tally, evidence);
  for (const event of evidence.of("volumeRemoved")) removedLegally(tally, evidence, event, destroys, options);
  stayDestroyed(tally, evidence, destroys);
  return [tally.verdict()];
}

export function volumeOf({ registry }: Evidence, task: string): string | undefined {
  return registry.byTask.get(task)?.[0]?.versions.find(({ row }) => row?.volumes !== undefined)?.row?.volumes?.[0];
}

/** Each task finds what all earlier tasks wrote to its volume, and nothing else. */
function keepData(tally: Tally, evidence: Evidence): void {
  for (const [volume, reads] of Map.groupBy(evidence.of("witnessVolume"), ({ value }) => volumeOf(evidence, value.task))) {
    if (volume === undefined) continue; // I6
    for (const read of reads) {
      tally.tested();
      const { task, found } = read.value;
      const foreign = found.find((writer) => volumeOf(evidence, writer) !== volume);
      if (foreign !== undefined) tally.violated(`${task} found on volume ${volume} the data that ${foreign} wrote to another volume`, read);
      const lost = reads.find(({ t, value }) => t < read.t - CONCURRENT_MS && !found.includes(value.task));
      if (lost !== undefined) tally.violated(`${task} did not find on volume ${volume} the data that ${lost.value.task} wrote`, lost, read);
    }
  }
}

function removedLegally(
  tally: Tally,
  evidence: Evidence,
  event: EventOf<"volumeRemoved">,
  destroys: readonly Operation[],
  { beatGapMs }: CheckOptions,
): void {
  const { writers } = event.value;
  const volume = volumeOf(evidence, writers[0]!) ?? "";
  if (!destroys.some(({ row, commit }) => row.destroys.includes(volume) && commit.t <= event.t)) {
    tally.violated(`the data of volume ${volume} was removed without a committed DESTROY`, event);
  }
  for (const life of writers.flatMap((task) => evidence.witnesses.byTask.get(task) ?? [])) {
    if (livedUntil(life, beatGapMs) > event.t)
      tally.violated(`the data of volume ${volume} was removed while ${life.task} used it`, life.start, event);
  }
}

/** An offer of the leader that finished the DESTROY may have been on its way, so only those of later leaders count. */
function stayDestroyed(tally: Tally, evidence: Evidence, destroys: readonly Operation[]): void {
  const finished = new Map(
    destroys.flatMap(({ row, finished: commit }) => (commit === undefined ? [] : row.destroys.map((volume) => [volume, commit] as const))),
  );
  tally.tested(finished.size);
  if (finished.size === 0) return;
  const firstRevisions = new Map(evidence.registry.commits.toReversed().map(({ epoch, revision }) => [epoch, revision!]));
  for (const event of evidence.of("offer")) {
    const issued = parseIssuedId(event.value.offer);
    const since = (issued && firstRevisions.get(epochText(issued.epoch))) ?? -Infinity;
    for (const volume of event.value.volumes ?? []) {
      const commit = finished.get(volume);
      if (commit !== undefined && commit.revision! < since) tally.violated(`volume ${volume} was offered after it was destroyed`, commit, event);
    }
  }
  for (const event of evidence.of("witnessVolume")) {
    const volume = volumeOf(evidence, event.value.task) ?? "";
    const commit = finished.get(volume);
    if (commit !== undefined && commit.t < event.t)
      tally.violated(`${event.value.task} ran on volume ${volume} after it was destroyed`, commit, event);
  }
}
