/** Has the agents test their links now. That needs no leader. If no master answers, it starts from the agent of this host. */
import { hostname } from "node:os";
import { AGENT_HTTP_PORT } from "../../core/model/agent-info.ts";
import { hostOf, hostPort } from "../../core/model/network/host-port.ts";
import { failsOn, LINKS_ENDPOINT, parseLinkResults } from "../../core/model/network/links.ts";
import { linkConditions } from "../../core/model/problems/links.ts";
import { problemOf } from "../../core/model/problems/problem.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { FailedLink, LinkResult } from "../../wire/gen/mesarch/v1/links.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import { counted } from "../output/render.ts";
import { type ClusterFacts, type Daemon, daemonsOf, presentAgents } from "./cluster-facts.ts";
import { type Finding, ok } from "./finding.ts";
import { problemFinding } from "./problem-findings.ts";

export interface AgentResults {
  readonly host: string;
  readonly name: string;
  readonly results: readonly LinkResult[];
}

const TIMEOUT_MS = 10_000;

export async function examineLinks(operator: OperatorClient, facts: ClusterFacts | undefined, local: AgentConfig | undefined): Promise<Finding[]> {
  const test = async ({ name, address }: Omit<Daemon, "kind">): Promise<AgentResults> => {
    const page = await operator.readPage("agent", address, LINKS_ENDPOINT, TIMEOUT_MS).catch(() => undefined);
    return { host: hostOf(address), name, results: page?.status === 200 ? parseLinkResults(page.text) : [] };
  };
  if (facts !== undefined)
    return checkLinks(await Promise.all(daemonsOf([], presentAgents(facts)).map(test)), facts.status.faults?.links?.links ?? []);
  if (local === undefined) return [];
  const testAt = (host: string): Promise<AgentResults> => test({ name: host, address: hostPort(host, local.httpPort ?? AGENT_HTTP_PORT) });
  const own = await testAt(local.advertiseHost ?? local.detectedAddress ?? hostname());
  const peers = own.results.map(({ host }) => testAt(host));
  return checkLinks([own, ...(await Promise.all(peers))], []);
}

/** `listed` are the links that the status has already. */
export function checkLinks(agents: readonly AgentResults[], listed: readonly FailedLink[]): Finding[] {
  const nameOf = (host: string): string => agents.find((agent) => agent.host === host)?.name ?? host;
  const tested = agents.flatMap(({ host: from, name: fromName, results }) =>
    results.map(({ host: to, failures }): FailedLink => ({ from, fromName, to, toName: nameOf(to), failures, stopped: [] })),
  );
  const isReached = (link: FailedLink): boolean => !failsOn(link, "agent", "master") || link.failures.some(({ symptom }) => symptom !== "silent");
  const running = new Set(tested.flatMap((link) => (isReached(link) ? [link.from, link.to] : link.from)));
  const isListed = ({ from, to }: FailedLink): boolean => listed.some((each) => [from, to].every((end) => end === each.from || end === each.to));
  const links = tested
    // One test cannot distinguish a firewall's refusal from a daemon that has stopped.
    .map((link) => ({ ...link, failures: link.failures.filter(({ symptom }) => symptom !== "refused") }))
    .filter((link) => link.failures.length > 0 && running.has(link.to) && !isListed(link));
  if (links.length + listed.length === 0 && tested.length > 0) return [ok("links", `${counted(tested.length, "link")} between hosts tested`)];
  const conditions = linkConditions({ links, recent: [], unlisted: 0, hosts: running.size, cutOff: [] });
  return conditions.map((condition) => problemFinding(problemOf({ ...condition, commands: [] })));
}
