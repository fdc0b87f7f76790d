/** Describes this machine by what a copy of its disk does not carry along (8.22). */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { hostPort, isLoopback } from "../../core/model/network/host-port.ts";
import { hasAddress, interfaceAddresses, primaryAddress } from "../../util/net/host-address.ts";
import { firstAddress } from "../../util/net/own-address.ts";
import type { MachineIdentity } from "../../wire/gen/mesarch/v1/registry.ts";

/** Hypervisors give a clone a new product UUID and MAC address, even if it keeps the machine id. */
const ID_FILES = ["/etc/machine-id", "/sys/class/dmi/id/product_uuid"];

/** Returns a function to call for each report, because the agent may start before the host has its address, as after a power cut. */
export async function ownMachine(
  advertisedHost: string,
  port: number,
  workDirectory: string,
  findIp: typeof ownIp = ownIp,
): Promise<() => MachineIdentity> {
  const ids = await Promise.all(ID_FILES.map((path) => readFile(path, "utf8").catch(() => "")));
  const describe = (ip: string): MachineIdentity => {
    const mac = interfaceAddresses().find(({ address }) => address === ip)?.mac;
    // The path distinguishes two copies on one host.
    const hash = createHash("sha256").update(JSON.stringify([...ids, mac, workDirectory]));
    return { name: hostname(), address: hostPort(ip, port), fingerprint: hash.digest("hex").slice(0, 16) };
  };
  const initialIp = await findIp(advertisedHost);
  const initial = describe(initialIp);
  if (initialIp === advertisedHost) return () => initial;

  return () => {
    try {
      if (hasAddress(advertisedHost)) return describe(advertisedHost);
      return isLoopback(initialIp) ? describe(firstAddress()) : initial;
    } catch {
      // Listing the interfaces needs a free descriptor.
      return initial;
    }
  };
}

/** A clone advertises the address of its original if that is in its configuration. */
export async function ownIp(advertisedHost: string): Promise<string> {
  return hasAddress(advertisedHost) ? advertisedHost : primaryAddress();
}
