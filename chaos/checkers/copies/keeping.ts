/** I71 and I72: replaced data is neither started nor sent, and neither a write nor the last copy is deleted, without a request. */
import { generationOf } from "../../../src/core/model/volumes/copy-tasks.ts";
import type { Data } from "../../history/copy-events.ts";
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { coversVolume, includesVolume } from "./requests.ts";
import { followsPurgedGeneration, isAcceptedLoss, leftBy, Writers } from "./writers.ts";

/** From the decision to delete a snapshot to its end, on a slow disk. */
const DELETION_MS = 2_000;

type Change = EventOf<"setChanged">;

export function copyKeeping(evidence: Evidence): readonly Verdict[] {
  const writers = new Writers(evidence);
  return [replacedData(evidence, writers), deletions(evidence, writers)];
}

/** Tested: starts that left writes behind. */
function replacedData(evidence: Evidence, writers: Writers): Verdict {
  const tally = new Tally("I71");
  const requests = evidence.of("recoveryRequested");
  const sends = evidence.of("setChanged").filter(({ value }) => value.change === "send");
  for (const writer of writers.all) {
    const { start, previous } = writer;
    const { task, service, index, volume, found } = start.value;
    const isRequested = requests.some(
      ({ t, value }) =>
        t <= start.t && (value.as === service || (value.service === service && value.index === index && value.snapshot !== undefined)),
    );
    const [foreign] = writers.gaps(found, previous === undefined ? {} : leftBy(previous, start.t));
    if (foreign !== undefined && !isRequested && !writer.hasReturned && !isAcceptedLoss(evidence, writer)) {
      if (followsPurgedGeneration(evidence, writer)) tally.exempted("I71: a restore revives an unsealed writer whose successors were all destroyed");
      else tally.violated(`${task} started on replaced or foreign writes of ${foreign.task}`, start);
    }

    const lost = writers.lostBy(writer);
    if (lost.length === 0) continue;
    tally.tested();
    for (const send of sends) {
      const { data = {}, snapshot } = send.value;
      // A later generation has begun with data that the first clause checks.
      if (
        send.t <= start.t ||
        generationOf(snapshot!) > (start.value.state?.generation ?? 0) ||
        writers.familyOf(send.value.volume) !== writers.familyOf(volume)
      )
        continue;
      const isReplaced = lost.some((gap) => (data[gap.task] ?? -1) > (found[gap.task] ?? -1));
      if (!isReplaced || requests.some(({ t, value }) => t <= send.t && value.snapshot === snapshot)) continue;
      const isUnaware = hasUninformedCopy(evidence, send, start.value.state?.generation ?? 0);
      if (isUnaware) tally.exempted("I71: a replaced writer serves a copy, and neither knows of the recovery");
      else tally.violated(`snapshot ${snapshot} was sent, although ${task} had replaced its data`, start, send);
    }
  }
  return tally.verdict();
}

/** The sender still takes itself for the writer, it has a copy of its own generation, and no set that knows of the recovery gets the snapshot. */
function hasUninformedCopy(evidence: Evidence, { seq, value: { state, snapshot } }: Change, recoveredGeneration: number): boolean {
  if (state?.role !== "writer" || state.generation >= recoveredGeneration) return false;
  const changes = evidence.of("setChanged").filter(({ value }) => value.state?.lineage === state.lineage);
  const latest = new Map(changes.filter((change) => change.seq < seq).map(({ value }) => [value.volume, value]));
  const isUninformed = ({ change, state: own }: Change["value"]): boolean =>
    change !== "destroy" && change !== "erase" && own?.role === "copy" && own.generation === state.generation;
  const later = changes.filter((change) => change.seq > seq && change.value.snapshot === snapshot);
  const nextSend = later.find(({ value }) => value.change === "send")?.seq ?? Infinity;
  const receipts = later.filter((change) => change.value.change === "receive" && change.seq < nextSend);
  return latest.values().some(isUninformed) && receipts.every(({ value }) => isUninformed(value));
}

/** Tested: deletions of snapshots, live files and sets. */
function deletions(evidence: Evidence, writers: Writers): Verdict {
  const tally = new Tally("I72");
  const sets = new Map<string, Change>();
  const holds = new Map<string, Data>();
  for (const event of evidence.events) {
    if (event.op === "writerEnd") {
      const writer = writers.of(event.value.task)!;
      const { volume } = writer.start.value;
      holds.set(volume, { ...holds.get(volume), [event.value.task]: event.t });
    }
    if (event.op !== "setChanged") continue;
    const { volume, change, state } = event.value;
    const [before, held] = [sets.get(volume), holds.get(volume) ?? {}];
    sets.set(volume, event);
    holds.set(volume, event.value.holds);
    if (!["deleteSnapshot", "deleteLiveFiles", "restore", "dissolve", "destroy"].includes(change)) continue;
    tally.tested();
    const family = [...holds.keys()].filter((other) => writers.familyOf(other) === writers.familyOf(volume));
    const isNowhere = ({ task, last }: { readonly task: string; readonly last: number }): boolean =>
      family.every((other) => (holds.get(other)![task] ?? -1) < last);
    const lost = writers.gaps(held, event.value.holds).find(isNowhere);
    const wasLastCopy = state?.role === "copy" && isCopy(before) && !family.some((other) => isCopy(sets.get(other)));
    if ((lost === undefined && !wasLastCopy) || isReleased(evidence, writers, event, includesVolume)) continue;
    if (isReleased(evidence, writers, event, coversVolume)) {
      tally.exempted("I72: a request after a restore covers a writer that the backup has as a copy");
    } else if (lost !== undefined && wasSwitchedOffInContact(evidence, writers, event)) {
      tally.exempted("I72: a copy was switched off while its writer was in contact, and that writer was lost later");
    } else if (lost !== undefined && !mayDropReplaced(evidence, writers, event, lost.task)) {
      tally.violated(`${change} on volume ${volume} removed the last writes of ${lost.task}, without a request`, before, event);
    } else if (!wasLastCopy) {
      tally.exempted("I72: replaced writes go with a full set, or with copies that were switched off");
    } else if (isUnwanted(evidence, writers, event)) {
      tally.exempted("I72: the last copy is no longer wanted");
    } else {
      tally.violated(`${change} on volume ${volume} removed the last copy of its data, without a request`, before, event);
    }
  }
  return tally.verdict();
}

/** A set that is being filled for a new service has the generation 0. */
function isCopy(change: Change | undefined): boolean {
  const { state, snapshots = 0 } = change?.value ?? {};
  return state?.role === "copy" && state.generation > 0 && snapshots > 0;
}

/** What a user has replaced by an older snapshot goes when the set is full, or no longer has snapshots. Diverged data never does. */
function mayDropReplaced(evidence: Evidence, writers: Writers, event: Change, lostTask: string): boolean {
  const { host, change, state } = event.value;
  const isFull = change === "deleteSnapshot" && evidence.faults.hit([`snapshots/${host}`], event.t - DELETION_MS, event.t);
  const isReplaced = writers.all.some((writer) => writer.start.t <= event.t && writers.lostBy(writer).some(({ task }) => task === lostTask));
  const isSwitchedOff = change === "dissolve" || (change === "destroy" && state?.role === "copy" && isReplaced);
  return state?.role !== "sealed" && (isFull || (isSwitchedOff && isUnwanted(evidence, writers, event)));
}

/**
 * Whether a request whose retention has ended covers the destruction. A request for the live volumes also covers a copy that their record
 * no longer has, but not the data that a recovery has set aside.
 */
function isReleased(evidence: Evidence, writers: Writers, { t, value }: Change, covers: typeof coversVolume): boolean {
  if (value.change !== "destroy") return false;
  const lastWriter = writers.all.findLast(({ start }) => start.t <= t && writers.familyOf(start.value.volume) === writers.familyOf(value.volume));
  const names = value.state?.role === "copy" && lastWriter !== undefined ? [value.volume, lastWriter.start.value.volume] : [value.volume];
  const due = evidence.of("volumesReleased").filter((request) => request.t + request.value.retentionMs <= t);
  return due.some((request) => names.some((name) => covers(evidence, request, name)));
}

/** The copy's host may be away, and so carry out the request long afterwards. */
function wasSwitchedOffInContact(evidence: Evidence, writers: Writers, { t, value }: Change): boolean {
  const writer = writers.all.findLast(({ start }) => start.t <= t && writers.familyOf(start.value.volume) === writers.familyOf(value.volume));
  if (value.change !== "destroy" || value.state?.role !== "copy" || writer === undefined) return false;
  const { task, service } = writer.start.value;
  const agent = evidence.registry.byTask.get(task)?.[0]?.agent;
  const lastContact = evidence.of("agentContact").findLast((contact) => contact.t <= t && contact.value.agent === agent);
  const wish = evidence.of("copiesWanted").findLast((each) => each.value.service === service && each.seq < (lastContact?.seq ?? -1));
  return wish?.value.isWanted === false;
}

/** Whether the service has had a definition without copies since the set was created. */
function isUnwanted(evidence: Evidence, writers: Writers, { t, value }: Change): boolean {
  const service = writers.all.find(({ start }) => writers.familyOf(start.value.volume) === writers.familyOf(value.volume))?.start.value.service;
  const createdAt = evidence.of("setChanged").find((change) => change.value.volume === value.volume)!.t;
  const wishes = evidence.of("copiesWanted").filter((wish) => wish.value.service === service && wish.t <= t);
  return wishes.some((wish, position) => !wish.value.isWanted && (wishes[position + 1]?.t ?? Infinity) >= createdAt);
}
