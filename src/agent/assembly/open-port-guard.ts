/** Opens the guard of the daemons' ports. It must precede the agent's servers, because a task may have taken their ports. */
import type { DaemonPortTaken } from "../../core/agent/input.ts";
import { isAnyAddress, isIp } from "../../core/model/network/host-port.ts";
import { includesPort } from "../../core/validation/port-mappings.ts";
import { readStoredPort } from "../checkpoint/stored-port.ts";
import { hasProcfs } from "../containers/host/process-table.ts";
import { type DaemonPort, describePort, guardedPorts } from "../daemon-ports/decisions.ts";
import { PortGuard } from "../daemon-ports/guard.ts";
import { replyRules, RULE_PREFIX } from "../daemon-ports/reply-rules.ts";
import { forwarderAddresses } from "../names/addresses.ts";
import { hostFamilies } from "../networks/firewall/firewall.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";
import type { TaskHost } from "./open-task-host.ts";

export interface OpenPortGuard {
  /** The runs that were killed before the agent recovered them. */
  readonly evicted: readonly DaemonPortTaken[];
  /** Call it once the agent has recovered. */
  readonly start: () => void;
}

const DNS_PORT = 53;

export async function openPortGuard(assembly: Assembly, { processes }: TaskHost, firewall: HostFirewall): Promise<OpenPortGuard | undefined> {
  if (processes === undefined || !hasProcfs) return undefined;
  const { options, paths, scope, clock, log, agent } = assembly;
  const own = await ownPorts(assembly);
  const isOffered = (port: number): boolean => includesPort(options.resources, port);
  // A task may have served DNS on this host since before the forwarder was needed.
  const isInUse = ({ port }: DaemonPort): boolean => port !== DNS_PORT || agent.forwarder?.hasRun === true;
  const ports = (): DaemonPort[] => guardedPorts([...own.filter(isInUse), ...(options.daemonPorts?.() ?? [])], isOffered);
  const guard = new PortGuard({ ports, runs: processes, sandbox: paths.sandbox, clock, log });
  const report = (runId: string, port: DaemonPort): DaemonPortTaken => {
    log.warn(`killing a task that took ${describePort(port)}`, { runId });
    return { kind: "daemonPortTaken", runId, port: port.port, description: describePort(port) };
  };
  const evicted = new Map<string, DaemonPortTaken>();
  await guard.clear(await processes.list(), (runId, port) => evicted.set(runId, evicted.get(runId) ?? report(runId, port)), scope.signal);
  if (options.daemonPorts !== undefined) await keepReplyRules(assembly, firewall, (isIpv6) => replyRules(ports(), guard.taskUsers, isIpv6));
  const running = (): string[] => [...agent.agent!.state.runs.values()].filter(({ phase }) => phase === "running").map(({ id }) => id);
  return {
    evicted: [...evicted.values()],
    start: () => scope.run((signal) => guard.watch(running, (runId, port) => agent.agent!.daemonPortTaken(report(runId, port)), signal)),
  };
}

/** The rules are removed only when the agent is marked gone. */
async function keepReplyRules({ scope, log, agent }: Assembly, firewall: HostFirewall, rules: (isIpv6: boolean) => string[]): Promise<void> {
  const install = async (rulesOf: typeof rules): Promise<void> => {
    for (const family of hostFamilies()) await firewall.rules.set(RULE_PREFIX, { mangle: rulesOf(family === "ip6tables") }, family);
  };
  const warn = (error: unknown): void => log.warn("cannot change the firewall rules that keep tasks from answering on daemons' ports", { error });
  firewall.onRepair(() => install(rules));
  const obstacle = await firewall.obstacle();
  if (obstacle !== undefined)
    return log.warn(`a task can answer on the port of a daemon that restarts until this agent kills it, because ${obstacle}`);
  await install(rules).catch(warn);
  scope.defer(() => (agent.agent?.left?.reason === "gone" ? install(() => []).catch(warn) : undefined));
}

async function ownPorts({ options, paths }: Assembly): Promise<DaemonPort[]> {
  const { listen, http, serviceNames } = options;
  const address = isIp(listen) && !isAnyAddress(listen) ? listen : undefined;
  const httpPort = http?.isPortFixed === false ? ((await readStoredPort(paths.httpPort)) ?? http.listen.port) : http?.listen.port;
  const servers = [options.port, httpPort ?? 0].map((port) => ({ protocol: "tcp" as const, port, address }));
  const forwarders = serviceNames === "off" ? [] : Object.values(forwarderAddresses(paths.root));
  const dns = forwarders.flatMap((each: string) => (["udp", "tcp"] as const).map((protocol) => ({ protocol, port: DNS_PORT, address: each })));
  return [...servers, ...(options.daemonPorts === undefined ? [] : dns)].map((port) => ({ ...port, daemon: "agent", uid: process.geteuid?.() }));
}
