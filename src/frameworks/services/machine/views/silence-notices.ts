/** Explains what happens to a service's instances on silent hosts, and why. */
import type { Notice, VolumeMessage } from "../../views.ts";
import { recoveryAdvice, withAdvice } from "../volumes/index-views.ts";
import { outlookOfHolder } from "../volumes/guests/guest-views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { lifecycleOf } from "../instances/lifecycle.ts";
import { survivesDisk } from "../instances/listing.ts";
import { beyondLimit, type Exclusivity, exclusivityOf, MAX_REPLACED_PER_INDEX, silentInstances } from "../instances/replacements.ts";
import { getsTraffic } from "../instances/primary.ts";
import type { Service, State } from "../state.ts";

const NOT_REPLACED: Readonly<Record<Exclusivity, string>> = {
  everyHost: "no replacement starts, because each host has its own instance",
  volumes: "no replacement starts, because the persistent volumes are there",
  hostPath: "no replacement starts, because its data is in a directory of that host",
  disabled: "no replacement starts, because unreachableStrategy is disabled. If the host is off for good, mark its agent as gone",
  delay: "no replacement starts until the agent has been unreachable for the inactiveAfterSeconds of unreachableStrategy",
  declined: "no replacement starts until the masters declare the agent unreachable, because replaceWhenSilent is false",
  capacity: "no replacement starts until the masters declare the agent unreachable, because maximumOverCapacity is 0",
};

export function silenceNotices(state: State, service: Service): Notice[] {
  const silent = silentInstances(service);
  const excluded = beyondLimit(silent);
  const notices: Notice[] = [];
  const add = (code: Notice["code"], instances: readonly Instance[], message: string, details?: VolumeMessage): void => {
    const indexes = [...new Set(instances.map(({ record }) => record.index))].sort((a, b) => a - b);
    if (indexes.length > 0) notices.push({ code, ...details, message, indexes });
  };
  const described = new Map(silent.map((instance) => [instance, describeSilence(state, instance, excluded.has(instance))]));
  for (const [message, instances] of Map.groupBy(silent, (instance) => described.get(instance)!.message))
    add("host_silent", instances, message, described.get(instances[0]!));
  const all = [...service.instances.values()];
  const unreachable = all.filter(({ phase, failedDisk }) => phase === "unreachable" && failedDisk !== undefined);
  for (const [cause, instances] of Map.groupBy(unreachable, causeOf)) add("host_silent", instances, `${cause}, so its agent counts as unreachable`);
  const lastResort = silent.filter((instance) => getsTraffic(instance) && !survivesDisk(instance));
  add("listed_while_silent", lastResort, "still in discovery, because no instance on another host is ready");
  add("listed_despite_disk", all.filter(survivesDisk).filter(getsTraffic), "still in discovery, because no check fails and no replacement is ready");
  if (exclusivityOf(service) !== undefined) return notices;
  add(
    "surplus",
    all.filter((instance) => lifecycleOf(instance) === "returned"),
    `a lost host has returned; the extra instance stops when the host has responded for ${state.settings.hostStableMs / 1_000} s and enough others are ready`,
  );
  return notices;
}

function describeSilence(state: State, instance: Instance, isBeyondLimit: boolean): VolumeMessage {
  const outlook = outlookOf(state, instance, isBeyondLimit);
  if (typeof outlook === "string") return { message: `${causeOf(instance)}; ${outlook}` };
  const lost = instance.failedDisk === undefined ? "host" : "disk";
  return withAdvice(`${causeOf(instance)}; the instance continues with all its data if the ${lost} returns`, outlook);
}

function causeOf({ silence, failedDisk }: Instance): string {
  if (failedDisk !== undefined) return `the host ${failedDisk.condition}`;
  return silence?.state === "silent" ? "the host is silent" : "the agent has exceeded its ping timeout";
}

/** Returns what happens next, or the advice about its volumes. */
function outlookOf(state: State, { service, record, silence, failedDisk }: Instance, isBeyondLimit: boolean): string | VolumeMessage {
  const { settings, isStoreFull, now, instances } = state;
  if (record.stopReason !== undefined)
    return failedDisk === undefined ? "the instance stops when the agent returns" : "the instance is being stopped";
  if (record.isReplaced === true) return "another instance takes over the index";
  const holder = instances.byTaskId.get(record.holderTaskId ?? "");
  if (holder !== undefined) return `no replacement starts, because ${outlookOfHolder(state, holder.service)}`;
  const exclusivity = exclusivityOf(service);
  const volume = service.volumes.get(record.index);
  const advice = volume && recoveryAdvice(state, service, volume);
  if (advice !== undefined) return advice;
  if (exclusivity !== undefined) return NOT_REPLACED[exclusivity];
  if (isBeyondLimit) {
    return `no further replacement starts, because the hosts of ${MAX_REPLACED_PER_INDEX} replacements went silent too. Check whether the program takes its host down`;
  }
  if (isStoreFull) return "no replacement starts, because the framework's store is full; see `mesarch store list`";
  const isDue = (silence?.since ?? Infinity) + settings.silenceMs <= now;
  return isDue ? "the replacement is queued behind others" : `a replacement starts after ${settings.silenceMs / 1_000} s`;
}
