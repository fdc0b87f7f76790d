/** I65: the data of a service is neither deleted nor replaced without its owner's request. I47 covers the volumes that were never set aside. */
import type { EventOf } from "../history/event.ts";
import { Writers } from "./copies/writers.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";
import { volumeOf } from "./volumes.ts";

type Served = EventOf<"volumeServed">;

/** Tested: volumes that were set aside, and volumes that followed another in their index. */
export function serviceData(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I65");
  for (const kept of evidence.of("volumeKept")) checkKept(tally, evidence, kept);
  // The volumes of one family have the same data, which I69 checks.
  const writers = new Writers(evidence);
  for (const uses of Map.groupBy(evidence.of("volumeServed"), ({ value }) => `${value.service} ${value.index}`).values()) {
    const firstUses = Array.from(Map.groupBy(uses, ({ value }) => writers.familyOf(value.volume)).values(), ([first]) => first!);
    for (const [position, next] of firstUses.slice(1).entries()) checkSuccession(tally, evidence, writers, firstUses[position]!, next);
  }
  return [tally.verdict()];
}

/** Keeping a volume withdraws all earlier requests to destroy it. */
function checkKept(tally: Tally, evidence: Evidence, kept: EventOf<"volumeKept">): void {
  const { volume, sentAt } = kept.value;
  tally.tested();
  const removal = evidence.of("volumeRemoved").find(({ t, value }) => t >= sentAt && volumeOf(evidence, value.writers[0]!) === volume);
  if (removal === undefined) return;
  const requests = evidence.of("volumesReleased").filter(({ t, value }) => t >= sentAt && value.volumes.includes(volume));
  if (requests.some(({ t, value }) => t + value.retentionMs <= removal.t)) return;
  tally.violated(`volume ${volume} was destroyed, although it had to be kept`, kept, removal);
}

function checkSuccession(tally: Tally, evidence: Evidence, writers: Writers, earlier: Served, next: Served): void {
  const { service, index, volume } = next.value;
  const isBetween = ({ seq }: { readonly seq: number }): boolean => earlier.seq < seq && seq < next.seq;
  // A restore of etcd is the operator's request to return to the volumes that the backup knows.
  if (evidence.of("restored").some(isBetween)) return;
  // The framework keeps its old state until its first term after the restore.
  const terms = evidence.of("frameworkTerm").filter(({ value }) => value.framework === "services");
  if (evidence.of("restored").some(({ seq }) => isBetween(terms.find((term) => term.seq > seq) ?? { seq }))) return;
  tally.tested();
  // After a restore or a switch back, the index may have returned to an even earlier volume.
  const last = evidence.of("volumeServed").findLast(({ seq, value }) => seq < next.seq && value.service === service && value.index === index)!;
  const isEarlier = (released: string): boolean => [earlier, last].some(({ value }) => writers.familyOf(released) === writers.familyOf(value.volume));
  const isGivenUp = evidence.of("volumesReleased").some(({ seq, value }) => seq < next.seq && value.volumes.some(isEarlier));
  const acceptances = evidence.of("volumeAccepted").filter(({ value }) => value.service === service && (value.index ?? index) === index);
  if (isGivenUp || acceptances.some(isBetween)) return;
  tally.violated(
    `instance ${index} of ${service} got traffic on volume ${volume} in place of ${earlier.value.volume}, without a request`,
    earlier,
    next,
  );
}
