/** Where others reach this machine. */
import { networkInterfaces } from "node:os";
import { hostOf, isAnyAddress, isIp } from "../../core/model/network/host-port.ts";

/** As configured; else where it listens; else, as that is everywhere, the first address that is not local. */
export function advertisedHost({ ip, advertiseHost }: { readonly ip: string; readonly advertiseHost?: string | undefined }): string {
  return advertiseHost ?? (isAnyAddress(ip) ? firstAddress() : ip);
}

/** The same as an address, for clients that do not ask DNS. Of a name it is that of this machine. */
export function advertisedIp(given: { readonly ip: string; readonly advertiseHost?: string | undefined }): string {
  const host = hostOf(advertisedHost(given));
  if (isIp(host)) return host;
  return !isIp(hostOf(given.ip)) || isAnyAddress(given.ip) ? firstAddress() : hostOf(given.ip);
}

/** Not by its name: the own files may know that, and nobody else. */
export function firstAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.find(({ family, internal }) => family === "IPv4" && !internal)?.address ?? "127.0.0.1";
}

/** All addresses of this machine, except link-local ones. */
export function ownAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.map(({ address }) => address).filter((address) => !address.startsWith("fe80:"));
}
