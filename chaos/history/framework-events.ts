/** The events that a run records about the services and cron frameworks. */

/** One start of a witness, from its own file. The time of the event is that of the start. */
export interface WitnessedProcess {
  readonly task: string;
  /** Absent if it still ran at the end. */
  readonly endedAt?: number | undefined;
  /** Absent if it did not exit by itself. */
  readonly status?: number | undefined;
  readonly signalledAt?: number | undefined;
}

/** One attempt, or due times from `dueAt` to `lastDueAt` that had none. Their `attempt` is then 0. */
export interface CronEntry {
  readonly dueAt: number;
  readonly lastDueAt?: number | undefined;
  readonly attempt: number;
  readonly trigger: string;
  readonly outcome: string;
  /** A restore may have lost the entries of later attempts. */
  readonly mayHaveRetried?: true | undefined;
}

export interface FrameworkObservations {
  /** An instance logged that it is the active one. */
  readonly frameworkTerm: { readonly framework: string; readonly term: number; readonly generation?: number; readonly host?: string };
  /** The masters accepted a call that an instance made after a later term had begun. */
  readonly frameworkUnfenced: { readonly framework: string; readonly term: number; readonly call: string };
  /** An instance confirmed a client's change, which created this key. No key is ever removed. */
  readonly frameworkWrite: { readonly framework: string; readonly key: string; readonly sentAt?: number };
  /** All keys at the end of the run. */
  readonly frameworkRead: { readonly framework: string; readonly keys: readonly string[] };
  /** The service is deployed, and its instances never fail by themselves. These bounds hold from now on, or up to `until`. */
  readonly serviceCapacity: {
    readonly service: string;
    readonly minReady: number;
    readonly maxTotal: number;
    readonly until?: number;
    /** An instance on a silent host may have a replacement beyond `maxTotal`, and an unreachable one is given up. */
    readonly replacesEarly?: true;
    /** The service has no checks, so an instance is ready this long after the framework has learned that it runs. */
    readonly startupMs?: number;
  };
  /** A process of a broken release never becomes ready. */
  readonly serviceProcess: WitnessedProcess & {
    readonly service: string;
    readonly release: string;
    readonly isBroken: boolean;
    readonly index?: number;
  };
  /** The first write of an instance's `stopReason`, when it was made. `listed` has the instances that then remain in discovery. */
  readonly instanceStopping: { readonly task: string; readonly term: string; readonly listed: readonly string[]; readonly reason?: string };
  /** The first write of an instance that takes the place of `from` for a better spread, when it was made. */
  readonly instanceMoving: { readonly service: string; readonly task: string; readonly from: string };
  /** A write of an instance that is or was marked as `isReplaced`, when it was made. */
  readonly instanceReplaced: { readonly task: string; readonly isReplaced: boolean };
  /** The framework has received a change of a service, which it may or may not store. */
  readonly serviceChange: {
    readonly change: number;
    readonly service: string;
    /** Absent if the service is removed or scaled to 0. */
    readonly release?: string | undefined;
    /** The release that was current before a rollback. */
    readonly leaves?: string | undefined;
    /** It changes the number of instances, and keeps the release. */
    readonly isScaling?: boolean | undefined;
    /** The service already had this release and this number of instances. */
    readonly isUnchanged?: boolean;
    /** The volumes that the service has afterwards. */
    readonly volumes: readonly string[];
  };
  readonly serviceChangeStored: { readonly change: number };
  /** The release of this change has replaced all instances. */
  readonly serviceDeployed: { readonly change: number };
  /** A user has asked for a release that has a step. */
  readonly releaseAttempt: { readonly release: string };
  /** The step of a release, or an instance that must wait for it. */
  readonly releaseProcess: WitnessedProcess & { readonly release: string; readonly isStep: boolean };
  /** A user's request allows the framework to destroy these volumes after `retentionMs`. `copies` are those that it has recorded for them. */
  readonly volumesReleased: { readonly volumes: readonly string[]; readonly copies?: readonly string[]; readonly retentionMs: number };
  /** The framework has confirmed a command, sent at `sentAt`, after which it must not destroy this volume. */
  readonly volumeKept: { readonly volume: string; readonly sentAt: number };
  /** A user's request allows this index, or all, to serve clients from other volumes than before. */
  readonly volumeAccepted: {
    readonly service: string;
    readonly index?: number | undefined;
    /** The volumes that a switch back leaves. */
    readonly from?: readonly string[];
    /** The volumes that it returns to. */
    readonly to?: readonly string[];
  };
  /** An admin has given up the instances and volumes that a restored backup lacks. */
  readonly restoreAccepted: { readonly framework: string };
  /** Discovery has begun to list an instance on this volume. */
  readonly volumeServed: { readonly service: string; readonly index: number; readonly volume: string };
  /** After a restore of etcd, a notice about the index names this volume. */
  readonly volumeNamed: { readonly service: string; readonly index: number; readonly volume: string };
  /** The last definition, and the tasks that the framework lists at the end of the run. */
  readonly serviceListed: { readonly service: string; readonly release: string; readonly instances: number; readonly tasks: readonly string[] };
  /** A process of the service with `everyHost`. `agent` is an id. */
  readonly everyHostProcess: WitnessedProcess & { readonly agent: string; readonly release: string };
  /** The agents of the healed cluster, and instances of equal size that are wanted on any of them. Agents are named by their ids. */
  readonly roomAtEnd: {
    readonly hosts: readonly { readonly agent: string; readonly hasRoom: boolean }[];
    /** `dataOn`: the agents that may have data without which the instance must not start. */
    readonly instances: readonly { readonly service: string; readonly isRunning: boolean; readonly dataOn: readonly string[] }[];
  };
  /** The user has applied a release with a canary. A faulty one answers each request with an error. */
  readonly canaryRelease: { readonly release: string; readonly instances: number; readonly seconds?: number; readonly isFaulty: boolean };
  /** The user has asked for its promotion. */
  readonly canaryPromote: { readonly release: string };
  /** It has answered enough requests for a verdict without an error. */
  readonly canaryServed: { readonly release: string };
  /** The framework has rolled it back for its errors. */
  readonly canaryRejected: { readonly release: string };
  readonly canaryProcess: WitnessedProcess & { readonly release: string; readonly index: number };
  /** The agents of the healed cluster, and the release that each should run. */
  readonly everyHostWanted: { readonly agents: readonly string[]; readonly release: string };
  /** `dueAt` is in milliseconds since 1970, and the first attempt is 1. */
  readonly cronProcess: WitnessedProcess & { readonly job: string; readonly dueAt: number; readonly attempt: number };
  /** All times at which the job was due, and its history after the last run. */
  readonly cronHistory: {
    readonly job: string;
    readonly dueTimes: readonly number[];
    readonly entries: readonly CronEntry[];
    readonly policy?: { readonly retries: number; readonly mayOverlap: boolean };
  };
}
