/** The monitors of the host's firewall rules, and of its devices and routes. All of the agent's repairs share them. */
import { readFileSync } from "node:fs";
import type { Clock } from "../../util/async/clock.ts";
import { ChangeMonitor, type MonitoredKind } from "./change-monitor.ts";
import { TUNNEL_DEVICE } from "./cluster/devices.ts";
import { findNft } from "./isolation/support.ts";

export interface HostMonitors {
  readonly nftables: ChangeMonitor;
  readonly devices: ChangeMonitor;
}

/** It also reports the changes that iptables makes, unless that is the legacy variant. Without `ruleset`, it would print traced packets too. */
const NFTABLES: MonitoredKind = {
  command: async () => [await findNft(), "monitor", "ruleset"],
  isBlind: () => ["/proc/net/ip_tables_names", "/proc/net/ip6_tables_names"].some(hasContent),
};

/** The neighbours include the tunnel's forwarding entries. Those of other devices change all the time. */
const DEVICES: MonitoredKind = {
  command: async () => ["ip", "-oneline", "monitor", "label", "link", "address", "route", "neigh"],
  isChange: (line) => !line.startsWith("[NEIGH]") || line.includes(TUNNEL_DEVICE),
};

export function hostMonitors(clock: Clock, signal: AbortSignal): HostMonitors {
  return { nftables: new ChangeMonitor(NFTABLES, clock, signal), devices: new ChangeMonitor(DEVICES, clock, signal) };
}

function hasContent(path: string): boolean {
  try {
    return readFileSync(path).length > 0;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ENOENT";
  }
}
