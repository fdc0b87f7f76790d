/**
 * Every metric, declared once. Names, units and attribute keys are an interface for dashboards and alerts.
 *
 * An attribute key must be declared here, and its values must be few: ids, names of frameworks and the like would make
 * one series each, and belong on spans and logs.
 */
import { failoverPhases } from "../traces/spans.ts";

/** Counts events. */
export interface Counter<K extends string> {
  add(count: number, ...attributes: MetricAttributes<K>): void;
}

/** Counts measurements by size. */
export interface Histogram<K extends string> {
  record(value: number, ...attributes: MetricAttributes<K>): void;
}

export type Report<K extends string = string> = (value: number, ...attributes: MetricAttributes<K>) => void;

/** An observed value. It is read only when metrics are collected, and costs nothing in between. */
export interface Gauge<K extends string> {
  /** Registers a callback that reports the current values and may be asynchronous. Returns a function that unregisters it. */
  observe(read: (report: Report<K>) => void | Promise<void>): () => void;
}

export type MetricAttributes<K extends string> = [K] extends [never] ? [] : [attributes: Readonly<Record<K, string>>];

/** Attribute keys with their known values. A counter or histogram starts at 0 for each of these values. */
export type Keys<K extends string = string> = Readonly<Record<K, readonly string[]>>;

export interface Declaration<Kind extends InstrumentKind = InstrumentKind, K extends string = string> {
  readonly kind: Kind;
  readonly name: string;
  /** UCUM: `s`, `1` for a ratio, `{task}`. */
  readonly unit: string;
  readonly description: string;
  readonly keys: Keys<K>;
  /** Upper bounds of a histogram's buckets, in its unit. */
  readonly boundaries?: readonly number[];
}

/**
 * A gauge cannot be summed meaningfully (a revision, for example). An updowncounter can be summed across processes. A total is
 * the observed value of a counter that is maintained elsewhere.
 */
export type InstrumentKind = "counter" | "histogram" | "gauge" | "updowncounter" | "total";

type Declare<Kind extends InstrumentKind> = <const K extends string = never>(
  name: string,
  unit: string,
  description: string,
  keys?: Keys<K>,
) => Declaration<Kind, K>;

const counter = declare("counter");
const gauge = declare("gauge");
const upDownCounter = declare("updowncounter");
const total = declare("total");

function declare<Kind extends InstrumentKind>(kind: Kind): Declare<Kind> {
  return (name, unit, description, keys) => ({ kind, name, unit, description, keys: keys ?? ({} as NonNullable<typeof keys>) });
}

function histogram<const K extends string = never>(
  name: string,
  unit: string,
  description: string,
  boundaries: readonly number[],
  keys?: Keys<K>,
): Declaration<"histogram", K> {
  return { kind: "histogram", name, unit, description, keys: keys ?? ({} as Keys<K>), boundaries };
}

/** Covers the range from a fast commit to a degraded store. */
const COMMIT_SECONDS = [0.001, 0.002, 0.004, 0.006, 0.008, 0.012, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5];
/** Covers the range from a detected crash to an expired lease and beyond. */
const FAILOVER_SECONDS = [0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.3, 0.5, 0.75, 1, 1.5, 2, 3, 5, 10, 30];
const OUTAGE_SECONDS = [0.5, 1, 2, 5, 10, 30, 60, 300];
/** From a forked command to a large image pulled. */
const START_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15, 60, 300];
/** Covers garbage collections from a minor one to a pause that peers notice. */
const PAUSE_SECONDS = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1];
const ROWS = [1, 2, 4, 8, 16, 32, 64, 96, 128, 256, 512];

const CAUSES = ["bootstrap", "crash", "silence", "stuck", "handover", "expiry"];

export const outageKinds = Object.freeze(["failover", "handover", "stall", "drill", "cold_start"] as const);

/** The Mesos names, with the terminal states last. */
export const taskStates = Object.freeze([
  "TASK_STAGING",
  "TASK_STARTING",
  "TASK_RUNNING",
  "TASK_KILLING",
  "TASK_UNREACHABLE",
  "TASK_UNKNOWN",
  "TASK_FINISHED",
  "TASK_FAILED",
  "TASK_KILLED",
  "TASK_ERROR",
  "TASK_LOST",
  "TASK_DROPPED",
  "TASK_GONE",
  "TASK_GONE_BY_OPERATOR",
]);

/** Only the leader reports cluster-wide metrics. */
export const masterMetrics = Object.freeze({
  leaderStatus: upDownCounter("mesarch.leader.status", "{leader}", "1 on the leading master, 0 on a standby"),
  leaderAvailable: gauge("mesarch.leader.available", "{leader}", "1 while this master knows a leader and reaches etcd, so that calls are served"),
  failoverDuration: histogram(
    "mesarch.failover.duration", "s", "Time from when a leader last served calls to the end of a phase",
    FAILOVER_SECONDS, { phase: failoverPhases },
  ),
  failovers: counter("mesarch.failover.total", "{failover}", "Leadership takeovers, by cause", { cause: CAUSES }),
  outageDuration: histogram("mesarch.outage.duration", "s", "Time in which no leader served calls", OUTAGE_SECONDS, { kind: outageKinds }),
  standbyLag: gauge("mesarch.standby.lag", "{revision}", "Registry revisions by which this standby lags behind the leader's last write"),
  commitDuration: histogram(
    "mesarch.registry.commit.duration", "s", "Duration of a registry commit, by outcome",
    COMMIT_SECONDS, { outcome: ["committed", "passed"] },
  ),
  batchRows: histogram("mesarch.registry.batch.rows", "{row}", "Rows per registry commit", ROWS),
  backupStatus: upDownCounter("mesarch.backup.status", "{master}", "1 for the state of this master's scheduled backups", {
    state: ["unconfigured", "disabled", "pending", "ok", "failing"],
  }),
  backupTime: gauge("mesarch.backup.timestamp", "s", "Unix time of this master's newest backup, or 0"),
  drillTime: gauge("mesarch.drill.timestamp", "s", "Unix time at which the latest stored drill started, for its verdict; 0 for the others. Reported by the leader", {
    verdict: ["held", "missed", "failed"],
  }),
  mailboxDepth: gauge("mesarch.mailbox.depth", "{item}", "Inputs queued for the leader's state machine"),
  agents: upDownCounter("mesarch.agents", "{agent}", "Agents in the cluster, reported by the leader", {
    state: ["confirmed", "unconfirmed", "disconnected", "unreachable"],
  }),
  silentHosts: upDownCounter("mesarch.hosts.silent", "{agent}", "Registered agents that are silent or overdue, reported by the leader"),
  problems: gauge("mesarch.problems", "{problem}", "1 for each entry in the list of problems, reported by the leader and the frameworks", {
    kind: [], subject: [], severity: ["failure", "warning"],
  }),
  agentVerdicts: counter("mesarch.hosts.verdicts", "{verdict}", "The leader's verdicts on agents and their hosts", {
    verdict: ["silent", "overdue", "diskFailed", "unreachable", "gone", "responding", "unchecked"],
  }),
  tasks: upDownCounter("mesarch.tasks", "{task}", "Tasks still tracked in the registry, reported by the leader", { state: taskStates }),
  frameworks: upDownCounter("mesarch.frameworks", "{framework}", "Frameworks in the cluster, reported by the leader", { state: ["connected", "disconnected"] }),
  machines: upDownCounter("mesarch.maintenance.machines", "{machine}", "Machines in the maintenance schedule, reported by the leader", {
    state: ["scheduled", "down"],
  }),
  drains: upDownCounter("mesarch.maintenance.drains", "{agent}", "Agents that are draining or drained, reported by the leader", {
    state: ["waiting", "killing", "drained"],
  }),
  stores: upDownCounter("mesarch.framework.stores", "{store}", "Key-value stores of frameworks, reported by the leader"),
  storesSize: upDownCounter("mesarch.framework.stores.size", "By", "Size of all stores of frameworks, reported by the leader"),
  standbyInstances: upDownCounter("mesarch.framework.standbys", "{instance}", "Standby instances of frameworks, reported by the leader"),
  quotaRoles: upDownCounter("mesarch.quota.roles", "{role}", "Roles with a quota, reported by the leader", {
    state: ["at_limit", "below_guarantee", "within"],
  }),
  offersOutstanding: upDownCounter("mesarch.offers.outstanding", "{offer}", "Outstanding offers, reported by the leader"),
  operationsPending: upDownCounter("mesarch.operations.pending", "{operation}", "Offer operations that agents have not finished, reported by the leader"),
  launches: counter("mesarch.launches", "{task}", "Task launches committed to the registry"),
});

/** A master exports a change of these without waiting for the interval, because their alerts are quicker than the interval. */
export const watchedMetrics: ReadonlySet<Declaration> = new Set(
  (["leaderStatus", "leaderAvailable", "outageDuration", "agents", "silentHosts", "problems"] as const).map((name) => masterMetrics[name]),
);

export const agentMetrics = Object.freeze({
  taskUpdates: counter("mesarch.task.updates", "{update}", "Task status updates accepted, by state", { state: taskStates }),
  taskStartDuration: histogram(
    "mesarch.agent.task.start.duration", "s", "Time from the launch message to the running task, on the agent",
    START_SECONDS,
  ),
  agentTasksCpu: gauge(
    "mesarch.agent.tasks.cpu", "{cpu}", "CPU cores used by the agent's tasks since the last collection, and cores denied to them by throttling",
    { kind: ["used", "denied"] },
  ),
  agentTasksMemory: upDownCounter("mesarch.agent.tasks.memory", "By", "Memory used by the agent's tasks, excluding the page cache"),
  agentTasksDisk: upDownCounter("mesarch.agent.tasks.disk", "By", "Disk space used by the sandboxes of the agent's running tasks"),
  agentTasksProcesses: upDownCounter("mesarch.agent.tasks.processes", "{process}", "Number of processes in the agent's tasks"),
  agentTasksLimited: counter("mesarch.agent.tasks.limited", "{task}", "Tasks killed for exceeding a limit", { resource: ["mem", "disk"] }),
  agentOutputLines: counter("mesarch.agent.output.lines", "{line}", "Lines of tasks' output that the collector has accepted or refused", {
    outcome: ["exported", "refused"],
  }),
  agentOutputLost: counter("mesarch.agent.output.lost", "By", "Tasks' output that was deleted before its export", { cause: ["rotated", "removed"] }),
});

/** Metrics of both masters and agents. Process metrics follow the OpenTelemetry semantic conventions. */
export const daemonMetrics = Object.freeze({
  epoch: gauge("mesarch.epoch", "{revision}", "Revision of the latest epoch that this process has followed or led"),
  fencedWrites: counter("mesarch.fenced.writes", "{write}", "Writes and messages rejected because of a stale epoch"),
  open: upDownCounter("mesarch.open", "{process}", "1 if this process accepts unauthenticated calls from other hosts"),
  processCpu: total("process.cpu.time", "s", "CPU time used by the process", { "cpu.mode": ["user", "system"] }),
  processMemory: upDownCounter("process.memory.usage", "By", "Resident memory of the process"),
  processUptime: gauge("process.uptime", "s", "Time since the process started"),
  heapUsed: upDownCounter("v8js.memory.heap.used", "By", "JavaScript heap memory in use", { "v8js.heap.space.name": [] }),
  heapLimit: gauge("mesarch.heap.limit", "By", "JavaScript heap size at which the process runs out of memory and exits"),
  collections: histogram("v8js.gc.duration", "s", "Garbage collection pauses, recorded once metrics have first been collected", PAUSE_SECONDS, {
    "v8js.gc.type": ["minor", "major", "incremental", "weakcb"],
  }),
  eventLoopDelayMedian: gauge("nodejs.eventloop.delay.p50", "s", "Median event loop delay since the last collection"),
  eventLoopDelayHigh: gauge("nodejs.eventloop.delay.p99", "s", "99th percentile of the event loop delay since the last collection"),
  eventLoopDelayMax: gauge("nodejs.eventloop.delay.max", "s", "Maximum event loop delay since the last collection; sampling can make it 100 ms too low"),
  eventLoopUtilization: gauge("nodejs.eventloop.utilization", "1", "Fraction of time that the event loop was busy since the last collection"),
});

/** Of the built-in frameworks, `services` and `cron`. */
export const frameworkMetrics = Object.freeze({
  frameworkObjects: upDownCounter(
    "mesarch.framework.objects", "{object}", "Services, instances, jobs and runs by state; kind `process` is 1 on the active instance",
    { kind: [], state: [] },
  ),
  frameworkEvents: counter("mesarch.framework.events", "{event}", "Launches, failures, deployments and runs", { event: [] }),
  frameworkRequests: histogram(
    "mesarch.framework.request.duration", "s", "Time until the API begins its response",
    START_SECONDS, { method: ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OTHER"], status: ["2xx", "4xx", "5xx"] },
  ),
  workloads: gauge("mesarch.workloads", "{workload}", "Services and jobs by health state", { kind: [], state: [] }),
  // The frameworks limit the number of services and jobs that have these series.
  serviceHealth: gauge("mesarch.service.health", "{service}", "1 for the service's health state", { service: [], state: [] }),
  serviceReady: gauge("mesarch.service.instances.ready", "{instance}", "Ready instances of any version", { service: [] }),
  serviceDesired: gauge("mesarch.service.instances.desired", "{instance}", "Instances that the service should have", { service: [] }),
  serviceRestarts: total("mesarch.service.restarts", "{restart}", "Instances that ended unexpectedly", { service: [] }),
  serviceRollout: gauge(
    "mesarch.service.rollout", "{service}", "1 for the state of the latest rollout: `blocked`, `step`, `rolling`, `done`, `failed`, `rolling_back` or `rolled_back`",
    { service: [], state: [] },
  ),
  serviceLastCopy: gauge("mesarch.service.last_copy.timestamp", "s", "Time of the data in the least recent standby copy, since 1970; 0 if an instance has none", { service: [] }),
  serviceLastBackup: gauge("mesarch.service.last_backup.timestamp", "s", "Time of the data in the least recent volume backup, since 1970; 0 if an instance has none", { service: [] }),
  serviceVolumeWarnings: gauge(
    "mesarch.service.volume.warnings", "{instance}", "Instances with the warning `copy_missing`, `copy_old`, `copy_unreachable`, `backup_failed`, `backup_old` or `diverged`",
    { service: [], reason: [] },
  ),
  serviceImageAtRisk: gauge("mesarch.service.image.at_risk", "{service}", "1 while an uploaded image of the service is on too few hosts", { service: [] }),
  jobHealth: gauge("mesarch.job.health", "{job}", "1 for the job's health state", { cron_job: [], state: [] }),
  jobLastSuccess: gauge("mesarch.job.last_success.timestamp", "s", "End of the last successful run, since 1970; 0 if there was none", { cron_job: [] }),
  jobLastDuration: gauge("mesarch.job.last_success.duration", "s", "Duration of the last successful run", { cron_job: [] }),
  jobFailures: total("mesarch.job.failures", "{run}", "Runs that started and did not succeed, after their retries", { cron_job: [] }),
});

/** The values of `event` in `mesarch.framework.events`, which start at 0. */
export const frameworkEventNames = Object.freeze({
  services: [
    ...["defined", "removed"].map((change) => `service_${change}`),
    ...["started", "succeeded", "superseded", "failed"].map((change) => `deployment_${change}`),
    ...taskStates.map((state) => state.toLowerCase()),
  ],
  cron: [
    "launched", "launch_dropped", "clock_set_back",
    ...["succeeded", "failed", "timed_out", "killed", "missed", "skipped", "unknown"].map((outcome) => `run_${outcome}`),
  ],
});

/** Only services with routes have series, which end when their routes are removed. */
export const ingressMetrics = Object.freeze({
  ingressRequests: total("mesarch.ingress.requests", "{request}", "HTTP requests and TCP connections", { service: [] }),
  ingressResponses: total("mesarch.ingress.responses", "{response}", "HTTP responses by class, such as `5xx`", { service: [], status: [] }),
  ingressErrors: total("mesarch.ingress.errors", "{request}", "Requests whose connection to an instance failed or broke", { service: [] }),
  ingressRetries: total("mesarch.ingress.retries", "{attempt}", "Repeated attempts to reach an instance", { service: [] }),
  ingressActive: upDownCounter("mesarch.ingress.active", "{request}", "Open requests and connections of HAProxy's current worker", { service: [] }),
  ingressResponseTime: gauge("mesarch.ingress.response.time", "s", "Mean time until the response headers, over recent requests", { service: [] }),
  ingressTableAge: gauge("mesarch.ingress.table.age", "s", "Time since the framework confirmed the routing table; normally below 6 s"),
  ingressProblems: gauge("mesarch.ingress.problems", "{problem}", "Ports, certificates and routes that cannot be used; the log names them"),
});

export const declarations = Object.freeze({ ...masterMetrics, ...agentMetrics, ...frameworkMetrics, ...ingressMetrics, ...daemonMetrics });

type InstrumentOf<D> =
  D extends Declaration<"counter", infer K> ? Counter<K>
  : D extends Declaration<"histogram", infer K> ? Histogram<K>
  : D extends Declaration<"gauge" | "updowncounter" | "total", infer K> ? Gauge<K>
  : never;

export type InstrumentsOf<D> = { readonly [N in keyof D]: InstrumentOf<D[N]> };

export type Instruments = InstrumentsOf<typeof declarations>;

/** Builds one instrument per declaration. */
export function buildInstruments(
  build: (declaration: Declaration) => Counter<string> | Histogram<string> | Gauge<string>,
): Instruments {
  const entries = Object.entries(declarations).map(([key, declaration]) => [key, build(declaration)]);
  return Object.fromEntries(entries) as Instruments;
}
