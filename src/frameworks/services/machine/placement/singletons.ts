/**
 * Replaces the instance of a *singleton* whose agent answers, but has lost the disk of its work directory. A singleton is a service that
 * allows no extra instance. Its old instance may still work, so it is stopped only for a replacement that has a host:
 *
 *   A is lost  ->  B waits  ->  an offer fits B, and is declined  ->  A is stopped  ->  A is reported as killed  ->  B takes an offer
 *
 * The steps from the first offer on are an *exchange*. Exchanges exist only in memory: after a takeover, B still waits for a stopping A.
 */
import type { Offer, Placement, TrackedTask } from "../../../../sdk/index.ts";
import { isStateful } from "../../definitions/app.ts";
import { silenceHoldOf } from "../../definitions/strategies.ts";
import { wantedHostPorts } from "../../launch/launch.ts";
import { amountsOf, isNothing, lackOf, offeredOf, sumOf } from "./amounts.ts";
import { currentVersion, runsOnEveryHost, type Service, type State } from "../state.ts";
import { keptUntil, REPORT_MS } from "../instances/disk-stops.ts";
import type { Instance } from "../instances/instance-state.ts";
import { stopInstance } from "../instances/instances.ts";
import { isOutOfContact } from "../instances/lifecycle.ts";

const WAIT_REASON = "its old instance, on a host with a failed disk, must end first";

/** Returns the placement of a new instance. For a singleton, it rejects all offers while the index has an instance on a failed disk. */
export function afterPredecessors(state: State, successor: Instance, placement: Placement | undefined): Placement | undefined {
  const { service, record } = successor;
  if (!isSingleton(service)) return placement;
  const earlier = [...service.instances.values()].filter((each) => each.record.index === record.index && each.record.launch !== undefined);
  if (earlier.length === 0) return placement;
  return (offer, planned, spend) => {
    const verdict = placement?.(offer, planned, spend) ?? true;
    const predecessors = earlier.filter((each) => mustEndFirst(state, each));
    if (verdict !== true || predecessors.length === 0) return verdict;
    if (predecessors.some(mayBeStopped)) beginExchange(state, successor, offer, planned);
    return WAIT_REASON;
  };
}

/** Stops the lost instances on failed disks that are no longer needed. The rollout does not plan with lost instances. */
export function stopOnFailedDisks(state: State, service: Service): void {
  const lost = runsOnEveryHost(service) ? [] : [...service.instances.values()].filter(mayBeStopped);
  const exchangedIndex = reviewExchange(state, service);
  const indexes = new Set(lost.length === 0 ? [] : service.record.indexes);
  for (const instance of lost) {
    const { index } = instance.record;
    if (!indexes.has(index)) stopInstance(state, instance, "scaled");
    else if (isSingleton(service) && (index === exchangedIndex || instance.isSuperseded === true)) stopInstance(state, instance, "duplicate");
  }
}

function isSingleton(service: Service): boolean {
  const { app } = currentVersion(service);
  const { maxSurge, maximumOverCapacity } = app.upgradeStrategy;
  return (maxSurge ?? maximumOverCapacity) === 0 && silenceHoldOf(app) !== undefined && !isStateful(app) && !runsOnEveryHost(service);
}

function mayBeStopped({ isLost, failedDisk, record }: Instance): boolean {
  return isLost && failedDisk?.isWorkDisk === true && record.stopReason === undefined;
}

function mustEndFirst(state: State, instance: Instance): boolean {
  const { phase, isLost, record, diskDoubtUntil } = instance;
  if (phase === "ended" || (!isLost && record.stopReason === undefined)) return false;
  const hasDiskReturned = diskDoubtUntil !== undefined && !isOutOfContact(instance);
  return hasDiskReturned || state.now < keptUntil(instance);
}

/** A service has one exchange at a time, so that its constraints count each new instance before the next old one is stopped. */
function beginExchange(state: State, successor: Instance, offer: Offer, planned: readonly TrackedTask[]): void {
  const { exchanges, byAgent } = state.instances;
  const { service, app } = successor;
  const agentId = offer.agentId?.value ?? "";
  for (const [each, exchange] of exchanges) if (exchange.successor.phase !== "waiting" || exchange.expiresAt <= state.now) exchanges.delete(each);
  if (exchanges.has(service)) return;
  const rivals = [...exchanges.values()].filter((each) => each.agentId === agentId).map((each) => each.successor);
  if (rivals.length > 0 && (planned.length > 0 || !hasRoomFor([...rivals, successor], offer))) return;
  const expiresAt = state.now + state.settings.drainMs + (app.taskKillGracePeriodSeconds ?? 0) * 1_000 + REPORT_MS;
  exchanges.set(service, { successor, agentId, instancesThere: byAgent.get(agentId).size, expiresAt });
  state.dirty.add(service);
}

function hasRoomFor(instances: readonly Instance[], { resources }: Offer): boolean {
  const wanted = sumOf(instances.map(({ app }) => amountsOf(app, wantedHostPorts(app))));
  return isNothing(lackOf(wanted, offeredOf(wanted, resources)));
}

/** Returns the index of a new exchange, unless a later launch on the same offer may have taken its room. */
function reviewExchange({ instances: { exchanges, byAgent } }: State, service: Service): number | undefined {
  const exchange = exchanges.get(service);
  if (exchange === undefined) return undefined;
  const { successor, agentId, instancesThere, hasBegun } = exchange;
  const hasLostRoom = hasBegun !== true && byAgent.get(agentId).size > instancesThere;
  if (successor.phase !== "waiting" || hasLostRoom) return void exchanges.delete(service);
  exchange.hasBegun = true;
  return hasBegun === true ? undefined : successor.record.index;
}
