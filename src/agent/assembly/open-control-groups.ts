/** Decides where an agent's tasks get their control groups, and makes sure that a shutdown of the host stops them. */
import { availableParallelism } from "node:os";
import type { Clock } from "../../util/async/clock.ts";
import type { Scope } from "../../util/async/scope.ts";
import { workPaths } from "../checkpoint/paths.ts";
import { ControlGroups } from "../containers/cgroups/control-groups.ts";
import { isHostShuttingDown, stopRuns } from "../containers/systemd/shutdown.ts";
import { TaskScope, type TaskScopeOptions } from "../containers/systemd/task-scope.ts";
import { findWatcher } from "../networks/isolation/watcher.ts";
import { findOwnDaemon } from "../util/own-daemon.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { CompiledAgentOptions } from "./agent-start-options.ts";

/** Returns undefined if tasks get no control groups. Call it before anything that runs tasks joins `scope`, so that they stop after it. */
export async function openControlGroups(options: CompiledAgentOptions, scope: Scope, clock: Clock, log: Logger): Promise<ControlGroups | undefined> {
  const { controlGroup, commonLimits, resources, gpus, timings } = options;
  const { root: workDirectory, runs, launched, images, unbound, networkRules } = workPaths(options.workDirectory);
  // An agent that offers more processors than its host has must not starve the host's services.
  const cpus = Math.min(resources.scalar("cpus") / 1000, availableParallelism());
  const memoryBytes = Math.round((resources.scalar("mem") / 1000) * 1024 * 1024);
  const tasks = { workDirectory, runs, launched, cpus, memoryBytes, defaultGraceMs: timings.killGraceMs };
  const unit = controlGroup !== undefined && TaskScope.isPossible ? await startScope(tasks, log) : undefined;
  const findHelpers = async (): Promise<number[]> =>
    [findOwnDaemon(images), findOwnDaemon(unbound), (await findWatcher(networkRules))?.pid].filter((pid) => pid !== undefined);
  if (unit !== undefined) scope.run((signal) => unit.supervise(findHelpers, clock, signal));
  else {
    scope.defer(async () => {
      if (await isHostShuttingDown()) await stopRuns(tasks);
    });
  }
  if (controlGroup === undefined) return undefined;
  const onProblem = (error: unknown): void => log.warn("control groups for tasks cannot be created", { error });
  const shared = { cpus, keptMemoryBytes: memoryBytes, givesDevices: gpus?.hasDevices === true, unit };
  return ControlGroups.open(controlGroup, undefined, onProblem, commonLimits, shared);
}

async function startScope(options: Omit<TaskScopeOptions, "onProblem">, log: Logger): Promise<TaskScope | undefined> {
  const unit = new TaskScope({ ...options, onProblem: (error) => log.warn("the share of tasks on this host cannot be set", { error }) });
  try {
    await unit.start();
    return unit;
  } catch (error) {
    log.warn("the systemd scope for tasks cannot be started", { error });
    return undefined;
  }
}
