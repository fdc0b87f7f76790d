/** Describes this machine by what a copy of its disk does not carry along (8.22). */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { hostPort } from "../../core/model/network/host-port.ts";
import { hasAddress, interfaceAddresses, primaryAddress } from "../../util/net/host-address.ts";
import type { MachineIdentity } from "../../wire/gen/mesarch/v1/registry.ts";

/** Hypervisors give a clone a new product UUID and MAC address, even if it keeps the machine id. */
const ID_FILES = ["/etc/machine-id", "/sys/class/dmi/id/product_uuid"];

export async function ownMachine(advertisedHost: string, port: number, workDirectory: string): Promise<MachineIdentity> {
  const ip = await ownIp(advertisedHost);
  const mac = interfaceAddresses().find(({ address }) => address === ip)?.mac;
  const ids = await Promise.all(ID_FILES.map((path) => readFile(path, "utf8").catch(() => "")));
  // The path distinguishes two copies on one host.
  const hash = createHash("sha256").update(JSON.stringify([...ids, mac, workDirectory]));
  return { name: hostname(), address: hostPort(ip, port), fingerprint: hash.digest("hex").slice(0, 16) };
}

/** A clone advertises the address of its original if that is in its configuration. */
export async function ownIp(advertisedHost: string): Promise<string> {
  return hasAddress(advertisedHost) ? advertisedHost : primaryAddress();
}
