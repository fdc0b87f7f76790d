/**
 * The keys of the SDK's options, for `checkOptions`. The compiler compares each table with the type of the options that it is used for,
 * and a nested table with the type that it satisfies.
 */
import type { TraceHeaders } from "./tracing.ts";
import type { BearerToken } from "./delegation/api-client.ts";
import type { ApiServerOptions } from "./delegation/api-server.ts";
import type { FrameworkOptions } from "./scheduler/framework.ts";
import type { ContainerOptions } from "./tasks/container.ts";
import type { CustomExecutorOptions, TaskGroupOptions } from "./tasks/executors.ts";
import type { HealthCheckOptions } from "./tasks/health.ts";
import type { KeyTable } from "./unknown-options.ts";

// Calls.
const TRACE = { traceparent: true, tracestate: true, baggage: true } as const satisfies KeyTable<TraceHeaders>;
export const CALL = { ...TRACE, signal: true, timeoutMs: true } as const;
export const READ = { ...CALL, allowStale: true } as const;
export const FORCED_CALL = { ...CALL, force: true } as const;

// Tasks.
const AMOUNTS = { cpus: true, mem: true, disk: true, gpus: true } as const;
const CONTAINER = {
  image: true,
  forcePull: true,
  volumes: true,
  network: true,
  ports: true,
  hostname: true,
} as const satisfies KeyTable<ContainerOptions>;
const HEALTH_CHECK = {
  port: true,
  path: true,
  tls: true,
  command: true,
  delayMs: true,
  intervalMs: true,
  timeoutMs: true,
  graceMs: true,
  failures: true,
} as const satisfies KeyTable<HealthCheckOptions>;
const GROUP_EXECUTOR = { ...AMOUNTS, id: true, container: CONTAINER, labels: true } as const satisfies KeyTable<TaskGroupOptions["executor"]>;
const CUSTOM_EXECUTOR = { ...GROUP_EXECUTOR, command: true, env: true, uris: true, user: true } as const satisfies KeyTable<CustomExecutorOptions>;
export const COMMAND_TASK = {
  ...CUSTOM_EXECUTOR,
  name: true,
  revocable: true,
  priority: true,
  tty: true,
  killGraceMs: true,
  maxCompletionMs: true,
  healthCheck: HEALTH_CHECK,
} as const;
export const EXECUTOR_TASK = { ...AMOUNTS, id: true, name: true, labels: true, killGraceMs: true, executor: CUSTOM_EXECUTOR, data: true } as const;
export const TASK_GROUP = { tasks: true, executor: GROUP_EXECUTOR } as const;
export const LAUNCH_PROBLEM = { hostPorts: true, volumePaths: true, allowsRelativeUris: true } as const;

// Reservations and volumes.
export const RESERVATION = { role: true, principal: true, labels: true } as const;
export const VOLUME = { id: true, path: true, shared: true, principal: true } as const;
export const OPERATION = { id: true } as const;
export const FEEDBACK = { operationId: true } as const;
export const NEW_VOLUME = { ...VOLUME, ...FEEDBACK, size: true, disk: true } as const;
export const VOLUME_USE = { id: true, path: true, readOnly: true } as const;

// Frameworks.
export const FRAMEWORK_CHANGES = {
  name: true,
  roles: true,
  failoverTimeoutSeconds: true,
  hostname: true,
  webuiUrl: true,
  capabilities: true,
  labels: true,
  offerConstraints: true,
} as const;
const FRAMEWORK = { ...FRAMEWORK_CHANGES, id: true, user: true, principal: true } as const satisfies KeyTable<FrameworkOptions>;
export const LEADER_TRACKER = { masters: true, credentials: true, mastersFile: true, clock: true, onNoLeader: true } as const;
const CLIENT = { ...LEADER_TRACKER, identity: true, timeoutMs: true, trace: true } as const;
const SESSION = {
  ...CLIENT,
  framework: FRAMEWORK,
  signal: true,
  autoAcknowledge: true,
  watchHosts: true,
  watchAgents: true,
  maxQueuedEvents: true,
  maxPendingCalls: true,
  maxPendingBytes: true,
} as const;
export const SCHEDULER = { ...SESSION, connectTimeoutMs: true, authorization: true } as const;
export const CAMPAIGN = { ...SESSION, address: true, takeoverAfterMs: true, host: true, onStandby: true } as const;
export const OFFER_CALL = { ...CALL, refuseSeconds: true } as const;
export const DESTROY_VOLUME = { ...OFFER_CALL, ...FEEDBACK } as const;
export const KILL = { ...CALL, agentId: true, graceMs: true } as const;
export const CLOSE = { timeoutMs: true } as const;
export const TRACKER = {
  refuseSeconds: true,
  claims: true,
  suppress: true,
  orphans: true,
  retainEnded: true,
  retryMs: true,
  avoidedPorts: true,
} as const;
const DEMAND = { resources: true, ports: true, role: true, priority: true, agentId: true } as const;
export const CLAIM = {
  ...DEMAND,
  ids: true,
  avoidedHosts: true,
  conditions: true,
  onePerHost: true,
  maintenanceLeadMs: true,
  onBehalfOf: true,
} as const;
export const DESIRED_TASK = {
  ...DEMAND,
  key: true,
  executor: true,
  owner: true,
  buildCost: true,
  placement: true,
  claim: true,
  spread: true,
  build: true,
  relaunch: true,
} as const;
export const TRACKER_ADD = { revive: true } as const;
export const TRACKER_KILL = { graceMs: true } as const;
export const TRACKER_DRIVER = { onChange: true, persist: true, onEvent: true, onCallError: true, clock: true } as const;
export const TRACKER_RUN = { until: true } as const;
export const MEMORY_STORE = { maxBytes: true } as const;
export const STORE_LIST = { prefix: true, after: true, limit: true } as const;

// Executors.
export const EXECUTOR = { env: true } as const;
export const UPDATE = { message: true, data: true, healthy: true, labels: true, reason: true } as const;

// Operators.
export const OPERATOR = { ...CLIENT, agentCredentials: true, log: true } as const;
export const TASK_FILTER = { frameworkId: true, agentId: true, finished: true, limit: true } as const;
export const OPERATION_FILTER = { frameworkId: true, agentId: true, uuid: true, finished: true } as const;
export const LEADER_HISTORY = { ...READ, limit: true } as const;
export const REGISTRY = { ...READ, kinds: true } as const;
export const HOST_ACCESS = { ...READ, knownDigest: true, waitsForChange: true } as const;
export const PUBLIC_PORTS = { framework: true, taskName: true, ports: true } as const;
export const FIND_FRAMEWORK = { ...READ, waitsWhile: true } as const;
export const EVENTS = { snapshot: true, signal: true } as const;
export const LOGS = { stream: true, offset: true, follow: true, timeoutMs: true, times: true, signal: true } as const;
export const KILL_TASK = { ...CALL, graceMs: true } as const;
export const SIGNAL_TASK = { ...CALL, group: true } as const;
export const REVOKE_TOKEN = { ...FORCED_CALL, keepCertificates: true } as const;
export const GRANT = { kind: true, principal: true, holder: true, roles: true, users: true, project: true } as const;
export const QUOTA = { guarantees: true, limits: true } as const;
export const NETWORK = { range: true, port: true, mtu: true, isIsolated: true, isEncrypted: true, force: true } as const;
export const DRAIN = { ...CALL, deadlineMs: true, maxGraceMs: true, markGone: true, safe: true, stopImmovable: true } as const;
export const WINDOW = { start: true, durationMs: true, machines: true } as const;

// Trusted frameworks.
export const MASTER_ORIGINS = { operator: true, isSecure: true, clock: true } as const;
export const USERS = { operator: true, frameworkUser: true, acceptsDeployers: true, keepsRights: true, clock: true } as const;
const API_AGENTS = { hasPath: true, users: true } as const satisfies KeyTable<ApiServerOptions["agents"]>;
export const API_SERVER = {
  ip: true,
  port: true,
  advertiseHost: true,
  identity: true,
  users: true,
  agents: API_AGENTS,
  origins: true,
  handle: true,
  features: true,
  handlePublic: true,
  forwardTo: true,
  otherStandbys: true,
  isLongPoll: true,
  onError: true,
} as const;
const BEARER = { token: true, ca: true } as const satisfies KeyTable<BearerToken>;
export const API_CLIENT = { name: true, operator: true, identity: true, bearer: BEARER, timeoutMs: true, trace: true } as const;
export const API_CALL = { method: true, path: true, body: true, headers: true, isIdempotent: true, reusesConnection: true, signal: true } as const;
export const API_READ = { path: true, signal: true } as const;
