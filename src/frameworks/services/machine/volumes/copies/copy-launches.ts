/** Keeps the task of each copy equal to the one that is wanted. */
import { MAX_FOLLOWERS } from "../../../../../core/copies/set-record.ts";
import type { CopyInstruction } from "../../../../../core/model/volumes/copy-tasks.ts";
import { forOwner, type LaunchContext, type LaunchPlan, type Resource } from "../../../../../sdk/index.ts";
import { forOffers } from "../../../../common/placement/rule.ts";
import { type App, persistentVolumes } from "../../../definitions/app.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { copyTaskOf } from "../../../launch/copy-task.ts";
import { currentLineage } from "../../instances/task-ids.ts";
import { originOf } from "../../tasks/task-requests.ts";
import { availabilityRule } from "../../placement/rules.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { isHeld } from "../losses.ts";
import { RESOURCE_WAIT_MS } from "../reservation-plan.ts";
import { reservedScalar, volumeResources } from "../volume-resources.ts";
import { imageRequestFor, imagesKeyOf, needsOtherImages } from "./copy-images.ts";
import { awaitsListing } from "./listings.ts";
import { reachedBy } from "./rollbacks.ts";
import { isPinned } from "./seeds.ts";
import type { CopyRecord, CopyTask, SetRecord, Writer } from "./set-records.ts";
import { updateCopy } from "./set-updates.ts";
import {
  addressOf,
  byHistory,
  COPY_AMOUNTS,
  copyOf,
  historyStart,
  isCopyAway,
  isDue,
  isGood,
  isTransferring,
  isVerified,
  numberAfter,
  setNameOf,
  targetOf,
  volumeOf,
} from "./sets.ts";
import { wasLeftBehind } from "./snapshot-times.ts";
import { dropWaiting, requestCopyTask } from "./task-slots.ts";

/**
 * `offers` launches nothing. It keeps the offers coming, with which copy-offers.ts reserves room or destroys the copy. `renew` follows without
 * rounds. `rescue` makes rounds without renewing the lease, and `last` does so after the lease has ended.
 */
type Purpose = "follow" | "renew" | "sync" | "rescue" | "last" | "handover" | "offers";

const RENEWING: ReadonlySet<Purpose> = new Set(["follow", "renew", "sync"]);
/** The interval while a move waits for a recent round, or a recovery for the end of the lease. */
const SYNC_SECONDS = 5;
/** For a handover that is still running when the definition drops its copy. */
const FALLBACK_SETTINGS = { everySeconds: 60, keep: { hourly: 168, daily: 366 } } as const;

export function replaceCopyTasks(state: State, service: Service, writer: Writer): void {
  for (const copy of writer.set.copies) replaceCopyTask(state, service, writer, copy);
}

function replaceCopyTask(state: State, service: Service, writer: Writer, copy: CopyRecord): void {
  const { app } = currentVersion(service);
  const purpose = purposeOf(state, app, writer, copy);
  const signature = purpose && signatureOf(state, app, writer, copy.token, purpose);
  const watch = state.copies.watch(copy.token);
  if (watch.waiting?.signature !== signature) dropWaiting(state, copy.token);
  if (copy.task !== undefined) {
    // The writer lets only the highest serial renew its lease.
    const isOutranked = (copy.task.leaseSerial ?? Infinity) < (writer.set.lastSerial ?? 0);
    if (copy.task.signature !== signature || isOutranked || needsOtherImages(state, service, writer, copy)) state.tracker.kill(copy.task.taskId);
    return;
  }
  if (purpose === undefined || watch.waiting !== undefined) return;
  if (purpose !== "handover" && purpose !== "offers" && !isDue(state, writer, watch.retryAt)) return;
  const build = ({ key, offer }: LaunchContext): LaunchPlan => {
    const current = state.copies.writers.get(copy.token)!;
    const { task, instruction, credentials, serials } = newTask(state, service, current, copy.token, purpose, { key, offer });
    updateCopy(state, current, copy.token, { task }, serials);
    watch.waiting = undefined;
    watch.listing = undefined;
    watch.hasNeverRun = undefined;
    watch.unsettledSince = undefined;
    watch.operateAt = 0;
    return { operations: [], task: taskOn(service.record.owner, app, volumeOf(current, copy), key, instruction, credentials) };
  };
  const isAvailable = forOffers([availabilityRule(state)]);
  requestCopyTask(state, writer, copy.token, signature!, {
    agentId: copy.agentId,
    resources: taskResources(volumeOf(writer, copy), app),
    placement: (offer, planned, spend) => {
      const awaitsRoom = purpose === "follow" && state.now < (watch.unsettledSince ?? -Infinity) + RESOURCE_WAIT_MS;
      return purpose !== "offers" && !awaitsRoom && !state.isStoreFull && isStillWanted() && isAvailable(offer, planned, spend);
    },
    build,
  });

  /** An offer can arrive between a change and the next review. */
  function isStillWanted(): boolean {
    const [current, latest] = [state.copies.writers.get(copy.token)!, currentVersion(service).app];
    const recorded = copyOf(current, copy.token)!;
    if (!isVerified(state, current)) return false;
    return purposeOf(state, latest, current, recorded) === purpose && signatureOf(state, latest, current, copy.token, purpose!) === signature;
  }
}

/** Returns what to store and to launch. */
export function newTask(
  state: State,
  service: Service,
  writer: Writer,
  token: string,
  purpose: Purpose,
  { key: taskId, offer }: Pick<LaunchContext, "key" | "offer">,
): { task: CopyTask; instruction: CopyInstruction; credentials: readonly Uint8Array[]; serials: Partial<SetRecord> } {
  const { app } = currentVersion(service);
  const { lineage, generation, address, lastSerial } = writer.set;
  const rolledBackIn = writer.set.isRolledBack === true ? undefined : writer.set.rolledBackIn;
  const common = { lineage, generation, reached: reachedBy(writer.set), rolledBackIn, source: addressOf(writer, address!) };
  const leaseSerial = RENEWING.has(purpose) && isRenewer(state, writer, token) ? numberAfter(state, lastSerial) : undefined;
  const { everySeconds, keep } = app.durability ?? FALLBACK_SETTINGS;
  const seconds = purpose === "follow" || purpose === "renew" ? everySeconds : Math.min(everySeconds, SYNC_SECONDS);
  const isPaused = purpose === "renew" || undefined;
  const imagesKey = purpose === "handover" ? undefined : imagesKeyOf(state, service, writer.index);
  const { images, credentials = [] } = imagesKey === undefined ? {} : imageRequestFor(state, service, writer.index);
  const name = setNameOf(writer, isHeld(service, writer.index));
  const instruction: CopyInstruction =
    purpose === "handover"
      ? { ...common, action: "handover" }
      : { ...common, action: "follow", name, everySeconds: seconds, keep, leaseSerial, isPaused, images };
  const signature = signatureOf(state, app, writer, token, purpose);
  const task = { taskId, action: instruction.action, signature, generation, leaseSerial, launchedAt: state.now, origin: originOf(offer), rounds: 0 };
  return { task: { ...task, imagesKey }, instruction, credentials, serials: { lastSerial: leaseSerial ?? lastSerial } };
}

export function taskOn(
  owner: Service["record"]["owner"],
  app: App,
  volume: VolumeRecord,
  taskId: string,
  instruction: CopyInstruction,
  credentials: readonly Uint8Array[] = [],
): LaunchPlan["task"] {
  return { ...forOwner(copyTaskOf(app, volume.index, taskId, instruction, credentials), owner), resources: taskResources(volume, app) };
}

export function hasTaskFor(state: State, app: App, writer: Writer, { token, task }: CopyRecord, purpose: Purpose): boolean {
  return task?.signature === signatureOf(state, app, writer, token, purpose);
}

function taskResources(volume: VolumeRecord, app: App): Resource[] {
  return [...Object.entries(COPY_AMOUNTS).map(([name, amount]) => reservedScalar(volume, name, amount)), ...volumeResources(volume, app)];
}

function purposeOf(state: State, app: App, writer: Writer, copy: CopyRecord): Purpose | undefined {
  const { transfer, address, from, isGone } = writer.set;
  if (state.placement.vacatedAgents.has(copy.agentId) || address === undefined) return undefined;
  if (copy.isUnlisted === true || awaitsListing(state, writer, copy)) return undefined;
  if (copy.isSurplus === true) return "offers";
  if (isTransferring(writer)) {
    const isTarget = copy.token === targetOf(writer)?.token;
    if (isTarget && transfer!.stage === "reserving") return "offers";
    if (isTarget && transfer!.stage === "syncing") return "sync";
    if (isTarget && transfer!.stage === "fencing" && transfer!.lastRound === undefined) return "rescue";
    if (isTarget && transfer!.stage === "fencing" && transfer!.lastRound === "due") return "last";
    if (isTarget && transfer!.stage === "handover") return "handover";
    if (["fencing", "stopping", "handover"].includes(transfer!.stage)) return undefined;
  }
  if (!wantsCopy(app) || from !== undefined || isGone === true || writer.isImporting === true) return undefined;
  // The owner chooses by what the copies report.
  if (writer.set.isRolledBack === true) return "renew";
  // The writer keeps a common snapshot only for so many copies, and would send the others everything in each round.
  const better = writer.set.copies.filter((other) => other.token !== copy.token && isGood(state, writer, other) && byHistory(other, copy) < 0);
  if (better.length >= MAX_FOLLOWERS) return undefined;
  if (!isPinned(state, writer)) return "follow";
  return isRenewer(state, writer, copy.token) ? "renew" : undefined;
}

/** The writer refuses a task whose serial is not the highest, so only one copy gets serials: the one that stays if there are two. */
function isRenewer(state: State, { set }: Writer, token: string): boolean {
  const present = set.copies.filter((copy) => !isCopyAway(state, copy));
  // A copy that is kept for its data may be out of service for ever.
  const [first] = present.sort((a, b) => Number(wasLeftBehind(a)) - Number(wasLeftBehind(b)) || historyStart(a) - historyStart(b));
  return set.launch?.leaseSeconds !== undefined && (first ?? set.copies[0] ?? { token }).token === token;
}

/** The sizes are part of it, because a volume grows only between two tasks. */
function signatureOf(state: State, app: App, writer: Writer, token: string, purpose: Purpose): string {
  const { generation, address, transfer } = writer.set;
  const { everySeconds, keep } = app.durability ?? FALLBACK_SETTINGS;
  const sizes = persistentVolumes(app).map(({ persistent }) => persistent.size);
  const details =
    purpose === "follow" || purpose === "renew" ? [everySeconds, keep.hourly, keep.daily, isRenewer(state, writer, token), ...sizes] : [transfer?.id];
  const service = state.services.get(writer.serviceId);
  // The name of the set changes when a hold ends.
  const hold = purpose === "follow" && service !== undefined && isHeld(service, writer.index) ? ["held"] : [];
  return [purpose, currentLineage(state), generation, writer.token, address, ...details, ...hold].join(" ");
}
