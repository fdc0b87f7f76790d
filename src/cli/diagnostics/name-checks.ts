/** Checks that the names of services resolve in this host's containers, and on the host itself. */
import { resolve } from "node:path";
import { workPaths } from "../../agent/checkpoint/paths.ts";
import { forwarderAddresses } from "../../agent/names/addresses.ts";
import { type ForwarderState, type Problem, readForwarderState } from "../../agent/names/forwarder-state.ts";
import { hostResolves, manualRemedy } from "../../agent/names/host-resolver.ts";
import { INSTALL_UNBOUND } from "../../agent/names/unbound-process.ts";
import { findUnbound } from "../../agent/names/unbound.ts";
import { probeZone } from "../../agent/names/upstreams.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import { failure, type Finding, ok, orElse, skipped, someOf, warning } from "./finding.ts";

type Settings = Pick<AgentConfig, "workDir" | "serviceNames" | "defaultContainerDns">;

const CHECK = "service-names";
const ENABLE_ON_HOST = "For plain tasks and the host itself, add service-names: host to the agent's configuration, and restart it.";

export async function checkServiceNames(agent: Settings | undefined): Promise<readonly Finding[]> {
  if (agent === undefined || agent.serviceNames === "off") return [];
  const paths = workPaths(resolve(agent.workDir));
  const state = await readForwarderState(paths.dns).catch((error: Error) => error);
  if (state instanceof Error) return [skipped(CHECK, `${paths.dns} cannot be read: ${fileTrouble(state)}`, "Run this command as root.")];
  if (state === undefined) return [checkUnused(agent)];
  const { forwarder, host, update, tables, ...networks } = state.problems;
  if (forwarder !== undefined) return [asWarning(forwarder), ...checkTables(tables)];
  const { loopback } = forwarderAddresses(paths.root);
  if ((await probeZone(loopback, "localhost")) !== "ok") {
    return [failure(CHECK, `the DNS forwarder at ${loopback} does not respond`, "Start the agent, which starts the forwarder.")];
  }
  const servers = await checkServers(state);
  const problems = [...Object.values(networks).map(asWarning), ...servers, ...checkTables(tables), ...checkUpdate(update), ...checkOverride(agent)];
  if (servers.some(({ status }) => status === "failure")) return problems;
  const fine = ok(CHECK, `the DNS forwarder at ${loopback} reaches ${someOf(state.servers.map(({ address }) => address))}`);
  return [...orElse(problems, fine), await checkHostResolver(agent, loopback, state.servers[0]!.domains, host)];
}

function asWarning({ message, remedy = "See the agent's log." }: Problem): Finding {
  return warning(CHECK, `the names of services do not resolve: ${message}`, remedy);
}

function checkTables(problem: Problem | undefined): Finding[] {
  if (problem === undefined) return [];
  const remedy = "Start the services framework, and open its --api-port to this host.";
  return [warning(CHECK, `stable addresses on this host do not follow their instances: ${problem.message}`, remedy)];
}

function checkUpdate(problem: Problem | undefined): Finding[] {
  if (problem === undefined) return [];
  return [warning(CHECK, `the DNS forwarder still runs the previous Unbound: ${problem.message}`, problem.remedy ?? "See the agent's log.")];
}

function checkUnused({ serviceNames }: Settings): Finding {
  if (findUnbound() === undefined) return asWarning({ message: "Unbound is not installed", remedy: INSTALL_UNBOUND });
  if (serviceNames === "host") return ok(CHECK, "the DNS forwarder starts when the services framework has connected");
  return { ...ok(CHECK, "the DNS forwarder starts with the first container that needs it"), remedy: ENABLE_ON_HOST };
}

function checkOverride({ defaultContainerDns }: Settings): Finding[] {
  const remedy = "Remove the option, unless its servers forward the domains of services.";
  return defaultContainerDns === undefined ? [] : [warning(CHECK, "default-container-dns takes precedence over the DNS forwarder", remedy)];
}

async function checkServers({ servers }: ForwarderState): Promise<Finding[]> {
  if (servers.length === 0) {
    return [failure(CHECK, "no address of the services framework is known", "Give it an --advertise-host that this host can resolve.")];
  }
  const outcomes = await Promise.all(servers.map(({ ip, port, domains }) => probeZone(hostPort(ip, port), domains[0]!)));
  const silent = servers.filter((_, index) => outcomes[index] !== "ok").map(({ address }) => address);
  if (silent.length === 0) return [];
  const remedy = "Start the services framework there, and open that port to the agents for UDP and TCP.";
  return [(silent.length === servers.length ? failure : warning)(CHECK, `no DNS server responds at ${someOf(silent)}`, remedy)];
}

async function checkHostResolver(agent: Settings, address: string, domains: readonly string[], problem: Problem | undefined): Promise<Finding> {
  if (await hostResolves(domains[0]!)) return ok("host-resolver", `this host and its plain tasks resolve ${domains[0]}`);
  const message = `this host and its plain tasks do not resolve ${domains[0]}${problem === undefined ? "" : `: ${problem.message}`}`;
  return warning("host-resolver", message, agent.serviceNames === "host" ? manualRemedy(address, domains) : ENABLE_ON_HOST);
}
