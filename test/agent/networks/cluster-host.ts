/** The part of cluster.test.ts that runs in a host's network namespace. */
import { execFileSync } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdirSync } from "node:fs";
import { VxlanHost } from "../../../src/agent/networks/cluster/vxlan-host.ts";
import { Firewall } from "../../../src/agent/networks/firewall/firewall.ts";
import { Forwarding } from "../../../src/agent/networks/firewall/forwarding.ts";
import { parseAddress } from "../../../src/core/model/network/cluster-network.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { type HostMonitors, hostMonitors } from "../../../src/agent/networks/host-monitors.ts";

const SETTINGS = { range: "10.208.0.0/12", port: 6051, mtu: 0 };
const subnetOf = (index: number | string) => parseAddress("10.208.0.0")! + 256 * Number(index);
let host: VxlanHost;
let firewall: Firewall;
let skippedMs = 0;
const clock = { ...systemClock, now: () => systemClock.now() + skippedMs };
let monitors: HostMonitors | undefined;
let membership;

export const sh = (script: string) => execFileSync("sh", ["-ec", script], { encoding: "utf8" }).trim();

export async function open(ip: string, plugins: string, agent = "first"): Promise<void> {
  mkdirSync(`/run/${agent}`, { recursive: true });
  firewall = new Firewall();
  const forwarding = new Forwarding(firewall);
  host = await VxlanHost.open({
    file: `/run/${agent}/cluster-network`,
    runs: "/run/networks",
    ip,
    plugins,
    runsContainers: true,
    firewall,
    forwarding,
    monitor: monitors?.devices,
    clock,
  });
}

/** Subnets are given by their index in the range. */
export function apply(own: number, endpoints: Record<number, string>, settings = {}, keys: Record<number, string> = {}): Promise<void> {
  const routes = new Map(Object.entries(endpoints).map(([index, endpoint]) => [subnetOf(index), parseAddress(endpoint)!]));
  const publicKeys = new Map(Object.entries(keys).map(([index, key]) => [subnetOf(index), key]));
  membership = { settings: { ...SETTINGS, ...settings }, subnet: subnetOf(own), publicKeys, routes };
  return host.apply(membership);
}

/** Call it before `open`. */
export const useMonitors = () => void (monitors = hostMonitors(clock, new AbortController().signal));
export const skipTime = (ms: number) => void (skippedMs += ms);

/** Does the agent's periodic checks, and returns the number of programs that they have started. */
export async function checkPeriodically(): Promise<number> {
  let programs = 0;
  const count = () => void (programs += 1);
  subscribe("child_process", count);
  await host.apply(membership);
  await firewall.repairChanges(monitors.nftables);
  unsubscribe("child_process", count);
  return programs;
}

export const applyStored = () => host.apply(host.stored);
export const repair = () => firewall.repair();
export const leave = () => host.apply(undefined);
export const check = (settings = {}) => host.check({ ...SETTINGS, ...settings });
export const publicKey = () => host.publicKey;
export const paths = async () => (await host.testPaths()).map(({ outcome }) => outcome).join();
export const mtu = () => host.configuration().plugins[0]["mtu"];
export const pid = () => process.pid;
