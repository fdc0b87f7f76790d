/** The roles that the framework subscribes to. It needs a role only while it waits for an offer in it. */
import { roleOf } from "../definitions/app.ts";
import type { State } from "./state.ts";

/** Each role slows the others down, because an agent is offered to one role at a time. A few are kept, since each change is a write. */
const KEPT_ROLES = 8;

export function needRole(state: State, role: string): void {
  if (state.roles.has(role)) return;
  if (state.roles.size >= Math.max(KEPT_ROLES, state.pruneRolesAt)) dropUnusedRoles(state);
  state.roles.add(role);
  state.calls.push({ type: "addRole", role });
}

function dropUnusedRoles(state: State): void {
  const used = new Set(["*", ...state.releases.values().map(({ record }) => record.role)]);
  for (const { phase, app } of state.instances.values()) if (phase === "waiting") used.add(roleOf(app));
  for (const role of state.roles.difference(used)) {
    state.roles.delete(role);
    state.calls.push({ type: "removeRole", role });
  }
  state.pruneRolesAt = 2 * state.roles.size;
}
