/** Finds the problems of hosts and masters in the leader's answers. The masters decide them, as they do for `mesarch status`. */
import { hostOf, isLoopback } from "../../../core/model/host-port.ts";
import type { AgentView, MasterView, Status } from "../../../sdk/index.ts";
import type { Incidents } from "./incident.ts";
import { type Findings, type HostState, keyOf } from "./problem.ts";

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

const HOST_GRACE_MS = 15_000;
/** The leader lists a master as missing after 10 s. */
const MASTER_GRACE_MS = 20_000;
const UPKEEP_GRACE_MS = 60_000;
const MAX_NAME_LENGTH = 128;
/** It does not suggest `agent gone`, which gives up the host's volumes. */
const HOST_REMEDY = "Run mesarch status, and see docs/losing-a-host.md for the next steps";

export function findClusterProblems(findings: Findings, view: ClusterView, incidents: Incidents): void {
  findHosts(findings, view, incidents);
  findMasters(findings, view, incidents);
  findUpkeep(findings, view.status, incidents);
  findings.sources.add("masters");
}

/** Agents choose their own names. */
export function hostName(hostname: string): string {
  return hostname.slice(0, MAX_NAME_LENGTH);
}

function findHosts(findings: Findings, { agents, isPartial, agentsOn }: ClusterView, incidents: Incidents): void {
  const listed = new Set(agents.map(({ id }) => id));
  for (const agent of agents) {
    const [name, state] = [nameOf(agent), stateOf(agent)];
    // A reinstalled host has a new agent, and the old one stays unreachable.
    const isSuperseded = agentsOn(name).some((id) => id !== agent.id && (!listed.has(id) || isUnreachable(agent)));
    if (state === undefined || isSuperseded) continue;
    if (findings.hosts.get(name) !== "lost") findings.hosts.set(name, state);
    if (!isInContact(agent)) findings.unknown.add(keyOf("host", name));
    if (state !== "lost") continue;
    const message = agent.silence === "silent" ? "neither its agent nor the host answers" : "its agent is unreachable";
    findings.add({
      kind: "host",
      source: "hosts",
      subject: name,
      title: `Host ${name} is lost`,
      message: `${message}. ${HOST_REMEDY}`,
      graceMs: HOST_GRACE_MS,
    });
  }
  for (const { key, kind, subject } of incidents.values()) if (kind === "host" && agentsOn(subject).length === 0) findings.removed.add(key);
  if (!isPartial) findings.sources.add("hosts");
}

function stateOf(agent: AgentView): HostState | undefined {
  const { silence, drainState, machineState } = agent;
  if (drainState === "drained" || machineState === "down") return "planned";
  if (silence !== undefined || isUnreachable(agent)) return "lost";
  if (drainState === "draining") return "planned";
  return isInContact(agent) ? undefined : "suspect";
}

function isUnreachable({ record }: AgentView): boolean {
  return record?.standing?.$case === "unreachableAt";
}

function isInContact({ confirmed, silence }: AgentView): boolean {
  return confirmed && silence === undefined;
}

function nameOf({ id, record }: AgentView): string {
  return hostName(record?.info?.hostname || id);
}

function findMasters(findings: Findings, { status: { missingMasters }, masters, agents }: ClusterView, incidents: Incidents): void {
  for (const { name, address } of missingMasters?.masters ?? []) {
    const host = hostOf(address);
    const isOnHost = (agent: AgentView): boolean => nameOf(agent) === name || (hostOf(agent.record?.address ?? "") === host && !isLoopback(host));
    // Only the address is the same for every leader.
    const key = keyOf("master", address);
    findings.problems.set(key, {
      key,
      kind: "master",
      source: "masters",
      subject: name,
      title: `Master ${name} is missing`,
      message: `the master at ${address} is not running, or cannot be reached`,
      graceMs: MASTER_GRACE_MS,
      hosts: agents.filter(isOnHost).map(nameOf),
    });
  }
  const running = new Set(masters.flatMap(({ address }) => [keyOf("master", address), keyOf("master", hostOf(address))]));
  for (const { key, kind } of incidents.values()) {
    // A leader without the complete list may not know the master.
    if (kind === "master" && !running.has(key)) findings[missingMasters?.isComplete === true ? "removed" : "unknown"].add(key);
  }
}

/** A master reports only its own certificates, and the backups of the masters that send it heartbeats. */
function findUpkeep(findings: Findings, status: Status, incidents: Incidents): void {
  const decided = new Set<string>();
  const decide = (kind: "backup" | "certificate", subject: string, title: string, message: string | undefined): void => {
    decided.add(keyOf(kind, subject));
    if (message !== undefined) findings.add({ kind, source: "masters", subject, title, message, graceMs: UPKEEP_GRACE_MS });
  };
  for (const { master, state, problem } of status.backups?.masters ?? []) {
    if (state !== "pending") decide("backup", `etcd on ${master}`, `The backups of etcd on ${master} are failing`, problem);
  }
  // A leader of an earlier release sends neither this field nor the kinds of warnings.
  if (status.missingMasters !== undefined) {
    const warningOf = (kind: string): string | undefined => status.overview?.warnings.find((each) => each.kind === kind)?.message;
    const ofAgents = warningOf("agentCertificates");
    decide("certificate", `master ${status.leader}`, `A certificate of master ${status.leader} expires`, warningOf("masterCertificate"));
    if (ofAgents !== undefined || status.agentsConfirmed >= status.agentsIn)
      decide("certificate", "agents", "Certificates of agents expire", ofAgents);
  }
  for (const { key, kind, source } of incidents.values())
    if (source === "masters" && kind !== "master" && !decided.has(key)) findings.unknown.add(key);
}
