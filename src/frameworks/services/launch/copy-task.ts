/** Builds the tasks through which an agent follows, takes over or seals the volumes of an instance. The agent does the work, not the command. */
import { copyLabel } from "../../../core/model/volumes/copy-labels.ts";
import { type CopyInstruction, IMAGE_CREDENTIALS_VARIABLE } from "../../../core/model/volumes/copy-tasks.ts";
import { INSTANCE_LABEL } from "../../../core/model/labels.ts";
import { instanceName } from "../../../core/model/task-name.ts";
import type { TaskInfo } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import { secretVariable } from "./environment.ts";
import { taskName } from "./task-info.ts";

/** The task has no resources yet. The user of an image may not exist on the host. */
export function copyTaskOf(app: App, index: number, taskId: string, instruction: CopyInstruction, credentials: readonly Uint8Array[] = []): TaskInfo {
  const user = app.container?.docker === undefined ? app.user : undefined;
  const value = instruction.action === "follow" ? "exec sleep 2147483647" : "true";
  return {
    name: `${taskName(app.id)} (copy)`,
    taskId: { value: taskId },
    agentId: undefined,
    resources: [],
    limits: {},
    command: { shell: true, value, arguments: [], uris: [], user, ...(credentials.length > 0 && { environment: environmentWith(credentials) }) },
    killPolicy: { gracePeriod: { nanoseconds: 0n } },
    labels: { labels: [{ key: INSTANCE_LABEL, value: `${instanceName(app.id, index)} (copy)` }, copyLabel(instruction)] },
  };
}

/** The last variable of a name wins in every release. So the credentials never reach the process, whose user other tasks may share. */
function environmentWith(credentials: readonly Uint8Array[]): NonNullable<TaskInfo["command"]>["environment"] {
  const name = IMAGE_CREDENTIALS_VARIABLE;
  return { variables: [...credentials.map((value) => secretVariable(name, value)), { name, value: "" }] };
}
