/** Decides whether `mesarch setup` isolates and encrypts the cluster network, and explains the choice. */
import { MesarchError } from "../../util/base/errors.ts";
import type { FirstHostConfig } from "../config/host-options.ts";
import type { ProtectionObstacles } from "./protection-obstacles.ts";
import type { ProtectionChange } from "./record.ts";

export type ProtectionOptions = Partial<Pick<FirstHostConfig, "isolateNetwork" | "encryptNetwork">>;

export interface ProtectionFacts extends ProtectionObstacles {
  /** The defaults apply only to a new cluster. */
  readonly isNewCluster: boolean;
  readonly isAddressPublic: boolean;
}

interface Decision {
  /** Undefined leaves it as it is. */
  readonly isOn?: boolean;
  readonly note?: string;
}

/** `pending` is left by an interrupted setup. Throws `invalid` if an option asks for something that this host cannot provide. */
export function chooseProtection(
  options: ProtectionOptions,
  facts: ProtectionFacts,
  pending: ProtectionChange | undefined,
): { readonly change: ProtectionChange | undefined; readonly notes: readonly string[] } {
  const isolation = requested("isolate", options.isolateNetwork, facts.isolationObstacle) ?? defaultIsolation(facts);
  const encryption = requested("encrypt", options.encryptNetwork, facts.encryptionObstacle) ?? defaultEncryption(facts);
  // A repeated setup of a new cluster makes its choice again, because packages may have been installed meanwhile.
  const kept = facts.isNewCluster ? undefined : pending;
  const [isIsolated, isEncrypted] = [isolation.isOn ?? kept?.isIsolated, encryption.isOn ?? kept?.isEncrypted];
  const change = (isIsolated ?? isEncrypted) === undefined ? undefined : { isIsolated, isEncrypted };
  return { change, notes: [isolation.note, encryption.note].filter((note) => note !== undefined) };
}

function requested(verb: "isolate" | "encrypt", option: "on" | "off" | undefined, obstacle: string | undefined): Decision | undefined {
  if (option === "on" && obstacle !== undefined) {
    throw new MesarchError("invalid", `this host cannot ${verb} the cluster network: ${obstacle}`, {
      remedy: `Correct that, or omit --${verb}-network. Nothing was changed.`,
    });
  }
  return option === undefined ? undefined : { isOn: option === "on" };
}

function defaultIsolation({ isNewCluster, isolationObstacle }: ProtectionFacts): Decision {
  if (!isNewCluster) return {};
  if (isolationObstacle === undefined) {
    return { isOn: true, note: "Projects will be isolated from each other, as on every new cluster. To decline, add --isolate-network off." };
  }
  const remedy = "Install nftables (apt install nftables) on Linux 5.16 or later, and then run: mesarch network isolate";
  return { note: `warning: every container will reach every other, because ${isolationObstacle}.\n  ${remedy}` };
}

function defaultEncryption({ isNewCluster, isAddressPublic, encryptionObstacle }: ProtectionFacts): Decision {
  if (!isNewCluster) return {};
  const subject = "Traffic between containers on different hosts";
  if (!isAddressPublic)
    return { note: `${subject} will not be encrypted, because the address is not public. To encrypt it, add --encrypt-network on.` };
  if (encryptionObstacle === undefined) {
    return { isOn: true, note: `${subject} will be encrypted, because the address is public. To decline, add --encrypt-network off.` };
  }
  const remedy = "Install wireguard-tools (apt install wireguard-tools) on a kernel with WireGuard, and then run: mesarch network encrypt";
  return {
    note: `warning: the address is public, but traffic between containers will not be encrypted, because ${encryptionObstacle}.\n  ${remedy}`,
  };
}
