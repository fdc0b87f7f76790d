/** The agent's part of the firewall tests. It runs in a host's network namespace: see firewall-site.ts. */
import type { PortRange } from "../../../src/core/model/network/private-ports.ts";
import { Firewall } from "../../../src/agent/networks/firewall/firewall.ts";
import { Forwarding } from "../../../src/agent/networks/firewall/forwarding.ts";
import type { RunGroup } from "../../../src/agent/networks/firewall/group-filter.ts";
import { hostMonitors } from "../../../src/agent/networks/host-monitors.ts";
import { PortFilter } from "../../../src/agent/networks/firewall/port-filter.ts";
import type { PortFacts } from "../../../src/agent/networks/firewall/private-port-rules.ts";
import { type HostNetworks, openNetworks } from "../../../src/agent/networks/networks.ts";
import type { JoinedNetworks, NetworkRequest } from "../../../src/core/interfaces/networks.ts";
import { systemClock as clock } from "../../../src/util/async/clock.ts";

export * from "../../support/hosts/port-probes.ts";

let firewall: Firewall;
let forwarding: Forwarding;
let filter: PortFilter;
let networks: HostNetworks;

/** A second call is like a restart of the agent. */
export async function start(plugins: string, runIds: readonly string[] = []): Promise<void> {
  firewall = new Firewall();
  forwarding = new Forwarding(firewall);
  filter = await PortFilter.open({ file: "/run/host-access", firewall, clock, listRuns: async () => runIds });
  networks = openNetworks({ directory: "/run/networks", plugins, forwarding });
}

export const restrict = (sources: string): void => filter.receive({ isRestricted: true, sources });
export const unrestrict = (): void => filter.receive({ isRestricted: false, sources: "" });
export const join = (runId: string, ports: NetworkRequest["ports"]): Promise<JoinedNetworks> => networks.join(runId, [{ name: "bridge", ports }]);
export const leave = (runId: string): Promise<void> => networks.leave(runId);

export function allocate(privatePorts: readonly number[], publicPorts: readonly number[] = []): Promise<void> {
  const ranges = (ports: readonly number[]): PortRange[] => ports.map((port) => ({ begin: port, end: port }));
  return filter.update(async () => ({
    privatePorts: ranges(privatePorts),
    allocatedPorts: ranges([...privatePorts, ...publicPorts]),
    tenantPorts: [],
    groups: [],
    taskDevices: await forwarding.taskDevices(),
  }));
}

export async function closeGroups(groups: readonly RunGroup[], tenantPorts: PortFacts["tenantPorts"] = []): Promise<string | undefined> {
  await filter.detectDamage(hostMonitors(clock, AbortSignal.abort()).nftables);
  await filter.update(async () => ({ privatePorts: [], allocatedPorts: [], tenantPorts, groups, taskDevices: await forwarding.taskDevices() }));
  return filter.groupProblem;
}

export const isClosed = (runId: string): boolean => filter.isClosed(runId);
export const isEarlierRun = (runId: string): boolean => filter.isEarlierRun(runId);

/** Does what the agent does periodically. */
export async function repair(): Promise<void> {
  await firewall.repair();
  await forwarding.ensure();
}
