/** Names a task in the history of changes. */
import { ownerOfTask } from "../../model/access/task-owner.ts";
import { INSTANCE_LABEL } from "../../model/labels.ts";
import { type Tables, taskIdOf } from "../../registry/tables.ts";

/** The subject of an instance begins with the id of its service, so that a filter for the service selects it. */
export function describeTask(tables: Tables, launchId: string): { readonly subject: string; readonly owner: string } {
  const task = tables.tasks.get(launchId) ?? tables.history.ofLaunch(launchId)?.task;
  if (task === undefined) return { subject: launchId, owner: "" };
  const parent = task.info?.labels?.labels.find(({ key }) => key === INSTANCE_LABEL)?.value?.split(" ")[0] ?? task.info?.name;
  const owner = ownerOfTask(task.info) ?? tables.frameworks.get(task.frameworkId)?.principal ?? "";
  return { subject: parent ? `${parent}/${taskIdOf(task)}` : taskIdOf(task), owner };
}
