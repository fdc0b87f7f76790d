/** Finds the problems of hosts, masters and etcd in a status. The status for a deploy token has no `faults`. */
import type { BackupStatus } from "../../../wire/gen/mesarch/v1/backup.ts";
import type { MissingMaster, Status } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { DiskUse, EtcdMember, FailedDisk, Shrinkage, Warning } from "../../../wire/gen/mesarch/v1/overview.ts";
import { describeDisk, isFull } from "../volumes/disk-space.ts";
import { hostOf } from "../network/host-port.ts";
import { choreCondition } from "./chores.ts";
import { duplicateCondition } from "./duplicates.ts";
import {
  failingRuntimeCondition,
  impairedHostCondition,
  lostHostCondition,
  nameClashCondition,
  otherHostsCondition,
  volumeDiskCondition,
} from "./hosts.ts";
import { leftoverCondition } from "./leftovers.ts";
import { explainsAbsence, linkConditions } from "./links.ts";
import { byImportance, command, type Condition, type Known, type Problem, problemOf } from "./problem.ts";
import { stallCondition } from "./stalls.ts";
import { telemetryCondition } from "./telemetry.ts";

type Field = "leader" | "warnings" | "faults" | "overview" | "missingMasters" | "backups";
export type StatusFacts = Known<Pick<Status, Field | "agentsSilent" | "agentsUnreachable" | "storeUsedBytes" | "storeQuotaBytes">>;

type WarningRule = Pick<Condition, "code" | "subject" | "title">;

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
  stalled: { code: "etcd_stalled", subject: "quorum", title: "etcd does not answer" },
  storeFull: { code: "etcd_full", subject: "space", title: "etcd is full" },
  etcdMember: { code: "etcd_member_unusable", subject: "members", title: "A member of etcd needs attention" },
  noAgents: { code: "no_agent_connected", subject: "agents", title: "No agent is connected" },
  noLeader: { code: "no_leader", subject: "leader", title: "No master leads" },
  heldMaintenance: { code: "maintenance_held", subject: "restore", title: "Restored drains or maintenance wait for a decision" },
  zooKeeperPath: { code: "zookeeper_path_taken", subject: "ZooKeeper", title: "Another cluster uses the path in ZooKeeper" },
  libprocess: { code: "libmesos_client", subject: "libmesos", title: "A program uses the old protocol of Mesos" },
  agentCertificates: { code: "daemon_certificate", subject: "agents", title: "Certificates of agents expire" },
  masterTelemetry: telemetryCondition("masters", ""),
  agentTelemetry: telemetryCondition("agents", ""),
};
/** The status also has the facts behind these kinds of warnings, which name their subjects. */
const WARNINGS_WITH_FACTS: ReadonlySet<string | undefined> = new Set(["missingMaster", "backup"]);

export function clusterProblems(status: StatusFacts): Problem[] {
  const typed = status.faults?.warnings ?? status.overview?.warnings;
  const warnings = typed ?? status.warnings.map((message): Warning => ({ message, remedy: UNTYPED_REMEDY }));
  const others = warnings.filter((each) => !isAboutSecurity(each) && !WARNINGS_WITH_FACTS.has(each.kind));
  const all = [
    ...lostHosts(status),
    ...(typed === undefined ? [] : [...missingMasters(status), ...(status.backups?.masters ?? []).flatMap(backupCondition)]),
    ...others.map((each) => warningCondition(each, status.leader)),
    ...faultConditions(status),
  ];
  return all.map(problemOf).sort(byImportance);
}

export function isAboutSecurity({ kind }: Pick<Warning, "kind">): boolean {
  return SECURITY_WARNINGS.has(kind);
}

/** The conditions for which `faults.warnings` has no entry, apart from lost hosts. */
export function faultConditions(status: StatusFacts): Condition[] {
  const { faults, missingMasters: missing } = status;
  if (faults === undefined) return [];
  const hasMissingMaster = (member: EtcdMember): boolean => absentMasters(status).some((master) => isOnHostOf(master, member));
  const members = absentMembers(status).filter((member) => !hasMissingMaster(member));
  return [
    ...(faults.impairedHosts ?? []).map(impairedHostCondition),
    ...(faults.failingRuntimes?.hosts ?? []).map(failingRuntimeCondition),
    ...linkConditions(faults.links),
    ...members.map((member) => memberCondition(member, missing?.isComplete === true)),
    ...(faults.warnings.some(({ kind }) => kind === "storeFull") ? [] : quotaCondition(status)),
    ...(faults.chores?.chores ?? []).map(choreCondition),
    ...(faults.masterDisks?.disks ?? []).map(masterDiskCondition),
    ...(faults.duplicates?.hosts ?? []).map(duplicateCondition),
    ...(faults.volumeDisks?.disks ?? []).map(volumeDiskCondition),
    ...(faults.leftovers ?? []).map(leftoverCondition),
    ...faults.disks.map(diskCondition),
    ...(faults.unlistedDisks > 0 ? [otherDisksCondition(faults.unlistedDisks)] : []),
    ...(faults.shrinkage === undefined ? [] : [spareCondition(faults.shrinkage)]),
    ...(faults.nameClashes?.clashes ?? []).map(nameClashCondition),
    ...(faults.stalls === undefined ? [] : [stallCondition(faults.stalls, status.leader)]),
    ...((faults.reported?.conditions ?? []) as Condition[]),
  ];
}

export function hostOfEndpoint(endpoint: string): string {
  return hostOf(endpoint.split("://").at(-1)!);
}

function lostHosts({ faults, agentsSilent = 0, agentsUnreachable }: StatusFacts): Condition[] {
  const unlisted = faults?.unlistedHosts ?? agentsSilent + agentsUnreachable;
  const absent = faults?.lostHosts.filter(
    (host) =>
      host.isSilent || host.hasExpiredCertificate === true || host.diskFailure !== undefined || !explainsAbsence(faults.links, "agent", host.name),
  );
  return [...(absent ?? []).map(lostHostCondition), ...(unlisted > 0 ? [otherHostsCondition(unlisted)] : [])];
}

/** Returns the missing masters that no failed link explains. */
export function absentMasters({ missingMasters: missing, faults }: Pick<StatusFacts, "missingMasters" | "faults">): MissingMaster[] {
  return missing?.masters.filter(({ address }) => !explainsAbsence(faults?.links, "master", hostOf(address))) ?? [];
}

function absentMembers({ faults }: StatusFacts): EtcdMember[] {
  return faults?.stoppedMembers.filter(({ endpoint }) => !explainsAbsence(faults.links, "etcd", hostOfEndpoint(endpoint))) ?? [];
}

function missingMasters(status: StatusFacts): Condition[] {
  const [missing, stopped] = [status.missingMasters, absentMembers(status)];
  return absentMasters(status).map((master) =>
    masterCondition(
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
function masterCondition(master: MissingMaster, isManaged: boolean, isMemberStopped: boolean): Condition {
  const { name } = master;
  const member = isMemberStopped ? ". The etcd member on its host is down too" : "";
  return {
    code: "master_missing",
    subject: name,
    title: `Master ${name} is missing`,
    cause: `${describeMissingMaster(master, isManaged)}${member}`,
    remedy: `If its host is lost for good, see docs/cluster/hosts.md. Otherwise start it on ${name}.${isManaged && isMemberStopped ? IF_STILL_DOWN : ""}`,
    commands: isManaged ? [command("host start")] : [],
    runOn: name,
  };
}

function spareCondition({ ofEtcd, before, left }: Known<Shrinkage>): Condition {
  const [one, several] = ofEtcd ? ["member of etcd", "members"] : ["master", "masters"];
  return {
    code: "no_spare_master",
    subject: "spare masters",
    title: `No ${one} is spare`,
    cause: `no ${one} is spare: a removal has left ${left} of ${before} ${several}, so nothing can start or change if one more fails`,
    remedy: `Add ${ofEtcd ? "masters with members of etcd" : "masters"} until there are three: see docs/cluster/hosts.md. If this size is intended, set expect-spare-master: false on each master.`,
  };
}

function memberCondition({ endpoint, error, host, isStalled = false }: EtcdMember, isManaged: boolean): Condition {
  const member = host === undefined ? endpoint : `${endpoint} on ${host}`;
  const state = isStalled ? "hangs" : "is down";
  const disk = `the disk of ${isManaged ? ETCD_DIRECTORY : "its data directory"} on ${host ?? hostOfEndpoint(endpoint)}`;
  const step = isStalled ? ". The member returns by itself when that disk works" : ", and start the member there";
  const ifRestored =
    isManaged && !isStalled ? " If it stays down, as after a return to a snapshot or a lost disk, repeat mesarch join --master there." : "";
  return {
    code: "etcd_member_down",
    subject: endpoint,
    title: `The etcd member ${member} ${state}`,
    cause: `the etcd member ${member} ${state}: ${error || "it is not part of a quorum"}`,
    remedy: `Nothing can start or change without a majority of the members. Check ${disk}${step}.${ifRestored}`,
    commands: isManaged && !isStalled ? [command("host start etcd")] : [],
    runOn: hostOfEndpoint(endpoint),
  };
}

function quotaCondition({ storeUsedBytes, storeQuotaBytes, missingMasters }: StatusFacts): Condition[] {
  if (storeQuotaBytes === 0 || storeUsedBytes <= storeQuotaBytes * ETCD_WARNING_SHARE) return [];
  const cause = `etcd uses ${Math.floor((100 * storeUsedBytes) / storeQuotaBytes)} % of its quota, and launches are refused at 80 %`;
  const remedy = "Raise etcd's --quota-backend-bytes, or free its unused space on a master's host.";
  const commands = missingMasters?.isComplete === true ? [command("host compact-etcd")] : [];
  return [{ code: "etcd_near_quota", subject: "quota", title: "etcd is near its quota", cause, remedy, commands, runOn: "a master's host" }];
}

function diskCondition(disk: DiskUse): Condition {
  const { host = "", path } = disk;
  return {
    code: isFull(disk) ? "disk_full" : "disk_filling",
    subject: `${host}:${path}`,
    title: `The disk ${path} on ${host} is ${isFull(disk) ? "full" : "almost full"}`,
    cause: describeDisk(disk, host),
    remedy: DISK_REMEDY,
    ...(isFull(disk) && { occurrence: "full" }),
  };
}

function masterDiskCondition({ master = "", directory, failure }: FailedDisk): Condition {
  return {
    code: "disk_failed",
    subject: `${master}:${directory}`,
    title: `A disk of master ${master} has failed`,
    cause: `the disk of ${directory} on master ${master} ${failure}`,
    remedy:
      `Read the kernel's log on the host of ${master}. That master leads only if no other can, and may be unable to restart. ` +
      "It returns by itself when the disk works again.",
    occurrence: "failed",
  };
}

function otherDisksCondition(count: number): Condition {
  const [title, cause] = ["Further disks are almost full", `further hosts or disks that are almost full: ${count}`];
  return { code: "disk_filling", subject: "other disks", title, cause, remedy: "Make room on the listed ones first." };
}

export function describeFailingBackups({ master, problem }: BackupStatus): string {
  return `the backups of master ${master} are failing: ${problem}`;
}

function backupCondition(backup: BackupStatus): Condition[] {
  if (backup.problem === undefined) return [];
  const subject = `etcd on ${backup.master}`;
  const remedy = "Correct the cause on that master's host. It retries within ten minutes. See docs/recover/cluster-state.md.";
  const title = `The backups of ${subject} are failing`;
  return [{ code: "etcd_backup_failing", subject, title, cause: describeFailingBackups(backup), remedy }];
}

export function warningCondition({ kind = "other", message, remedy }: Known<Warning>, leader: string): Condition {
  const rule: WarningRule =
    kind === "masterCertificate"
      ? { code: "daemon_certificate", subject: `master ${leader}`, title: `A certificate of master ${leader} expires` }
      : (WARNING_RULES[kind] ?? { code: "master_warning", subject: kind, title: "The masters report a warning" });
  return { ...rule, cause: message, remedy };
}
