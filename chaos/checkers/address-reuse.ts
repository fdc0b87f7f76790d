/** I81: no table leads the traffic of a service to a task of another one. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Reuse = EventOf<"addressReused">;

/** Tested: ports and addresses that have passed to another service. */
export function addressReuse(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I81");
  const ingressTables = evidence.of("ingressTable");
  const hostTables = [...Map.groupBy(evidence.of("stableTable"), ({ value }) => value.host).values()];
  for (const reuse of evidence.of("addressReused")) {
    const { task, address, earlierTask } = reuse.value;
    if (serviceOf(task) === serviceOf(earlierTask) || wasRestoredSinceStart(evidence, reuse) || isOnNewAgent(evidence, reuse)) continue;
    tally.tested();
    for (const tables of [ingressTables, ...hostTables]) {
      // A table that was on its way takes effect later.
      const current = tables.findLastIndex(({ seq }) => seq < reuse.seq);
      const table = tables.slice(Math.max(0, current)).find(({ value }) => Object.values(value.backends).flat().includes(earlierTask));
      if (table !== undefined) tally.violated(`${task} got ${address} while a table led there for ${earlierTask}`, reuse, table);
    }
  }
  return [tally.verdict()];
}

function serviceOf(task: string): string {
  return task.slice(0, task.lastIndexOf("."));
}

/** An agent that is marked gone loses its holds. Its host can return as a new agent, with the same ports and addresses (rule 28.5). */
function isOnNewAgent(evidence: Evidence, { value }: Reuse): boolean {
  const [earlier, current] = [value.earlierTask, value.task].map((task) => evidence.updates(task)[0]?.value.agent);
  return earlier !== undefined && current !== undefined && earlier !== current;
}

/** A backup may lack a sender. */
function wasRestoredSinceStart(evidence: Evidence, { t, value }: Reuse): boolean {
  const startedAt = evidence.updates(value.earlierTask)[0]?.t ?? 0;
  const terms = evidence.of("frameworkTerm").filter((term) => term.value.framework === "services");
  const generationAt = (time: number): number | undefined => terms.findLast((term) => term.t <= time)?.value.generation;
  return generationAt(startedAt) !== generationAt(t);
}
