/** Builds the tasks through which an agent follows, takes over or seals the volumes of an instance. The agent does the work, not the command. */
import { copyLabel } from "../../../core/model/copy-labels.ts";
import type { CopyInstruction } from "../../../core/model/copy-tasks.ts";
import { INSTANCE_LABEL } from "../../../core/model/labels.ts";
import { instanceName } from "../../../core/model/task-name.ts";
import type { TaskInfo } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import { taskName } from "./task-info.ts";

/** The task has no resources yet. The user of an image may not exist on the host. */
export function copyTaskOf(app: App, index: number, taskId: string, instruction: CopyInstruction): TaskInfo {
  const user = app.container?.docker === undefined ? app.user : undefined;
  const value = instruction.action === "follow" ? "exec sleep 2147483647" : "true";
  return {
    name: `${taskName(app.id)} (copy)`,
    taskId: { value: taskId },
    agentId: undefined,
    resources: [],
    limits: {},
    command: { shell: true, value, arguments: [], uris: [], user },
    killPolicy: { gracePeriod: { nanoseconds: 0n } },
    labels: { labels: [{ key: INSTANCE_LABEL, value: `${instanceName(app.id, index)} (copy)` }, copyLabel(instruction)] },
  };
}
