/** The command that sets or removes the priority of a role (20.1). */
import { priorityError, priorityOfRole } from "../../../model/offers/priority.ts";
import { type CommandEntry, done, refuse } from "../command.ts";
import { weightedRoleError } from "../weights.ts";

/** They are part of the row `meta`, and are searched at each launch. */
const MAX_ROLES = 200;

export const setRolePriority: CommandEntry<"setRolePriority"> = {
  fromGrpc: ({ role, priority }) => ({ role, priority }),
  permissions: ({ role }) => [["updatePriority", { roles: [role] }]],
  run(state, tx, { role, priority }) {
    const { tables } = state;
    const error = weightedRoleError(state, role) ?? priorityError(priority || undefined);
    if (error !== undefined) return refuse("invalid", error);
    const roles = tables.meta!.priorities?.roles.filter((each) => each.role !== role) ?? [];
    if (priority !== "") roles.push({ role, priority });
    if (roles.length > MAX_ROLES) return refuse("invalid", `at most ${MAX_ROLES} roles can have a priority; set it on a common parent role`);
    roles.sort((a, b) => (a.role < b.role ? -1 : 1));
    // The first write of a leadership changes `meta` too.
    tx.open();
    tx.put({ table: "meta", id: "", record: { ...tables.meta!, priorities: roles.length === 0 ? undefined : { roles } } });
    return done(`new tasks in role ${role} have the priority ${priorityOfRole(tables.meta, role)}; running tasks keep theirs`);
  },
};
