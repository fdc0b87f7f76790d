/**
 * The table of conditions: everything that is the same for each occurrence of a code. `status`, `doctor`, the web UI, notifications and
 * the manual read it, and none of them looks at the wording of a message.
 *
 * To add a condition, add its row, and report a `Condition` with that code where the fact is known.
 */

/** `workloads` is `mesarch status --workloads`, which also fails whenever `status` does. */
export type ExitRule = "status" | "workloads" | "doctor";

/** The checks of `mesarch doctor` that show conditions. */
export type ConditionCheck =
  | "agents"
  | "clients"
  | "cluster"
  | "containers"
  | "disk-space"
  | "etcd-history"
  | "firewall"
  | "jobs"
  | "links"
  | "restore"
  | "services"
  | "stalls"
  | "volumes";

export interface Traits {
  readonly kind: ProblemKind;
  /** `failure`: something does not work now. `warning`: it is a risk. */
  readonly severity: "failure" | "warning";
  /** It is notified when it has lasted this long. Undefined if it never is. */
  readonly notifyAfterMs: number | undefined;
  /** The commands that exit with 5 because of it. */
  readonly fails: readonly ExitRule[];
  readonly check: ConditionCheck;
  /** For a host that is not lost: how `status` labels it, and notifications follow it, differ from those of a loss. */
  readonly isImpaired?: true;
  /** Every occurrence is expected; see `Condition.isExpected`. */
  readonly isExpected?: true;
  /** The metric `mesarch.problems` omits it. That has no label for the code, so alerts would take it for a serious problem of its kind. */
  readonly skipsMetric?: true;
}

type KindTraits = Pick<Traits, "notifyAfterMs" | "fails" | "check">;
/** `meaning` is Markdown for docs/reference/conditions.md. */
type Row = Pick<Traits, "kind" | "severity"> & Partial<Traits> & { readonly meaning: string };

const [SECOND, MINUTE] = [1_000, 60_000];
const OF_CLUSTER = { fails: ["status", "doctor"], check: "cluster" } as const;
const OF_SERVICE = { fails: [], check: "services" } as const;
const OF_VOLUME = { fails: ["workloads", "doctor"], check: "volumes" } as const;
const ONLY_LISTED = { isExpected: true, notifyAfterMs: undefined, fails: [] } as const;

/**
 * The traits of a code whose row does not override them, and of a code that another release sends. The names are stable. Causes come
 * before their usual consequences, which is the order in which problems are shown.
 */
const KINDS = {
  host: { notifyAfterMs: 15 * SECOND, fails: ["doctor"], check: "agents" },
  // The masters list a link when it has failed for 15 s.
  link: { ...OF_CLUSTER, notifyAfterMs: 15 * SECOND, check: "links" },
  // The leader lists a master or a member of etcd after 10 s.
  master: { ...OF_CLUSTER, notifyAfterMs: 20 * SECOND },
  etcd: { ...OF_CLUSTER, notifyAfterMs: 30 * SECOND },
  disk: { ...OF_CLUSTER, notifyAfterMs: 15 * SECOND, check: "disk-space" },
  cluster: { ...OF_CLUSTER, notifyAfterMs: MINUTE },
  // A framework cannot report its own absence, and the failure of a channel is not sent through channels.
  framework: { ...OF_SERVICE, notifyAfterMs: undefined, fails: ["workloads"] },
  channel: { ...OF_SERVICE, notifyAfterMs: undefined, fails: ["status"] },
  restore: { ...OF_VOLUME, notifyAfterMs: 5 * MINUTE, check: "restore" },
  service: { ...OF_SERVICE, notifyAfterMs: 30 * SECOND, fails: ["workloads"] },
  unrecovered: { ...OF_SERVICE, notifyAfterMs: 0 },
  route: { ...OF_SERVICE, notifyAfterMs: MINUTE },
  ingress: { ...OF_SERVICE, notifyAfterMs: 30 * SECOND },
  rollout: { ...OF_SERVICE, notifyAfterMs: 0 },
  degraded: { ...OF_SERVICE, notifyAfterMs: 5 * MINUTE, fails: ["workloads"] },
  job: { notifyAfterMs: 0, fails: ["workloads"], check: "jobs" },
  volume: { ...OF_VOLUME, notifyAfterMs: 15 * SECOND },
  backup: { ...OF_VOLUME, notifyAfterMs: MINUTE },
  copy: { ...OF_VOLUME, notifyAfterMs: 2 * MINUTE },
  image: { ...OF_VOLUME, notifyAfterMs: 5 * MINUTE },
  diverged: { ...OF_VOLUME, notifyAfterMs: 0 },
  recovery: { ...OF_SERVICE, notifyAfterMs: 0 },
  capacity: { ...OF_SERVICE, notifyAfterMs: 5 * MINUTE },
  certificate: { ...OF_SERVICE, notifyAfterMs: 5 * MINUTE },
  telemetry: { ...OF_SERVICE, notifyAfterMs: 5 * MINUTE },
} as const satisfies Record<string, KindTraits>;

export type ProblemKind = keyof typeof KINDS;
export const PROBLEM_KINDS = Object.keys(KINDS) as readonly ProblemKind[];

// prettier-ignore
export const CONDITIONS = {
  host_lost: { kind: "host", severity: "warning",
    meaning: "The host is [silent](../protocol/failover.md#5.8), or its agent is unreachable" },
  host_disk_failed: { kind: "host", severity: "warning",
    meaning: "The host counts as lost, because the [disk of its work directory has failed](../recover/failed-disks.md)" },
  agent_expired: { kind: "host", severity: "warning",
    meaning: "The host counts as lost, because its agent's certificate has expired" },
  agent_disconnected: { kind: "host", severity: "warning", isImpaired: true, notifyAfterMs: undefined, skipsMetric: true,
    meaning: "The agent is not connected, or hangs, but is not unreachable yet" },
  host_in_maintenance: { kind: "host", severity: "warning", isImpaired: true, ...ONLY_LISTED,
    meaning: "The agent is not connected, and was drained or [taken down for maintenance](../cluster/maintenance.md)" },
  host_impaired: { kind: "host", severity: "warning", isImpaired: true,
    meaning: "The agent reports that it cannot start tasks" },
  containers_failing: { kind: "host", severity: "warning", isImpaired: true, fails: [], check: "containers",
    meaning: "Not even an [empty container](../protocol/agents.md#8.21) starts on the host" },

  tunnel_failed: { kind: "link", severity: "failure",
    meaning: "A failed link blocks the tunnel of the cluster network" },
  link_failed: { kind: "link", severity: "warning",
    meaning: "A [link between running hosts](../recover/failed-links.md) has failed for 15 s. It replaces the problems of daemons that only seem to be down" },
  link_port_closed: { kind: "link", severity: "warning", fails: [], check: "firewall",
    meaning: "Only TCP 6051 or 5050 is closed between hosts" },

  master_missing: { kind: "master", severity: "warning",
    meaning: "A [master is missing](../monitor/problems.md#missing-masters). The cause says if the etcd member on its host is down too" },

  etcd_full: { kind: "etcd", severity: "failure",
    meaning: "etcd is so full that launches, or all changes, are refused" },
  etcd_stalled: { kind: "etcd", severity: "warning",
    meaning: "etcd does not answer the leader" },
  etcd_member_down: { kind: "etcd", severity: "warning",
    meaning: "A member has been down or has [hung](../recover/failed-disks.md#a-failed-disk-of-etcd-or-a-master) for 10 s" },
  etcd_member_unusable: { kind: "etcd", severity: "warning",
    meaning: "A member cannot be used, or the masters do not know all members" },
  etcd_near_quota: { kind: "etcd", severity: "warning",
    meaning: "etcd uses more than 60 % of its quota" },
  etcd_chore_failing: { kind: "etcd", severity: "warning",
    meaning: "A master's [chore](../protocol/operators.md#13.3) keeps failing" },
  etcd_not_compacted: { kind: "etcd", severity: "warning", ...ONLY_LISTED, check: "etcd-history",
    meaning: "etcd refuses to let the masters compact its history, and has not been seen to compact by itself" },

  disk_full: { kind: "disk", severity: "failure",
    meaning: "A [disk of a host](../monitor/problems.md#disks) is full" },
  disk_filling: { kind: "disk", severity: "warning",
    meaning: "A [disk of a host](../monitor/problems.md#disks) is almost full" },
  disk_failed: { kind: "disk", severity: "warning",
    meaning: "A [disk of a master](../recover/failed-disks.md#a-failed-disk-of-etcd-or-a-master), or a [disk for volumes](../recover/failed-disks.md), takes no writes" },

  no_leader: { kind: "cluster", severity: "failure",
    meaning: "No master leads" },
  no_agent_connected: { kind: "cluster", severity: "failure",
    meaning: "Agents are registered, but none is connected" },
  no_agent_active: { kind: "cluster", severity: "failure", notifyAfterMs: 5 * MINUTE,
    meaning: "No agent can take a task, and at least one is deactivated, drained or down for maintenance. During a drain or maintenance, the notification waits for 15 min" },
  duplicate_with_tasks: { kind: "cluster", severity: "failure",
    meaning: "A host has a duplicate that had running tasks" },
  duplicate_host: { kind: "cluster", severity: "warning",
    meaning: "A [host has a duplicate](../recover/machine-snapshots.md#clone-a-host)" },
  host_name_shared: { kind: "cluster", severity: "warning", fails: ["doctor"],
    meaning: "[Machines share a name](../recover/machine-snapshots.md#two-machines-with-one-name)" },
  unsupervised_tasks: { kind: "cluster", severity: "warning",
    meaning: "[Tasks of an earlier agent](../cluster/hosts.md#an-agent-has-lost-its-work-directory) still run" },
  no_spare_master: { kind: "cluster", severity: "warning", fails: ["doctor"],
    meaning: "[No master is spare](../monitor/problems.md#missing-masters) after a removal" },
  maintenance_held: { kind: "cluster", severity: "warning",
    meaning: "Drains or maintenance from a restored backup wait for your decision" },
  zookeeper_path_taken: { kind: "cluster", severity: "warning",
    meaning: "Another cluster uses the masters' path in ZooKeeper" },
  master_warning: { kind: "cluster", severity: "warning",
    meaning: "Any other [warning of the masters](warnings.md)" },
  libmesos_client: { kind: "cluster", severity: "warning", ...ONLY_LISTED, check: "clients",
    meaning: "A program uses the old protocol of `libmesos`. Any peer can cause this without authenticating" },
  leader_stalling: { kind: "cluster", severity: "warning", ...ONLY_LISTED, check: "stalls",
    meaning: "The leader [keeps stalling](../protocol/failover.md#5.10). The cause names the likely reason" },

  framework_unavailable: { kind: "framework", severity: "warning",
    meaning: "The services framework or cron does not answer. A [heartbeat](../monitor/notifications.md#a-heartbeat) reports that for the services framework" },
  channel_failing: { kind: "channel", severity: "warning",
    meaning: "A [notification channel fails](../monitor/notifications.md#when-a-channel-fails). Only admins see it" },
  definitions_lost: { kind: "restore", severity: "warning",
    meaning: "Routes or instances have [lost their definitions in a restore](../recover/after-a-restore.md#services-after-a-restore)" },

  service_down: { kind: "service", severity: "failure",
    meaning: "The service's [health](../monitor/problems.md#health-of-services-and-jobs) is `down`, also if it has routes and all its instances have ended. While an instance is starting, the notification waits for 2 min" },
  service_failing: { kind: "service", severity: "failure",
    meaning: "The service's health is `failing`" },
  recovery_failed: { kind: "unrecovered", severity: "failure",
    meaning: "A recovery from a lost host has failed. The cause says why, and how much room is lacking. It ends when the host returns, or another attempt has found room" },
  route_closed: { kind: "route", severity: "failure",
    meaning: "A route has no ingress, is closed, conflicts with another, or leads to a port on which nothing listens" },
  requests_failing: { kind: "route", severity: "failure",
    meaning: "Most of a service's requests fail" },
  route_suspended: { kind: "route", severity: "warning", ...ONLY_LISTED,
    meaning: "A service with routes is scaled to 0" },
  ingress_down: { kind: "ingress", severity: "warning",
    meaning: "The cluster has routes, and an ingress has not reported for 30 s, or listens on no port while another does" },
  rollout_failed: { kind: "rollout", severity: "warning",
    meaning: "The rollout [has failed](../apps/releases.md#failed-rollouts), or was rolled back. It ends with the next rollout that succeeds" },
  canary_undecided: { kind: "rollout", severity: "warning",
    meaning: "A canary has been undecided for its `seconds`, and for at least 5 min" },
  rights_revoked: {
    kind: "service",
    severity: "failure",
    notifyAfterMs: undefined,
    fails: ["workloads", "doctor"],
    meaning: "The owner of these services or jobs was [revoked](../cluster/users.md#revoke-a-token-or-an-identity), so their new tasks are refused.",
  },
  service_degraded: { kind: "degraded", severity: "warning",
    meaning: "The service is `degraded` or `waiting`, and no other problem is the reason" },
  job_degraded: { kind: "degraded", severity: "warning", notifyAfterMs: undefined, check: "jobs",
    meaning: "The job is `degraded` or `waiting`" },
  job_failing: { kind: "job", severity: "warning",
    meaning: "The job is `failing` or `down`, which cron reports within about 10 s. It ends with the next run that succeeds, or when you pause or remove the job" },

  volume_found: { kind: "volume", severity: "failure",
    meaning: "An instance runs without its earlier volume, which has been found again" },
  volume_unrecorded: { kind: "volume", severity: "warning",
    meaning: "A host has a volume of the service that the restored records lack" },
  volume_undecided: { kind: "volume", severity: "warning",
    meaning: "After a restore of etcd, a host that has not reported may have newer data" },
  volume_filling: { kind: "volume", severity: "warning",
    meaning: "A volume holds 90 % of its size. A volume that grows by itself is limited only by its host's disk" },
  volume_unreserved: { kind: "volume", severity: "warning",
    meaning: "The host has no room to [allocate the volume's image](../data/disks.md#the-space-of-a-set)" },
  backup_failed: { kind: "backup", severity: "warning",
    meaning: "The latest backup of a volume has failed, or its repository is damaged" },
  backup_old: { kind: "backup", severity: "warning",
    meaning: "Two scheduled backups of a volume in a row have not succeeded" },
  etcd_backup_failing: { kind: "backup", severity: "warning", ...OF_CLUSTER,
    meaning: "A master's backups of the cluster's state are failing" },
  copy_missing: { kind: "copy", severity: "warning",
    meaning: "A volume lacks the copy that its service asks for" },
  copy_old: { kind: "copy", severity: "warning",
    meaning: "The copy of a volume is old" },
  copy_unreachable: { kind: "copy", severity: "warning",
    meaning: "The copy of a volume is out of reach" },
  copy_lacks_image: { kind: "image", severity: "warning",
    meaning: "The host of a copy cannot get the service's image" },
  diverged: { kind: "diverged", severity: "warning",
    meaning: "A host has returned with [writes that a recovery lacks](../recover/lost-data.md#diverged-data)" },
  recovered: { kind: "recovery", severity: "warning",
    meaning: "An instance was recovered from a copy or returned to a snapshot in the last hour. The cause has the period whose writes it lost" },
  host_path_left: { kind: "recovery", severity: "warning",
    meaning: "An instance was replaced in the last hour, and has left a [host path](../data/host-paths.md) behind" },
  no_spare_room: { kind: "capacity", severity: "warning",
    meaning: "The [loss of one host](../monitor/problems.md#room-for-the-loss-of-a-host) would leave the service without room" },

  route_certificate: { kind: "certificate", severity: "warning",
    meaning: "A route's certificate expires soon, or cannot be used or ordered" },
  daemon_certificate: { kind: "certificate", severity: "warning", ...OF_CLUSTER, notifyAfterMs: MINUTE,
    meaning: "A certificate of the leading master or of an agent expires soon" },
  daemon_telemetry: { kind: "telemetry", severity: "warning", ...OF_CLUSTER,
    meaning: "The [exports to OpenTelemetry](../monitor/traces.md#when-nothing-arrives) of `masters` or `agents` fail" },
  ingress_telemetry: { kind: "telemetry", severity: "warning",
    meaning: "The exports of `ingresses` fail" },
  framework_telemetry: { kind: "telemetry", severity: "warning", notifyAfterMs: undefined, fails: ["status"],
    meaning: "The exports of `services` or `cron` fail" },
} as const satisfies Record<string, Row>;

export type ConditionCode = keyof typeof CONDITIONS;

/** A framework of release 0.9.0 sends only a kind, and a later release may send a code or a kind that this one lacks. */
export function traitsOf({ code, kind = "cluster" }: { readonly code?: string | undefined; readonly kind?: ProblemKind }): Traits {
  const row: Omit<Row, "meaning"> =
    code !== undefined && Object.hasOwn(CONDITIONS, code) ? CONDITIONS[code as ConditionCode] : { kind, severity: "warning" };
  return { ...(Object.hasOwn(KINDS, row.kind) ? KINDS[row.kind] : KINDS.degraded), ...row };
}
