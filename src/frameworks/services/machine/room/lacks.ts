/** Finds the tasks that can run on only one agent, and lack room there: the target of a transfer, an instance on its volume, and a guest. */
import type { Offer, Resource } from "../../../../sdk/index.ts";
import { roleOf } from "../../definitions/app.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import type { Instance } from "../instances/instance-state.ts";
import { type Amounts, amountsOf, isNothing, lackOf, offeredOf, sumOf } from "../placement/amounts.ts";
import { unclaimedIn } from "../placement/room-rule.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { constraintProblem } from "../volumes/copies/copy-placement.ts";
import { isWriter } from "../volumes/copies/copy-state.ts";
import { shownCopies } from "../volumes/index-views.ts";
import { whyNotAutomatic } from "../volumes/copies/leases.ts";
import type { CopyRecord, Transfer, Writer } from "../volumes/copies/set-records.ts";
import { COPY_AMOUNTS, isAgentAway, isCopyAvailable, isTransferring, isWriterAway, targetOf, volumeOf } from "../volumes/copies/sets.ts";
import { isLaunchHeld } from "../volumes/inventory/stage.ts";
import { isMove } from "../volumes/copies/transfer-log.ts";
import { guestNeeds } from "../volumes/guests/guest-rules.ts";
import { guestsOf, sharedVolumeOf } from "../volumes/guests/holders.ts";
import { waitingOn } from "../volumes/volume-agents.ts";
import { offeredFor, offeredVolumes } from "../volumes/volume-resources.ts";
import { claimRoom, openNeed, withdrawClaim } from "./needs.ts";
import type { Claimant, Need, NeedTerms } from "./room-state.ts";
import { pastTime } from "../past-times.ts";
import { noteLacksAtHome } from "./home-room.ts";

/** For this long after a transfer, the guests have the rights that their holder had for it. */
const GUESTS_FOLLOW_MS = 600_000;
/** Their room is kept for this long after the start of a recovered holder. */
const GUESTS_START_MS = 60_000;

/** Call it for each offer, before anything uses it. */
export function noteLacks(state: State, offer: Offer): void {
  const agentId = offer.agentId?.value ?? "";
  for (const token of state.copies.byAgent.get(agentId)) {
    const target = reservingTarget(state, token);
    if (target !== undefined) noteTarget(state, state.copies.writers.get(token)!, target, offer);
  }
  for (const instance of waitingOn(state, agentId)) noteRestart(state, instance, offer);
  noteLacksAtHome(state, offer);
  if (state.guests.services.isEmpty) return;
  for (const { serviceId, owner } of state.volumes.byAgent.get(agentId))
    for (const guest of guestsOf(state, serviceId, owner)) noteGuest(state, guest, offer);
}

/** Call it after the service has converged. The instances of a lost host are replaced long before its volumes are recovered. */
export function keepRoomForRecoveries(state: State, service: Service): void {
  for (const { token } of service.volumes.values()) {
    const target = awaitedTarget(state, service, token);
    if (target === undefined) continue;
    const { app } = currentVersion(service);
    openNeed(state, {
      ...claimantOf(state, service, state.copies.writers.get(token)!),
      key: `kept ${target.token}`,
      agentId: target.agentId,
      host: target.host,
      isWanted: () => awaitedTarget(state, service, token)?.token === target.token,
      kept: () => lackOf(amountsOf(app, wantedHostPorts(app)), amountsOf(COPY_AMOUNTS)),
      hasFailed: () => state.copies.writers.get(token)?.set.failedRecovery !== undefined,
    });
  }
  keepRoomForGuests(state, service);
}

/** The room of guests is never reserved, so it is kept until they have been launched. */
function keepRoomForGuests(state: State, service: Service): void {
  const { id, owner } = service.record;
  const target = state.guests.services.get(id).size === 0 ? undefined : guestsTarget(state, service);
  if (target === undefined) return;
  const kept = (): Amounts => {
    const { amounts, ports } = guestNeeds(state, id, owner.principal, target.agentId);
    return amountsOf(amounts, ports);
  };
  const { agentId, host } = target;
  const isWanted = (): boolean => guestsTarget(state, service)?.agentId === agentId;
  openNeed(state, { service, cause: "loss", key: `guests ${id} ${agentId}`, agentId, host, isWanted, kept });
}

function guestsTarget(state: State, service: Service): Pick<CopyRecord, "agentId" | "host"> | undefined {
  const writer = sharedVolumeOf(service);
  if (!isWriter(writer)) return undefined;
  const { transfer } = writer.set;
  const awaited = awaitedTarget(state, service, writer.token);
  if (awaited !== undefined || transfer === undefined || transfer.stage === "failed" || causeOf(state, transfer) !== "loss") return awaited;
  if (isTransferring(writer)) return targetOf(writer);
  return state.now < transfer.since + GUESTS_START_MS ? writer : undefined;
}

/** The copy on which the writer with this token is about to be recovered automatically, until the room there is reserved. */
function awaitedTarget(state: State, service: Service, token: string): CopyRecord | undefined {
  const writer = state.copies.writers.get(token);
  if (writer?.token !== token || state.copies.watches.get(token)?.outSince === undefined || !isWriterAway(state, writer)) return undefined;
  if (service.volumes.get(writer.index) !== writer || whyNotAutomatic(service, writer) !== undefined) return undefined;
  if (isTransferring(writer) && writer.set.transfer!.stage !== "reserving") return undefined;
  const target = shownCopies(state, writer).find((copy) => copy.snapshots.length > 0 && isCopyAvailable(state, copy));
  // Room does not help a recovery that has failed for another reason.
  return writer.set.failedRecovery === undefined || state.copies.watches.get(target?.token ?? "")?.noRoom !== undefined ? target : undefined;
}

function reservingTarget(state: State, token: string): CopyRecord | undefined {
  const writer = state.copies.writers.get(token);
  const target = writer?.set.transfer?.stage === "reserving" ? targetOf(writer) : undefined;
  return target?.token === token ? target : undefined;
}

function claimantOf(state: State, service: Service, writer: Writer): Claimant {
  if (isWriterAway(state, writer)) return { service, cause: "loss", lostAt: state.copies.watches.get(writer.token)?.outSince };
  return { service, cause: writer.set.transfer?.reason === "drain" ? "drain" : "request" };
}

function noteTarget(state: State, writer: Writer, target: CopyRecord, offer: Offer): void {
  const [service, volume, transfer] = [state.services.get(writer.serviceId), volumeOf(writer, target), writer.set.transfer!];
  if (service === undefined || offeredVolumes(volume, offer) === undefined || constraintProblem(state, service, writer, offer) !== undefined) return;
  const { app } = currentVersion(service);
  // A recovery does not wait for the guests. They get their room when their holder runs.
  const guests = isMove(transfer) ? guestNeeds(state, app.id, writer.owner, target.agentId) : { amounts: {}, ports: [] };
  const own = without(amountsOf(app, wantedHostPorts(app)), offeredFor(volume, offer));
  const wanted = sumOf([own, amountsOf(guests.amounts, guests.ports)]);
  const unreserved = offer.resources.filter(({ reservations }) => reservations.length === 0);
  const need = noteLack(state, offer, without(wanted, unreserved), {
    ...claimantOf(state, service, writer),
    key: target.token,
    isWanted: () => reservingTarget(state, target.token) !== undefined,
    isCommanded: transfer.reason !== "automatic" && transfer.reason !== "drain",
  });
  if (need !== undefined) claimRoom(state, need, wanted);
}

/** Its reservation is too small if its definition has grown, or if the volume was kept without an instance. */
function noteRestart(state: State, instance: Instance, offer: Offer): void {
  const { service, record, app } = instance;
  const volume = service.volumes.get(record.index)!;
  if (offeredVolumes(volume, offer) === undefined || isLaunchHeld(state, service, record.index)) return;
  if (state.placement.vacatedAgents.has(volume.agentId)) return;
  const wanted = without(amountsOf(app, wantedHostPorts(app)), offeredFor(volume, offer));
  const need = noteLack(state, offer, without(wanted, unclaimedIn(offer)), { service, cause: "restart", ...whileWaiting(instance) });
  if (need !== undefined) claimRoom(state, need, wanted);
}

/** The instances of a guest get their room one after the other, and make their own claims. */
function noteGuest(state: State, service: Service, offer: Offer): void {
  const instance = service.instances.values().find(({ phase }) => phase === "waiting");
  const holder = state.instances.byTaskId.get(instance?.record.holderTaskId ?? "");
  if (instance === undefined || holder === undefined || holder.record.launch!.agentId !== offer.agentId?.value) return;
  if (roleOf(instance.app) !== offer.allocationInfo?.role) return;
  const volume = holder.service.volumes.get(holder.record.index);
  const transfer = isWriter(volume) && state.now < (volume.set.transfer?.since ?? 0) + GUESTS_FOLLOW_MS ? volume.set.transfer : undefined;
  // A guest that was created, enlarged or scaled since then acts on its owner's request.
  const isFollowing = transfer !== undefined && pastTime(state, Date.parse(service.record.version)) <= transfer.startedAt;
  const cause = isFollowing && transfer.toAgentId === offer.agentId?.value ? causeOf(state, transfer) : "request";
  const lack = without(amountsOf(instance.app, wantedHostPorts(instance.app)), unclaimedIn(offer));
  noteLack(state, offer, lack, { service, cause, lostAt: cause === "loss" ? transfer!.startedAt : undefined, ...whileWaiting(instance) });
}

/** Any owner can declare a host to be off, so that statement alone gives no rights. */
function causeOf(state: State, { reason, fromHost }: Transfer): Claimant["cause"] {
  if (reason === "drain") return "drain";
  const isLoss = reason === "automatic" || (reason === "declared" && isAgentAway(state, state.roster.find(fromHost)?.agentId ?? ""));
  return isLoss ? "loss" : "request";
}

function whileWaiting(instance: Instance): Pick<NeedTerms, "key" | "isWanted"> {
  return { key: instance.record.taskId, isWanted: () => instance.phase === "waiting" };
}

/** Returns the need, unless nothing is lacking. */
function noteLack(state: State, offer: Offer, lack: Amounts, terms: Omit<NeedTerms, "agentId" | "host">): Need | undefined {
  if (isNothing(lack) && !state.room.needs.has(terms.key)) return undefined;
  const need = openNeed(state, { ...terms, agentId: offer.agentId?.value ?? "", host: offer.hostname ?? "" });
  need.lack = lack;
  need.offeredAt = state.now;
  if (!isNothing(lack)) return need;
  // Once the room is taken, the masters would preempt for the claim again.
  withdrawClaim(state, need);
  return undefined;
}

function without(wanted: Amounts, resources: readonly Resource[]): Amounts {
  return lackOf(wanted, offeredOf(wanted, resources));
}
