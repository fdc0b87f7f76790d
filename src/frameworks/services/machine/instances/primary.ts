/**
 * Follows the primary of a service with a `primaryCheck`. The program elects it; the framework only sends clients there.
 *
 * Agents report only changes of a check, so several instances can appear to pass. For example, A is cut off, B is promoted, and A's
 * host returns before A's failure has been reported. So an instance gets a rank when it begins to pass, and the highest rank wins.
 * Ranks are stored, and need no clock.
 */
import { parentOf } from "../../definitions/ids.ts";
import type { Notice } from "../../views.ts";
import { backendsChanged } from "../feature.ts";
import type { Instance } from "./instance-state.ts";
import { isOutOfContact } from "./lifecycle.ts";
import { isListed, survivesDisk } from "./listing.ts";
import { ownedOrphans, withTraffic } from "./orphan-traffic.ts";
import { currentVersion, type Service, type State, updateInstance } from "../state.ts";
import { recordInstanceEvent } from "../history/history.ts";

/** After its return, an agent delivers the results that it has queued. They may be older than the promotion of another instance. */
const BACKLOG_MS = 10_000;

/** Call it when an instance has changed. Returns the instances that have become primary, or have stopped being that. */
export function reviewPrimary(state: State, instance: Instance): Instance[] {
  if (instance.app.primaryCheck === undefined) return [];
  updateRank(state, instance);
  const { service } = instance;
  const before = service.primary;
  // Only the loss of the primary needs a look at all instances.
  const contenders = before === undefined ? [instance] : isCandidate(before) ? [before, instance] : [...service.instances.values()];
  const [after] = contenders.filter(isCandidate).sort((a, b) => b.record.primaryRank! - a.record.primaryRank!);
  if (after === before) return [];
  service.primary = after;
  backendsChanged(state, service.record.id);
  state.dirty.add(service);
  // A takeover finds the stored primary again.
  if (after?.phase === "unconfirmed" && (before === undefined || before.phase === "unconfirmed")) return [];
  if (after !== undefined) recordInstanceEvent(state, after, "primary", `#${after.record.index} on ${after.record.launch!.host} is the primary`);
  return [before, after].filter((each) => each !== undefined);
}

/** Whether the service's name and routes lead to the instance. One from before the check was added keeps them until there is a primary. */
export function getsTraffic(instance: Instance): boolean {
  return isPrimary(instance) ?? isListed(instance);
}

/** Returns undefined if no primary check concerns the instance. */
export function isPrimary(instance: Instance): boolean | undefined {
  const { primary } = instance.service;
  return primary === undefined && instance.app.primaryCheck === undefined ? undefined : instance === primary;
}

export function primaryNotices(state: State, service: Service): Notice[] {
  if (currentVersion(service).app.primaryCheck === undefined || service.readyCount === 0) return [];
  const instances = [...service.instances.values()];
  const { id, owner } = service.record;
  if (instances.some(getsTraffic) || withTraffic(state, id, ownedOrphans(state, id, owner.principal)).length > 0) return [];
  const message = "there is no primary: no instance on a responding host passes the primary check, so the service's name and routes lead nowhere";
  return [{ code: "no_primary", message, indexes: instances.flatMap(({ isReady, record }) => (isReady ? [record.index] : [])) }];
}

/** The key under which a service with a primary check is counted. The services with the same key reach it by a short name. */
export function neighborhoodOf({ record }: Service): string {
  return `${parentOf(record.id)} ${record.owner.principal}`;
}

/** Whether a service is likely to be the client of a primary. Its connections to a dead host must then end soon. */
export function mayUsePrimary(state: State, service: Service): boolean {
  const { dependencies } = currentVersion(service).app;
  if ((state.instances.primaryChecks.get(neighborhoodOf(service)) ?? 0) > 0) return true;
  return dependencies.some((id) => state.services.has(id) && currentVersion(state.services.get(id)!).app.primaryCheck !== undefined);
}

function updateRank(state: State, instance: Instance): void {
  const { service, record, isCheckPassed, backlogUntil } = instance;
  if (isOutOfContact(instance)) instance.backlogUntil = Infinity;
  else if (backlogUntil === Infinity) instance.backlogUntil = state.now + BACKLOG_MS;
  if (instance.phase === "ended" || isCheckPassed === undefined || isCheckPassed === (record.primaryRank !== undefined)) return;
  if (!isCheckPassed) return updateInstance(state, instance, { primaryRank: undefined });
  const highest = service.instances.values().reduce((max, other) => Math.max(max, other.record.primaryRank ?? 0), 0);
  const mayBeStale = state.now < (instance.backlogUntil ?? 0) && service.primary !== undefined;
  updateInstance(state, instance, { primaryRank: mayBeStale ? 0 : highest + 1 });
}

/** Until it is reconciled, an instance is taken to be as it was stored. */
function isCandidate(instance: Instance): boolean {
  const { record, phase, hold } = instance;
  if (record.primaryRank === undefined || record.stopReason !== undefined || hold !== undefined) return false;
  if (survivesDisk(instance)) return true;
  return (phase === "running" || phase === "unconfirmed") && !isOutOfContact(instance);
}
