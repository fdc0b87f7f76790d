import type { JSX } from "preact";
import { displayName } from "../../../core/model/task-name.ts";
import type { TaskView } from "../../../wire/gen/mesarch/v1/operator.ts";
import { Action } from "../../components/action.tsx";
import { hasEnded } from "../../components/task-state.tsx";
import { command, type Json } from "../../data/client.ts";
import { may } from "../../data/permissions.ts";

export function KillTask({
  task,
  small,
}: {
  readonly task: Json<TaskView>;
  readonly small?: boolean;
}): JSX.Element {
  const { launchId = "", info } = task.record ?? {};
  const name = displayName(info) || info?.taskId?.value || launchId;
  async function kill(): Promise<string> {
    await command("killTask", { id: launchId });
    return `Killing ${name}`;
  }
  return (
    <Action
      label="Kill"
      title={`Kill ${name}?`}
      danger
      small={small}
      permitted={may("killTask") && !hasEnded(task.shownState)}
      run={kill}
    >
      <p>
        The task receives SIGTERM, and SIGKILL after its grace period. Its framework may launch a
        replacement.
      </p>
    </Action>
  );
}
