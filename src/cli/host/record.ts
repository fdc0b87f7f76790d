/** Records a host's role in its cluster, and decides which changes a repeated setup or join may make to it. */
import { readFile } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { HOST_DAEMONS, type HostDaemon, type HostPaths } from "./layout.ts";

export interface HostRecord {
  /** `first`: it created etcd. `master`: it joined with a master and an etcd member. */
  readonly role: "first" | "master" | "agent";
  readonly name: string;
  readonly address: string;
  /** False if the address was detected. Releases up to 0.2.0 do not record this. */
  readonly isAddressGiven?: boolean | undefined;
  readonly daemons: readonly HostDaemon[];
  readonly init: "systemd" | "none";
  /** The path of the etcd program. An agent's host has none. */
  readonly etcd?: string | undefined;
  /** Setup and join write `separate-users` and `operator-exec`. This is decided when the host gets its master. */
  readonly isolatesTenants?: boolean | undefined;
  /** This run writes `require-protection: false` for a new agent that cannot close ports. Later runs do not keep the field. */
  readonly acceptsOpenPorts?: boolean | undefined;
  /** The range of the cluster network until setup has enabled it, so that an interrupted setup still does. */
  readonly pendingNetwork?: string | undefined;
  /** Likewise, its isolation and encryption. */
  readonly pendingProtection?: ProtectionChange | undefined;
  /** Likewise, the change of access to private ports until setup has made it. */
  readonly pendingAccess?: AccessChange | undefined;
}

/** An absent field leaves the cluster's setting as it is. */
export interface ProtectionChange {
  readonly isIsolated?: boolean | undefined;
  readonly isEncrypted?: boolean | undefined;
}

export interface AccessChange {
  readonly isRestricted: boolean;
  /** Undefined keeps the cluster's list. */
  readonly allowed?: readonly string[] | undefined;
}

/** As the value of `--address`, it discards an address that was given before. */
export const AUTO_ADDRESS = "auto";

export interface HostRequest {
  readonly role: HostRecord["role"];
  readonly name: string | undefined;
  readonly address: string | undefined;
  readonly without: readonly string[] | undefined;
  readonly init: HostRecord["init"] | undefined;
}

export interface HostFacts extends Pick<HostRecord, "name" | "address" | "init"> {
  readonly hasEtcdData: boolean;
  /** The state of the recorded address. `external` is a name, or an address that NAT may forward to this host. */
  readonly previousAddress?: "own" | "outdated" | "external" | undefined;
}

/** Options that are not given keep the values of the previous run. Throws `conflict` for a change that would break the host. */
export function decideRecord(request: HostRequest, before: HostRecord | undefined, facts: HostFacts): HostRecord {
  const { name = before?.name ?? facts.name, init = before?.init ?? facts.init } = request;
  const { address, isAddressGiven } = decideAddress(request.address, before, facts);
  const isMember = before !== undefined && before.role !== "agent" && facts.hasEtcdData;
  if (isMember && request.role === "agent") throw conflict("this host has a master", "Add --master to join it again.");
  if (isMember && request.address === undefined && facts.previousAddress === "outdated" && facts.address !== before.address) {
    throw conflict(`this host no longer has its address ${before.address}`, `To move its master, run the command with --address ${facts.address}.`);
  }
  const canMove = (facts.previousAddress ?? "own") !== "own";
  if (isMember && (name !== before.name || (address !== before.address && !canMove))) {
    throw conflict(`this host is the etcd member ${before.name} at ${before.address}`, "To change its name or address, see docs/cluster/hosts.md.");
  }
  if (request.role === "first" && before !== undefined && before.role !== "first" && !isMember) {
    throw conflict("this host has joined a cluster, or has begun to", "Run mesarch join again. To start over, see docs/cluster/hosts.md.");
  }
  if (before !== undefined && init !== before.init) throw conflict(`this host was set up with --init ${before.init}`, "Omit --init.");
  const keepsDaemons = request.without === undefined && before !== undefined && before.role !== "agent";
  const all = keepsDaemons ? before.daemons : HOST_DAEMONS.filter((daemon) => !request.without?.includes(daemon));
  const added = before?.daemons.filter((daemon) => daemon === "ingress") ?? [];
  // On a host that joined, setup only repairs and starts what is there. It must never create another etcd.
  const role = request.role === "first" && isMember ? before.role : request.role;
  return {
    role,
    name,
    address,
    isAddressGiven,
    daemons: role === "agent" ? ["agent", ...added] : all,
    init,
    ...(before?.isolatesTenants === true && { isolatesTenants: true }),
  };
}

function decideAddress(given: string | undefined, before: HostRecord | undefined, facts: HostFacts): Pick<HostRecord, "address" | "isAddressGiven"> {
  const detected = { address: facts.address, isAddressGiven: false };
  if (given !== undefined) return given === AUTO_ADDRESS ? detected : { address: given, isAddressGiven: true };
  if (before === undefined) return detected;
  if (before.isAddressGiven === true) return before;
  // The record of an earlier release keeps any other address, because that may have been given.
  return facts.previousAddress === "outdated" || before.address === facts.address ? detected : before;
}

function conflict(message: string, remedy: string): MesarchError {
  return new MesarchError("conflict", message, { remedy });
}

/** The ingress has its own field, because earlier releases refuse a record that lists an unknown daemon. */
export function recordText(record: HostRecord): string {
  const daemons = record.daemons.filter((daemon) => daemon !== "ingress");
  return `${JSON.stringify({ ...record, daemons, ...(record.daemons.includes("ingress") && { hasIngress: true }) }, undefined, 2)}\n`;
}

/** Returns undefined if the host has not been set up. */
export async function readRecord({ record: path }: HostPaths): Promise<HostRecord | undefined> {
  try {
    const { hasIngress, ...record } = JSON.parse(await readFile(path, "utf8")) as HostRecord & { readonly hasIngress?: boolean };
    if (!record.daemons.every((daemon) => HOST_DAEMONS.includes(daemon))) throw new Error("it names an unknown daemon");
    return hasIngress === true ? { ...record, daemons: [...record.daemons, "ingress"] } : record;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw new MesarchError("invalid", `${path} cannot be read: ${fileTrouble(error)}`);
  }
}
