/** The IPv4 routes of this host's main table. */
import { readFile } from "node:fs/promises";
import { endianness } from "node:os";
import { type AddressRange, contains } from "../../core/model/cluster-network.ts";

export interface HostRoute extends AddressRange {
  readonly device: string;
  readonly hasGateway: boolean;
}

export function readRouteTable(): Promise<string> {
  return readFile("/proc/net/route", "latin1");
}

/** Returns the routes that overlap the range, except default routes. `table` is the text of /proc/net/route. */
export function routesInto(range: AddressRange, table: string): HostRoute[] {
  const lines = table.split("\n").slice(1);
  return lines.flatMap((line) => {
    const [device = "", destination = "", gateway, , , , , mask = ""] = line.split("\t");
    if (mask === "" || Number(`0x${mask}`) === 0) return [];
    const route = { device, start: parseRouteAddress(destination), size: 2 ** 32 - parseRouteAddress(mask), hasGateway: gateway !== "00000000" };
    return contains(range, route.start) || contains(route, range.start) ? [route] : [];
  });
}

/** Parses an address written as eight hexadecimal digits in host byte order. */
function parseRouteAddress(digits: string): number {
  const bytes = Buffer.from(digits, "hex");
  return endianness() === "LE" ? bytes.readUInt32LE() : bytes.readUInt32BE();
}
