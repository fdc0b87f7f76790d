/** Builds the tasks that run restic for a service. They have its role, user and network, and of its secrets only those for the backup. */
import { copyLabel } from "../../../../core/model/volumes/copy-labels.ts";
import type { CopyInstruction } from "../../../../core/model/volumes/copy-tasks.ts";
import { HOST_RESTIC_LABEL } from "../../../../core/model/images/restic.ts";
import type { TaskInfo } from "../../../../sdk/index.ts";
import { type App, persistentVolumes, roleOf, type Volume } from "../../definitions/app.ts";
import { type BackupChoice, backupParameters, isBackupId } from "../../definitions/backup.ts";
import { parentOf } from "../../definitions/ids.ts";
import { networkGroupsOf, withGroups } from "../../definitions/isolation.ts";
import { BACKUP_SCRIPTS } from "./backup-script.ts";
import type { Launch } from "../../launch/launch.ts";
import { taskInfoOf, taskName } from "../../launch/task-info.ts";

export type BackupJob =
  | { readonly action: "list" }
  | { readonly action: "probe"; readonly index: number }
  | { readonly action: "choose" | "restore"; readonly index: number; readonly from: BackupChoice }
  | { readonly action: "backup"; readonly index: number; readonly lineage: string; readonly isRestored: boolean; readonly check?: CheckPlan };

/** The check of the repository that follows a backup. */
export interface CheckPlan {
  /** Absent if no check is due. The check reads one part of the data: that with the number `round`, modulo the number of parts. */
  readonly read?: { readonly round: number; readonly maxParts: number } | undefined;
  /** An earlier check has found damage. No backup is deleted then, because the old ones may be the intact ones. */
  readonly isDamaged: boolean;
}

/** For a host that has no restic of its own. */
const DEFAULT_IMAGE = "restic/restic:0.18.1";
/** Backups contain this path, so it cannot change. */
const ROOT = "/volumes";

/** `service` must have `durability.backup`. */
export function backupAppOf(service: App, job: BackupJob, hasGuests: boolean = false): App {
  const { image, mem, secrets } = service.durability!.backup!;
  const { id, container, acceptedResourceRoles, networks, priority, upgradeStrategy, killSelection, unreachableStrategy } = service;
  const parameters = container?.docker?.parameters ?? [];
  return {
    ...{ id, acceptedResourceRoles, networks, priority, upgradeStrategy, killSelection, unreachableStrategy },
    ...{ instances: 1, tty: false, fetch: [], ports: [], healthChecks: [], readinessChecks: [], dependencies: [] },
    ...{ backoffSeconds: 0, backoffFactor: 1, maxLaunchDelaySeconds: 0, marathonVariables: false },
    ...{ cpus: 0.1, mem: 128, disk: 0, gpus: 0, resourceLimits: { cpus: 2, mem } },
    labels: image === undefined ? { [HOST_RESTIC_LABEL]: "true" } : {},
    role: roleOf(service),
    stableAddresses: service.stableAddresses,
    networkGroups: backupGroupsOf(service),
    constraints: service.constraints,
    cmd: BACKUP_SCRIPTS[job.action],
    user: parameters.findLast(({ key, value }) => key === "user" && /^[a-z_]/i.test(value))?.value.split(":")[0] ?? service.user,
    secrets: Object.fromEntries(Object.entries(secrets).map(([name, source]) => [name, { source }])),
    env: {
      ...backupVariables(service, job),
      RESTIC_PASSWORD: { secret: "password" },
      AWS_ACCESS_KEY_ID: { secret: "accessKeyId" },
      AWS_SECRET_ACCESS_KEY: { secret: "secretAccessKey" },
    },
    container: {
      // The files of a plain process belong to an account of the host, which the type MESOS uses. Those of an image or a guest may
      // belong to any uid. The type DOCKER then runs as root, unless the owner is restricted, in which case all files belong to the task's user.
      type: container?.docker === undefined && !hasGuests ? "MESOS" : "DOCKER",
      docker: {
        image: image ?? DEFAULT_IMAGE,
        forcePullImage: false,
        privileged: false,
        parameters: backupParameters(service),
      },
      volumes: job.action === "restore" || job.action === "probe" ? writableVolumes(service) : [],
    },
  };
}

/** The repository may be a service of the project that shares no group with this one. It may also be outside, so `outbound` does not apply. */
export function backupGroupsOf(service: App): string[] {
  return withGroups(networkGroupsOf(service), [parentOf(service.id)]);
}

export function backupVariables({ id, durability }: App, job: BackupJob): Record<string, string> {
  const { repository, region, keep, timeoutSeconds } = durability!.backup!;
  return {
    RESTIC_REPOSITORY: repository,
    ...(region !== undefined && { AWS_DEFAULT_REGION: region }),
    GOMAXPROCS: "2",
    BACKUP_ROOT: ROOT,
    BACKUP_SERVICE: id,
    ...("index" in job && { BACKUP_HOST: `${id}#${job.index}` }),
    ...("from" in job && job.from !== "latest" && (isBackupId(job.from) ? { BACKUP_ID: job.from } : { BACKUP_UNTIL: job.from.slice(0, 19) })),
    ...(job.action === "backup" && {
      BACKUP_LINEAGE: job.lineage,
      BACKUP_TAGS: [`service=${id}`, `lineage=${job.lineage}`, ...(job.isRestored ? ["restored"] : [])].join(),
      BACKUP_KEEP: Object.entries(keep === "all" || job.check?.isDamaged === true ? {} : keep)
        .map(([period, count]) => `--keep-${period}=${count}`)
        .join(" "),
      BACKUP_LOCK_WAIT: "1m",
      ...(job.check?.read && {
        BACKUP_CHECK_ROUND: String(job.check.read.round),
        BACKUP_CHECK_PARTS: String(job.check.read.maxParts),
        BACKUP_TIMEOUT: String(timeoutSeconds),
      }),
    }),
  };
}

/** Where restic sees the service's volumes, in their order. */
export function backupPaths(service: App): string[] {
  return persistentVolumes(service).map(({ containerPath }) => `${ROOT}/${encodeURIComponent(containerPath.toWellFormed())}`);
}

/** The agent enforces the timeout, so it also holds while the host is cut off. */
export function backupTaskOf(launch: Launch, action: "backup" | "restore", timeoutSeconds: number, instruction?: CopyInstruction): TaskInfo {
  const task = taskInfoOf(launch, `${launch.app.id} #${launch.index} (${action})`);
  return {
    ...task,
    name: `${taskName(launch.app.id)} (${action})`,
    labels: { labels: [...task.labels!.labels, ...(instruction === undefined ? [] : [copyLabel(instruction)])] },
    discovery: undefined,
    maxCompletionTime: { nanoseconds: BigInt(timeoutSeconds) * 1_000_000_000n },
  };
}

function writableVolumes(service: App): Volume[] {
  const paths = backupPaths(service);
  return persistentVolumes(service).flatMap((volume, position): Volume[] => [
    { ...volume, mode: "RW" },
    { containerPath: paths[position]!, hostPath: volume.containerPath, mode: "RW" },
  ]);
}
