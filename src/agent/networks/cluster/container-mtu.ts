/** Gives running containers the tunnel's MTU after it has changed, as it does when encryption is turned on or off (26.5). */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { namespaceIn } from "../run-networks.ts";
import { runTool } from "../tools.ts";
import { BRIDGE_DEVICE, type Device } from "./devices.ts";

/** `devices` are the host's, and `runs` has a directory for each run. It starts no process while all MTUs are right. */
export async function ensureContainerMtu(devices: readonly Device[], mtu: number, runs: string): Promise<void> {
  const outdated = devices.filter((device) => device.mtu !== mtu);
  const ports = outdated.filter(({ master }) => master === BRIDGE_DEVICE);
  for (const run of ports.length === 0 ? [] : await readdir(runs)) {
    // The run may be ending. Otherwise its port stays outdated, and the next repair tries again.
    await setMtuOfRun(namespaceIn(join(runs, run)), ports, mtu).catch(() => {});
  }
  if (outdated.some(({ ifname }) => ifname === BRIDGE_DEVICE)) await runTool(`ip link set ${BRIDGE_DEVICE} mtu ${mtu}`);
}

export function hasOutdatedPorts(devices: readonly Device[], mtu: number): boolean {
  return devices.some((device) => device.master === BRIDGE_DEVICE && device.mtu !== mtu);
}

async function setMtuOfRun(namespace: string, ports: readonly Device[], mtu: number): Promise<void> {
  const ip = ["nsenter", `--net=${namespace}`, "ip"];
  for (const inner of JSON.parse(await runTool([...ip, "-json", "link", "show"])) as Device[]) {
    const port = ports.find((each) => each.ifindex === inner.link_index && each.link_index === inner.ifindex);
    if (port === undefined) continue;
    await runTool([...ip, "link", "set", "dev", inner.ifname, "mtu", String(mtu)]);
    await runTool(["ip", "link", "set", "dev", port.ifname, "mtu", String(mtu)]);
  }
}
