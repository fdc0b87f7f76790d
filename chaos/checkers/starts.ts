/** I92: once the faults have ended, an instance that fits on a sound host runs, unless it waits for its data. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: instances at the end. */
export function starts(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I92");
  for (const room of evidence.of("roomAtEnd")) {
    tally.tested(room.value.instances.length);
    for (const finding of strandedInstances(room.value)) tally.violated(finding, room);
  }
  return [tally.verdict()];
}

/** Describes each instance that could run, and does not. */
export function strandedInstances({ hosts, instances }: EventOf<"roomAtEnd">["value"]): string[] {
  const withRoom = hosts.flatMap(({ agent, hasRoom }) => (hasRoom ? [agent] : []));
  return instances.flatMap(({ service, isRunning, dataOn }) => {
    const awaitsData = dataOn.some((agent) => !withRoom.includes(agent));
    if (isRunning || awaitsData || withRoom.length === 0) return [];
    return [`${service} does not run, although it fits on ${dataOn[0] ?? withRoom[0]}`];
  });
}
