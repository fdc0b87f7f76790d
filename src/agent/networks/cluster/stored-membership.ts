/** The file in which an agent keeps its membership, so that it needs no leader after a restart (19.5). */
import { readFile } from "node:fs/promises";
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { settingsError } from "../../../core/model/cluster-network.ts";

interface StoredMembership extends Omit<Membership, "routes" | "publicKeys"> {
  readonly routes: readonly (readonly [number, number])[];
  /** Replaces `routes` in an encrypted network. An older agent would use those without encryption. */
  readonly encryptedRoutes?: StoredMembership["routes"];
  readonly publicKeys?: readonly (readonly [number, string])[];
}

export function membershipText({ routes, publicKeys = new Map(), ...rest }: Membership): string {
  const stored: StoredMembership =
    rest.settings.isEncrypted === true
      ? { ...rest, routes: [], encryptedRoutes: [...routes], publicKeys: [...publicKeys] }
      : { ...rest, routes: [...routes] };
  return JSON.stringify(stored);
}

export async function readMembership(file: string): Promise<Membership | undefined> {
  const { settings, subnet, labelKey, routes, encryptedRoutes, publicKeys } = JSON.parse(await readFile(file, "utf8")) as StoredMembership;
  if (settingsError(settings) !== undefined) return undefined;
  return { settings, subnet, labelKey, routes: new Map(encryptedRoutes ?? routes), publicKeys: new Map(publicKeys) };
}
