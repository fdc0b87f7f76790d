/**
 * Running command tasks on this host (rules 6.4, 8.9 and "Monitor contract"). A run belongs to no process of ours: it
 * goes on when the agent stops, and another instance over the same directory finds it again.
 *
 * A run id is 32 lower-case hex digits, like that of a launch, and used for one run only (rule 1.5).
 */

import type { NetworkIdentity } from "../model/network/network-policy.ts";
import type { RunContainer } from "./run-container.ts";
import type { RunGrant } from "../../wire/gen/mesarch/v1/registry.ts";
import type { ResourceStatistics } from "../../wire/gen/mesos/v1/mesos.ts";

export type RunCommand =
  /** `/bin/sh -c value`. */
  | { readonly shell: true; readonly value: string }
  /**
   * The program `value`, looked up in the task's PATH unless it contains a slash. As in Mesos, `arguments[0]` is the
   * name the program is called by, or left out where the host has no tool for that.
   */
  | { readonly shell: false; readonly value: string; readonly arguments: readonly string[] };

export interface RunSpec {
  readonly runId: string;
  readonly command: RunCommand;
  /** All the task sees, except for a default PATH. Nothing of the agent's own environment is passed on. */
  readonly environment: Readonly<Record<string, string>>;
  /** OpenTelemetry variables, which apply only where neither `environment` nor a container's environment files have their own. */
  readonly inheritedTelemetry?: Readonly<Record<string, string>>;
  /** A user of this host; default: the agent's. Another one needs an agent that is root. */
  readonly user?: string;
  /** What the master authorized (6.10). Absent if the run is unrestricted. */
  readonly grant?: RunGrant;
  /** The principal that it runs for (6.11), or else that of its framework. Absent if there is neither. */
  readonly owner?: string;
  /** The identity of the connections that the agent opens for this run (25.7). Absent if it is that of the host. */
  readonly tenant?: NetworkIdentity;
  /** See `ImageRequest.project`. */
  readonly project?: string;
  /** Absolute path of the working directory; created if missing. Output is appended to `stdout` and `stderr` in it. */
  readonly sandbox: string;
  /** Kept only by hosts with control groups and an agent that may use them; else `cpuLimit` is refused, the rest ignored. */
  readonly limits?: RunLimits;
  /** Names the runs that are limited together: see `shareLimits`. It has the form of a run id. */
  readonly sharedGroup?: string;
  /** Its standard streams are a terminal of this size. `refused` where the host cannot give it one. */
  readonly terminal?: WindowSize;
  /** Its standard streams lead to this process, with which it ends. The sandbox is there already, and gets no files. */
  readonly attended?: boolean;
  /** Another run, in whose control groups it is, and with which it ends. */
  readonly within?: string;
  /** The run of a guest's holder. This run is killed when that one or its lease ends, also without the agent (24.4). */
  readonly holder?: string;
  /** Its persistent volumes are not given to its user. */
  readonly keepsVolumeOwners?: boolean;
  /** For a run within a container: a user of that container. Default: the user of the container's own process. */
  readonly userInside?: string;
  /** What it has apart from its host; absent: nothing, so it is a plain process. Its environment and user are then the container's. */
  readonly container?: RunContainer;
  /** Kept with the run for who started it: see `InteractiveRuns`. */
  readonly note?: string;
}

export interface WindowSize {
  readonly rows: number;
  readonly columns: number;
}

export interface RunLimits {
  /** Share of processor time under contention: 1 is one processor. */
  readonly cpus?: number;
  /** Processors' worth of time that it never gets more of, however idle the host. Infinity: an earlier limit ends. */
  readonly cpuLimit?: number;
  readonly memoryBytes?: number;
  /** What it keeps while its host is short of memory: the kernel takes what is beyond that first. */
  readonly keptMemoryBytes?: number;
  /** Whole devices, for it alone. */
  readonly gpus?: number;
  /** The run yields processor time and I/O to all others, and is the first to be killed if its host runs out of memory. */
  readonly isBatch?: boolean;
}

export interface MemoryClaim extends RunLimits {
  /** The task has chosen its `oom_score_adj`, which therefore stays as it is. */
  readonly hasOwnOomScore?: boolean;
  /** The runs with the same group share these limits. */
  readonly group?: string | undefined;
  /** Set for an instance of a service. Its successors have the same value. */
  readonly instance?: string | undefined;
}

/** A command beside those of a run that is running: with its limits, and where there are control groups ended with it. */
export interface InnerCommand extends Pick<RunSpec, "runId" | "command" | "environment" | "user" | "sandbox" | "grant"> {
  /** Lower-case letters. Of one name a run has one command at a time. */
  readonly name: string;
}

/** `status`: what it exited with; undefined if `signal` ended it. */
export interface InnerEnd {
  readonly status: number | undefined;
  readonly signal: string | undefined;
}

export interface InnerCommands {
  /**
   * Resolves when it has ended, and with it all that it started. What it says is appended to the sandbox's `stderr`. When the
   * signal fires it is ended, then this rejects with the signal's reason. Rejects as `Containers.start` does if nothing was started.
   */
  execute(command: InnerCommand, signal: AbortSignal): Promise<InnerEnd>;
}

export type RunState =
  /**
   * The start mark is free: nothing runs, and `start` or `cancel` may still decide. The listener gets `launchError` if the monitor
   * that `start` spawned has ended.
   */
  | { readonly kind: "absent"; readonly launchError?: string }
  /** `cancel` took the start mark: nothing ever ran or will. Final. */
  | { readonly kind: "cancelled" }
  /** A monitor holds the start mark; its child is not there yet. */
  | { readonly kind: "starting" }
  /**
   * The command runs. `monitored` is false when the monitor died: the exit status will then stay unknown. `startedAt`: by
   * this process's monotonic clock, below zero for a command older than this process; absent where nobody knows.
   * `inRuntime`: the command is a container runtime, which has not started the task's program yet (8.19).
   */
  | { readonly kind: "running"; readonly pid: number; readonly monitored: boolean; readonly startedAt?: number; readonly inRuntime?: true }
  /**
   * `status` as a shell reports it: 0-255, and 128 + n for signal n; `returned` if one above 128 is known to be the command's
   * own. `killed`: a kill was asked for before the end.
   * `endedAtMs`: wall clock, milliseconds since the Unix epoch, to be shown only. `memoryLimit`: there if the kernel ended
   * any process of it for using more than so many bytes. `diskLimit`: there if it was killed as its sandbox took more. Final.
   */
  | {
      readonly kind: "exited";
      readonly status: number;
      readonly returned?: true;
      readonly killed: boolean;
      readonly endedAtMs: number;
      readonly memoryLimit?: number;
      /** The agent or the kernel killed it, because its host ran short of memory. */
      readonly memoryShortage?: true;
      readonly diskLimit?: number;
      /** The disk limit was enforced because the host's disk was nearly full. */
      readonly filledDisk?: true;
      /** Describes a disk of the host that was full when the agent learned of a failure. The agent adds it. */
      readonly fullDisk?: string;
      /** A guest was killed without the agent, because its holder or the holder's lease had ended (24.4). */
      readonly orphaned?: true;
      /** Why the runtime could not start the command. `status` is then 127 (not found), 126 (not executable) or 125. */
      readonly launchError?: string;
      /** The container runtime ended, or was killed, before it had started the task's program. */
      readonly inRuntime?: true;
      /** The adapter killed the runtime, because it made no progress. */
      readonly isHung?: true;
      /** The launch failed on a host where every container does. */
      readonly isHostFault?: true;
    }
  /** The monitor died, or gave up, before its child; the adapter made sure that it stays so. Final. */
  | { readonly kind: "neverRan"; readonly launchError?: string }
  /**
   * Monitor and command are dead, or the host restarted, and no exit status was kept. `byShutdown`: it was stopped because its host
   * shut down, so its status says nothing about its work. Final.
   */
  | { readonly kind: "lost"; readonly byShutdown?: true };

/** Returns the present limits of the runs in a `sharedGroup`, all together; undefined if none of them is left. */
export type SharedLimits = (sharedGroup: string) => RunLimits | undefined;

export type RunListener = (runId: string, state: RunState) => void;

/** What the processes of a run have used and use now, as Mesos names it; absent is what this host does not count. */
export type RunUsage = Partial<
  Pick<
    ResourceStatistics,
    | "processes"
    | "threads"
    | "cpusUserTimeSecs"
    | "cpusSystemTimeSecs"
    | "cpusNrPeriods"
    | "cpusNrThrottled"
    | "cpusThrottledTimeSecs"
    | "memTotalBytes"
    | "memTotalMemswBytes"
    | "memKmemUsageBytes"
    | "memKmemTcpUsageBytes"
    | "memPeakBytes"
    | "memStalledTimeSecs"
    | "memRssBytes"
    | "memAnonBytes"
    | "memFileBytes"
    | "memCacheBytes"
    | "memMappedFileBytes"
    | "memSwapBytes"
    | "memUnevictableBytes"
    | "diskUsedBytes"
    | "netRxPackets"
    | "netRxBytes"
    | "netRxErrors"
    | "netRxDropped"
    | "netTxPackets"
    | "netTxBytes"
    | "netTxErrors"
    | "netTxDropped"
  >
>;

/**
 * All methods may be called at any time and in any order, also twice. Unless said otherwise they reject with a
 * `MesarchError`: `exhausted` for a full disk or too many processes, `refused` for what cannot be had on this host, such as
 * another user, `invalid` for what can never work, `unavailable` for the rest. After a rejection nothing is decided: ask `inspect`, or repeat.
 */
export interface Containers extends AsyncDisposable {
  /** What this host cannot do for tasks, a clause each, for those who look after it. Absent: nothing. */
  readonly shortcomings?: readonly string[];
  /** Which limits of tasks it enforces, and which it only counts, for the same. */
  readonly limits?: string;

  /**
   * Starts the run unless its start mark is taken: however often and by whomever it is called, the command runs at
   * most once. Resolves when a monitor was spawned, which is before the command runs: that is told to the listener.
   * A rejected call has spawned nothing. A monitor that cannot write its mark leaves the run `absent`.
   * Rejects with the signal's reason if that fires before the monitor is spawned.
   */
  start(spec: RunSpec, signal?: AbortSignal): Promise<void>;

  /**
   * Rejects with `refused` if a path on the host that the run names does not respond (8.18), or with the signal's reason. Call it
   * before `start`. Returns undefined if the run names none.
   */
  checkHostPaths?(spec: RunSpec, signal: AbortSignal): Promise<void> | undefined;

  /** Examines absolute paths of the host. Rejects like `checkHostPaths`. */
  hostPathKinds?(paths: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, HostPathKind>>;

  /** Takes the start mark so that the command never runs. True if this, or an earlier, call got it; false if a monitor did. */
  cancel(runId: string): Promise<boolean>;

  inspect(runId: string): Promise<RunState>;

  /** The ids of all runs not removed, in no order. */
  list(): Promise<string[]>;

  /**
   * TERM to all processes of the command (`RunContainer` may ask for less, or for another signal), KILL after `graceMs`. Resolves when the request is on disk and delivered; the
   * end is told to the listener. Another call can only bring the KILL forward. The request outlives the agent; without
   * a monitor the grace starts again with the next agent. A run not yet started will never run; an ended one stays.
   */
  kill(runId: string, graceMs: number): Promise<void>;

  /** KILL to all processes of a running run, without touching a disk (8.17). It records nothing, so `kill` must be called too. */
  abort?(runId: string): void;

  /**
   * TERM to all processes of a running run and KILL after `graceMs`, without touching a disk (8.23). It records nothing, so `kill` must be
   * called too. `onEnded` is called when the processes run no more code. The listener may learn of the end much later.
   */
  killWithoutDisk?(runId: string, graceMs: number, onEnded: () => void): void;

  /** Other limits for a run that is there. What cannot be taken from it now stays. Absent: there are none here. */
  resize?(runId: string, limits: RunLimits, signal?: AbortSignal): Promise<void>;

  /** From now on ends runs whose sandboxes take more bytes than `limitOf` says, where that is enforced. Absent: it is not here. */
  limitDisk?(limitOf: (runId: string) => number | undefined): void;

  /** From now on, runs without a memory limit give way when the host runs short of memory. */
  guardMemory?(claimOf: (runId: string) => MemoryClaim | undefined): void;

  /** Kills a running run because it has exceeded a disk limit of this many bytes, which its final state then reports. */
  killForDisk?(runId: string, limitBytes: number): Promise<void>;

  /** From now on runs with a `sharedGroup` have these limits together. They are read whenever such a run starts or is removed. */
  shareLimits?(limitsOf: SharedLimits): void;

  /** From now on records the grace period of each run, in milliseconds, so that a shutdown of the host can honour it without the agent. */
  recordGrace?(graceOf: (runId: string) => number | undefined): void;

  /** Of those among these runs that are running. Absent: it is not known here. */
  usage?(runIds: readonly string[]): Promise<ReadonlyMap<string, RunUsage>>;

  /** TCP ports of the host at which anything in these runs listens, by run. Nothing is known where there are no control groups. */
  listeningPorts?(runIds: readonly string[], isRelayed?: (runId: string, port: number) => boolean): Promise<ReadonlyMap<string, readonly number[]>>;

  /** The same for one run, also without control groups. It may miss ports, so it serves only to explain a failure. */
  portsOf?(runId: string): Promise<readonly number[]>;

  /**
   * Called with the present state of every run, then with each change, once; never again after disposal. States may be
   * skipped (a short command goes from `starting` to `exited`). One listener; a second call is a bug.
   */
  watch(listener: RunListener): void;

  /** Forgets an ended, cancelled or absent run and its files, except the sandbox (rule 8.10). Unknown runs: nothing to do. */
  remove(runId: string): Promise<void>;

  /** Stops watching. Touches no task. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The first two are on a local file system. `special` is a socket, a device or a pipe. */
export type HostPathKind = "directory" | "file" | "special" | "network";

/** The outcome of running an empty container (8.21). */
export type TrialResult = { readonly kind: "works" | "hangs" } | { readonly kind: "fails"; readonly cause: string };
