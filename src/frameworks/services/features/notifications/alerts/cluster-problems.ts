/** Adds the listed problems of hosts, masters and etcd to a check, and marks what the leader's answers cannot decide. */
import { hostOf, isLoopback } from "../../../../../core/model/network/host-port.ts";
import { clusterProblems, hostOfEndpoint } from "../../../../../core/model/problems/cluster.ts";
import { hostName, hostStateOf, lostHostCondition, workDiskFailureOf } from "../../../../../core/model/problems/hosts.ts";
import { type Problem as Listed, problemOf } from "../../../../../core/model/problems/problem.ts";
import type { AgentView, MasterView, Status } from "../../../../../sdk/index.ts";
import type { Incident, Incidents } from "./incident.ts";
import { type Findings, impairmentKeyOf, keyOf, type Tracking } from "./problem.ts";
import { explainsAbsence } from "../../../../../core/model/problems/links.ts";

export interface ClusterView {
  readonly status: Status;
  readonly masters: readonly MasterView[];
  /** The agents that are out of contact or in maintenance. */
  readonly agents: readonly AgentView[];
  /** There are more such agents. */
  readonly isPartial: boolean;
  /** The ids of the registered agents with this host name. */
  readonly agentsOn: (hostname: string) => readonly string[];
}

const MAX_EXPLAINING_HOSTS = 20;

export function findClusterProblems(findings: Findings, view: ClusterView, incidents: Incidents): void {
  const { status } = view;
  findHosts(findings, view, incidents);
  for (const problem of clusterProblems(status)) {
    if (problem.kind === "host") {
      // The status names only a few lost hosts, so `findHosts` has them all. Channels know a host only by its name, so its return is announced first.
      if (problem.isImpaired === true && !incidents.has(keyOf("host", problem.subject)))
        findings.addListed(problem, { key: impairmentKeyOf(problem.subject) });
    } else if (problem.kind !== "cluster" || status.faults !== undefined) {
      // Without `faults`, the warnings may include advice about security.
      findings.addListed(problem, { source: "masters", ...trackingOf(problem, status, findings) });
    }
  }
  const running = new Set(view.masters.flatMap(({ address }) => [keyOf("master", address), keyOf("master", hostOf(address))]));
  for (const incident of incidents.values()) {
    const { key, kind, source } = incident;
    if (source !== "masters") continue;
    // A leader without the complete list may not know the master.
    if (kind === "master" && !running.has(key)) findings[status.missingMasters?.isComplete === true ? "removed" : "unknown"].add(key);
    else if (kind !== "master" && !canDecide(incident, status, findings)) findings.unknown.add(key);
  }
  findings.sources.add("masters");
}

function findHosts(findings: Findings, { status, agents, isPartial, agentsOn }: ClusterView, incidents: Incidents): void {
  const listed = new Set(agents.map(({ id }) => id));
  for (const agent of agents) {
    const { id, record, confirmed, silence } = agent;
    const isUnreachable = record?.standing?.$case === "unreachableAt";
    const [name, state] = [hostName(record?.info?.hostname || id), hostStateOf({ ...agent, isUnreachable })];
    // A reinstalled host has a new agent, and the old one stays unreachable.
    const isSuperseded = agentsOn(name).some((other) => other !== id && (!listed.has(other) || isUnreachable));
    if (state === undefined || isSuperseded) continue;
    if (state === "lost" && silence !== "silent" && agent.fault === undefined && explainsAbsence(status.faults?.links, "agent", name)) {
      findings.unknown.add(keyOf("host", name));
      continue;
    }
    if (findings.hosts.get(name) !== "lost") findings.hosts.set(name, state);
    const address = hostOf(record?.address ?? "");
    if (!isLoopback(address)) findings.addresses.set(address, name);
    if (!confirmed || silence !== undefined) findings.unknown.add(keyOf("host", name)).add(impairmentKeyOf(name));
    if (state !== "lost") continue;
    const hasExpiredCertificate = status.faults?.lostHosts.some((host) => host.name === name && host.hasExpiredCertificate === true);
    findings.addListed(
      problemOf(lostHostCondition({ name, isSilent: silence === "silent", diskFailure: workDiskFailureOf(agent), hasExpiredCertificate })),
    );
  }
  for (const { key, kind, subject } of incidents.values()) if (kind === "host" && agentsOn(subject).length === 0) findings.removed.add(key);
  if (!isPartial) findings.sources.add("hosts");
}

function trackingOf({ kind, subject }: Listed, { missingMasters }: Status, findings: Findings): Tracking {
  if (kind === "master") {
    const { address } = missingMasters!.masters.find(({ name }) => name === subject)!;
    // Only the address is the same for every leader.
    return { key: keyOf(kind, address), hosts: [...new Set([...findings.hostsAt(subject), ...findings.hostsAt(hostOf(address))])] };
  }
  if (kind === "etcd") return { hosts: findings.hostsAt(hostOfEndpoint(subject)) };
  return kind === "cluster" && subject === "agents" ? { hosts: [...findings.hosts.keys().take(MAX_EXPLAINING_HOSTS)] } : {};
}

/** A master reports only its own certificates, and the backups and disks of the daemons that it is in contact with. */
function canDecide({ kind, subject, share }: Incident, status: Status, findings: Findings): boolean {
  const { faults, missingMasters, backups, overview } = status;
  if (kind === "backup") return backups?.masters.some(({ master, state }) => subject === `etcd on ${master}` && state !== "pending") === true;
  // A leader of an earlier release sends neither this field nor the kinds of warnings.
  if (missingMasters === undefined) return false;
  if (kind === "certificate") return subject === "agents" ? status.agentsConfirmed >= status.agentsIn : subject === `master ${status.leader}`;
  if (faults === undefined) return false;
  if (kind === "etcd" && subject === "quota") return status.storeQuotaBytes > 0 && faults.warnings.every((each) => each.kind !== "storeFull");
  if (kind === "etcd") return overview?.etcd.some(({ endpoint, healthy }) => endpoint === subject && !healthy) !== true;
  if (kind !== "disk" || share === "summary") return true;
  const absent = [
    ...missingMasters.masters.map(({ name }) => name),
    ...findings.hosts.keys().filter((name) => findings.unknown.has(keyOf("host", name))),
  ];
  return faults.unlistedDisks === 0 && !absent.some((name) => subject.startsWith(`${name}:`));
}
