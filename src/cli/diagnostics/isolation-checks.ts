/** Checks that the hosts provide the isolation and the encryption of the cluster network, and that agents can get their policies. */
import { SERVICES_PATHS_ENDPOINT, type ServicesPath } from "../../core/model/network/cluster-network.ts";
import type { AgentView } from "../../sdk/index.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { NetworkSettings } from "../../wire/gen/mesarch/v1/network.ts";
import { describeProtection } from "../network/switches.ts";
import { type Daemon, readPage } from "./cluster-facts.ts";
import { failure, type Finding, ok, orElse, someOf, warning } from "./finding.ts";

export type AgentServicesPath = ServicesPath & { readonly from: string };

export function checkProtection(settings: NetworkSettings, agents: readonly AgentView[], isSecured: boolean): readonly Finding[] {
  const problems: Finding[] = [];
  const names = agents.filter(({ network }) => network?.lacksProtection === true).map(({ id, record }) => record?.info?.hostname ?? id);
  if (names.length > 0) {
    const message = `the cluster network is ${describeProtection(settings)}, but ${someOf(names)} cannot enforce that`;
    problems.push(failure("isolation", message, "mesarch network list shows why. Upgrade or repair those hosts, or drain them."));
  }
  if (isSecured && settings.isIsolated !== true) {
    const remedy = "Run mesarch network isolate, which first lists what it would block. See docs/network/isolation.md.";
    problems.push(warning("isolation", "every container can connect to every other, whoever owns it", remedy));
  }
  return orElse(problems, ok("isolation", `the cluster network is ${describeProtection(settings)}`));
}

/** Agents of older releases do not have this test, and are left out. */
export async function testServicesPaths(operator: OperatorClient, agents: readonly Daemon[]): Promise<AgentServicesPath[]> {
  const tests = agents.map(async (agent): Promise<AgentServicesPath[]> => {
    const page = await readPage(operator, agent, SERVICES_PATHS_ENDPOINT);
    if (page instanceof Error || page.status !== 200) return [];
    return (JSON.parse(page.text) as ServicesPath[]).map((path) => ({ ...path, from: agent.name }));
  });
  return (await Promise.all(tests.map((test) => test.catch(() => [])))).flat();
}

export function checkServicesPaths(paths: readonly AgentServicesPath[]): Finding[] {
  const failed = paths.filter(({ problem }) => problem !== undefined);
  return Array.from(
    Map.groupBy(failed, ({ url }) => url),
    ([url, some]) => {
      const message = `${someOf(some.map(({ from }) => from))} cannot call the services framework at ${url}: ${some[0]!.problem}`;
      return warning("network", message, "Allow that TCP port from all agents. They get stable addresses and the policies of isolation through it.");
    },
  );
}
