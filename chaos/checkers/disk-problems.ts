/** I85: the list of problems names an agent or an etcd member whose disk has failed, and only for as long as that lasts. */
import { REAL_DISK_FAULT } from "../history/disk-faults.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

export const LISTED_WITHIN_MS = 30_000;
const UNLISTED_WITHIN_MS = 15_000;
const OTHER_WRITE_FAULTS = new Set(["read-only-journal", "lose-agent-power"]);

/** Tested: disks of real processes that had failed for longer than the bound. */
export function diskProblems(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I85");
  const lists = evidence.of("failedParts");
  for (const { name, target, from, to, event } of evidence.faults.all) {
    if (!REAL_DISK_FAULT.test(name) || Math.min(to, evidence.horizon) - from < LISTED_WITHIN_MS) continue;
    tally.tested();
    const part = target.replace("host/", "agent/");
    const isListedAt = (time: number): boolean => lists.findLast(({ t }) => t <= time)?.value.parts.includes(part) === true;
    if (!isListedAt(from + LISTED_WITHIN_MS)) tally.violated(`${part} is not listed ${LISTED_WITHIN_MS / 1_000} s after ${name}`, event);
    const clearedBy = evidence.faults.deadline(to, UNLISTED_WITHIN_MS);
    if (clearedBy <= evidence.horizon && isListedAt(clearedBy)) tally.violated(`${part} is still listed after the end of ${name}`, event);
  }
  for (const [index, list] of lists.entries()) {
    const added = list.value.parts.filter((part) => part.startsWith("agent/") && lists[index - 1]?.value.parts.includes(part) !== true);
    for (const part of added.filter((each) => !hadDiskFault(evidence, each, list.t))) {
      tally.violated(`${part} is listed, although its disk has not failed`, list);
    }
  }
  return [tally.verdict()];
}

/** A slow or full disk is no failure. A new leader may list a host again shortly after the repair. */
function hadDiskFault({ faults }: Evidence, part: string, time: number): boolean {
  return faults.all.some(({ name, target, from, to }) => {
    const isOfDisk = REAL_DISK_FAULT.test(name) || OTHER_WRITE_FAULTS.has(name);
    return isOfDisk && target.replace("host/", "agent/") === part && from <= time && time <= to + UNLISTED_WITHIN_MS;
  });
}
