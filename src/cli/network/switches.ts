/** Turns the isolation or the encryption of an enabled cluster network on and off. */
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { NetworkSettings } from "../../wire/gen/mesarch/v1/network.ts";
import type { Client } from "../client.ts";
import { confirm } from "../confirm.ts";
import { isForDocumentation, publicAddressesOf } from "../host/private-address.ts";

export interface SwitchFlags {
  readonly off?: boolean;
  readonly yes?: boolean;
  readonly force?: boolean;
}

export function describeProtection({ isIsolated, isEncrypted }: NetworkSettings): string {
  return `${isIsolated === true ? "isolated" : "not isolated"}, ${isEncrypted === true ? "encrypted" : "not encrypted"}`;
}

export async function enabledSettings({ operator }: Client): Promise<NetworkSettings> {
  const settings = (await operator.status()).network?.settings;
  if (settings !== undefined) return settings;
  throw new MesarchError("conflict", "the cluster network is not enabled", { remedy: "Run mesarch network enable, with --isolate or --encrypt." });
}

/** The encryption that `mesarch network enable` requests. Undefined leaves it as it is. `present` is undefined for a new network. */
export async function encryptionFor(
  client: Pick<Client, "note">,
  requested: boolean | undefined,
  present: NetworkSettings | undefined,
  leaderAddress: string,
): Promise<true | undefined> {
  if (requested !== undefined || present !== undefined) return requested || undefined;
  const addresses = await publicAddressesOf(parseHostPort(leaderAddress)?.host ?? "localhost");
  if (addresses.every(isForDocumentation)) return undefined;
  client.note(
    "The leader's address is public, so the network is encrypted, and each agent needs WireGuard. To undo that: mesarch network encrypt --off",
  );
  return true;
}

/** Reads the other settings again, because they may have changed while the user was asked. */
export async function changeProtection(
  client: Client,
  choice: Pick<NetworkSettings, "isIsolated" | "isEncrypted">,
  force: boolean | undefined,
): Promise<void> {
  const { range, port, mtu } = await enabledSettings(client);
  await client.operator.enableNetwork({ range, port, mtu, ...choice, force });
}

export async function encryptNetwork(client: Client, { off, yes, force }: SwitchFlags): Promise<void> {
  const { port, isEncrypted: wasEncrypted = false } = await enabledSettings(client);
  const isEncrypted = off !== true;
  if (isEncrypted !== wasEncrypted) {
    client.note("Containers keep running, but traffic between hosts pauses until both have switched, usually for a few seconds.");
    if (yes !== true) await confirm(client.io, isEncrypted ? "Encrypt the traffic between hosts?" : "Send the traffic between hosts as plain text?");
  }
  await changeProtection(client, { isEncrypted }, force);
  const state = isEncrypted ? "is encrypted with WireGuard" : "is not encrypted";
  await client.done("encrypt", "network", `the cluster network ${state}; it uses UDP port ${port} between all agents, as before`);
}
