/** The structure and evaluation of a Mesos ACL file (Mesos 20.2). */
import { isWithin } from "../model/offers/roles.ts";
import type { ActionTarget } from "./policy.ts";

/** The principals or objects that an entry applies to. */
export type Entity = { readonly type: "any" } | { readonly type: "none" } | { readonly type: "some"; readonly values: readonly string[] };

export interface Acl {
  readonly principals: Entity;
  readonly objects: Entity;
}

/**
 * For each ACL: the name of its object field in the file, and the property of the action's target that the objects are compared with.
 * The property is undefined if Mesos does not distinguish the objects, so that an entry applies to all or none.
 */
export const aclObjects = {
  register_frameworks: ["roles", "roles"],
  run_tasks: ["users", "user"],
  reserve_resources: ["roles", "roles"],
  unreserve_resources: ["reserver_principals", "owner"],
  create_volumes: ["roles", "roles"],
  destroy_volumes: ["creator_principals", "owner"],
  teardown_frameworks: ["framework_principals", "owner"],
  update_weights: ["roles", "roles"],
  get_endpoints: ["paths", "named"],
  get_quotas: ["roles", "roles"],
  update_quotas: ["roles", "roles"],
  view_frameworks: ["users", "user"],
  view_tasks: ["users", "user"],
  view_executors: ["users", "user"],
  access_sandboxes: ["users", "user"],
  access_mesos_logs: ["logs", undefined],
  view_roles: ["roles", "roles"],
  view_flags: ["flags", undefined],
  launch_nested_containers_as_user: ["users", "user"],
  launch_nested_containers_under_parent_with_user: ["users", "user"],
  kill_nested_containers: ["users", "user"],
  wait_nested_containers: ["users", "user"],
  launch_nested_container_sessions_as_user: ["users", "user"],
  launch_nested_container_sessions_under_parent_with_user: ["users", "user"],
  attach_containers_input: ["users", "user"],
  attach_containers_output: ["users", "user"],
  view_containers: ["users", "user"],
  set_log_level: ["level", undefined],
  remove_nested_containers: ["users", "user"],
  register_agents: ["agents", undefined],
  update_maintenance_schedules: ["machines", undefined],
  get_maintenance_schedules: ["machines", undefined],
  start_maintenances: ["machines", undefined],
  stop_maintenances: ["machines", undefined],
  get_maintenance_statuses: ["machines", undefined],
  mark_agents_gone: ["agents", undefined],
  launch_standalone_containers: ["users", undefined],
  kill_standalone_containers: ["users", undefined],
  wait_standalone_containers: ["users", undefined],
  remove_standalone_containers: ["users", undefined],
  modify_resource_provider_configs: ["resource_providers", undefined],
  view_standalone_containers: ["users", undefined],
  prune_images: ["images", undefined],
  resize_volumes: ["roles", "roles"],
  create_block_disks: ["roles", "roles"],
  destroy_block_disks: ["roles", "roles"],
  create_mount_disks: ["roles", "roles"],
  destroy_mount_disks: ["roles", "roles"],
  view_resource_providers: ["resource_providers", undefined],
  mark_resource_providers_gone: ["resource_providers", undefined],
  destroy_raw_disks: ["roles", "roles"],
  drain_agents: ["agents", undefined],
  deactivate_agents: ["agents", undefined],
  reactivate_agents: ["agents", undefined],
} as const satisfies Readonly<Record<string, readonly [member: string, about: keyof ActionTarget | undefined]>>;

export type AclName = keyof typeof aclObjects;

export interface Acls {
  /** The decision if no entry matches. */
  readonly permissive: boolean;
  readonly entries: { readonly [N in AclName]?: readonly Acl[] };
}

/** The endpoints that `get_endpoints` controls. */
export const ENDPOINTS: readonly string[] = [
  "/containerizer/debug",
  "/containers",
  "/files/debug",
  "/logging/toggle",
  "/metrics/snapshot",
  "/monitor/statistics",
];

/** The first entry that matches both principal and object decides. Every object must be allowed. `principal` is empty for an anonymous caller. */
export function isAllowed({ permissive, entries }: Acls, name: AclName, principal: string, about: ActionTarget): boolean {
  const subject = principal || undefined;
  const objects = objectsOf(name, about);
  const isRole = aclObjects[name][1] === "roles";
  const isPermitted = (object: string | undefined): boolean => {
    const deciding = entries[name]?.find((acl) => matches(acl.principals, subject) && matches(acl.objects, object, isRole));
    return deciding === undefined ? permissive : deciding.principals.type !== "none" && deciding.objects.type !== "none";
  };
  return objects.length === 0 ? permissive : objects.every(isPermitted);
}

function objectsOf(name: AclName, about: ActionTarget): readonly (string | undefined)[] {
  const [, which] = aclObjects[name];
  if (which === undefined) return [undefined];
  if (which === "roles") return about.roles ?? [undefined];
  return [which === "user" && about.user !== undefined ? accountOf(about.user) : about[which]];
}

/** Treats an empty or numeric user as root: the first means the agent's own user, and either may be root. */
export function accountOf(user: string): string {
  return /^\s*[-+]?\d*$/.test(user) ? "root" : user;
}

/** An undefined value stands for no specific principal or object, and matches only ANY and NONE. */
function matches(entity: Entity, value: string | undefined, isRole = false): boolean {
  return entity.type !== "some" || (value !== undefined && entity.values.some((listed) => listed === value || (isRole && isBelow(value, listed))));
}

/** `ads/%` matches every role below `ads`. */
function isBelow(role: string, listed: string): boolean {
  return listed.endsWith("/%") && isWithin(role, listed.slice(0, -2));
}
