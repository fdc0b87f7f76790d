/** The modes in which a framework launches tasks: as plain commands, with checks, in a custom executor, or as a group. */
import type { TaskInfo } from "../../../src/sdk/index.ts";
import { healthCheckOf } from "../../../src/sdk/tasks/health.ts";
import { scalarResource } from "../../../src/sdk/tasks/tasks.ts";
import { CheckInfo_Type, CommandInfo, ExecutorInfo, ExecutorInfo_Type as ExecutorType, type Resource } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Chance } from "../../sim/world/chance.ts";
import { executorCommand, nodeEnv } from "../cluster/programs.ts";

export const LAUNCH_MODES = ["command", "checked", "executor", "group"] as const;

export type LaunchMode = (typeof LAUNCH_MODES)[number];

/** How an executor behaves, which is also its id: see executor.ts. */
export const EXECUTOR_BEHAVIOURS = ["steady", "late", "twice"] as const;

export interface PreparedLaunch {
  readonly tasks: readonly TaskInfo[];
  /** The executor of a task group. */
  readonly executor?: ExecutorInfo;
}

/** Enough for an executor that is a Node program. */
export const EXECUTOR_RESOURCES: readonly Resource[] = [scalarResource("cpus", 0.1), scalarResource("mem", 192), scalarResource("disk", 1)];

/** The probability that a task eventually fails its health check and is killed. */
const UNHEALTHY_PROBABILITY = 0.3;
/** The task turns unhealthy once its witness has written this many lines, at five per second. */
const UNHEALTHY_FROM = 60;
const FILE = '"$WITNESSES/$MESOS_TASK_ID"';
const LINES = `$(wc -l < ${FILE})`;
/** The check records its own failure, so that the evidence does not depend on the system under test. */
const FAILING_CHECK = `[ ${LINES} -lt ${UNHEALTHY_FROM} ] || { read -r now rest < /proc/uptime; echo "ill $now" >> ${FILE}; exit 1; }`;

export function prepareLaunch(mode: LaunchMode, tasks: readonly TaskInfo[], witnesses: string, chance: Chance): PreparedLaunch {
  switch (mode) {
    case "command":
      return { tasks };
    case "checked":
      return { tasks: tasks.map((task) => withChecks(task, chance.happens(UNHEALTHY_PROBABILITY))) };
    case "executor": {
      const executor = custom(chance.pick(EXECUTOR_BEHAVIOURS), witnesses);
      return { tasks: tasks.map(({ command, ...task }) => ({ ...task, executor, data: CommandInfo.encode(command!).finish() })) };
    }
    case "group":
      return { tasks, executor: chance.happens(0.5) ? custom(chance.pick(EXECUTOR_BEHAVIOURS), witnesses) : defaultExecutor };
  }
}

/** The result of the task's check changes every ten seconds. */
function withChecks(task: TaskInfo, turnsUnhealthy: boolean): TaskInfo {
  const command = CommandInfo.fromPartial({ shell: true, value: `exit $((${LINES} / 50 % 2))` });
  return {
    ...task,
    check: { type: CheckInfo_Type.COMMAND, command: { command }, delaySeconds: 1, intervalSeconds: 2 },
    healthCheck: healthCheckOf({ command: turnsUnhealthy ? FAILING_CHECK : ":", delayMs: 500, intervalMs: 1_500, graceMs: 0, failures: 2 }),
  };
}

/** The same id always yields the same ExecutorInfo. */
function custom(behaviour: (typeof EXECUTOR_BEHAVIOURS)[number], witnesses: string): ExecutorInfo {
  const [value, ...args] = executorCommand as [string, ...string[]];
  const variables = Object.entries({ ...nodeEnv, WITNESSES: witnesses }).map(([name, text]) => ({ name, value: text }));
  return ExecutorInfo.fromPartial({
    type: ExecutorType.CUSTOM,
    executorId: { value: behaviour },
    command: { shell: false, value, arguments: [value, ...args], environment: { variables } },
    resources: [...EXECUTOR_RESOURCES],
  });
}

const defaultExecutor = ExecutorInfo.fromPartial({
  type: ExecutorType.DEFAULT,
  executorId: { value: "default" },
  resources: [...EXECUTOR_RESOURCES],
});
