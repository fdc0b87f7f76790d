/** Changes the records of an index as decision.ts has decided, with one function for each outcome (21.7). */
import { compareSnapshots, generationOf, latestOf, type SnapshotId, snapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { forgetInstance } from "../../instances/instances.ts";
import { currentLineage } from "../../instances/task-ids.ts";
import { keys, type VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { stopIndex } from "../set-aside.ts";
import { isWriter } from "../copies/copy-state.ts";
import { factsOf, listedSetsOf } from "./facts.ts";
import { copyFor, forgetKept, hostOf, reportedBy } from "./found-sets.ts";
import type { FoundSet } from "./inventory-state.ts";
import { askAgain } from "./inventory.ts";
import { requestSeal } from "../copies/kept-sets.ts";
import { keepUnknownLineages, switchLineage } from "./other-lineages.ts";
import { holdAfterLateList, holdReplacedSet } from "./outdated-volumes.ts";
import { keepReplaced, lostSince, promote } from "../copies/promotion.ts";
import type { SetRecord, Writer } from "../copies/set-records.ts";
import { forgetCopy, updateCopy, updateSet } from "../copies/set-updates.ts";
import { copyOf, isAgentAway, isTransferring, isVerified, launchedAt, numberAfter, rivalsOf, volumeOf } from "../copies/sets.ts";
import { endTransfer, recordTransferEvent } from "../copies/transfer-log.ts";
import { declareOff, stopOrphansOn } from "../copies/orphan-writers.ts";
import { holdIfDataIsUnlisted } from "./unrecorded-writers.ts";
import {
  acceptedDataOf,
  chooseWriter,
  decide,
  type Facts,
  highestGeneration,
  laterLineageOf,
  MAX_SILENT,
  newestSetOf,
  type WriterChoice,
} from "./decision.ts";

/** Verifies the writer as soon as that is possible. Afterwards it sorts the sets that hosts report late. */
export function applyInventory(state: State, service: Service, volume: VolumeRecord): void {
  if (state.copies.inventory.id === undefined || !volume.isConfirmed) return;
  if (isWriter(volume) && !isVerified(state, volume)) return applyDecision(state, service, volume);
  if (isWriter(volume) && volume.set.isUnlisted === true && !state.copies.inventory.awaits(volume.agentId, volume.serviceId)) {
    const lineage = laterLineageOf(factsOf(state, volume));
    if (lineage !== undefined) return switchLineage(state, service, volume, lineage);
    holdAfterLateList(state, service, volume);
    return sortSets(state, service, updateSet(state, volume, { isUnlisted: undefined }));
  }
  if (isWriter(volume)) sortSets(state, service, volume);
  else if (!state.copies.inventory.awaits(volume.agentId, volume.serviceId)) keepUnknownLineages(state, service, volume);
}

function applyDecision(state: State, service: Service, stored: Writer): void {
  const recorded = raiseAcceptance(state, stored);
  state.copies.inventory.waiting.add(recorded.serviceId);
  holdIfDataIsUnlisted(state, service, recorded);
  const facts = factsOf(state, recorded);
  const choice = chooseWriter(facts);
  const { kind } = decide(facts, choice);
  if (kind === "confirm" || kind === "adopt") holdReplacedSet(state, service, recorded, facts);
  switch (kind) {
    case "wait":
      return wait(state, recorded, facts, choice);
    case "switchLineage":
      return switchLineage(state, service, recorded, laterLineageOf(facts)!);
    case "confirm":
      return confirm(state, service, recorded, facts);
    case "adopt":
      return adopt(state, service, recorded, facts, choice.writer as FoundSet);
    case "accept":
      return acceptInventory(state, service, recorded, facts, recorded.set.acceptance!.author);
  }
}

/** An acceptance can be given before the agents have answered. It covers no loss of the data that they list later. */
function raiseAcceptance(state: State, writer: Writer): Writer {
  const { acceptance } = writer.set;
  if (acceptance === undefined) return writer;
  const data = acceptedDataOf(factsOf(state, writer));
  return compareSnapshots(data, acceptance.data) > 0 ? updateSet(state, writer, { acceptance: { ...acceptance, data } }) : writer;
}

/** Once an agent is gone, the masters no longer report whether that was before the restore. So the agents that matter are stored. */
function wait(state: State, writer: Writer, { sets }: Facts, { writer: found, silent, lost }: WriterChoice): void {
  const { inventory } = state.copies;
  for (const set of sets) if (set.isChanging) askAgain(state, set);
  const existing = silent.filter(
    ({ agentId }) => state.roster.get(agentId) !== undefined || inventory.questions.get(agentId)?.isUnreachable === true,
  );
  const awaited = [...lost, ...(typeof found === "object" ? [found] : []), ...existing].map(({ agentId }) => agentId);
  const earlier = (writer.set.awaitedAgents ?? []).filter((agentId) => !inventory.hasListed(agentId, writer.serviceId));
  const awaitedAgents = [...new Set([...awaited, ...earlier])].slice(0, MAX_SILENT).sort();
  if (!state.isStoreFull && !sameContent(awaitedAgents, writer.set.awaitedAgents ?? [])) updateSet(state, writer, { awaitedAgents });
}

function confirm(state: State, service: Service, recorded: Writer, facts: Facts): void {
  const { record, sets } = facts;
  const own = sets.find(({ token }) => token === record.token);
  // The backup may lack the report that the recorded generation has begun, and a running instance does not repeat it.
  const hasBegun = own?.state.role === "writer" && own.state.generation === record.generation;
  const hasSet = sets.length > 0 || (recorded.set.address !== undefined && !record.agent.hasListed);
  // Only a new generation shows the owner's choice to the inventory of a later restore.
  const changes = { ...(hasBegun && { ...reportedBy(own), from: undefined }), ...(record.isChosen && hasSet && raised(state, facts)) };
  verify(state, service, recorded, undefined, changes);
}

function adopt(state: State, service: Service, recorded: Writer, facts: Facts, found: FoundSet): void {
  const needsGeneration = found.state.role === "copy" || facts.record.isChosen;
  const writer = verify(state, service, recorded, found, needsGeneration ? raised(state, facts) : {});
  if (writer.token === recorded.token) return;
  recordTransferEvent(state, writer, `continues on ${writer.host}, where it had gone after the restored backup of etcd was made`);
}

/** Continues with the newest data that was listed. The silent hosts are off, and the new generation outranks whatever they have. */
export function acceptInventory(state: State, service: Service, recorded: Writer, facts: Facts, author: string | undefined): void {
  const choice = chooseWriter(facts);
  const found = newestSetOf(facts, choice);
  declareOff(state, service, recorded, ({ agentId }) => isAgentAway(state, agentId));
  // Only the start of an instance gives the set its new generation.
  if (found?.writer !== undefined) stopIndex(state, service, recorded.index);
  const snapshot = found === undefined || found.state.role === "writer" ? undefined : found.snapshots.at(-1)!;
  const times = { startedAt: state.now, since: state.now, lost: snapshot === undefined ? undefined : lostSince(state, snapshot, recorded.set) };
  const places = { fromHost: recorded.host, toHost: hostOf(state, found?.agentId ?? recorded.agentId) };
  const isLossOpen = rivalsOf(state, recorded).length > 0 || undefined;
  const recovery = { id: state.newId(), reason: "declared", stage: "starting", author, isLossOpen, ...places, ...times } as const;
  // Without data in contact, the index waits for its recorded host. That volume must outrank the later ones when it returns.
  const awaitsOwnHost = recorded.set.address !== undefined && choice.silent.some(({ agentId, isAway }) => agentId === recorded.agentId && isAway);
  const isRaised = found !== undefined || awaitsOwnHost;
  const changes = { ...(isRaised && raised(state, facts)), ...(snapshot !== undefined && { transfer: recovery }) };
  const writer = verify(state, service, recorded, found, changes);
  if (isRaised && service.record.indexes.includes(writer.index)) stopOrphansOn(state, writer);
  const data = times.lost === undefined ? "the data" : `the snapshot of ${new Date(times.lost.from).toISOString()}`;
  recordTransferEvent(state, writer, `continues with ${data} on ${writer.host}, without any later writes on hosts that have not reported`);
}

function raised(state: State, { record, sets }: Facts): Partial<SetRecord> {
  return { generation: numberAfter(state, highestGeneration(record, sets)), from: "latest" };
}

/**
 * Makes `found` the writer, or confirms the recorded one. One write decides. A takeover finishes the rest: load-sets.ts sets the old
 * writer aside, and the next inventory finds the other sets again.
 */
function verify(state: State, service: Service, recorded: Writer, found: FoundSet | undefined, changes: Partial<SetRecord>): Writer {
  const { launch, copies } = recorded.set;
  const isRunning = launchedAt(service, recorded.index).some(({ phase, record }) => phase === "running" && record.taskId === launch?.taskId);
  const verified: Partial<SetRecord> = {
    verifiedIn: currentLineage(state),
    awaitedAgents: undefined,
    chosenIn: undefined,
    acceptance: undefined,
    // The owner may have chosen since. Otherwise the agent refuses again.
    isRolledBack: undefined,
    reached: reachedAfterRestore(state, recorded, found?.token ?? recorded.token),
    isUnlisted: (found === undefined && !state.copies.inventory.hasListed(recorded.agentId, recorded.serviceId)) || undefined,
    // The backup may lack later launches, so their leases and serials are unknown.
    launch: isRunning ? launch : undefined,
    fetchedSerial: undefined,
    copies: copies.flatMap((copy) => (copy.token === found?.token ? [] : [{ ...copy, isUnlisted: true }])),
    ...(found && { ...reportedBy(found), generation: found.state.generation, from: undefined, transfer: undefined }),
    // The set may have been sealed after it had returned to an earlier state, so the copies keep their newest snapshots (21.15).
    ...(found?.state.role === "sealed" && { rolledBackIn: Math.max(found.state.generation, recorded.set.rolledBackIn ?? 0) }),
    ...changes,
  };
  let writer =
    found === undefined || found.token === recorded.token
      ? updateSet(state, recorded, verified)
      : promoteFound(state, service, recorded, found, verified);
  if (isTransferring(writer)) writer = endTransfer(state, writer, "failed", "etcd was restored");
  state.copies.inventory.forget(writer.set.lineage, writer.token);
  sortSets(state, service, writer);
  // `replaceOrphans` skips undecided indexes, so the service needs another review.
  state.dirty.add(service);
  return state.copies.writers.get(writer.token)!;
}

/** The newest snapshot that the chosen set must have had (21.15). */
function reachedAfterRestore(state: State, recorded: Writer, token: string): SnapshotId | undefined {
  const sets = listedSetsOf(state, recorded);
  const own = sets.find((set) => set.token === token);
  const stored = token === recorded.token ? recorded.set.reached : undefined;
  // A missing set counts as dissolved only if no other disk has its data.
  if (own === undefined) return sets.length > 0 ? stored : undefined;
  if (own.state.role !== "writer") return own.snapshots.at(-1);
  const { generation } = own.state;
  // A recorded copy continues its rounds while the inventory waits, so its record can be newer than its agent's list.
  const copied = [...sets.filter((set) => set.state.role === "copy"), ...recorded.set.copies].flatMap(({ snapshots }) => snapshots);
  return latestOf([stored, snapshotId(generation, 0), ...copied.filter((id) => generationOf(id) === generation)]);
}

function promoteFound(state: State, service: Service, old: Writer, found: FoundSet, changes: Partial<SetRecord>): Writer {
  // The instances of the backup had been given up, even those on an unreachable host.
  for (const instance of [...service.instances.values()]) if (instance.record.index === old.index) forgetInstance(state, instance);
  const target = { ...copyFor(state, old, found), amounts: old.amounts, ports: old.ports };
  const owner = state.copies.writers.get(found.token);
  if (owner?.token === found.token) forgetKept(state, owner);
  else if (owner !== undefined && owner !== old) forgetCopy(state, owner, copyOf(owner, found.token)!);
  const { inventory } = state.copies;
  const listed = inventory.setsOf(old.set.lineage).find(({ token }) => token === old.token);
  const isCopy = listed?.state.role === "copy" && listed.agentId !== found.agentId;
  const copies = [...changes.copies!, ...(isCopy ? [{ ...copyFor(state, old, listed), isUnlisted: true as const }] : [])];
  const writer = promote(state, service, old, target, { ...changes, copies });
  if (isCopy || (listed === undefined && inventory.hasListed(old.agentId, old.serviceId))) state.delete(keys.volume(old.token));
  else keepReplaced(state, service, old, writer.set.generation);
  return writer;
}

/** Makes each other set of the lineage a copy, if it can follow the writer. Otherwise the set is kept until it is purged. */
function sortSets(state: State, service: Service, verified: Writer): void {
  const { inventory, writers, byLineage } = state.copies;
  const { lineage, generation, verifiedIn } = verified.set;
  const current = (): Writer => writers.get(verified.token)!;
  const sets = listedSetsOf(state, verified);
  const isMissing = ({ token, agentId }: Pick<VolumeRecord, "token" | "agentId">): boolean =>
    inventory.hasListed(agentId, verified.serviceId) && sets.every((set) => set.token !== token);

  for (const kept of [...byLineage.get(lineage)].filter((each) => !isVerified(state, each))) {
    if (isMissing(kept)) {
      forgetKept(state, kept);
      continue;
    }
    const found = sets.find(({ token }) => token === kept.token);
    const replacedBy = Math.max(generation, (found?.state.generation ?? 0) + 1);
    const changes = { verifiedIn, replacedBy, isSealed: undefined, ...(found && { generation: found.state.generation }) };
    requestSeal(state, updateSet(state, kept, changes).token);
  }
  for (const copy of verified.set.copies.filter((each) => each.isUnlisted === true && isMissing(each))) {
    // The first task of a copy creates its set, and may do so after the agent has answered.
    const hasVolumes = copy.task !== undefined || state.copies.watch(copy.token).wasUsedAfterListing === true;
    if (hasVolumes) updateCopy(state, current(), copy.token, { isUnlisted: undefined });
    else forgetCopy(state, current(), copy);
  }

  keepUnknownLineages(state, service, current());

  for (const found of sets) {
    inventory.forget(lineage, found.token);
    const owner = writers.get(found.token);
    const recorded = copyOf(current(), found.token);
    if (owner !== undefined && recorded === undefined) continue;
    const copy = copyFor(state, current(), found);
    const others = current().set.copies.filter((each) => each !== recorded);
    const hasHostToItself = [verified, ...others].every(({ agentId }) => agentId !== found.agentId);
    if (found.state.role === "copy" && found.state.generation <= generation && hasHostToItself) {
      const outdatesDefinition = !wantsCopy(currentVersion(service).app) || undefined;
      updateSet(state, current(), { copies: [...others, { ...copy, outdatesDefinition }] });
      continue;
    }
    if (recorded !== undefined) forgetCopy(state, current(), recorded);
    const set = { lineage, generation: found.state.generation, verifiedIn, copies: [], ...reportedBy(found) };
    const volume = { ...volumeOf(verified, copy), amounts: verified.amounts, ports: verified.ports, set };
    keepReplaced(state, service, volume, Math.max(generation, found.state.generation + 1));
  }
}
