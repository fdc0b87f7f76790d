/** The file in which an agent keeps its membership, so that it needs no leader after a restart (19.5). */
import { readFile, rm } from "node:fs/promises";
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { settingsError } from "../../../core/model/network/cluster-network.ts";
import { lacksProtection } from "../../../core/model/network/network-protection.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";

interface StoredMembership extends Omit<Membership, "routes" | "publicKeys"> {
  readonly routes: readonly (readonly [number, number])[];
  /** Replaces `routes` in an encrypted network. An older agent would use those without encryption. */
  readonly encryptedRoutes?: StoredMembership["routes"];
  readonly publicKeys?: readonly (readonly [number, string])[];
}

/**
 * `written` is what the file has. If the write fails, a file that lacks a new protection is deleted. The next agent process would
 * otherwise turn that protection off. Without the file, it leaves the host as it is, and waits for the leader.
 */
export async function storeMembership(file: string, membership: Membership, written: Membership | undefined): Promise<void> {
  try {
    await replaceFile(file, membershipText(membership), { mode: 0o600, isDurable: true });
  } catch (error) {
    if (written !== undefined && lacksProtection(written.settings, membership.settings)) await rm(file, { force: true });
    throw error;
  }
}

function membershipText({ routes, publicKeys = new Map(), ...rest }: Membership): string {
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
