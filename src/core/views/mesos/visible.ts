/** Filters a response down to the rows that the caller may see. */
import { labelledOwner } from "../../model/access/task-owner.ts";
import type { ViewFilter } from "../view-filter.ts";
import { withVisibleResources } from "../visible-resources.ts";
import type { QueryRows, Row } from "./queries.ts";
import { isOperationVisible } from "../operations.ts";

export function visible(rows: QueryRows, filter: ViewFilter): QueryRows {
  return filter.isWhole ? rows : filtered(rows, filter);
}

function* filtered(rows: QueryRows, filter: ViewFilter): QueryRows {
  for (const row of rows) {
    if (row?.list === "agents") yield { ...row, value: withVisibleResources(row.value, filter) };
    else yield row !== undefined && isVisible(row, filter) ? row : undefined;
  }
}

function isVisible({ list, value }: Row, filter: ViewFilter): boolean {
  switch (list) {
    case "tasks":
    case "unreachableTasks":
    case "completedTasks":
      return filter.task(value.frameworkId?.value ?? "", value.user, labelledOwner(value.labels));
    case "executors":
      return filter.executor(
        value.executorInfo?.frameworkId?.value ?? "",
        value.executorInfo?.command?.user,
        labelledOwner(value.executorInfo?.labels),
      );
    case "frameworks":
    case "completedFrameworks":
      return filter.framework(value.frameworkInfo?.id?.value ?? "");
    case "offers":
    case "taskCounts":
      return filter.framework(list === "offers" ? (value.frameworkId?.value ?? "") : value.frameworkId);
    case "roles":
      return filter.role(value.role.name ?? "");
    case "weights":
      return filter.role(value.role ?? "");
    case "quotaInfos":
    case "quotaConfigs":
      return filter.quota(value.role ?? "");
    case "operations":
      return isOperationVisible(filter, { frameworkId: value.frameworkId?.value ?? "", info: value.info });
    case "windows":
    case "drainingMachines":
    case "downMachines":
    case "agents":
      return true;
  }
}
