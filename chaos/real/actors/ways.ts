/** The ways in which a framework has its tasks run: as mere commands, with checks, in an executor of its own, as a group. */
import type { TaskInfo } from "../../../src/sdk/index.ts";
import { healthCheckOf } from "../../../src/sdk/tasks/health.ts";
import { scalarResource } from "../../../src/sdk/tasks/tasks.ts";
import { CheckInfo_Type, CommandInfo, ExecutorInfo, ExecutorInfo_Type as ExecutorType, type Resource } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Chance } from "../../sim/chance.ts";
import { executorCommand, nodeEnv } from "../cluster/programs.ts";

export const WAYS = ["command", "checked", "executor", "group"] as const;

export type Way = (typeof WAYS)[number];

/** How an executor behaves, which is also its id: see executor.ts. */
export const MANNERS = ["steady", "late", "twice"] as const;

export interface Arranged {
  readonly tasks: readonly TaskInfo[];
  /** That of a group. */
  readonly executor?: ExecutorInfo;
}

/** Of an executor, which may be a program of node. */
export const EXECUTOR_RESOURCES: readonly Resource[] = [scalarResource("cpus", 0.1), scalarResource("mem", 192), scalarResource("disk", 1)];

/** So often a health check finds its task ill one day, which ends it. */
const FALLS_ILL = 0.3;
/** Lines that a witness has written by then, five a second. */
const ILL_FROM = 60;
const FILE = '"$WITNESSES/$MESOS_TASK_ID"';
const LINES = `$(wc -l < ${FILE})`;
/** Says so itself, as nobody else is to be believed. */
const ILL = `[ ${LINES} -lt ${ILL_FROM} ] || { read -r now rest < /proc/uptime; echo "ill $now" >> ${FILE}; exit 1; }`;

export function arranged(way: Way, tasks: readonly TaskInfo[], witnesses: string, chance: Chance): Arranged {
  switch (way) {
    case "command":
      return { tasks };
    case "checked":
      return { tasks: tasks.map((task) => withChecks(task, chance.happens(FALLS_ILL))) };
    case "executor": {
      const executor = custom(chance.pick(MANNERS), witnesses);
      return { tasks: tasks.map(({ command, ...task }) => ({ ...task, executor, data: CommandInfo.encode(command!).finish() })) };
    }
    case "group":
      return { tasks, executor: chance.happens(0.5) ? custom(chance.pick(MANNERS), witnesses) : byDefault };
  }
}

/** The finding of its check changes every ten seconds. */
function withChecks(task: TaskInfo, fallsIll: boolean): TaskInfo {
  const command = CommandInfo.fromPartial({ shell: true, value: `exit $((${LINES} / 50 % 2))` });
  return {
    ...task,
    check: { type: CheckInfo_Type.COMMAND, command: { command }, delaySeconds: 1, intervalSeconds: 2 },
    healthCheck: healthCheckOf({ command: fallsIll ? ILL : ":", delayMs: 500, intervalMs: 1_500, graceMs: 0, failures: 2 }),
  };
}

/** Always the same under one id. */
function custom(manner: (typeof MANNERS)[number], witnesses: string): ExecutorInfo {
  const [value, ...args] = executorCommand as [string, ...string[]];
  const variables = Object.entries({ ...nodeEnv, WITNESSES: witnesses }).map(([name, text]) => ({ name, value: text }));
  return ExecutorInfo.fromPartial({
    type: ExecutorType.CUSTOM,
    executorId: { value: manner },
    command: { shell: false, value, arguments: [value, ...args], environment: { variables } },
    resources: [...EXECUTOR_RESOURCES],
  });
}

const byDefault = ExecutorInfo.fromPartial({ type: ExecutorType.DEFAULT, executorId: { value: "default" }, resources: [...EXECUTOR_RESOURCES] });
