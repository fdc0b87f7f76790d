/** The stored record of the backups of one index, and the part of the machine's state that concerns backups. */
import type { LaunchOrigin } from "../../../../../sdk/index.ts";
import type { BackupAttemptView, IndexBackupsView } from "../../../backup-views.ts";
import type { BackupChoice } from "../../../definitions/backup.ts";
import { MultiMap } from "../../../machine/indexes.ts";
import type { Service } from "../../../machine/state.ts";

export function backupKey(id: string, index: number): string {
  return `backup${id}@${index}`;
}

/** Encrypted. For a restore, it is written before the record of a new service. */
export interface BackupRecord {
  readonly serviceId: string;
  readonly index: number;
  /** The service's `createdAt`, so that a later service with its id does not inherit the record. */
  readonly createdAt: string | undefined;
  readonly success?: { readonly at: number; readonly lineage: string; readonly repository: string } | undefined;
  /** A user has asked for a backup that begins after this time. */
  readonly requestedAt?: number | undefined;
  /** While this is set, no instance starts in the index. */
  readonly restore?: RestoreRequest | undefined;
  /** The volume that the latest restore has filled, and the lineage that it got at its first start. */
  readonly restored?: { readonly requestId: string | undefined; readonly token: string; readonly lineage?: string | undefined } | undefined;
  /** Stored before it is launched, and until it has ended. */
  readonly task?: BackupTask | undefined;
  readonly attempt?: Attempt | undefined;
  readonly check?: RepositoryCheck | undefined;
}

/** The latest check that has come to a result. */
export interface RepositoryCheck {
  readonly repository: string;
  readonly at: number;
  /** The number of such checks of this repository. It chooses the part of the data that the next one reads. */
  readonly rounds: number;
  readonly isDamaged: boolean;
  /** A later check has not finished. */
  readonly hasFallenBehind?: true;
}

export interface RestoreRequest {
  /** Shows whether the request predates a restore of etcd. */
  readonly id: string;
  readonly requestId?: string | undefined;
  readonly from: BackupChoice;
  /** Nothing is restored. The new index only waits until its repository is known to have no backup of it; see first-starts.ts. */
  readonly isProbe?: true | undefined;
  /** The token of the volume that the index had, until that has been set aside. */
  readonly replaces?: string | undefined;
}

export interface BackupTask {
  readonly taskId: string;
  readonly action: "backup" | "restore";
  /** The volume that it reads or fills. */
  readonly token: string;
  readonly agentId: string;
  readonly lineage?: string | undefined;
  readonly repository: string;
  /** The service's version. */
  readonly version: string;
  /** When it was launched, or else when it began to wait. */
  readonly startedAt: number;
  readonly origin?: LaunchOrigin | undefined;
  /** It checks the repository after the backup. */
  readonly checks?: boolean | undefined;
}

/** The latest task that has ended. */
export interface Attempt extends BackupAttemptView, Pick<BackupTask, "token" | "version"> {
  /** Set if it was a probe. */
  readonly probe?: IndexBackupsView["probe"];
  /** Releases up to 0.5.0 do not store it. */
  readonly repository?: string | undefined;
  /** How many in a row have failed. */
  readonly failures: number;
}

export interface IndexBackups {
  readonly service: Service;
  record: BackupRecord;
  /** The task that waits for an offer. It is not stored. */
  waiting?: BackupTask | undefined;
  /** Why the task is being killed. */
  interruption?: string | undefined;
  /** After a launch was dropped. */
  pausedUntil?: number;
  /** The next two scheduled times, which take a while to compute. */
  scheduled?: { readonly key: string; readonly times: readonly [number, number] };
}

export class BackupState {
  /** By service id and index. */
  readonly byService = new Map<string, Map<number, IndexBackups>>();
  readonly byTaskId = new Map<string, IndexBackups>();
  readonly restoring = new Set<IndexBackups>();
  /** By owner: the indexes with a backup task, and the services that wait for their turn. */
  readonly active = new MultiMap<string, IndexBackups>();
  readonly queued = new MultiMap<string, Service>();

  get({ record }: Service, index: number): IndexBackups | undefined {
    return this.byService.get(record.id)?.get(index);
  }

  allOf({ record }: Service): IndexBackups[] {
    return [...(this.byService.get(record.id)?.values() ?? [])];
  }

  getOrAdd(service: Service, index: number): IndexBackups {
    const { id: serviceId, createdAt } = service.record;
    const entries = this.byService.get(serviceId) ?? new Map<number, IndexBackups>();
    const entry = entries.get(index) ?? { service, record: { serviceId, index, createdAt } };
    this.byService.set(serviceId, entries.set(index, entry));
    return entry;
  }
}
