/** Finds the facts from which setup and join choose a host's address. */
import { isIp, isLoopback } from "../../core/model/network/host-port.ts";
import { MesarchError } from "../../util/base/errors.ts";
import {
  currentAddress,
  firstSource,
  hasAddress,
  interfaceAddresses,
  isNeighbourAddress,
  otherAddresses,
  primaryAddress,
} from "../../util/net/host-address.ts";
import type { Host, HostContext } from "./host.ts";
import { agentMasters } from "./ingress.ts";
import { type ClusterOrigin, publicAddressNote, setupAddress } from "./private-address.ts";
import type { HostFacts, HostRecord } from "./record.ts";
import { waitForMasters } from "./wait-for-masters.ts";

/** A joining host waits for a route, because a master's name may not resolve until its host has started. */
export async function detectAddress(masters: readonly string[], context: HostContext, origin: ClusterOrigin): Promise<string> {
  if (masters.length === 0) return setupAddress(await primaryAddress(), interfaceAddresses(), origin);
  return waitForMasters(context, async () => {
    const source = await firstSource(masters);
    if (source === undefined) throw new MesarchError("unavailable", `this host cannot resolve ${masters.join(", ")}, or has no route there`);
    return source;
  });
}

export function addressState({ address, isAddressGiven }: HostRecord): HostFacts["previousAddress"] {
  if (hasAddress(address)) return "own";
  return isAddressGiven === false || isNeighbourAddress(address) ? "outdated" : "external";
}

/** The agent of a host without a master may have followed a new address since the record was written. */
export async function withCurrentAddress(host: Host): Promise<Host> {
  const { role, address, isAddressGiven } = host.record;
  if (role !== "agent" || isAddressGiven !== false) return host;
  const masters = await agentMasters(host).catch(() => []);
  return host.withRecord({ address: (await currentAddress(address, masters)) ?? address });
}

/** Explains why the daemons cannot be reached, if the host has lost its recorded address. */
export function outdatedAddressNote(record: HostRecord): string | undefined {
  if (addressState(record) !== "outdated") return undefined;
  const command = record.role === "agent" ? "repeat mesarch join with" : "run mesarch setup";
  return `This host no longer has its address ${record.address}. To use its new one, ${command} --address auto.`;
}

/** Returns what the operator should know about the chosen address, if anything. */
export function addressNote({ address, isAddressGiven }: HostRecord, before: HostRecord | undefined): string | undefined {
  if (isLoopback(address)) return `warning: other hosts cannot reach ${address}; set --address if they are to`;
  if (isIp(address) && !hasAddress(address))
    return `warning: no interface of this host has ${address}. Unless NAT forwards it here, set --address to another one, or to auto`;
  const others = isAddressGiven === false && address !== before?.address ? otherAddresses(address) : [];
  const choice = `Using the address ${address}. This host also has ${others.join(", ")}; to use one of those, set --address.`;
  const notes = [others.length === 0 ? undefined : choice, publicAddressNote(address)].filter((note) => note !== undefined);
  return notes.length === 0 ? undefined : notes.join("\n");
}
