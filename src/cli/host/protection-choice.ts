/** Decides whether `mesarch setup` isolates and encrypts the cluster network, and explains the choice. */
import type { FirstHostConfig } from "../config/host-options.ts";
import type { ProtectionChange } from "./record.ts";

export type ProtectionOptions = Partial<Pick<FirstHostConfig, "isolateNetwork" | "encryptNetwork">>;

export interface ProtectionFacts {
  /** The defaults apply only to a new cluster. */
  readonly isNewCluster: boolean;
  readonly isAddressPublic: boolean;
  /** The public address is one that is reserved for documentation. */
  readonly isTestNetwork: boolean;
  readonly encryptionObstacle: string | undefined;
}

export interface ProtectionChoice {
  readonly change: ProtectionChange | undefined;
  readonly notes: readonly string[];
}

interface Decision {
  /** Undefined leaves it as it is. */
  readonly isOn?: boolean;
  readonly note?: string;
}

/** `pending` is left by an interrupted setup. */
export function chooseProtection(options: ProtectionOptions, facts: ProtectionFacts, pending: ProtectionChange | undefined): ProtectionChoice {
  const isolation = requested(options.isolateNetwork, pending?.isIsolated) ?? defaultIsolation(facts);
  const encryption = requested(options.encryptNetwork, pending?.isEncrypted) ?? defaultEncryption(facts);
  const [isIsolated, isEncrypted] = [isolation.isOn, encryption.isOn];
  const change = (isIsolated ?? isEncrypted) === undefined ? undefined : { isIsolated, isEncrypted };
  return { change, notes: [isolation.note, encryption.note].filter((note) => note !== undefined) };
}

function requested(option: "on" | "off" | undefined, pending: boolean | undefined): Decision | undefined {
  const isOn = option === undefined ? pending : option === "on";
  return isOn === undefined ? undefined : { isOn };
}

function defaultIsolation({ isNewCluster }: ProtectionFacts): Decision {
  if (!isNewCluster) return {};
  return { isOn: true, note: "Projects will be isolated from each other, as on every new cluster. To decline, add --isolate-network off." };
}

function defaultEncryption({ isNewCluster, isAddressPublic, isTestNetwork, encryptionObstacle }: ProtectionFacts): Decision {
  if (!isNewCluster) return {};
  const subject = "Traffic between containers on different hosts";
  if (!isAddressPublic)
    return { note: `${subject} will not be encrypted, because the address is not public. To encrypt it, add --encrypt-network on.` };
  if (isTestNetwork && encryptionObstacle !== undefined) {
    return { note: `${subject} will not be encrypted, because the internet does not route this address, and ${encryptionObstacle}.` };
  }
  // A host without WireGuard is then refused: see required-protection.ts.
  return { isOn: true, note: `${subject} will be encrypted, because the address is public. To decline, add --encrypt-network off.` };
}
