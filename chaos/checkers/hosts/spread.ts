/** I56: in a healthy cluster with equal zones, a service's instances are spread evenly over the zones, and over the hosts of each. */
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";

export type HostCounts = EventOf<"servicePlacement">["value"]["hosts"];

/** Tested: placements. */
export function spread(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I56");
  for (const placement of evidence.of("servicePlacement")) {
    tally.tested();
    const { service, after, since = Infinity, hosts } = placement.value;
    const move = evidence.of("instanceMoving").find(({ t, value }) => value.service === service && since < t && t <= placement.t);
    if (move !== undefined) tally.violated(`after ${after}, an instance of ${service} had to be moved`, placement, move);
    for (const place of unevenPlaces(hosts)) tally.violated(`after ${after}, ${place} instances of ${service}`, placement);
  }
  return [tally.verdict()];
}

/** Returns phrases such as "the zones have 2, 0". */
export function unevenPlaces(hosts: HostCounts): string[] {
  const byZone = [...Map.groupBy(hosts, (host) => host.zone)];
  const inZones = byZone.map(([zone, members]) => [`the hosts of ${zone}`, members.map(({ instances }) => instances)] as const);
  const totals = inZones.map(([, counts]) => counts.reduce((sum, count) => sum + count));
  return [...inZones, ["the zones", totals] as const]
    .filter(([, counts]) => Math.max(...counts) - Math.min(...counts) > 1)
    .map(([where, counts]) => `${where} have ${counts.join(", ")}`);
}
