/** Rows of an answer that their reader may see. */
import type { Sight } from "../sight.ts";
import { withVisibleResources } from "../visible-resources.ts";
import type { Answer, Row } from "./questions.ts";

export function visible(answer: Answer, sight: Sight): Answer {
  return sight.isWhole ? answer : filtered(answer, sight);
}

function* filtered(answer: Answer, sight: Sight): Answer {
  for (const row of answer) {
    if (row?.list === "agents") yield { ...row, value: withVisibleResources(row.value, sight) };
    else yield row !== undefined && isSeen(row, sight) ? row : undefined;
  }
}

function isSeen({ list, value }: Row, sight: Sight): boolean {
  switch (list) {
    case "tasks":
    case "unreachableTasks":
    case "completedTasks":
      return sight.task(value.frameworkId?.value ?? "", value.user);
    case "executors":
      return sight.executor(value.executorInfo?.frameworkId?.value ?? "", value.executorInfo?.command?.user);
    case "frameworks":
    case "completedFrameworks":
      return sight.framework(value.frameworkInfo?.id?.value ?? "");
    case "offers":
    case "taskCounts":
      return sight.framework(list === "offers" ? (value.frameworkId?.value ?? "") : value.frameworkId);
    case "roles":
      return sight.role(value.role.name ?? "");
    case "weights":
      return sight.role(value.role ?? "");
    case "agents":
      return true;
  }
}
