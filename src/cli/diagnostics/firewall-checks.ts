/** Checks this host's own firewall, and its table of tracked connections. */
import { readFile } from "node:fs/promises";
import { listDevices, TUNNEL_DEVICE } from "../../agent/networks/cluster/devices.ts";
import { readIptables, readNftables } from "../../agent/networks/firewall/rulesets.ts";
import { parseRoutes, readRouteTable } from "../../agent/networks/host-routes.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import type { AgentConfig } from "../config/agent-options.ts";
import { readDaemonPorts } from "../host/daemon-ports.ts";
import type { HostPaths } from "../host/layout.ts";
import { type Finding, ok, orElse, skipped, warning } from "./finding.ts";
import { firewallAdvice, type NeededPorts } from "./firewall-advice.ts";

const DEFAULT_TASK_PORTS = "31000-32000";
const DEFAULT_AGENT_HTTP_PORT = 5051;
/** The tunnel may not exist yet when `join` ends. */
const DEFAULT_TUNNEL_PORT = 6051;
const TOOL_TIMEOUT_MS = 60_000;
const MAX_TRACKED_SHARE = 0.75;

/** Returns no findings unless an agent is configured here. */
export async function checkFirewall(agent: AgentConfig | undefined, paths: HostPaths): Promise<readonly Finding[]> {
  if (agent === undefined || process.platform !== "linux") return [];
  if (process.geteuid?.() !== 0) return [skipped("firewall", "only root can read the host's firewall", "Run this command as root.")];
  const devices = await listDevices().catch(() => []);
  const { linkinfo, link_netnsid: namespace } = devices.find(({ ifname }) => ifname === TUNNEL_DEVICE) ?? {};
  const tunnel = linkinfo?.info_data;
  // An encrypted tunnel has WireGuard's port, but not the host's address.
  const address = (namespace === undefined ? tunnel?.local : undefined) ?? agent.advertiseHost ?? agent.detectedAddress ?? "";
  const device = devices.find(({ addr_info: all = [] }) => all.some(({ local }) => local === address))?.ifname ?? "";
  const [firewalld, ufw, nftables, iptables, ports, routes] = await Promise.all([
    outputOf("firewall-cmd", "--list-all-zones"),
    outputOf("ufw", "status", "verbose"),
    readNftables(),
    readIptables(),
    neededPorts(agent, paths, tunnel?.port),
    readRouteTable(),
  ]);
  const containerRanges = parseRoutes(routes).filter(({ device }) => device.startsWith("mesarch"));
  const advice = firewallAdvice({ firewalld, ufw, nftables, iptables, ports, uplink: { address, device }, containerRanges });
  return orElse(
    advice.map(({ problem, remedy, commands }) => ({ ...warning("firewall", problem, remedy), commands })),
    ok("firewall", "no rule of this host is known to block the cluster"),
  );
}

/** Returns no findings if the kernel tracks no connections. */
export async function checkConnectionTracking(): Promise<Finding[]> {
  const read = async (name: string): Promise<number> => Number(await readFile(`/proc/sys/net/netfilter/nf_conntrack_${name}`, "latin1"));
  const [count, max] = await Promise.all([read("count"), read("max")]).catch(() => []);
  return count === undefined || max === undefined || max === 0 ? [] : [judgeConnectionTracking(count, max)];
}

export function judgeConnectionTracking(count: number, max: number): Finding {
  const message = `the kernel tracks ${count} of at most ${max} connections`;
  if (count < max * MAX_TRACKED_SHARE) return ok("connections", message);
  const remedy = `Run on this host: sysctl -w net.netfilter.nf_conntrack_max=${4 * max}, and put that setting into /etc/sysctl.d.`;
  return warning("connections", `${message}, and drops new ones when the table is full`, remedy);
}

/** It is empty if the program is not installed, or its firewall does not run. */
async function outputOf(program: string, ...args: readonly string[]): Promise<string> {
  const options = { env: { PATH: searchPath(), LC_ALL: "C" }, timeoutMs: TOOL_TIMEOUT_MS };
  return (await runProgram(program, args, options).catch(() => undefined))?.stdout ?? "";
}

async function neededPorts(agent: AgentConfig, paths: HostPaths, tunnelPort = DEFAULT_TUNNEL_PORT): Promise<NeededPorts[]> {
  const single = (protocol: NeededPorts["protocol"], port = 0): NeededPorts[] => (port === 0 ? [] : [{ protocol, begin: port, end: port }]);
  const offered = agent.resources?.split(";").find((entry) => /^ports[:(]/.test(entry)) ?? DEFAULT_TASK_PORTS;
  const ofTasks = Array.from(offered.matchAll(/(\d{1,5})-(\d{1,5})/g), ([, begin, end]) => ({ begin: Number(begin), end: Number(end) }));
  const all = [
    ...(await readDaemonPorts(paths)).flatMap(({ protocol, port }) => single(protocol, port)),
    ...single("tcp", agent.grpcPort),
    ...single("tcp", agent.httpPort ?? DEFAULT_AGENT_HTTP_PORT),
    ...single("udp", tunnelPort),
    ...ofTasks.flatMap((range) => (["tcp", "udp"] as const).map((protocol) => ({ protocol, ...range }))),
  ];
  return all.sort((a, b) => a.protocol.localeCompare(b.protocol) || a.begin - b.begin);
}
