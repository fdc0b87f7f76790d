/**
 * Tests the cluster network as containers use it. Each agent first attaches a probe to its bridge. Each probe then sends packets to the
 * probes of the next few agents, and resolves a name. Agents of older releases have no probe, and are left out.
 */
import { MAX_PATHS, PROBE_ENDPOINT, type ProbeResult } from "../../core/model/network/cluster-network.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { Daemon } from "./cluster-facts.ts";
import { failure, type Finding, someOf, warning } from "./finding.ts";

export interface ContainerPaths {
  /** By the names of the agents. */
  readonly paths: readonly { readonly from: string; readonly to: string; readonly isReached: boolean }[];
  readonly withoutNames: readonly string[];
  readonly errors: readonly { readonly name: string; readonly message: string }[];
}

/** A probe may have to start the DNS forwarder, and then wait for queries that are dropped. */
const TIMEOUT_MS = 45_000;
const RUN_DOCTOR = "Run mesarch doctor as root on those hosts: its check firewall names the rules to add.";

export async function testContainerPaths(operator: OperatorClient, agents: readonly Daemon[]): Promise<ContainerPaths> {
  const errors: ContainerPaths["errors"][number][] = [];
  const read = async ({ name, address }: Daemon, query: string): Promise<ProbeResult | undefined> => {
    const page = await operator.readPage("agent", address, `${PROBE_ENDPOINT}${query}`, TIMEOUT_MS).catch(() => undefined);
    if (page?.status === 200) return JSON.parse(page.text) as ProbeResult;
    if (page !== undefined && page.status >= 500) errors.push({ name, message: page.text.trim().slice(0, 300) });
    return undefined;
  };
  const joined = await Promise.all(agents.map(async (agent) => ({ agent, address: (await read(agent, ""))?.address })));
  const probes = joined.flatMap(({ agent, address }) => (address === undefined ? [] : { agent, address }));
  const tests = probes.map(async ({ agent }, index) => {
    const targets = [...probes.slice(index + 1), ...probes.slice(0, index)].slice(0, MAX_PATHS);
    const { reached, resolvesNames } = (await read(agent, `?targets=${targets.map(({ address }) => address).join(",")}`)) ?? {};
    const paths = targets.flatMap((to) => (reached ? { from: agent.name, to: to.agent.name, isReached: reached.includes(to.address) } : []));
    return { paths, withoutNames: resolvesNames === false ? [agent.name] : [] };
  });
  const results = await Promise.all(tests);
  return { paths: results.flatMap(({ paths }) => paths), withoutNames: results.flatMap(({ withoutNames }) => withoutNames), errors };
}

/** `isTunnelBroken` omits the paths, whose failures are already explained. */
export function checkContainerPaths({ paths, withoutNames, errors }: ContainerPaths, isTunnelBroken: boolean): Finding[] {
  const blocked = paths.filter(({ isReached }) => !isReached && !isTunnelBroken).map(({ from, to }) => `${from} to ${to}`);
  const findings: Finding[] = [];
  if (blocked.length > 0) findings.push(failure("network", `containers cannot reach each other from ${someOf(blocked)}`, RUN_DOCTOR));
  if (withoutNames.length > 0) {
    const remedy = "Run mesarch doctor as root on those hosts, and see its checks service-names and firewall.";
    findings.push(warning("network", `containers cannot resolve the names of services on ${someOf(withoutNames)}`, remedy));
  }
  if (errors.length > 0) {
    const message = `the path of containers cannot be tested on ${someOf(errors.map(({ name }) => name))}: ${errors[0]!.message}`;
    findings.push(warning("network", message, "Run this command again. If the error remains, see the agent's log."));
  }
  return findings;
}
