/** Finds cycles in the dependencies that a change would leave, and orders the changed services. */
import { MesarchError } from "../../../../sdk/index.ts";
import type { App, Group } from "../../definitions/app.ts";
import { ancestorsOf } from "../../definitions/ids.ts";
import { MultiMap } from "../indexes.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";

/** The definitions after a change. Undefined stands for one that is removed. */
export interface Overlay {
  readonly apps: ReadonlyMap<string, App | undefined>;
  readonly groups: ReadonlyMap<string, Group | undefined>;
}

/**
 * Returns the position of each of `ids`, with dependencies first. Throws "invalid" for a cycle. In the graph, a service leads to its
 * dependencies and a group to its children, so each edge is followed once.
 */
export function dependencyOrder(state: State, overlay: Overlay, ids: Iterable<string>): Map<string, number> {
  const added = new MultiMap<string, string>();
  for (const id of overlay.apps.keys()) for (const group of ancestorsOf(id)) added.add(group, id);
  const successors = (id: string): Iterator<string> => {
    const app = appAfter(state, overlay, id);
    return (app === undefined ? [...state.tree.children(id), ...added.get(id)] : dependenciesAfter(state, overlay, app)).values();
  };
  const order = new Map<string, number>();
  // The search keeps its own stack, because a chain of dependencies can be thousands long.
  const path = new Set<string>();
  const stack: [string, Iterator<string>][] = [["", ids[Symbol.iterator]()]];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const { done, value: id } = top[1].next();
    if (done === true) {
      order.set(top[0], order.size);
      path.delete(top[0]);
      stack.pop();
    } else if (path.has(id)) throw cycleError([...path, id].slice([...path].indexOf(id)));
    else if (!order.has(id)) {
      path.add(id);
      stack.push([id, successors(id)]);
    }
  }
  return order;
}

export function dependenciesAfter(state: State, { groups }: Overlay, app: App): string[] {
  const inherited = ancestorsOf(app.id).flatMap((id) => (groups.has(id) ? groups : state.groups).get(id)?.dependencies ?? []);
  return [...app.dependencies, ...inherited];
}

function appAfter(state: State, { apps }: Overlay, id: string): App | undefined {
  const service = state.services.get(id);
  return apps.has(id) ? apps.get(id) : service === undefined || isRemoving(service) ? undefined : currentVersion(service).app;
}

function cycleError(cycle: readonly string[]): MesarchError {
  return new MesarchError("invalid", `the dependencies form a cycle: ${cycle.slice(0, 20).join(" -> ")}`, {
    remedy: "Remove one of these dependencies.",
  });
}
