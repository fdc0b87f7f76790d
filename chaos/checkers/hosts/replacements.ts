/** I53 to I55: instances on silent hosts are replaced in time, only where that is allowed, and without a loss of capacity. */
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { instancesOf, type InstanceTimeline } from "./instances.ts";
import { Periods } from "./periods.ts";
import { checkRule, HostTimeline } from "./timeline.ts";

type Service = EventOf<"serviceSteady">["value"] & { readonly all: readonly InstanceTimeline[] };

/** From the loss of a host to the start of the replacements. */
const REPLACEMENT_DEADLINE_MS = 20_000;
const DISK_REPLACEMENT_DEADLINE_MS = 30_000;

export function replacements(evidence: Evidence): readonly Verdict[] {
  const timeline = new HostTimeline(evidence);
  const services = evidence.of("serviceSteady").map(({ value }) => ({ ...value, all: instancesOf(evidence, value.service) }));
  return [deadlines(timeline, services), launches(timeline, services), stops(evidence, timeline, services)];
}

/** I53. Tested: periods in which some hosts stayed down, and all others stayed healthy. */
function deadlines(timeline: HostTimeline, services: readonly Service[]): Verdict {
  const tally = new Tally("I53");
  const down = timeline.hosts.map((host) => {
    return timeline.due(timeline.down(host), REPLACEMENT_DEADLINE_MS).or(timeline.due(timeline.diskFailed(host), DISK_REPLACEMENT_DEADLINE_MS));
  });
  const healthy = timeline.hosts.map((host) => timeline.due(timeline.healthy(host), REPLACEMENT_DEADLINE_MS));
  const unchanged = Periods.atLeast(timeline.hosts.length, [...down, ...healthy]);
  const during = unchanged.and(Periods.any(down)).and(Periods.any(healthy));
  for (const { service, instances, all } of services.filter(({ isExclusive }) => !isExclusive)) {
    const usable = all.map(({ host, running }) => running.without(timeline.down(host)).without(timeline.diskFailed(host)));
    checkRule(tally, { during, must: Periods.atLeast(instances, usable) }, `${service} has fewer than ${instances} instances on healthy hosts`);
  }
  return tally.verdict();
}

/** I54. Tested: launches. */
function launches(timeline: HostTimeline, services: readonly Service[]): Verdict {
  const tally = new Tally("I54");
  for (const { service, instances, isExclusive, all } of services) {
    // An instance that has not started has no index, unless it shares that of the instance whose place it takes.
    const indexOf = ({ index, movesFrom }: InstanceTimeline): number | undefined => index ?? all.find(({ task }) => task === movesFrom)?.index;
    for (const { task, launchedAt, movesFrom, event } of all.filter((instance) => timeline.episodes.has(instance.launchedAt))) {
      tally.tested();
      const others = all.filter((other) => other.task !== task && other.live.has(launchedAt) && launchedAt < givenUpAt(other));
      if (movesFrom !== undefined) {
        if (isExclusive) tally.violated(`${task} was launched for a move, although ${service} is exclusive`, event);
        if (others.length > instances) tally.violated(`${task} was launched for a move, although ${service} had an extra instance`, event);
        continue;
      }
      const counted = others.filter((other) => isExclusive || !timeline.replaced(other).has(launchedAt));
      // A surplus instance cannot stand in for another index.
      const indexes = new Set(counted.map((other) => indexOf(other) ?? other.task));
      if (indexes.size >= instances) tally.violated(`${task} was launched, although no instance of ${service} could be replaced yet`, event);
      // However often a link flaps, each instance behind it is replaced once.
      const launched = all.filter((other) => other.launchedAt <= launchedAt);
      const affected = launched.filter((other) => affectedAt(timeline, other) <= launchedAt).length;
      const added = launched.filter((other) => other.movesFrom === undefined).length - instances;
      if (added > affected) tally.violated(`${service} has launched ${added} replacements for ${affected} instances`, event);
    }
  }
  return tally.verdict();
}

function givenUpAt({ stop, unreachableAt }: InstanceTimeline): number {
  return Math.min(unreachableAt, stop?.t ?? Infinity);
}

/** When the instance was first on a silent host, or was lost without a kill. */
function affectedAt(timeline: HostTimeline, { host, live, killedAt }: InstanceTimeline): number {
  const endedAt = live.all[0]?.[1] ?? Infinity;
  const silentAt = timeline.suspected(host).and(live).all[0]?.[0] ?? Infinity;
  return Math.min(silentAt, endedAt < killedAt ? endedAt : Infinity);
}

/** I55. Tested: decisions to stop, and kills without one. An instance that was unreachable is subject to `unreachableStrategy` instead. */
function stops(evidence: Evidence, timeline: HostTimeline, services: readonly Service[]): Verdict {
  const tally = new Tally("I55");
  checkMoves(tally, evidence);
  for (const { service, instances, all } of services) {
    for (const { task, stop, killedAt, unreachableAt, listed, movesFrom, event } of all) {
      const decidedAt = stop?.t ?? killedAt;
      if (!timeline.episodes.has(decidedAt) || unreachableAt <= decidedAt) continue;
      tally.tested();
      const wasReady = listed.all.length > 0;
      const isListed = (other: InstanceTimeline): boolean => stop?.value.listed.includes(other.task) ?? other.listed.has(decidedAt);
      const remaining = all.filter((other) => other.task !== task && (wasReady ? isListed(other) : other.live.has(decidedAt)));
      // A move added one instance, so the service loses nothing while either of the two remains.
      if (remaining.some((other) => other.task === movesFrom || other.movesFrom === task)) continue;
      if (remaining.length < instances) tally.violated(`stopping ${task} left ${service} with ${remaining.length} of ${instances} instances`, event);
    }
  }
  return tally.verdict();
}

/** This part of I55 also applies outside the episodes, and to services that change. */
function checkMoves(tally: Tally, evidence: Evidence): void {
  for (const stop of evidence.of("instanceStopping").filter(({ value }) => value.reason === "rebalanced")) {
    tally.tested();
    const { task, listed } = stop.value;
    if (evidence.of("instanceMoving").some(({ value }) => value.from === task && listed.includes(value.task))) continue;
    tally.violated(`${task} was stopped for a move before its successor was in discovery`, stop);
  }
}
