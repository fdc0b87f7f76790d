/** Hides the resources of roles that a caller may not view, as Mesos does. */
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ViewFilter } from "./view-filter.ts";

/** The fields that lead from an event or a view of an agent to its lists of resources. */
const PARENTS = ["event", "value", "agentAdded", "agent", "agentInfo", "record", "info"];
const LISTS = ["resources", "totalResources", "allocatedResources", "offeredResources", "total", "used", "offered"];

/** Returns a message about an agent without the resources that are reserved for, or allocated to, a hidden role. */
export function withVisibleResources<T>(message: T, sight: Pick<ViewFilter, "isWhole" | "role">): T {
  if (sight.isWhole || typeof message !== "object" || message === null) return message;
  const isVisible = ({ role, reservations, allocationInfo }: Resource): boolean =>
    [role, allocationInfo?.role, ...reservations.map((each) => each.role)].every((name) => name === undefined || name === "*" || sight.role(name));
  const fields = Object.entries(message).map(([name, value]: [string, unknown]) => {
    if (LISTS.includes(name) && Array.isArray(value)) return [name, (value as Resource[]).filter(isVisible)];
    return [name, PARENTS.includes(name) ? withVisibleResources(value, sight) : value];
  });
  return Object.fromEntries(fields) as T;
}
