/** The roles that the framework subscribes to. It needs a role only while it waits for an offer in it. */
import { roleOf } from "../../definitions/app.ts";
import { currentVersion, type State } from "../state.ts";

export function needRole(state: State, role: string): void {
  state.calls.push(...state.placement.roles.need(role, () => rolesInUse(state)));
}

function rolesInUse({ volumes, instances, services, copies }: State): Set<string> {
  const used = new Set(["*", ...volumes.releases.values().map(({ record }) => record.role)]);
  for (const { phase, app } of instances.byTaskId.values()) if (phase === "waiting") used.add(roleOf(app));
  for (const service of services.values()) if (service.waitingStep !== undefined) used.add(roleOf(currentVersion(service).app));
  for (const { role = "*" } of instances.oneOffs.values()) used.add(role);
  for (const { role } of copies.writers.values()) used.add(role);
  return used;
}
