/** What an agent needs for an isolated or encrypted cluster network (19.7). */
import type { NetworkSettings, SubnetRecord } from "../../../wire/gen/mesarch/v1/network.ts";

export type Protection = Pick<NetworkSettings, "isIsolated" | "isEncrypted">;
type Abilities = Pick<SubnetRecord, "isolationProblem" | "publicKey">;

/** Returns why the agent cannot provide the protection, or an empty string. */
export function protectionProblem({ isIsolated, isEncrypted }: Protection, { isolationProblem, publicKey }: Abilities): string {
  if (isIsolated !== true && isEncrypted !== true) return "";
  if (isolationProblem === undefined) return `it has not reported whether it can ${isIsolated ? "isolate containers" : "encrypt the network"}`;
  if (isIsolated === true && isolationProblem !== "") return isolationProblem;
  return isEncrypted === true && publicKey === undefined ? "it cannot encrypt the network, which needs WireGuard" : "";
}

/** Whether `wanted` has a protection that `present` does not. */
export function lacksProtection(present: Protection, wanted: Protection | undefined): boolean {
  return (["isIsolated", "isEncrypted"] as const).some((flag) => wanted?.[flag] === true && present[flag] !== true);
}
