/** I56: in a healthy cluster with equal zones, a service's instances are spread evenly over the zones, and over the hosts of each. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";

/** Tested: placements. */
export function spread(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I56");
  for (const placement of evidence.of("servicePlacement")) {
    tally.tested();
    const { service, after, hosts } = placement.value;
    const checkEven = (where: string, counts: readonly number[]): void => {
      if (Math.max(...counts) - Math.min(...counts) <= 1) return;
      tally.violated(`after ${after}, ${where} have ${counts.join(", ")} instances of ${service}`, placement);
    };
    const totals: number[] = [];
    for (const [zone, members] of Map.groupBy(hosts, (host) => host.zone)) {
      const counts = members.map(({ instances }) => instances);
      checkEven(`the hosts of ${zone}`, counts);
      totals.push(counts.reduce((sum, count) => sum + count));
    }
    checkEven("the zones", totals);
  }
  return [tally.verdict()];
}
