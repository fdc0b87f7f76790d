/**
 * The permission table. `docs/reference/permissions.md` shows it, and the tests check every cell. If a Mesos ACL file is configured, the file alone
 * decides the actions that have an ACL name (see `acls.ts`).
 */
import type { Kind } from "../model/access/caller.ts";
import type { AclName } from "./acls.ts";

/**
 * The objects that a permission covers.
 *
 * - `any`: all objects;
 * - `own`: objects that belong to the caller's principal;
 * - `roles`: objects in the roles that are listed for the caller;
 * - `ownInRoles`: those of them that belong to the caller's principal, or to none;
 * - `allRoles`: all objects, if the caller's roles include `%`;
 * - `users`: objects that run as the users that are listed for the caller.
 */
export type Scope = "any" | "own" | "roles" | "ownInRoles" | "allRoles" | "users";

export interface Rule {
  /** Describes the action. It follows "may not" in error messages. */
  readonly what: string;
  /** The part of the target that an error message adds to `what`. Default: its `named`. */
  readonly names?: "roles" | "user";
  readonly acl?: AclName;
  readonly may: { readonly [K in Kind]?: Scope };
  /** A policy setting that allows the action for every caller. */
  readonly orBy?: "isLeaderPublic";
  /** A permissive ACL file does not grant the action to the kinds that `may` omits: an entry must. */
  readonly explicit?: true;
  /** The action runs a command on an agent's host, or attaches to one. `--no-operator-exec` denies it to operators and viewers. */
  readonly isExec?: true;
}

const readers = { framework: "own", reader: "own", viewer: "any", operator: "any", admin: "any" } as const;
const readersByRole = { ...readers, framework: "roles", reader: "roles" } as const;
const allUsers = { ...readers, framework: "any", reader: "any" } as const;
const operators = { operator: "any", admin: "any" } as const;
const byRole = { framework: "roles", operator: "roles", admin: "any" } as const;
/** Frameworks that share a role must not be able to take each other's reservations and volumes away. */
const byCreator = { ...byRole, framework: "ownInRoles" } as const;
/** A framework must not be able to raise its own share of the cluster. */
const operatorsByRole = { operator: "roles", admin: "any" } as const;
const inSandboxes = { framework: "own", viewer: "roles", operator: "any", admin: "any" } as const;
/** An executor owns the container that its token names. */
const inContainers = { ...inSandboxes, executor: "own" } as const;
const asOthers = { framework: "users", viewer: "users", operator: "any", admin: "any" } as const;

export const rules = {
  registerFramework: { what: "subscribe in these roles", names: "roles", acl: "register_frameworks", may: { framework: "roles" } },
  resubscribe: { what: "subscribe as this framework", may: { framework: "own" } },
  runTask: { what: "run tasks as this user", names: "user", acl: "run_tasks", may: { framework: "users" } },
  raisePriority: { what: "use a priority above that of this role", names: "roles", may: { framework: "allRoles" } },
  useTasks: { what: "acknowledge, message or reconcile tasks of this framework", may: { framework: "own" } },
  killTask: { what: "kill this task", may: { framework: "own", ...operators } },
  teardownFramework: { what: "remove this framework", acl: "teardown_frameworks", may: { framework: "own", ...operators } },
  useStore: { what: "use the store of this framework, or wait as its standby", may: { framework: "own" } },
  viewStore: { what: "see this store and its size", may: { framework: "own", viewer: "any", ...operators } },
  deleteStore: { what: "delete this store", may: { framework: "own", ...operators } },
  actForUsers: { what: "authenticate users and launch tasks for them, as a trusted framework", may: { framework: "own" } },
  changeDefinition: { what: "change this service or job, or start its tasks", may: { framework: "own", admin: "any" } },
  viewDefinitionSecrets: { what: "read the environment and secrets of this service or job", may: { framework: "own", admin: "any" } },

  reserveResources: { what: "reserve resources in these roles", names: "roles", acl: "reserve_resources", may: byRole },
  unreserveResources: { what: "release this reservation", acl: "unreserve_resources", may: byCreator },
  createVolume: { what: "create volumes in these roles", names: "roles", acl: "create_volumes", may: byRole },
  destroyVolume: { what: "destroy this volume", acl: "destroy_volumes", may: byCreator },
  resizeVolume: { what: "resize volumes in these roles", names: "roles", acl: "resize_volumes", may: byCreator },
  updateQuota: { what: "change the quota of these roles", names: "roles", acl: "update_quotas", may: operatorsByRole, explicit: true },
  updateWeight: { what: "change the weight of these roles", names: "roles", acl: "update_weights", may: operatorsByRole },
  updatePriority: { what: "change the priority of these roles", names: "roles", acl: "update_weights", may: operatorsByRole, explicit: true },
  updateMaintenance: { what: "change the maintenance schedule", acl: "update_maintenance_schedules", may: operators, explicit: true },
  startMaintenance: { what: "take machines down", acl: "start_maintenances", may: operators, explicit: true },
  stopMaintenance: { what: "bring machines up", acl: "stop_maintenances", may: operators, explicit: true },
  drainAgent: { what: "drain agents", acl: "drain_agents", may: operators, explicit: true },
  reactivateDrained: { what: "reactivate drained agents", acl: "reactivate_agents", may: operators, explicit: true },

  viewFramework: { what: "see this framework", acl: "view_frameworks", may: readers },
  viewTask: { what: "see this task", acl: "view_tasks", may: readers },
  viewExecutor: { what: "see this executor", acl: "view_executors", may: readers },
  viewRole: { what: "see this role", names: "roles", acl: "view_roles", may: readersByRole },
  viewQuota: { what: "see the quota of this role", names: "roles", acl: "get_quotas", may: readersByRole },
  viewCluster: { what: "see the state of the cluster", may: allUsers },
  viewMaintenanceSchedule: { what: "see the maintenance schedule", acl: "get_maintenance_schedules", may: allUsers },
  viewMaintenanceStatus: { what: "see the status of maintenance", acl: "get_maintenance_statuses", may: allUsers },
  viewFlags: { what: "see the flags", acl: "view_flags", may: { viewer: "any", ...operators } },
  viewMetrics: { what: "read this endpoint", acl: "get_endpoints", may: { viewer: "any", ...operators } },
  viewLog: { what: "read the log of this process", acl: "access_mesos_logs", may: operators },
  dumpRegistry: { what: "read the registry", may: { viewer: "any", ...operators } },
  dumpSecrets: { what: "read secrets in the registry", may: { admin: "any" } },

  markAgentGone: { what: "mark agents as gone", acl: "mark_agents_gone", may: operators },
  deactivateAgent: { what: "deactivate agents", acl: "deactivate_agents", may: operators },
  reactivateAgent: { what: "reactivate agents", acl: "reactivate_agents", may: operators },
  setLogLevel: { what: "change the level of the log", acl: "set_log_level", may: operators },
  resolveImage: { what: "ask this agent for the digest of an image", may: { framework: "any", admin: "any" } },
  pruneImages: { what: "remove container images", acl: "prune_images", may: operators },
  stepDown: { what: "hand leadership over", may: { admin: "any" } },
  convertRegistry: { what: "convert the registry to a newer format", may: { admin: "any" } },
  configureNetwork: { what: "enable or disable the cluster network", may: { admin: "any" } },
  restrictAccess: { what: "choose which hosts may reach private ports", may: { admin: "any" } },
  drill: { what: "cause faults", may: { admin: "any" } },
  storeDrillReport: { what: "store the report of a drill", may: { admin: "any" } },
  viewDrillReports: { what: "read the reports of drills", may: { viewer: "any", ...operators } },
  viewHistory: { what: "read the history of changes", may: { framework: "own", reader: "own", viewer: "own", operator: "own", admin: "any" } },
  viewCredentials: { what: "list tokens and identities", may: operators },
  revokeCredentials: { what: "revoke a token or an identity", may: { admin: "any" } },
  endSession: { what: "end this browser session", may: { framework: "own", reader: "own", viewer: "own", operator: "own", admin: "own" } },
  manageIdentities: { what: "create tokens, or replace the authority", may: { admin: "any" } },

  registerAgent: { what: "register as this agent", acl: "register_agents", may: { agent: "own" } },
  accessSandbox: { what: "read this sandbox", acl: "access_sandboxes", may: inSandboxes },
  readLogs: { what: "read the logs in this sandbox", acl: "access_sandboxes", may: { ...inSandboxes, reader: "own" } },
  signalTask: { what: "send signals to this task", may: { framework: "own", ...operators } },
  viewContainer: { what: "see this container", acl: "view_containers", may: readers },
  startSession: {
    what: "run commands beside this task",
    acl: "launch_nested_container_sessions_under_parent_with_user",
    may: inContainers,
    isExec: true,
  },
  startSessionAs: { what: "run commands as this user", names: "user", acl: "launch_nested_container_sessions_as_user", may: asOthers },
  launchContainer: {
    what: "launch containers beside this task",
    acl: "launch_nested_containers_under_parent_with_user",
    may: inContainers,
    isExec: true,
  },
  launchContainerAs: { what: "launch containers as this user", names: "user", acl: "launch_nested_containers_as_user", may: asOthers },
  attachInput: { what: "write to this container", acl: "attach_containers_input", may: inContainers, isExec: true },
  attachOutput: { what: "read what this container writes", acl: "attach_containers_output", may: inContainers, isExec: true },
  waitContainer: { what: "wait for this container", acl: "wait_nested_containers", may: inContainers },
  killContainer: { what: "end this container", acl: "kill_nested_containers", may: inContainers },
  removeContainer: { what: "remove this container", acl: "remove_nested_containers", may: inContainers },
  viewStandalone: { what: "see containers that belong to no task", acl: "view_standalone_containers", may: { viewer: "any", ...operators } },
  launchStandalone: { what: "launch containers that belong to no task", acl: "launch_standalone_containers", may: operators, isExec: true },
  waitStandalone: { what: "wait for containers that belong to no task", acl: "wait_standalone_containers", may: operators },
  killStandalone: { what: "end containers that belong to no task", acl: "kill_standalone_containers", may: operators },
  removeStandalone: { what: "remove containers that belong to no task", acl: "remove_standalone_containers", may: operators },

  joinMasters: { what: "speak as a master", may: { master: "any" } },
  reportChange: { what: "add entries to the history of changes", may: { agent: "any", master: "any" } },
  watchLeader: {
    what: "ask who leads",
    may: { ...allUsers, agent: "any", master: "any", deployer: "any" },
    orBy: "isLeaderPublic",
  },
  serveExecutor: { what: "speak as this executor", may: { executor: "own" } },
} as const satisfies Readonly<Record<string, Rule>>;

export type Action = keyof typeof rules;
