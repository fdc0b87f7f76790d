/** The totals of the cluster, and what to do about its warnings. */
import type { Overview, Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import { TELEMETRY_REMEDY } from "../model/problems/telemetry.ts";
import type { Tables } from "../registry/tables.ts";
import { unitsByName } from "../registry/tables/quota.ts";

/** Agents may name any number of kinds of resources. */
const MAX_RESOURCE_NAMES = 64;

/** By the kind of warning. docs/reference/warnings.md has the details. */
const remedies = {
  stalled: "Tasks keep running. Check that a majority of the etcd members is up, and look for a slow disk: etcdctl endpoint status.",
  storeFull: "Run mesarch host compact-etcd on a master's host.",
  backup: "Correct the cause on that master's host. It retries within ten minutes. See docs/recover/cluster-state.md.",
  noAgents: "Check that the agents are running, and that they can reach the masters' gRPC ports.",
  agentCertificates: "Renew these certificates. mesarch agent list -o wide shows which agents are affected.",
  masterCertificate: "Renew this certificate on the host of the master that has answered.",
  missingMaster: "Start that master. If its host is lost for good, see docs/cluster/hosts.md.",
  noLeader: "Tasks keep running. Check the other warnings, etcd and the masters' logs.",
  oldMaster: "Upgrade or stop that master: see docs/upgrade/README.md.",
  etcdMember: 'Run mesarch host members on a master\'s host, and see "etcd" in docs/reference/warnings.md.',
  setBack: "Tasks keep running. Find out first whether the cluster runs on another etcd: see docs/recover/cluster-state.md, Old masters return.",
  heldMaintenance: "See mesarch maintenance status. Cancel what has ended since the backup, and continue the rest with mesarch snapshot accept.",
  foreignKeys: "Find the program that writes under --etcd-prefix, and delete these keys.",
  open: "Secure the cluster as described in docs/cluster/security.md, unless only trusted users can reach its network.",
  anyIssuer: "Set --jwt-issuer on the masters and agents.",
  masterTelemetry: TELEMETRY_REMEDY,
  agentTelemetry: TELEMETRY_REMEDY,
  other: "Look up this message in docs/reference/warnings.md.",
} as const;

export type WarningKind = keyof typeof remedies;

export function warning(kind: WarningKind, message: string): Warning {
  return { message, remedy: remedies[kind], kind };
}

export function readOnlyWarning(message: string): Warning {
  return { ...warning("storeFull", message), isReadOnly: true };
}

/** The master process adds its own warnings and the members of etcd. */
export function overviewOf({ agents, used }: Tables, warnings: Warning[]): Overview {
  const names = [...new Set(["cpus", "mem", "disk", ...agents.capacity.keys().take(MAX_RESOURCE_NAMES)])];
  const amounts = (all: ReadonlyMap<string, number>): Overview["used"] => unitsByName(names.map((name) => [name, all.get(name) ?? 0]));
  return {
    capacity: amounts(agents.capacity),
    used: amounts(used),
    agentsDraining: (agents.drains.get("waiting") ?? 0) + (agents.drains.get("killing") ?? 0),
    agentsDrained: agents.drains.get("drained") ?? 0,
    agentsGone: agents.standings.get("goneAt") ?? 0,
    warnings,
    etcd: [],
  };
}
