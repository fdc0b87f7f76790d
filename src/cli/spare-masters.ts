/**
 * Warns before a command takes away the last spare part of the control plane.
 *
 *     | afterwards                        | warning              |
 *     | --------------------------------- | -------------------- |
 *     | no majority of etcd's members     | the quorum is lost   |
 *     | no master                         | no master is left    |
 *     | one master                        | no standby is left   |
 *     | etcd had no quorum to begin with  | none                 |
 */
import type { OperatorClient } from "../sdk/operator/operator.ts";
import type { Io } from "./io.ts";

export interface Redundancy {
  /** The running masters, including the leader. */
  readonly masters: number;
  /** The voting members of etcd, or 0 if they are unknown. */
  readonly members: number;
  readonly healthyMembers: number;
}

/** The running masters and the healthy members of etcd that an action takes away. */
export type Loss = Pick<Redundancy, "masters" | "members">;

const OUTAGE = "Tasks keep running, but nothing can start or change meanwhile.";

/** @param action the subject of the sentence, such as "this drill". */
export function lossWarning(action: string, { masters, members, healthyMembers }: Redundancy, loss: Loss): string | undefined {
  const quorum = members === 0 ? 0 : Math.floor(members / 2) + 1;
  const [mastersLeft, membersLeft] = [masters - loss.masters, Math.max(0, healthyMembers - loss.members)];
  if (healthyMembers < quorum) return undefined;
  if (membersLeft < quorum)
    return `${action} takes etcd's quorum: it leaves ${membersLeft} of ${members} members, and etcd needs ${quorum}. ${OUTAGE}`;
  if (loss.masters === 0 || mastersLeft > 1) return undefined;
  if (mastersLeft === 1) return `${action} takes the last standby: it leaves one master, and no other can take over from it.`;
  return `${action} takes the last master. ${OUTAGE}`;
}

export async function readRedundancy(operator: OperatorClient, signal?: AbortSignal): Promise<Redundancy> {
  const { answer } = await operator.call({ $case: "getStatus", value: { overview: true } }, { signal });
  const status = answer?.$case === "status" ? answer.value : undefined;
  const members = status?.overview?.etcd ?? [];
  return { masters: status?.masters ?? 0, members: members.length, healthyMembers: members.filter(({ healthy }) => healthy).length };
}

/** It never asks, because scripts that were written without `--yes` also run on terminals. */
export function printWarning(io: Io, warning: string | undefined): void {
  if (warning !== undefined) io.stderr.write(`warning: ${warning}\n`);
}
