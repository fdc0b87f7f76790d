/**
 * I57: no subnet of the cluster network belongs to two agents. At rest every member has exactly the registry's routes, the same label key,
 * and the current public key of every member.
 */
import { subnetText } from "../../src/core/model/network/cluster-network.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Route = readonly [subnet: number, endpoint: number];

/** Tested: agents with a subnet at the end of the run. */
export function subnets(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I57");
  const routes = new Map<string, Route>();
  for (const commit of evidence.registry.commits) {
    const rows = commit.value.rows.filter((row) => row.table === "agent");
    for (const { id, route, standing } of rows) {
      if (route === undefined || standing === "gone") routes.delete(id);
      else routes.set(id, route);
    }
    if (rows.length === 0) continue;
    for (const [subnet, holders] of Map.groupBy(routes.keys(), (id) => routes.get(id)![0])) {
      if (holders.length > 1) tally.violated(`${subnetText(subnet)} belongs to ${holders.join(" and ")}`, commit);
    }
  }
  const textOf = (all: Iterable<Route>): string => Array.from(all, String).sort().join(" ");
  const labelKeys = new Set<string | undefined>();
  for (const event of evidence.of("agentRoutes")) {
    const { agent, subnet } = event.value;
    if (subnet !== routes.get(agent)?.[0]) tally.violated(`${agent} and the registry disagree about its subnet`, event);
    if (subnet === undefined) continue;
    tally.tested();
    const publicKeys = new Map(event.value.publicKeys);
    for (const { value: peer } of evidence.of("agentRoutes")) {
      if (peer.subnet !== undefined && publicKeys.get(peer.subnet) !== peer.publicKey)
        tally.violated(`${agent} lacks the key of ${peer.agent}`, event);
    }
    if (labelKeys.add(event.value.labelKey).size > 1) tally.violated(`the label key of ${agent} differs from that of another agent`, event);
    if (textOf(event.value.routes) !== textOf(routes.values())) tally.violated(`the routes of ${agent} differ from the registry's`, event);
  }
  return [tally.verdict()];
}
