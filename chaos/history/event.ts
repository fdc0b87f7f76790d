/**
 * What every actor of a run writes down, in simulation and in real runs alike (D14): one event, one JSON line. Checkers
 * read nothing else. Times are monotonic milliseconds on one clock of the run; epochs are the text of `epochText`,
 * revisions those of the registry; after a restore they go on above those from before.
 *
 * Task ids, nonces, uuids and offers are unique in a run: no two frameworks use one task id. An agent is named by its id
 * in the registry everywhere but in `actor` and in the targets of faults, which name its host; what an agent says of
 * itself (`agentStarted`, `agentObeys`) tells which is which.
 */
import type { TaskStateName } from "../../src/sdk/index.ts";
import type { OperationState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import type { CopyObservations } from "./copy-events.ts";
import type { FrameworkObservations } from "./framework-events.ts";
import type { HostObservations } from "./host-events.ts";
import type { MonitoringObservations } from "./monitoring-events.ts";
import type { RestartObservations } from "./restart-events.ts";
import type { RouteObservations } from "./route-events.ts";
import type { StableObservations } from "./stable-events.ts";

/** Quantities by resource name in thousandths; ports and other sets stand as `name:item` with 1000 each. */
export type Amounts = Readonly<Record<string, number>>;

/**
 * How a client's call went: sent; answered as done; answered as not done; or nothing was heard of it. What is unknown
 * may have happened, and may still happen, for ever.
 */
export type Outcome = "invoke" | "ok" | "fail" | "unknown";

interface Calls {
  /** `partitionAware`: true unless said otherwise. */
  readonly subscribe: { readonly framework: string; readonly failoverTimeoutMs: number; readonly movesTasks?: true; readonly partitionAware?: boolean };
  readonly launch: {
    readonly framework: string;
    readonly offers: readonly string[];
    readonly agent: string;
    /** `completionMs` is the task's `max_completion_time`. */
    readonly tasks: readonly { readonly task: string; readonly resources: Amounts; readonly completionMs?: number }[];
  };
  readonly kill: { readonly framework: string; readonly task: string; readonly graceMs: number };
  /** Of an executor, and with it all that runs in it. */
  readonly shutdown: { readonly framework: string; readonly agent: string; readonly executor: string };
  readonly acknowledge: { readonly framework: string; readonly agent: string; readonly task: string; readonly uuid: string };
  readonly reconcile: { readonly framework: string; readonly tasks: readonly string[] };
  readonly decline: { readonly framework: string; readonly offers: readonly string[] };
  readonly teardown: { readonly framework: string };
  readonly markGone: { readonly agent: string };
  /** Whether anything of the agent is offered. */
  readonly setActive: { readonly agent: string; readonly active: boolean };
  readonly convert: { readonly format: number };
  readonly enableNetwork: { readonly range: string };
  readonly setWeight: { readonly role: string; readonly weight: number };
  /** Offer operations without a launch, by their ids, which are unique in a run. An operator has no framework and no offers. */
  readonly operate: { readonly framework: string; readonly agent: string; readonly offers: readonly string[]; readonly operations: readonly string[] };
  readonly acknowledgeOperation: { readonly framework: string; readonly operation: string };
  /** `cpus` is the role's limit; 0 removes its quota. */
  readonly setQuota: { readonly role: string; readonly cpus: number };
  readonly drain: { readonly agent: string; readonly deadlineMs: number; readonly markGone: boolean; readonly safe?: true };
  readonly cancelDrain: { readonly agent: string };
  /** Continues the drains and the maintenance that a restore has brought back. */
  readonly acceptMaintenance: Record<string, never>;
  /** Gives a machine a maintenance window. */
  readonly schedule: { readonly host: string };
  readonly setDown: { readonly host: string; readonly down: boolean };
}

export type CallName = keyof Calls;
export type CallValue<K extends CallName> = Calls[K];

interface Observations extends CopyObservations, FrameworkObservations, HostObservations, MonitoringObservations, RestartObservations, RouteObservations, StableObservations {
  /** A framework's stream: what it was told. */
  readonly subscribed: { readonly framework: string };
  readonly disconnected: { readonly framework: string };
  readonly frameworkError: { readonly framework: string; readonly message: string };
  readonly offer: {
    readonly framework: string;
    readonly offer: string;
    readonly agent: string;
    readonly role: string;
    readonly resources: Amounts;
    /** Each volume is named by the label of its reservation. */
    readonly volumes?: readonly string[];
  };
  /** `uuid` is that of the operation's row, or empty if the status needs no acknowledgement. */
  readonly operationUpdate: { readonly framework: string; readonly operation: string; readonly state: OperationStateName; readonly uuid: string };
  readonly rescind: { readonly framework: string; readonly offer: string };
  readonly update: {
    readonly framework: string;
    readonly task: string;
    readonly agent: string;
    readonly state: TaskStateName;
    /** Hex; empty when only the master speaks. */
    readonly uuid: string;
    readonly source: "agent" | "executor" | "master";
    readonly reason: string;
  };
  /** Its scheduler died before it read that this launch was refused. A master says that once, before it answers the call. */
  readonly refusalUnread: { readonly framework: string; readonly task: string };
  /** An agent is lost to it or, with `executor`, an executor has ended. */
  readonly failure: { readonly framework: string; readonly agent: string; readonly executor?: string };
  /** An agent process: its start (`agent` is empty before it has an id), the epoch it now obeys, and what it was ordered by whom. */
  readonly agentStarted: { readonly agent: string; readonly starts: number };
  readonly agentObeys: { readonly agent: string };
  /** The leader of the event's epoch received a response from this agent. The actor is the master. */
  readonly agentContact: { readonly agent: string };
  /** A leader told it that it is gone, so it ended what it had, and itself. */
  readonly agentSentAway: { readonly agent: string };
  /** A leader has admitted or refused a clone of this agent. `isListed`: the registry has the clone's machine. */
  readonly cloneJudged: { readonly agent: string; readonly outcome: "admitted" | "refused"; readonly isListed: boolean };
  /** A leader has refused the agent itself as a duplicate. */
  readonly agentTakenForClone: { readonly agent: string };
  /** The host was set up anew, with an empty work directory: what starts there next is another agent. */
  readonly agentSetUp: { readonly agent: string };
  readonly agentOrdered: { readonly agent: string; readonly order: "launch" | "kill" | "cancel"; readonly launch: string };
  /** It journaled an update, before it said it; and that it forgot a launch. `replaces`: numbers of updates of it that are said no more (13.4). */
  readonly agentUpdate: {
    readonly agent: string;
    readonly launch: string;
    readonly task: string;
    readonly state: TaskStateName;
    readonly uuid: string;
    readonly number?: number;
    readonly replaces?: readonly number[];
  };
  readonly agentAcknowledged: { readonly agent: string; readonly launch: string; readonly uuid: string };
  readonly agentForgot: { readonly agent: string; readonly launch: string };
  /** The agent journaled an offer operation. */
  readonly agentOperation: { readonly agent: string; readonly uuid: string };
  /** At the final readings: the reservations in its journal, and the volumes on its disk as "role id". */
  readonly agentReservations: { readonly agent: string; readonly reserved: Amounts; readonly stored: readonly string[] };
  /** At the end: the host's subnet in the cluster network, the endpoint of every subnet, the key with which it isolates, and its own and all subnets' WireGuard keys. */
  readonly agentRoutes: {
    readonly agent: string;
    readonly subnet?: number;
    readonly routes: readonly (readonly [number, number])[];
    readonly labelKey?: string;
    readonly publicKey?: string;
    readonly publicKeys?: readonly (readonly [number, string])[];
  };
  /** A task found the data of these tasks on its volume, and has durably added its own. */
  readonly witnessVolume: { readonly task: string; readonly found: readonly string[] };
  /** The data that these tasks wrote to a volume was removed. */
  readonly volumeRemoved: { readonly writers: readonly string[] };
  /** The task itself, seen by nobody else. `pid` and `nonce` tell one start from another. */
  readonly witnessStart: { readonly task: string; readonly launch: string; readonly agent: string; readonly pid: number; readonly nonce: string };
  readonly witnessBeat: { readonly task: string; readonly nonce: string };
  readonly witnessSignal: { readonly task: string; readonly nonce: string; readonly signal: string };
  /** As a shell tells it: 128 and the number of the signal that ended it, or below that what it exited with by itself. */
  readonly witnessExit: { readonly task: string; readonly nonce: string; readonly status: number };
  /** Its health check was let know that it is ill. */
  readonly witnessIll: { readonly task: string };
  /** It is about to take all that it can get, for which it may be killed; and it got far more than it was given. */
  readonly witnessStorm: { readonly task: string; readonly nonce: string };
  readonly witnessTook: { readonly task: string; readonly nonce: string };
  /** The process of a custom executor, by its launch. Its tasks are witnesses like any others. */
  readonly executorStart: { readonly launch: string; readonly executor: string; readonly agent: string };
  /** `status`: as of a task; nobody knows it of one that was killed outright. */
  readonly executorExit: { readonly launch: string; readonly executor: string; readonly agent: string; readonly status?: number };
  /** The registry, as its own log shows it: one event a revision. `countedOps` is the number of announced writes that arrived; absent: one for each row. */
  readonly commit: { readonly master: string; readonly n: number; readonly ops: number; readonly countedOps?: number; readonly rows: readonly RowChange[];
    /** The changes that `rows` merges, in order. Only the simulation knows them. */
    readonly atoms?: readonly (readonly RowChange[])[] };
  /** Rows written by a transaction without a head, or candidate keys that came and went. */
  readonly foreign: { readonly keys: readonly string[] };
  readonly candidates: { readonly added: readonly string[]; readonly removed: readonly string[] };
  /** The store was set back to what it was at revision `to`; its own revision stands above all that it gave out before. */
  readonly restored: { readonly to: number };
  /** A fenced transaction was refused: the fence worked. */
  readonly fenced: { readonly master: string };
  /** A master began or ended to lead, by its own account. */
  readonly leads: { readonly master: string };
  readonly leadsNoMore: { readonly master: string; readonly why: string };
  /**
   * An operator's reading. `stale`: a standby's answer, labelled as such. All tasks by their ids, in the state shown;
   * those that ended may be left out. Whoever reads agents and frameworks too, reads all of them.
   */
  readonly read: {
    readonly master: string;
    readonly stale: boolean;
    readonly startedAt: number;
    readonly tasks: Readonly<Record<string, TaskStateName>>;
    readonly agents?: Readonly<Record<string, AgentStanding>>;
    readonly frameworks?: Readonly<Record<string, FrameworkStanding>>;
  };
  /**
   * The operators' stream of events: one thing and how it stands, of the snapshot or as it changed. `id` is a launch, an
   * agent or a framework; `stream` is new with each connection, which is how a gap is announced.
   */
  readonly news: {
    readonly stream: string;
    readonly snapshot: boolean;
    readonly table: "task" | "agent" | "framework";
    readonly id: string;
    readonly state: TaskStateName | AgentStanding | FrameworkStanding;
  };
  /**
   * Two clients of one leader's Mesos operator API, at the same point of their streams: what the newcomer knows from its
   * snapshot and the other was not told, and what only the other knows.
   */
  readonly compared: { readonly things: number; readonly untold: readonly string[]; readonly outdated: readonly string[] };
  /** A client asked all masters for the status. It is served if a leader answers that can write. */
  readonly serviceProbe: { readonly startedAt: number; readonly isServed: boolean };
  /** Free, offered and used of one agent, as its master counts. */
  readonly books: { readonly agent: string; readonly total: Amounts; readonly used: Amounts; readonly offered: Amounts; readonly free: Amounts };
  /** A process, once a second; at rest with what it holds after its garbage was collected. */
  readonly process: { readonly name: string; readonly rssMb: number; readonly heldMb?: number; readonly descriptors: number };
  /** The machine itself stood still until now. */
  readonly hostStall: { readonly ms: number };
  /** Something that must never be there: an unhandled rejection, a failed assertion, an alarm. */
  readonly complaint: { readonly of: string; readonly message: string };
  /** Phases of the run: quiet, chaos, healed, settled, final. */
  readonly phase: { readonly name: "quiet" | "chaos" | "healed" | "settled" | "final" };
  /** What a framework, or anybody of a whole cluster, wanted and did not have when the time for it was up. */
  readonly wishes: { readonly of: string; readonly open: readonly string[] };
  /** A claim is open until its task has had an offer, or is no longer wanted. */
  readonly claim: { readonly framework: string; readonly id: string; readonly priority: string; readonly isOpen: boolean };
  /** What is left over in the end: processes, control groups, keys. */
  readonly leftover: { readonly what: string };
  /** Whenever this changes: the agents and etcd members that the list of problems names for a failed disk, or as down. */
  readonly failedParts: { readonly parts: readonly string[] };
  /** How long a recovery took, from the fault to the next durable answer. */
  readonly recovery: { readonly fault: string; readonly ms: number };
  /** A rare branch was reached. */
  readonly mark: { readonly name: string };
}

export type ObservationName = keyof Observations;

export type FrameworkStanding = "subscribed" | "disconnected" | "removed";
export type AgentStanding = "in" | "unreachable" | "gone";
export type OperationStateName = keyof typeof OperationState;

export interface OperationRow {
  readonly agent: string;
  /** Empty for an operator's. */
  readonly framework: string;
  /** The id that its sender gave it. */
  readonly operation: string;
  readonly state: OperationStateName;
  /** What it adds to the agent's reservations; see `reservedAmountsOf`. */
  readonly change: Amounts;
  readonly destroys: readonly string[];
}

/** A row as it is after a revision; without a record it was deleted. A `task` goes by its launch id. */
export type RowChange =
  | { readonly table: "framework"; readonly id: string; readonly standing?: FrameworkStanding }
  | { readonly table: "agent"; readonly id: string; readonly standing?: AgentStanding; readonly active?: boolean; readonly term?: number; readonly total?: Amounts;
      readonly generation?: number; readonly reserved?: Amounts; readonly drain?: "draining" | "drained"; readonly route?: readonly [subnet: number, endpoint: number];
      readonly hold?: { readonly framework: string; readonly ids: readonly string[]; readonly priority: string } }
  | { readonly table: "operation"; readonly id: string; readonly operation?: OperationRow }
  /** By role. */
  | { readonly table: "quota"; readonly id: string; readonly limits?: Readonly<Record<string, Amounts>> }
  | {
      readonly table: "task";
      readonly id: string;
      readonly task?: {
        readonly task: string;
        readonly framework: string;
        readonly agent: string;
        readonly state: TaskStateName;
        readonly latest: TaskStateName;
        readonly seq: number;
        readonly uuid: string;
        readonly killed: boolean;
        readonly settled: boolean;
        readonly resources: Amounts;
        /** The launch of its executor, and what starts and ends with it. */
        readonly executor?: string;
        readonly group?: string;
        /** Its kill mark is that of a drain, or of a machine that is down. */
        readonly evicted?: true;
        readonly preempted?: true;
        readonly priority?: string;
        /** Both are absent for the role `*`. */
        readonly role?: string;
        readonly unreserved?: Amounts;
        readonly volumes?: readonly string[];
      };
    }
  /** A row among those of tasks, and deleted like one: of a launch that is an executor. */
  | {
      readonly table: "executor";
      readonly id: string;
      readonly executor: {
        readonly executor: string;
        /** Mesos' default one has none: it is over with its last task. */
        readonly hasProcess: boolean;
        readonly framework: string;
        readonly agent: string;
        readonly state: TaskStateName;
        readonly latest: TaskStateName;
        readonly killed: boolean;
        readonly evicted?: true;
        readonly preempted?: true;
        readonly priority?: string;
        readonly resources: Amounts;
      };
    }
  | {
      readonly table: "history";
      readonly id: string;
      readonly task?: {
        readonly launch: string;
        readonly task: string;
        readonly framework: string;
        readonly state: TaskStateName;
        /** Where its framework was told something else than what operators are shown. */
        readonly latest?: TaskStateName;
      };
    }
  /** Without one it is 1. */
  | { readonly table: "weight"; readonly id: string; readonly weight?: number }
  | { readonly table: "leader"; readonly id: string; readonly leadership?: LeadershipRow }
  | { readonly table: "meta"; readonly id: string };

export interface LeadershipRow {
  readonly epoch: string;
  /** Its failover and its stalls, in milliseconds since it began. */
  readonly gaps: readonly { readonly fromMs: number; readonly uncertainMs: number; readonly toMs: number }[];
}

/**
 * A fault, from when to when, and whom it met in which role. What strikes at once and lasts, as a kill does, is on until
 * whatever was struck is back. Off without targets: all of that name; the phase `healed` ends all there are.
 *
 * Targets: `master/m1`, `etcd/e2`, `framework/f1`; `agent/a1` is its process alone, which excuses no task; `host/a1`
 * is everything on that host (`host/*`: on all), `executor/LAUNCH` an executor with its tasks, and `task/t9` that task, which are
 * excused. Links: `link/master/m1~etcd/e2`.
 */
interface Faults {
  readonly fault: { readonly name: string; readonly targets: readonly string[]; readonly on: boolean };
}

interface Common {
  /** Order of writing, within the run. */
  readonly seq: number;
  readonly t: number;
  /** `framework/f1`, `agent/a2`, `witness/t9`, `registry`, `operator/m1`, `master/m1`, `nemesis`, `host`. */
  readonly actor: string;
  readonly epoch?: string;
  readonly revision?: number;
}

/** A call of one kind, at one of its two ends. */
export type CallEventOf<K extends CallName> = Extract<CallEvent, { readonly op: K }>;

export type CallEvent = {
  [K in CallName]: Common & { readonly kind: Outcome; readonly op: K; /** Pairs an invocation with its outcome, within the actor. */ readonly call: number; readonly value: Calls[K]; readonly error?: string };
}[CallName];

export type Observation = { [K in keyof Observations]: Common & { readonly kind: "observe"; readonly op: K; readonly value: Observations[K] } }[keyof Observations];

export type FaultEvent = { [K in keyof Faults]: Common & { readonly kind: "fault"; readonly op: K; readonly value: Faults[K] } }[keyof Faults];

export type HistoryEvent = CallEvent | Observation | FaultEvent;

export type Op = HistoryEvent["op"];
export type EventOf<K extends Op> = Extract<HistoryEvent, { readonly op: K }>;

/** What a writer says; the recorder adds order and time. */
export type Unrecorded = HistoryEvent extends infer E ? (E extends HistoryEvent ? Omit<E, "seq" | "t"> & { readonly t?: number } : never) : never;
