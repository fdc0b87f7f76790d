/** The adapters and callbacks that an agent gets from its owner: `assembly` in a daemon, or the simulation. */
import type { DaemonPortTaken } from "../core/agent/input.ts";
import type { AgentState } from "../core/agent/state.ts";
import type { Checkpoint } from "../core/interfaces/checkpoint.ts";
import type { Checks } from "../core/interfaces/checks.ts";
import type { Containers, RunState } from "../core/interfaces/containers.ts";
import type { DiskProbe } from "../core/interfaces/disk-probe.ts";
import type { Fetcher } from "../core/interfaces/fetcher.ts";
import type { Leftovers } from "../core/interfaces/leftovers.ts";
import type { KnownMasters, MasterDialer } from "../core/interfaces/master-links.ts";
import type { OutputSource } from "../core/interfaces/task-logs.ts";
import type { Sandboxes } from "../core/interfaces/sandboxes.ts";
import type { TaskVolumes } from "../core/interfaces/task-volumes.ts";
import type { Volumes } from "../core/interfaces/volumes.ts";
import type { DiskSpace } from "../core/model/volumes/disk-space.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import type { Clock } from "../util/async/clock.ts";
import type { Random } from "../util/base/random.ts";
import type { MachineIdentity } from "../wire/gen/mesarch/v1/registry.ts";
import type { CopyPorts } from "./copies/copies.ts";
import type { NetworkMember } from "./network-member.ts";
import type { AgentProcessInfo } from "./reporting/mesos-report.ts";
import type { PortWatchSettings } from "./runs/port-watch.ts";
import type { StepDependencies } from "./runs/preparation/steps.ts";
import type { Provisioner } from "./runs/provisioner.ts";

/** The owner disposes of them after the agent. */
export interface AgentPorts {
  readonly checkpoint: Checkpoint;
  readonly containers: Containers;
  /** Default: the host has no tasks of an earlier agent. */
  readonly leftovers?: Leftovers | undefined;
  readonly checks: Checks;
  readonly fetcher: Fetcher;
  /** Default: tasks that need an image or a network are refused. */
  readonly provisioner?: Provisioner | undefined;
  readonly sandboxes: Sandboxes;
  /** Default: persistent volumes have no storage. */
  readonly volumes?: Volumes | undefined;
  /** Default: tasks do not see their persistent volumes. */
  readonly taskVolumes?: TaskVolumes | undefined;
  /** Default: copy instructions are not carried out. */
  readonly copies?: CopyPorts | undefined;
  readonly dialer: MasterDialer;
  /** Default: the agent takes no part in the cluster network. */
  readonly network?: NetworkMember | undefined;
  /** Default: masters that others name are forgotten with this process. */
  readonly knownMasters?: KnownMasters | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  /** Default: tasks may listen where they like. */
  readonly portBounds?: PortWatchSettings | undefined;
  /** The runs that were killed for a daemon's port before this agent started. */
  readonly evicted?: readonly DaemonPortTaken[] | undefined;
  /** Creates the token with which an executor authenticates. Default: executors get none. */
  readonly executorToken?: ((executor: { readonly fid: string; readonly eid: string; readonly cid: string }) => string) | undefined;
  /** Writes to the sandbox of a new executor what it needs to authenticate this agent. Default: nothing. */
  readonly introduceTo?: ((sandbox: string) => Promise<void>) | undefined;
  /** Tasks inherit the names of their service and host as resource attributes. */
  readonly namesTasks?: boolean | undefined;
  /** Begins the export of a run's output, before its process starts. Never rejects. Default: output is not exported. */
  readonly exportOutput?: ((runId: string, source: OutputSource) => Promise<void>) | undefined;
  /** Returns a warning about this agent's certificate, or an empty string. */
  readonly certificateDoubt?: (() => string) | undefined;
  /** The disks that this host's daemons use: as last measured, and measured with a blocking call. */
  readonly disks?: { readonly disks: readonly DiskSpace[]; measureNow(): readonly DiskSpace[] } | undefined;
  /** Default: the agent does not check its disks. */
  readonly diskProbe?: DiskProbe | undefined;
  /** Describes this host for a report (8.22). */
  readonly ownMachine?: (() => MachineIdentity) | undefined;
  /** Returns how many disk checks of this process are durable (8.22). */
  readonly diskChecks?: (() => number) | undefined;
  /** Returns why the host cannot start tasks now. It counts only with `diskProbe`. */
  readonly launchObstacle?: (() => string | undefined) | undefined;
  /** Returns the error of an empty container, while that fails (8.21). */
  readonly runtimeFailure?: (() => string | undefined) | undefined;
  /** Describes this process for the operator API of Mesos. */
  readonly mesos?: AgentProcessInfo | undefined;
  /** Receives each change of a run before the machine does. */
  readonly onRun?: ((runId: string, state: RunState) => void) | undefined;
  /** Closes a run's private ports to outsiders before it starts. */
  readonly protectPorts?: ((state: Readonly<AgentState>, runId: string) => Promise<void> | undefined) | undefined;
  readonly isolateUser?: StepDependencies["isolateUser"];
}
