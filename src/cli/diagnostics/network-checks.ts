/** Checks the cluster network. The sampled agents each test the tunnel to a few others, and then the path of containers. */
import { type PathResult, PATHS_ENDPOINT } from "../../core/model/network/cluster-network.ts";
import type { AgentView } from "../../sdk/index.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { NetworkSettings } from "../../wire/gen/mesarch/v1/network.ts";
import { counted } from "../output/render.ts";
import { type ClusterFacts, daemonsOf, presentAgents, readPage } from "./cluster-facts.ts";
import { checkContainerPaths, type ContainerPaths, testContainerPaths } from "./container-path-checks.ts";
import { failure, type Finding, ok, orElse, skipped, someOf, warning } from "./finding.ts";
import { checkProtection, checkServicesPaths, testServicesPaths } from "./isolation-checks.ts";

type Path = PathResult & { readonly from: string };

const MAX_PROBLEMS = 10;

/** Returns no findings unless the network is enabled. */
export async function examineNetwork(operator: OperatorClient, facts: ClusterFacts | undefined): Promise<Finding[]> {
  const settings = facts?.status.network?.settings;
  if (facts === undefined || settings === undefined) return [];
  const agents = facts.isStale ? await answering(operator, presentAgents(facts)) : presentAgents(facts);
  // A host that cannot encrypt has a finding of its own. No firewall rule would repair its paths.
  const isCutOff = ({ network }: AgentView): boolean => settings.isEncrypted === true && network?.lacksProtection === true;
  const members = agents.filter((agent) => agent.network?.subnet !== undefined && !isCutOff(agent));
  const tests = daemonsOf([], members).map(async (daemon): Promise<Path[]> => {
    const page = await readPage(operator, daemon, PATHS_ENDPOINT);
    if (page instanceof Error || page.status !== 200) return [];
    return (JSON.parse(page.text) as PathResult[]).map((path) => ({ ...path, from: daemon.name }));
  });
  const paths = await Promise.all(tests.map((test) => test.catch(() => [])));
  const usable = members.filter(({ network }) => network?.problem === undefined);
  const ofContainers = await testContainerPaths(operator, daemonsOf([], usable));
  // Without a leader, the services framework is down anyway.
  const toServices = facts.isStale ? [] : await testServicesPaths(operator, daemonsOf([], usable));
  return [
    ...checkAgents(agents.filter(({ network }) => network?.isCutOff !== true)),
    ...checkPaths(settings, members, paths.flat(), ofContainers),
    ...checkServicesPaths(toServices),
    ...checkProtection(settings, facts.agents, facts.status.open === undefined),
  ];
}

/** The path to a lost host is no fault of the network. */
async function answering(operator: OperatorClient, agents: readonly AgentView[]): Promise<AgentView[]> {
  const tests = daemonsOf([], agents).map(async (daemon) => ((await readPage(operator, daemon, "/version")) instanceof Error ? [] : daemon.name));
  const names = new Set((await Promise.all(tests)).flat());
  return agents.filter((agent) => names.has(nameOf(agent)));
}

function nameOf({ id, record }: AgentView): string {
  return record?.info?.hostname ?? id;
}

function checkAgents(agents: readonly AgentView[]): Finding[] {
  const byProblem = Map.groupBy(agents, ({ network }) => (network === undefined ? "it has no subnet yet" : network.problem));
  byProblem.delete(undefined);
  return [...byProblem].slice(0, MAX_PROBLEMS).map(([problem, some]) => {
    const message = `containers cannot join the cluster network on ${someOf(some.map(nameOf))}: ${problem}`;
    return warning("network", message, "See docs/network/cluster-network.md, Requirements.");
  });
}

function checkPaths(
  { range, port }: NetworkSettings,
  members: readonly AgentView[],
  all: readonly Path[],
  ofContainers: ContainerPaths,
): readonly Finding[] {
  if (members.length === 0) return [];
  const names = new Map(members.map((agent) => [agent.network!.subnet, nameOf(agent)]));
  const paths = all.filter(({ subnet }) => names.has(subnet));
  if (members.length > 1 && paths.length === 0) {
    return [skipped("network", "no agent tested its paths", "Run this command as an operator, on a host that reaches the agents' HTTP ports.")];
  }
  const failures = (outcome: Path["outcome"], what: string, remedy: string): Finding[] => {
    const failed = paths.filter((path) => path.outcome === outcome).map(({ from, subnet }) => `${from} to ${names.get(subnet)}`);
    return failed.length === 0 ? [] : [failure("network", `the cluster network ${what} from ${someOf(failed)}`, remedy)];
  };
  const problems = [
    ...failures(
      "blocked",
      "does not work",
      `Allow UDP port ${port} between all agents, in both directions. On each host, mesarch doctor names the rules that its firewall needs.`,
    ),
    ...failures("largePacketsLost", "loses large packets", "Lower the MTU, for example with mesarch network enable --mtu 1300."),
    ...checkContainerPaths(
      ofContainers,
      paths.some(({ outcome }) => outcome === "blocked"),
    ),
  ];
  return orElse(
    problems,
    ok(
      "network",
      `${range} on ${counted(members.length, "agent")}; ${counted(paths.length, "path")} tested over UDP port ${port}, and ${ofContainers.paths.length} between containers`,
    ),
  );
}
