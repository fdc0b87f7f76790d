/** Chooses the host of a new copy, and creates its volumes together with its first task. */
import { type LaunchContext, type LaunchPlan, type Offer, OfferPool, type Placement, ResourceRequest, zoneOf } from "../../../../../sdk/index.ts";
import type { Siblings } from "../../../../common/placement/constraint-rule.ts";
import { afterWaiting, withLastChoice } from "../../../../common/placement/last-choice.ts";
import { forOffers } from "../../../../common/placement/rule.ts";
import { agentRules } from "../../../../common/placement/rules.ts";
import { scalarsOf } from "../../../../common/task-parts.ts";
import { type App, persistentVolumes } from "../../../definitions/app.ts";
import { wantedHostPorts } from "../../../launch/launch.ts";
import { guestConstraintRule, lackForGuests } from "../guests/guest-rules.ts";
import { Counter } from "../../indexes.ts";
import { addLocation, locationOf } from "../../placement/placement.ts";
import { rulesOf } from "../../placement/rules.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { chooseDisks } from "../../placement/disks.ts";
import { createOperations, headroomOf } from "../volume-resources.ts";
import { newTask, taskOn } from "./copy-launches.ts";
import { isWriter } from "./copy-state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { COPY_AMOUNTS, isDue, isTransferring, sizedFor, targetOf, volumeOf } from "./sets.ts";
import { dropWaiting, requestCopyTask } from "./task-slots.ts";
import { isMove } from "./transfer-log.ts";

/** The search gives up one preference after each of these: first room for the instance, and then another zone. */
const PREFERENCE_MS = 1_500;
/** By then every host has been tried without preferences. */
export const SEARCH_MS = 3 * PREFERENCE_MS;

/** Has a task wait for the offer of a new copy. With `agentId`, only that agent is accepted. */
export function requestCopy(state: State, service: Service, writer: Writer, agentId: string | undefined): void {
  const { app: defined, version } = currentVersion(service);
  const app = sizedFor(defined, writer);
  const watch = state.copies.watch(writer.token);
  const age = state.now - (watch.waiting?.since ?? state.now);
  const strictness = agentId === undefined ? Math.max(0, 2 - Math.floor(age / PREFERENCE_MS)) : 0;
  const signature = `${version} ${agentId} ${strictness}`;
  if (age < SEARCH_MS) isDue(state, writer, state.now + PREFERENCE_MS - (age % PREFERENCE_MS));
  if (watch.waiting?.signature === signature || !isDue(state, writer, watch.retryAt)) return;
  dropWaiting(state, writer.token);
  const disk = persistentVolumes(app).reduce((sum, { persistent }) => sum + (persistent.type === "root" ? persistent.size : 0), 0);
  const resources = scalarsOf({ ...COPY_AMOUNTS, disk: disk + headroomOf(writer.disks, app) }).map((each) => ({ ...each, role: "*" }));
  const byRules = forOffers(rulesOf(state, { app, principal: writer.owner, siblings: siblingsOf(service, writer.index, app), purpose: "copy" }));
  // A named agent is the target of a move, which must not end on a host that is cut off.
  const isLastChoiceDue = afterWaiting(() => state.now);
  const orLastChoice = agentId === undefined ? withLastChoice(byRules, isLastChoiceDue) : byRules;
  const placement: Placement = (offer, planned, spend) =>
    obstacleOf(state, app, state.copies.writers.get(writer.token)!, offer, strictness) ?? orLastChoice(offer, planned, spend);
  requestCopyTask(state, writer, writer.token, signature, {
    resources,
    agentId,
    placement,
    build: (context) => createCopy(state, service, app, state.copies.writers.get(writer.token)!, context),
  });
  watch.waiting = { ...watch.waiting!, since: state.now - age };
}

/** Why the instance must not move to the offer's host. A recovery ignores constraints and guests, because the data has no other host. */
export function constraintProblem(state: State, service: Service, writer: Writer, offer: Offer): string | undefined {
  if (!isMove(writer.set.transfer!)) return undefined;
  const { app } = currentVersion(service);
  const rules = [...agentRules(state.placement, app, siblingsOf(service, writer.index, app)), guestConstraintRule(state, app.id, writer.owner)];
  const result = forOffers(rules)(offer, [], () => {});
  return result === true ? undefined : String(result);
}

/** The same for the room of its guests. */
export function guestProblem(state: State, service: Service, writer: Writer, offer: Offer): string | undefined {
  return isMove(writer.set.transfer!) ? lackForGuests(state, currentVersion(service).app, writer.owner, offer, { isReserved: true }) : undefined;
}

function obstacleOf(state: State, app: App, writer: Writer, offer: Offer, strictness: number): string | undefined {
  const agentId = offer.agentId?.value ?? "";
  // A record keeps the name that its host had before it was renamed.
  const nameOf = (place: Writer | CopyRecord): string => state.roster.get(place.agentId)?.hostname ?? place.host;
  if ([writer, ...writer.set.copies].some((each) => each.agentId === agentId || nameOf(each) === offer.hostname)) return "it has the data already";
  if (state.copies.inventory.awaits(agentId, writer.serviceId)) return "it has not listed its volumes since the restore of etcd";
  const unsupported = state.copies.unsupported.get(agentId);
  if (unsupported !== undefined && state.now < unsupported.until) return unsupported.reason;
  if (isTransferring(writer) && writer.set.transfer!.toAgentId !== agentId) return "the instance is being moved";
  if (strictness >= 1 && Boolean(writer.zone) && zoneOf(offer) === writer.zone) return "another zone is preferred";
  if (strictness < 2) return undefined;
  const lacksRoom =
    typeof new OfferPool(offer).match(new ResourceRequest(scalarsOf(app), wantedHostPorts(app))) === "string" ||
    lackForGuests(state, app, writer.owner, offer, { isReserved: false }) !== undefined;
  return lacksRoom ? "a host with room for the instance is preferred" : undefined;
}

function createCopy(state: State, service: Service, app: App, writer: Writer, { key, offer }: LaunchContext): LaunchPlan {
  const { disks, claim } = chooseDisks(app, offer)!;
  const token = state.newId();
  const { task, instruction, credentials, serials } = newTask(state, service, writer, token, "follow", { key, offer });
  const copy: CopyRecord = { ...locationOf(app, offer), token, amounts: COPY_AMOUNTS, disks, isConfirmed: false, snapshots: [], task };
  claim();
  state.copies.watch(writer.token).waiting = undefined;
  state.copies.tasks.set(key, copy.token);
  updateSet(state, writer, { ...serials, copies: [...writer.set.copies, copy] });
  const volume = volumeOf(writer, copy);
  return { operations: createOperations(volume, app), task: taskOn(service.record.owner, app, volume, key, instruction, credentials) };
}

/** The other indexes count where they are, and also where they are about to move. */
function siblingsOf(service: Service, index: number, app: App): Siblings {
  const spreads = (): Map<string, Counter<string>> => {
    const counts = new Map(app.constraints.map(({ field }) => [field, new Counter<string>()]));
    for (const volume of counts.size === 0 ? [] : service.volumes.values()) {
      if (volume.index === index) continue;
      addLocation(counts, volume);
      const target = isWriter(volume) && isTransferring(volume) && volume.set.transfer!.stage !== "reserving" ? targetOf(volume) : undefined;
      if (target !== undefined) addLocation(counts, target);
    }
    return counts;
  };
  return { spreads, wanted: () => service.record.indexes.length };
}
