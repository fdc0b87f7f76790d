/** Recognizes the situations of volumes with copies in a history. situations.ts describes each. */
import { isAcceptedLoss, type Writer, Writers } from "../../checkers/copies/writers.ts";
import type { Evidence } from "../../checkers/evidence.ts";
import { isUndone, restoreOf } from "./backups.ts";

/** In the simulation, the framework waits this long for a copy before it makes another. */
const COPY_REPLACEMENT_MS = 25_000;

export function copyCannotReport(evidence: Evidence): boolean {
  const receipts = evidence.of("setChanged").filter(({ value }) => value.change === "receive");
  const firstTimes = Array.from(Map.groupBy(receipts, ({ value }) => value.volume).values(), ([first]) => first!.t);
  const outages = evidence.faults.all.filter(({ name }) => name === "storeWithoutQuorum");
  return outages.some(({ from, to }) => firstTimes.some((time) => from < time && time + COPY_REPLACEMENT_MS < to));
}

export function copiesEndInOutage(evidence: Evidence): boolean {
  return evidence.of("copiesWanted").some(({ t, value: { service, isWanted } }) => {
    const writer = evidence.of("writerStart").findLast((start) => start.t < t && start.value.service === service)?.value;
    const faults = evidence.faults.all.filter(({ from, to }) => from < t && t < to);
    const isLost = writer?.state !== undefined && faults.some(({ target }) => target === `host/${writer.host}`);
    return !isWanted && isLost && faults.some(({ name }) => name === "killAllMasters");
  });
}

export function successorWrites(evidence: Evidence): boolean {
  return evidence.of("writerStart").some(({ seq, value: { volume, state } }) => {
    const changes = evidence.of("setChanged").filter((change) => change.seq < seq && change.value.state?.lineage === state?.lineage);
    const sets = Map.groupBy(changes, ({ value }) => value.volume);
    const createdAt = sets.get(volume)?.[0]?.t ?? 0;
    return sets.values().some((own) => {
      const { t, value } = own.at(-1)!;
      return t < createdAt && value.state?.role === "copy" && value.snapshots > 0;
    });
  });
}

export function purgeIncludesCopy(evidence: Evidence): boolean {
  const changes = evidence.of("setChanged");
  return evidence.of("volumesReleased").some(({ value: { volumes, copies = [] } }) => {
    const destroyed = changes.flatMap(({ value }) => (value.change === "destroy" ? value : []));
    return (
      destroyed.some(({ volume, state }) => volumes.includes(volume) && state?.role === "sealed") &&
      destroyed.some(({ volume }) => copies.includes(volume))
    );
  });
}

export function purgeFollowsLostMove(evidence: Evidence): boolean {
  const { restoredAt } = restoreOf(evidence);
  const writers = new Writers(evidence);
  const purges = evidence.of("volumesReleased").filter(({ t, value }) => t > restoredAt && value.retentionMs === 0);
  const families = purges.flatMap(({ value }) => value.volumes.map((volume) => writers.familyOf(volume)));
  return lostMoves(evidence, writers).some(({ start }) => families.includes(writers.familyOf(start.value.volume)));
}

export function switchMeetsOrphan(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  const writers = new Writers(evidence);
  const orphans = writers.all.filter(({ start }) => isUndone(restore, start.t));
  return evidence.of("returnRequested").some(({ t, value }) => {
    const families = value.volumes.map((volume) => writers.familyOf(volume));
    return t > restore.restoredAt && orphans.some(({ start, endedAt }) => t < endedAt && families.includes(writers.familyOf(start.value.volume)));
  });
}

export function endedWriterAppears(evidence: Evidence): boolean {
  const { restoredAt } = restoreOf(evidence);
  const replaced = lostMoves(evidence, new Writers(evidence)).map(({ previous }) => previous!.start.value.task);
  return replaced.some((task) => evidence.updates(task).some(({ t, value }) => t > restoredAt && value.state === "TASK_RUNNING"));
}

export function lostServiceIsSeededAgain(evidence: Evidence): boolean {
  const restore = restoreOf(evidence);
  const times = evidence.of("volumeServed").flatMap(({ t, value }) => (value.service === "/staging" ? t : []));
  const isRequested = evidence.of("recoveryRequested").some(({ t, value }) => t > restore.restoredAt && value.as !== undefined);
  return isRequested && times.some((time) => isUndone(restore, time)) && times.some((time) => time > restore.restoredAt);
}

export function writerRebootsWithWrongClock(evidence: Evidence): boolean {
  const jumps = evidence.faults.all.filter(({ name }) => name === "jumpWallClock");
  return evidence.of("writerEnd").some(({ t, actor }) => {
    const isWrong = jumps.some(({ target, from, to }) => target === actor && from < t && t < to);
    return isWrong && evidence.of("setChanged").some((later) => later.t > t && later.actor === actor && later.value.change === "takeSnapshot");
  });
}

export function lossIsAccepted(evidence: Evidence): boolean {
  const writers = new Writers(evidence);
  return writers.all.some((writer) => writers.lostBy(writer).length > 0 && isAcceptedLoss(evidence, writer));
}

/** The writers that began on another volume between the backup and its restore. */
function lostMoves(evidence: Evidence, writers: Writers): Writer[] {
  const restore = restoreOf(evidence);
  return writers.all.filter(
    ({ start, previous }) => isUndone(restore, start.t) && previous !== undefined && previous.start.value.volume !== start.value.volume,
  );
}
