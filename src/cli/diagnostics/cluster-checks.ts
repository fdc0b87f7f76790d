/** Judges the facts about the cluster. */
import { clusterProblems, isAboutSecurity } from "../../core/model/problems/cluster.ts";
import type { ConditionCode } from "../../core/model/problems/conditions.ts";
import type { AgentView } from "../../sdk/index.ts";
import { counted } from "../output/render.ts";
import { checkBackupStates } from "./backup-checks.ts";
import type { ClusterFacts, Probe } from "./cluster-facts.ts";
import { checkCertificates, failure, type Finding, ok, orElse, skipped, someOf, warning } from "./finding.ts";
import { problemFinding } from "./problem-findings.ts";
import { explainsAbsence } from "../../core/model/problems/links.ts";

/** Elections use no wall clock, but tokens, cron schedules and the order of log lines do. */
const MAX_SKEW_MS = 2_000;
const MISSING_MASTER =
  "Start each missing master. If its host is lost for good, run mesarch host remove NAME on another master's host: see docs/cluster/hosts.md.";
/** It does not suggest `agent gone`, which gives up the host's volumes. */
const ABSENT_AGENTS = "Start them. Read docs/recover/losing-a-host.md before you give up a host.";
const ABSENCES: readonly ConditionCode[] = ["agent_disconnected", "host_in_maintenance"];

export function checkCluster(facts: ClusterFacts, now: number): Finding[] {
  const { probes } = facts;
  const certificates = probes.flatMap(({ kind, name, page }) =>
    page instanceof Error || page.certificate === undefined ? [] : { owner: `${kind} ${name}`, ...page.certificate },
  );
  return [
    ...checkStatus(facts),
    ...checkMasters(facts),
    ...checkAgents(facts),
    ...checkBackupStates(facts.status.backups?.masters ?? [], now),
    checkVersions(facts),
    checkClocks(probes),
    ...checkCertificates(certificates, now),
  ];
}

function checkStatus({ status, isStale }: ClusterFacts): readonly Finding[] {
  const security = status.overview?.warnings.filter(isAboutSecurity) ?? [];
  const problems = [...clusterProblems(status).map(problemFinding), ...security.map(({ message, remedy }) => warning("cluster", message, remedy))];
  if (isStale) problems.unshift(failure("cluster", "no leader answers", "Check that a majority of etcd's members runs, and read the masters' logs."));
  // Stalls are no warning of the cluster, so its check keeps its result.
  const isSound = problems.every(({ check }) => check === "stalls");
  return isSound ? [ok("cluster", `${status.leader} leads, and reports no warnings`), ...problems] : problems;
}

function checkMasters({ status, masters, probes }: ClusterFacts): readonly Finding[] {
  const problems = unreachable("masters", probes, "master");
  const names = someOf(masters.map(({ name }) => name));
  // A missing master is in the list of problems, unless the leader is of an earlier release.
  if (masters.length + (status.missingMasters?.masters.length ?? 0) < 3) {
    const consequence = masters.length < 2 ? "no other can take over" : "replacing a hung leader takes a whole lease";
    // Only running masters are listed, but setup and join create one etcd member for each master.
    const members = status.overview?.etcd.length ?? 0;
    const found = `the cluster has ${counted(masters.length, "master")}`;
    problems.push(
      members > masters.length
        ? warning("masters", `${found} running (${names}) for ${members} etcd members, so ${consequence}`, MISSING_MASTER)
        : warning("masters", `${found}, so ${consequence}`, "Run three masters on separate hosts."),
    );
  }
  return orElse(problems, ok("masters", names));
}

function checkAgents({ status, agents, probes, isStale }: ClusterFacts): readonly Finding[] {
  if (isStale) return [skipped("agents", "only the leader knows which agents are connected", "Run this command again when a master leads.")];
  const present = agents.filter(({ record }) => record?.standing?.$case !== "goneAt");
  const names = (some: readonly AgentView[]): string => someOf(some.map(({ id, record }) => record?.info?.hostname ?? id));
  // These are in the list of problems.
  const lost = new Set(clusterProblems(status).flatMap(({ code, subject }) => (ABSENCES.includes(code) ? [subject] : [])));
  for (const { name } of status.faults?.lostHosts ?? []) lost.add(name);
  for (const { connected, record } of present) {
    const name = record?.info?.hostname ?? "";
    if (!connected && explainsAbsence(status.faults?.links, "agent", name)) lost.add(name);
  }
  const expected = probes.filter(({ name }) => !lost.has(name));
  const problems = unreachable("agents", expected, "agent");
  const away = present.filter(({ connected, record }) => !connected && !lost.has(record?.info?.hostname ?? ""));
  if (away.length > 0) problems.push(warning("agents", `not connected: ${names(away)}`, ABSENT_AGENTS));
  const limited = Map.groupBy(present, ({ record }) => record?.shortcomings ?? "");
  limited.delete("");
  for (const [shortcomings, some] of [...limited].slice(0, 10)) {
    problems.push(warning("agents", `${names(some)}: ${shortcomings}`, "See docs/reference/warnings.md, Agents."));
  }
  return lost.size > 0 ? problems : orElse(problems, ok("agents", `${counted(present.length, "agent")}, all connected`));
}

function unreachable(check: "masters" | "agents", probes: readonly Probe[], kind: Probe["kind"]): Finding[] {
  const failed = probes.filter((probe) => probe.kind === kind && probe.page instanceof Error);
  if (failed.length === 0) return [];
  const message = `this host cannot reach ${someOf(failed.map(({ name }) => name))}: ${(failed[0]!.page as Error).message}`;
  return [warning(check, message, "Check advertise-host and the firewall, if this host should reach them.")];
}

function checkVersions({ masters, agents }: ClusterFacts): Finding {
  const connected = agents.filter((agent) => agent.connected);
  const all = [...masters, ...connected.map(({ id, record }) => ({ name: record?.info?.hostname ?? id, version: record?.version ?? "unknown" }))];
  const groups = [...Map.groupBy(all, ({ version }) => version)];
  if (groups.length === 1) return ok("versions", `all daemons run ${groups[0]![0]}`);
  const described = groups.map(([version, daemons]) => `${version} (${someOf(daemons.map(({ name }) => name))})`);
  return warning("versions", `the daemons run ${someOf(described)}`, "Finish the upgrade: see docs/upgrade/README.md.");
}

function checkClocks(probes: readonly Probe[]): Finding {
  const measured = probes.flatMap(({ kind, name, page }) => (page instanceof Error ? [] : { name: `${kind} ${name}`, skewMs: page.skewMs }));
  if (measured.length === 0) return skipped("clocks", "no daemon was reached over HTTP", "Run this command on a host that reaches their HTTP ports.");
  const wrong = measured.filter(({ skewMs }) => Math.abs(skewMs) > MAX_SKEW_MS).toSorted((a, b) => Math.abs(b.skewMs) - Math.abs(a.skewMs));
  if (wrong.length === 0) return ok("clocks", `no skew above ${MAX_SKEW_MS / 1000} s was found on ${counted(measured.length, "daemon")}`);
  const described = wrong.map(({ name, skewMs }) => `${name} is ${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? "ahead" : "behind"}`);
  return warning("clocks", `compared with this host, ${someOf(described)}`, "Run an NTP client, such as chrony, on every host.");
}
