/** Finds the problems of hosts, masters and etcd in a status. The status for a deploy token has no `faults`. */
import type { BackupStatus } from "../../../wire/gen/mesarch/v1/backup.ts";
import type { MissingMaster, Status } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { DiskUse, EtcdMember, FailedDisk, Shrinkage, Warning } from "../../../wire/gen/mesarch/v1/overview.ts";
import { describeDisk, isFull } from "../volumes/disk-space.ts";
import { hostOf } from "../network/host-port.ts";
import { choreProblem, isRefusedCompaction } from "./chores.ts";
import { duplicateProblem } from "./duplicates.ts";
import {
  failedDiskProblem,
  failingRuntimeProblem,
  hostProblem,
  impairedHostProblem,
  otherHostsProblem,
  volumeDiskProblem,
  expiredAgentProblem,
  nameClashProblem,
} from "./hosts.ts";
import { leftoverProblem } from "./leftovers.ts";
import { explainsAbsence, linkProblems } from "./links.ts";
import { byImportance, command, type Known, type Problem } from "./problem.ts";
import { stallProblem } from "./stalls.ts";
import { telemetryProblem } from "./telemetry.ts";

type Field = "leader" | "warnings" | "faults" | "overview" | "missingMasters" | "backups";
export type StatusFacts = Known<Pick<Status, Field | "agentsSilent" | "agentsUnreachable" | "storeUsedBytes" | "storeQuotaBytes">>;

type WarningRule = Pick<Problem, "kind" | "subject" | "severity" | "title">;

/** Launches are refused at 80 %. */
export const ETCD_WARNING_SHARE = 0.6;
/** Where `mesarch setup` keeps etcd's data. */
export const ETCD_DIRECTORY = "/var/lib/mesarch/etcd";
export const DISK_REMEDY = "Delete files there, or enlarge the file system. Programs that write to it fail when it is full.";
const UNTYPED_REMEDY = "Look up this message in docs/reference/warnings.md.";
/** These describe a choice of configuration, and no fault. */
const SECURITY_WARNINGS: ReadonlySet<string | undefined> = new Set(["open", "anyIssuer"]);

/** By the kind of warning; see core/views/overview.ts. */
const WARNING_RULES: Readonly<Record<string, WarningRule>> = {
  stalled: { kind: "etcd", subject: "quorum", severity: "warning", title: "etcd does not answer" },
  storeFull: { kind: "etcd", subject: "space", severity: "failure", title: "etcd is full" },
  etcdMember: { kind: "etcd", subject: "members", severity: "warning", title: "A member of etcd needs attention" },
  noAgents: { kind: "cluster", subject: "agents", severity: "failure", title: "No agent is connected" },
  noLeader: { kind: "cluster", subject: "leader", severity: "failure", title: "No master leads" },
  heldMaintenance: { kind: "cluster", subject: "restore", severity: "warning", title: "Restored drains or maintenance wait for a decision" },
  zooKeeperPath: { kind: "cluster", subject: "ZooKeeper", severity: "warning", title: "Another cluster uses the path in ZooKeeper" },
  libprocess: { kind: "cluster", subject: "libmesos", severity: "warning", title: "A program uses the old protocol of Mesos" },
  agentCertificates: { kind: "certificate", subject: "agents", severity: "warning", title: "Certificates of agents expire" },
  masterTelemetry: telemetryProblem("masters", ""),
  agentTelemetry: telemetryProblem("agents", ""),
};

export function clusterProblems(status: StatusFacts): Problem[] {
  const typed = status.faults?.warnings ?? status.overview?.warnings;
  const warnings = typed ?? status.warnings.map((message): Warning => ({ message, remedy: UNTYPED_REMEDY }));
  const structured = [...missingMasters(status), ...(status.backups?.masters ?? []).flatMap(backupProblem)];
  // The master also has a warning for each of those, which names no subject.
  const others = warnings.filter((each) => !isAboutSecurity(each) && !structured.some(({ cause }) => cause.startsWith(each.message)));
  const all = [
    ...lostHosts(status),
    ...linkProblems(status.faults?.links),
    ...structured,
    ...measuredProblems(status),
    ...others.map((each) => warningProblem(each, status.leader)),
  ];
  // It is not in `Status.warnings`, so that a script still gets the exit code 0 from `mesarch status` after it has removed a host.
  if (status.faults?.shrinkage !== undefined) all.push(spareProblem(status.faults.shrinkage));
  // Nor are these, so that an upgrade does not change that code.
  all.push(...(status.faults?.nameClashes?.clashes ?? []).map(nameClashProblem));
  all.push(...(status.faults?.chores?.chores ?? []).filter(isRefusedCompaction).map(choreProblem));
  all.push(...(status.faults?.failingRuntimes?.hosts ?? []).map(failingRuntimeProblem));
  if (status.faults?.stalls !== undefined) all.push(stallProblem(status.faults.stalls, status.leader));
  return all.sort(byImportance);
}

export function isAboutSecurity({ kind }: Pick<Warning, "kind">): boolean {
  return SECURITY_WARNINGS.has(kind);
}

/** Any peer can cause such a warning without authenticating. So it is listed, but causes no notification, alert or exit code. */
export function isUnauthenticated({ kind }: Pick<Warning, "kind">): boolean {
  return kind === "libprocess";
}

/** The problems that follow from measurements. The master adds them to `Status.warnings`, which earlier clients show. */
export function measuredProblems(status: StatusFacts): Problem[] {
  const { faults, missingMasters: missing } = status;
  if (faults === undefined) return [];
  const hasMissingMaster = (member: EtcdMember): boolean => absentMasters(status).some((master) => isOnHostOf(master, member));
  const members = absentMembers(status).filter((member) => !hasMissingMaster(member));
  return [
    ...members.map((member) => memberProblem(member, missing?.isComplete === true)),
    ...(faults.warnings.some(({ kind }) => kind === "storeFull") ? [] : quotaProblem(status)),
    ...(faults.chores?.chores ?? []).filter((chore) => !isRefusedCompaction(chore)).map(choreProblem),
    ...(faults.masterDisks?.disks ?? []).map(masterDiskProblem),
    ...(faults.duplicates?.hosts ?? []).map(duplicateProblem),
    ...(faults.volumeDisks?.disks ?? []).map(volumeDiskProblem),
    ...(faults.leftovers ?? []).map(leftoverProblem),
    ...faults.disks.map(diskProblem),
    ...(faults.unlistedDisks > 0 ? [otherDisksProblem(faults.unlistedDisks)] : []),
  ];
}

export function hostOfEndpoint(endpoint: string): string {
  return hostOf(endpoint.split("://").at(-1)!);
}

function lostHosts({ faults, agentsSilent = 0, agentsUnreachable }: StatusFacts): Problem[] {
  const unlisted = faults?.unlistedHosts ?? agentsSilent + agentsUnreachable;
  const absent = faults?.lostHosts.filter(
    (host) =>
      host.isSilent || host.hasExpiredCertificate === true || host.diskFailure !== undefined || !explainsAbsence(faults.links, "agent", host.name),
  );
  const lost = (absent ?? []).map(({ name, isSilent, diskFailure, hasExpiredCertificate }) => {
    if (hasExpiredCertificate === true) return expiredAgentProblem(name);
    return diskFailure === undefined ? hostProblem(name, isSilent) : failedDiskProblem(name, diskFailure);
  });
  const named = [...lost, ...(faults?.impairedHosts ?? []).map(({ name, cause }) => impairedHostProblem(name, cause))];
  return unlisted > 0 ? [...named, otherHostsProblem(unlisted)] : named;
}

/** Returns the missing masters that no failed link explains. */
export function absentMasters({ missingMasters: missing, faults }: Pick<StatusFacts, "missingMasters" | "faults">): MissingMaster[] {
  return missing?.masters.filter(({ address }) => !explainsAbsence(faults?.links, "master", hostOf(address))) ?? [];
}

function absentMembers({ faults }: StatusFacts): EtcdMember[] {
  return faults?.stoppedMembers.filter(({ endpoint }) => !explainsAbsence(faults.links, "etcd", hostOfEndpoint(endpoint))) ?? [];
}

function missingMasters(status: StatusFacts): Problem[] {
  const [missing, stopped] = [status.missingMasters, absentMembers(status)];
  return absentMasters(status).map((master) =>
    masterProblem(
      master,
      missing!.isComplete,
      stopped.some((member) => isOnHostOf(master, member)),
    ),
  );
}

/** The address has no port only if each etcd member has one master on its host. */
function isOnHostOf({ address }: MissingMaster, { endpoint }: EtcdMember): boolean {
  return address === hostOfEndpoint(endpoint);
}

export function describeMissingMaster({ name, address }: MissingMaster, isComplete: boolean): string {
  const label = name === address ? `at ${address}` : `${name} at ${address}`;
  const warning = `the master ${label} is missing: it is not running, or cannot be reached`;
  return isComplete ? warning : `${warning}. If you have retired it, this warning ends a day after it stopped`;
}

/** Other hosts cannot tell a stopped member from one with damaged data or a refused certificate. It must fit into a notification. */
const IF_STILL_DOWN = " If it stays down, run on that host: mesarch setup.";

/** @param isManaged `mesarch setup` has created the cluster, so the commands of `mesarch host` apply. */
export function masterProblem(master: MissingMaster, isManaged: boolean, isMemberStopped: boolean): Problem {
  const { name } = master;
  const member = isMemberStopped ? ". The etcd member on its host is down too" : "";
  return {
    kind: "master",
    subject: name,
    severity: "warning",
    title: `Master ${name} is missing`,
    cause: `${describeMissingMaster(master, isManaged)}${member}`,
    remedy: `If its host is lost for good, see docs/cluster/hosts.md. Otherwise start it on ${name}.${isManaged && isMemberStopped ? IF_STILL_DOWN : ""}`,
    commands: isManaged ? [command("host start")] : [],
    runOn: name,
  };
}

function spareProblem({ ofEtcd, before, left }: Known<Shrinkage>): Problem {
  const [one, several] = ofEtcd ? ["member of etcd", "members"] : ["master", "masters"];
  return {
    kind: "cluster",
    subject: "spare masters",
    severity: "warning",
    title: `No ${one} is spare`,
    cause: `no ${one} is spare: a removal has left ${left} of ${before} ${several}, so nothing can start or change if one more fails`,
    remedy: `Add ${ofEtcd ? "masters with members of etcd" : "masters"} until there are three: see docs/cluster/hosts.md. If this size is intended, set expect-spare-master: false on each master.`,
    commands: [],
  };
}

function memberProblem({ endpoint, error, host, isStalled = false }: EtcdMember, isManaged: boolean): Problem {
  const member = host === undefined ? endpoint : `${endpoint} on ${host}`;
  const state = isStalled ? "hangs" : "is down";
  const disk = `the disk of ${isManaged ? ETCD_DIRECTORY : "its data directory"} on ${host ?? hostOfEndpoint(endpoint)}`;
  const step = isStalled ? ". The member returns by itself when that disk works" : ", and start the member there";
  const ifRestored =
    isManaged && !isStalled ? " If it stays down, as after a return to a snapshot or a lost disk, repeat mesarch join --master there." : "";
  return {
    kind: "etcd",
    subject: endpoint,
    severity: "warning",
    title: `The etcd member ${member} ${state}`,
    cause: `the etcd member ${member} ${state}: ${error || "it is not part of a quorum"}`,
    remedy: `Nothing can start or change without a majority of the members. Check ${disk}${step}.${ifRestored}`,
    commands: isManaged && !isStalled ? [command("host start etcd")] : [],
    runOn: hostOfEndpoint(endpoint),
  };
}

function quotaProblem({ storeUsedBytes, storeQuotaBytes, missingMasters }: StatusFacts): Problem[] {
  if (storeQuotaBytes === 0 || storeUsedBytes <= storeQuotaBytes * ETCD_WARNING_SHARE) return [];
  const cause = `etcd uses ${Math.floor((100 * storeUsedBytes) / storeQuotaBytes)} % of its quota, and launches are refused at 80 %`;
  const remedy = "Raise etcd's --quota-backend-bytes, or free its unused space on a master's host.";
  const commands = missingMasters?.isComplete === true ? [command("host compact-etcd")] : [];
  return [
    { kind: "etcd", subject: "quota", severity: "warning", title: "etcd is near its quota", cause, remedy, commands, runOn: "a master's host" },
  ];
}

function diskProblem(disk: DiskUse): Problem {
  const { host = "", path } = disk;
  return {
    kind: "disk",
    subject: `${host}:${path}`,
    severity: isFull(disk) ? "failure" : "warning",
    title: `The disk ${path} on ${host} is ${isFull(disk) ? "full" : "almost full"}`,
    cause: describeDisk(disk, host),
    remedy: DISK_REMEDY,
    commands: [],
    ...(isFull(disk) && { occurrence: "full" }),
  };
}

function masterDiskProblem({ master = "", directory, failure }: FailedDisk): Problem {
  return {
    kind: "disk",
    subject: `${master}:${directory}`,
    severity: "warning",
    title: `A disk of master ${master} has failed`,
    cause: `the disk of ${directory} on master ${master} ${failure}`,
    remedy:
      `Read the kernel's log on the host of ${master}. That master leads only if no other can, and may be unable to restart. ` +
      "It returns by itself when the disk works again.",
    commands: [],
    occurrence: "failed",
  };
}

function otherDisksProblem(count: number): Problem {
  const [title, cause] = ["Further disks are almost full", `further hosts or disks that are almost full: ${count}`];
  return { kind: "disk", subject: "other disks", severity: "warning", title, cause, remedy: "Make room on the listed ones first.", commands: [] };
}

export function describeFailingBackups({ master, problem }: BackupStatus): string {
  return `the backups of master ${master} are failing: ${problem}`;
}

function backupProblem(backup: BackupStatus): Problem[] {
  if (backup.problem === undefined) return [];
  const subject = `etcd on ${backup.master}`;
  const remedy = "Correct the cause on that master's host. It retries within ten minutes. See docs/recover/cluster-state.md.";
  const title = `The backups of ${subject} are failing`;
  return [{ kind: "backup", subject, severity: "warning", title, cause: describeFailingBackups(backup), remedy, commands: [] }];
}

function warningProblem({ kind = "other", message, remedy }: Warning, leader: string): Problem {
  const rule: WarningRule =
    kind === "masterCertificate"
      ? { kind: "certificate", subject: `master ${leader}`, severity: "warning", title: `A certificate of master ${leader} expires` }
      : (WARNING_RULES[kind] ?? { kind: "cluster", subject: kind, severity: "warning", title: "The masters report a warning" });
  return { ...rule, cause: message, remedy, commands: [], ...(isUnauthenticated({ kind }) && { isExpected: true }) };
}
