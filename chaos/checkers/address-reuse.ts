/** I81: no table leads the traffic of a service to a task of another one. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Reuse = EventOf<"addressReused">;
type Table = EventOf<"ingressTable"> | EventOf<"stableTable">;

/** Tested: ports and addresses that have passed to another service. */
export function addressReuse(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I81");
  const hostTables = Map.groupBy(evidence.of("stableTable"), ({ value }) => value.host).values();
  const senders: readonly (readonly Table[])[] = [evidence.of("ingressTable"), ...hostTables];
  for (const reuse of evidence.of("addressReused")) {
    const { task, address, earlierTask } = reuse.value;
    if (serviceOf(task) === serviceOf(earlierTask)) continue;
    tally.tested();
    for (const tables of senders) {
      // A table that was on its way takes effect later.
      const current = tables.findLastIndex(({ seq }) => seq < reuse.seq);
      const table = tables.slice(Math.max(0, current)).find(({ value }) => Object.values(value.backends).flat().includes(earlierTask));
      if (table === undefined) continue;
      if (isOnNewAgent(evidence, reuse)) tally.exempted("I81: the holds were lost with the work directory of a gone agent");
      else if (isOfGoneHost(evidence, reuse, table)) tally.exempted("I81: containers still run on a host that was declared gone");
      else if (isOfUnlistedIngress(evidence, reuse, table)) tally.exempted("I81: the restored list of ingresses lacks the ingress");
      else tally.violated(`${task} got ${address} while a table led there for ${earlierTask}`, reuse, table);
    }
  }
  return [tally.verdict()];
}

function serviceOf(task: string): string {
  return task.slice(0, task.lastIndexOf("."));
}

/** The holds are in the agent's journal. The host of a gone agent can return without it, and with the same addresses (28.5). */
function isOnNewAgent(evidence: Evidence, { seq, value }: Reuse): boolean {
  const agent = evidence.registry.byTask.get(value.earlierTask)?.[0]?.agent;
  return evidence.of("agentSetUp").some((setUp) => setUp.seq < seq && setUp.value.agent === agent);
}

/** An operator has stated that the table's host will not return, so nothing is held for it (28.5). */
function isOfGoneHost(evidence: Evidence, reuse: Reuse, table: Table): boolean {
  if (table.op !== "stableTable") return false;
  const agent = evidence.of("agentObeys").findLast(({ seq, actor }) => seq < table.seq && actor === `agent/${table.value.host}`)?.value.agent;
  return evidence.registry.agents.get(agent ?? "")?.some(({ commit, standing }) => standing === "gone" && commit.seq < reuse.seq) === true;
}

/** The table is from before a restore, and the first term after that restore did not know that it had to wait for the ingress (28.5). */
function isOfUnlistedIngress(evidence: Evidence, reuse: Reuse, table: Table): boolean {
  if (table.op !== "ingressTable") return false;
  const listings = evidence.of("ingressListed").filter(({ seq, value }) => seq < reuse.seq && value.generation > table.value.generation);
  return Map.groupBy(listings, ({ value }) => value.generation)
    .values()
    .some(([first]) => !first!.value.isListed);
}
