/** Opens what runs processes on this host: control groups, the container runtime, disk limits and monitors. */
import { NestedContainers, type NestedOptions } from "../../agent/nested/nested-containers.ts";
import { makesContainers } from "../runs/run-container.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { LaunchedSandboxLinks } from "../sandboxes/launched-sandboxes.ts";
import type { SandboxCollector } from "../sandboxes/sandbox-collector.ts";
import { ProcessChannels } from "../containers/channels/process-channels.ts";
import type { ControlGroups } from "../containers/cgroups/control-groups.ts";
import { openDiskLimits } from "../containers/disk/open-disk-limits.ts";
import type { HostTools } from "../containers/host/host-tools.ts";
import { findShortage } from "../containers/host/shortages.ts";
import { LeftoverRuns } from "../containers/leftover-runs.ts";
import { ContainerRuntime } from "../containers/oci/runtime.ts";
import { RuntimeTrial } from "../containers/oci/runtime-trial.ts";
import { LaunchHealth } from "../health/launch-health.ts";
import { ProcessContainers } from "../containers/process-containers.ts";
import { unpublishPorts } from "../networks/firewall-rules.ts";
import { checkDiskRoots, volumeDirectories } from "../volumes/disk-roots.ts";
import { originOf } from "../../core/agent/leftovers.ts";
import type { Containers, InnerCommands } from "../../core/interfaces/containers.ts";
import type { Fetcher } from "../../core/interfaces/fetcher.ts";
import type { Assembly } from "./assembly.ts";
import { openControlGroups } from "./open-control-groups.ts";
import { linkedDirectories } from "../util/linked-directories.ts";

export interface TaskHost {
  readonly containers: Containers & InnerCommands;
  /** Undefined if a test has replaced the containers. */
  readonly processes: ProcessContainers | undefined;
  /** Undefined if this host cannot run containers. */
  readonly runtime: ContainerRuntime | undefined;
  readonly controlGroups: ControlGroups | undefined;
  readonly launchHealth: LaunchHealth;
  readonly diskLimits: Awaited<ReturnType<typeof openDiskLimits>>;
  readonly openRuns: (directory: string, tools?: HostTools) => Promise<ProcessContainers>;
}

export async function openTaskHost(
  { options, paths, scope, clock, log, agent }: Assembly,
  given: TaskHost["containers"] | undefined,
): Promise<TaskHost> {
  const { processes: maxProcesses, swaps } = options.commonLimits;
  checkDiskRoots(paths.root, options.resources);
  const hidden = [paths.root, ...(await linkedDirectories(paths.root)), ...(await volumeDirectories(paths.root, options.resources))];
  const openRuntime = (): Promise<ContainerRuntime | undefined> =>
    ContainerRuntime.open(
      {
        runs: [paths.runs, paths.launched],
        hidden,
        maxProcesses,
        swaps,
        namedVolumes: paths.volumes,
        seccompProfile: options.seccompProfile,
      },
      (error) => log.debug("containers cannot be run on this host", { error }),
    );
  const [controlGroups, found] = given === undefined ? await Promise.all([openControlGroups(options, scope, clock, log), openRuntime()]) : [];
  const runtime = controlGroups && found;
  if (runtime === undefined && makesContainers(options.isolation)) {
    throw new MesarchError("refused", `this host cannot isolate tasks as requested (${[...options.isolation].join(", ")})`, {
      remedy: "The agent needs root, control groups, and runc and unshare (packages runc and util-linux). Install them, or omit --isolation.",
    });
  }
  const diskLimits = await openDiskLimits({
    choice: options.diskLimits,
    sandbox: paths.sandbox,
    quotas: paths.quotas,
    disks: paths.disks,
    areTasksEnded: options.disk.isEnforced,
    onQuotaProblem: (error) => log.warn("project quotas for tasks cannot be set", { error }),
    onMountProblem: (error) => log.warn("the file system of a sandbox cannot be mounted", { error }),
  });
  const trial = runtime && new RuntimeTrial(runtime, controlGroups!, paths.runtimeTrial);
  const launchHealth = new LaunchHealth({
    findShortage,
    tryRuntime: trial && ((signal) => trial.run(signal)),
    clock,
    onRuntimeChange: (failure) =>
      failure === undefined
        ? log.info("containers start on this host again")
        : log.warn(`not even an empty container starts on this host: ${failure}`),
    onProblem: (error) => log.warn("cannot run an empty container as a test of the runtime", { error }),
  });
  const openRuns = (directory: string, tools?: HostTools): Promise<ProcessContainers> =>
    scope.start(() =>
      ProcessContainers.open({
        directory,
        clock,
        logs: options.logs,
        disk: options.disk,
        diskLimiter: diskLimits.chosen,
        controlGroups,
        swaps,
        gpus: options.gpus,
        runtime,
        tools,
        onSlowRuntime: () => launchHealth.suspectRuntime("slow"),
        onRuntimeFailure: () => launchHealth.suspectRuntime("failed"),
        failsAllContainers: () => launchHealth.runtimeFailure !== undefined,
        closePorts: (runId) => agent.privatePorts?.close(runId),
        originOf: (runId) => agent.agent && originOf(agent.agent.state, runId),
        onProblem: (about, error) => log.warn(`${about}; trying again`, { error }),
      }),
    );
  const processes = given === undefined ? await openRuns(paths.runs) : undefined;
  const containers = given ?? processes!;
  return { containers, processes, runtime, controlGroups, launchHealth, diskLimits, openRuns };
}

/** Returns undefined if a test has replaced the containers. */
export function openLeftovers({ paths, scope, clock, log }: Assembly, { processes, controlGroups }: TaskHost): LeftoverRuns | undefined {
  if (processes === undefined) return undefined;
  const onProblem = (run: string, error: unknown): void => log.warn("cannot inspect or end a task of an earlier agent", { run, error });
  const leftovers = new LeftoverRuns({ runs: paths.runs, launched: paths.launched, controlGroups, leaveNetworks: unpublishPorts, clock, onProblem });
  scope.defer(() => leftovers[Symbol.dispose]());
  return leftovers;
}

/** Opens the containers that are launched through the agent API. Their runs have a directory of their own. */
export async function openNestedContainers(
  { paths, scope, clock, random, log, agent }: Assembly,
  { processes, runtime, controlGroups, openRuns }: TaskHost,
  sandboxes: SandboxCollector,
  fetcher: Fetcher,
  isolateUser: NestedOptions["isolateUser"],
): Promise<NestedContainers | undefined> {
  if (processes === undefined) return undefined;
  const containers = await openRuns(paths.launched, processes.tools);
  return NestedContainers.open({
    containers,
    streams: containers.streams,
    taskStreams: processes.streams,
    taskOf: agent.containerOf,
    channels: new ProcessChannels({ runtime, controlGroups, tools: processes.tools, portsOf: (runId) => processes.portsOf(runId) }),
    sandboxes: new LaunchedSandboxLinks(sandboxes),
    fetcher,
    isolateUser,
    clock,
    signal: scope.signal,
    random,
    onProblem: (about, error) => log.warn(`${about}, launched by an operator`, { error }),
  });
}
