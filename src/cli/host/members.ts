/** Lists and removes the members of etcd. */
import { setTimeout as delay } from "node:timers/promises";
import { abortable, timeoutSignal } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { EtcdAdmin, type EtcdMember, probeMember } from "../../master/etcd/admin.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { type Kind, measuredSize } from "../output/render.ts";
import { faultTolerance } from "./membership.ts";

/** etcd refuses a removal until the remaining members have been connected for five seconds. */
const REMOVE_TIMEOUT_MS = 15_000;
const RETRY_MS = 500;

export interface MemberRow {
  readonly name: string;
  readonly id: string;
  readonly state: "leader" | "follower" | "learner" | "no quorum" | "stalled" | "down";
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly version: string | undefined;
  readonly bytes: number | undefined;
}

export const memberRows: Kind<MemberRow> = {
  name: "EtcdMember",
  columns: [
    { header: "NAME", value: ({ name }) => name || undefined },
    { header: "ID", value: ({ id }) => id },
    { header: "STATE", value: ({ state }) => state },
    { header: "PEER URL", value: ({ peerUrl }) => peerUrl },
    { header: "CLIENT URL", value: ({ clientUrl }) => clientUrl || undefined, wide: true },
    { header: "VERSION", value: ({ version }) => version },
    { header: "SIZE", value: ({ bytes }) => (bytes === undefined ? undefined : measuredSize(bytes)), align: "right" },
  ],
};

const hexId = ({ id }: EtcdMember): string => BigInt(id).toString(16);

/** Returns what `mesarch host remove` accepts. A member that has never started has no name. */
export function memberName(member: EtcdMember): string {
  return member.name || hexId(member);
}

/** A member counts as down after `probeMs`, or else after the timeout of its request. */
export async function listMembers(etcd: EtcdOptions, probeMs?: number): Promise<MemberRow[]> {
  using admin = await EtcdAdmin.connect(etcd).catch(() => EtcdAdmin.connect(etcd, true));
  // A member whose disk hangs can remain in an earlier term, and even claim to lead.
  const term = (await admin.status().catch(() => undefined))?.term ?? 0;
  const probe = (clientUrl: string): ReturnType<typeof probeMember> => {
    const status = probeMember(clientUrl, etcd.tls);
    return probeMs === undefined ? status : abortable(status, timeoutSignal(probeMs)).catch(() => undefined);
  };
  const rowOf = async (member: EtcdMember): Promise<MemberRow> => {
    const { name, clientUrl, peerUrl, isLearner } = member;
    const status = clientUrl === "" ? undefined : await probe(clientUrl);
    const voterState = status === undefined ? "down" : status.isLeader ? "leader" : status.serves ? "follower" : "no quorum";
    const isStalled = status?.serves === true && status.term < term;
    return {
      name,
      id: hexId(member),
      state: isLearner ? "learner" : isStalled ? "stalled" : voterState,
      clientUrl,
      peerUrl,
      version: status?.version,
      bytes: status?.fileBytes,
    };
  };
  return (await Promise.all((await admin.members()).map(rowOf))).toSorted((a, b) => a.name.localeCompare(b.name));
}

/** Returns a message for the operator. */
export async function removeMember(etcd: EtcdOptions, nameOrId: string): Promise<string> {
  using first = await EtcdAdmin.connect(etcd);
  const members = await first.members();
  const member = members.find((each) => each.name === nameOrId || hexId(each) === nameOrId);
  if (member === undefined) throw new MesarchError("not_found", `etcd has no member ${nameOrId}`, { remedy: "List them with mesarch host members." });
  const remaining = members.filter((each) => each !== member && !each.isLearner);
  if (remaining.length === 0) throw new MesarchError("refused", `${nameOrId} is the only voting member of etcd`);
  // A member that removes itself stops before it responds.
  const others = { ...etcd, endpoints: remaining.map(({ clientUrl }) => clientUrl).filter((url) => url !== "") };
  for (const deadline = performance.now() + REMOVE_TIMEOUT_MS; ; await delay(RETRY_MS)) {
    try {
      using admin = await EtcdAdmin.connect(others);
      if ((await admin.members()).some(({ id }) => id === member.id)) await admin.remove(member.id);
      return `${nameOrId} is removed from etcd. ${faultTolerance(remaining.length)}`;
    } catch (cause) {
      if (performance.now() < deadline) continue;
      throw new MesarchError("refused", `etcd did not remove ${nameOrId}`, {
        cause,
        remedy: "The remaining members must have a quorum. See mesarch host members.",
      });
    }
  }
}
