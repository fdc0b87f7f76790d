import { instanceOf } from "../../../core/model/task-name.ts";
import type { TaskView } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { Json } from "../../data/client.ts";
import { links } from "../../links.ts";

/** The service or job that a task belongs to. */
export function workloadOf({ record, frameworkName }: Json<TaskView>): { readonly title: string; readonly href: string } | undefined {
  const { name, taskId } = record?.info ?? {};
  if (frameworkName === "cron" && name) return { title: name, href: links.job(name) };
  if (frameworkName !== "services") return undefined;
  // Tasks of release 0.2.0 have no instance label. `shop_web.<uuid>` belongs to `/shop/web`.
  const path = taskId?.value?.split(".").slice(0, -1).join(".").replaceAll("_", "/");
  const id = instanceOf(record?.info)?.split(" ")[0] ?? (path && `/${path}`);
  return id ? { title: id, href: links.service(id) } : undefined;
}
