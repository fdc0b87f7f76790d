/** Finds out why this host cannot isolate containers, and why it cannot encrypt the cluster network. */
import { encryptionObstacle } from "../../agent/networks/cluster/wireguard.ts";
import { checkIsolation } from "../../agent/networks/isolation/support.ts";

/** An obstacle is undefined if there is none. */
export interface ProtectionObstacles {
  readonly isolationObstacle: string | undefined;
  readonly encryptionObstacle: string | undefined;
}

export async function protectionObstacles(): Promise<ProtectionObstacles> {
  return { isolationObstacle: await isolationObstacle(), encryptionObstacle: await encryptionObstacle() };
}

async function isolationObstacle(): Promise<string | undefined> {
  if (process.geteuid?.() !== 0) return "it does not run as root";
  try {
    await checkIsolation();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
