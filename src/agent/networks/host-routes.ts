/** The IPv4 routes of this host's main table. */
import { readFile } from "node:fs/promises";
import { endianness } from "node:os";
import { type AddressRange, addressText, contains } from "../../core/model/network/cluster-network.ts";

export interface HostRoute extends AddressRange {
  readonly device: string;
  readonly hasGateway: boolean;
  readonly metric: number;
}

export function readRouteTable(): Promise<string> {
  return readFile("/proc/net/route", "latin1");
}

/** Omits default routes. `table` is the text of /proc/net/route. */
export function parseRoutes(table: string): HostRoute[] {
  const lines = table.split("\n").slice(1);
  return lines.flatMap((line) => {
    const [device = "", destination = "", gateway, , , , metric, mask = ""] = line.split("\t");
    if (mask === "" || Number(`0x${mask}`) === 0) return [];
    const range = { start: parseRouteAddress(destination), size: 2 ** 32 - parseRouteAddress(mask) };
    return { device, ...range, hasGateway: gateway !== "00000000", metric: Number(metric) };
  });
}

export function defaultRouteDevices(table: string): string[] {
  const routes = table.split("\n").map((line) => line.split("\t"));
  return routes.filter((fields) => fields[7] === "00000000").map(([device]) => device!);
}

export function routeText({ start, size }: HostRoute): string {
  return `${addressText(start)}/${32 - Math.log2(size)}`;
}

export function routesInto(range: AddressRange, routes: readonly HostRoute[]): HostRoute[] {
  return routes.filter((route) => contains(range, route.start) || contains(route, range.start));
}

/** Parses an address written as eight hexadecimal digits in host byte order. */
function parseRouteAddress(digits: string): number {
  const bytes = Buffer.from(digits, "hex");
  return endianness() === "LE" ? bytes.readUInt32LE() : bytes.readUInt32BE();
}
