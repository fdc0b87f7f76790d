/**
 * The leading master: `step(input, now)` and `nextDeadline()`, nothing else. Deterministic: the same tables, inputs,
 * times and randomness give the same writes and words.
 */
import type { Random } from "../../util/base/random.ts";
import { Allocator } from "../allocator/allocator.ts";
import { NEWEST_FORMAT } from "../registry/formats.ts";
import { Deadlines } from "../deadlines.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import type { RowEncoder } from "../registry/row-encoder.ts";
import type { Tables } from "../registry/tables.ts";
import * as allocation from "./offers/allocation.ts";
import * as agents from "./agents/sessions.ts";
import * as deadlines from "./deadlines.ts";
import { noteAgentChanges } from "./outbound/agent-events.ts";
import { AgentWatch } from "./state/agent-watch.ts";
import * as delivery from "./tasks/delivery.ts";
import { FAILED_MIDWAY, failureReplies } from "./failure-replies.ts";
import * as inSteps from "./state/in-steps.ts";
import { Unfinished } from "./state/in-steps.ts";
import * as instances from "./stores/instances.ts";
import * as standbys from "./stores/standbys.ts";
import * as storeCalls from "./stores/calls.ts";
import * as storeRoom from "./stores/room.ts";
import { Instances } from "./state/instances.ts";
import * as leadership from "./leadership.ts";
import * as lineage from "./state/lineage.ts";
import * as liveness from "./agents/liveness.ts";
import { leftoversReported } from "./agents/leftovers.ts";
import { preemptionReported } from "./maintenance/drain.ts";
import * as maintenance from "./maintenance/review.ts";
import { InverseOffers } from "./state/inverse-offers.ts";
import { AgentStreams } from "./state/agent-streams.ts";
import { ReportedEndings } from "./state/reported-endings.ts";
import { ListeningTime } from "./state/listening-time.ts";
import { Milestones } from "./state/milestones.ts";
import { Pings } from "./state/pings.ts";
import { Subscriptions } from "./state/subscriptions.ts";
import { countChanges, countTraffic, newTallies } from "./state/tallies.ts";
import { UnaccountedTasks } from "./state/unaccounted-tasks.ts";
import * as messages from "./executors/messages.ts";
import * as mesosEvents from "./outbound/mesos-events.ts";
import * as operations from "./operations/delivery.ts";
import * as notices from "./outbound/operator-events.ts";
import * as answers from "./operator/query-responses.ts";
import { mesosCall } from "./operator/execute.ts";
import * as operator from "./operator/dispatch.ts";
import * as schedulerCalls from "./scheduler/dispatch.ts";
import * as forgotten from "./tasks/forgotten.ts";
import { UpdateBacklog } from "./state/update-backlog.ts";
import * as updates from "./tasks/updates.ts";
import type { Input } from "./step/input.ts";
import type { Compatibility, Leadership, MasterSettings } from "./step/settings.ts";
import type { MasterState } from "./state/state.ts";
import { type Step, Tx } from "./step/tx.ts";
import { probed } from "./hosts/probes.ts";
import { Hosts } from "./state/hosts.ts";
import * as network from "./network/rounds.ts";
import { NetworkRounds } from "./state/network.ts";
import { Claims } from "./state/claims.ts";

export type Handler<K extends Input["kind"]> = (state: MasterState, tx: Tx, input: Extract<Input, { kind: K }>) => void;

/** An input without a handler does not compile. */
const handlers: { readonly [K in Input["kind"]]: Handler<K> } = {
  subscribe: instances.subscribe,
  storeCall: storeCalls.call,
  instanceAlive: standbys.heartbeat,
  etcdQuota: storeRoom.etcdQuota,
  call: schedulerCalls.call,
  rest: inSteps.goOn,
  schedulerClosed: instances.streamClosed,
  streamsWaiting: (state, _tx, { on }) => void (state.hasWaitingStreams = on),
  agentOpened: agents.opened,
  agentReport: agents.reported,
  agentUpdate: updates.received,
  agentForgot: forgotten.received,
  agentOperationFinished: operations.finished,
  agentPong: agents.pong,
  agentLeftovers: leftoversReported,
  agentPreemption: preemptionReported,
  agentNetworkClaim: network.claimed,
  networkCutOff: network.setCutOff,
  agentEpochRefused: agents.epochRefused,
  agentMessage: messages.fromExecutor,
  agentRead: delivery.read,
  agentClosed: agents.closed,
  hostProbed: (state, tx, input) => {
    probed(state, tx, input);
    standbys.reviewHost(state, tx, input.agentId);
  },
  outreached: liveness.outreached,
  operator: operator.call,
  mesosOrder: mesosCall,
  rowsWanted: answers.begin,
  rowsTaken: answers.continueResponse,
  snapshotWanted: operator.snapshotPage,
  watched: notices.watched,
  deadline: deadlines.due,
  stalled: leadership.stalled,
  readOnly: leadership.readOnly,
  nearlyFull: leadership.nearlyFull,
  compatibility: leadership.compatibility,
  acls: leadership.acls,
  leaderRecord: leadership.record,
};

/** The functions here depend only on their arguments and the tables. Anything else that can change comes in as an input. */
export interface MachineOptions {
  readonly leadership: Leadership;
  readonly settings: MasterSettings;
  readonly tables: Tables;
  readonly random: Random;
  readonly encoder: RowEncoder;
  /** An encoder that encrypts secrets. Absent: this master has no key. */
  readonly sealingEncoder?: RowEncoder;
  /** Whether operators listen to events from the beginning on. Absent: they do. */
  readonly watched?: boolean;
  /**
   * Random: names the leadership in marks (9.6), whichever of its machines wrote that first, as what was said meanwhile may
   * name it already. Absent: this is its only machine.
   */
  readonly reign?: string;
  /** Milliseconds since 1970 now. Absent: its leadership begins with it. */
  readonly wallMs?: number;
  /** Whether a leader of this cluster made this mark (9.6). Absent: nobody can tell. */
  readonly proves?: (mark: BatchMark) => boolean;
  /** The initial value. Absent: the newest format, and no sealing. */
  readonly compatibility?: Compatibility | undefined;
}

export class MasterMachine {
  readonly #state: MasterState;
  readonly #encoder: RowEncoder;
  readonly #sealingEncoder: RowEncoder;

  constructor(options: MachineOptions, now: number) {
    const { leadership: led, settings, tables, random, encoder, sealingEncoder = encoder } = options;
    this.#encoder = encoder;
    this.#sealingEncoder = sealingEncoder;
    const idNonce = random.hex(4);
    this.#state = {
      leadership: led,
      epoch: { generation: led.generation, revision: led.revision },
      settings,
      policy: { ...settings.policy },
      tables,
      allocator: new Allocator({ filterGpuResources: settings.filterGpuResources, region: settings.domain?.faultDomain?.region?.name }),
      deadlines: new Deadlines(),
      random,
      watched: { own: options.watched ?? true, mesos: options.watched ?? true },
      tallies: newTallies(),
      answers: new Map(),
      proves: options.proves ?? (() => false),
      compatibility: options.compatibility ?? { format: NEWEST_FORMAT, canSeal: false },
      idNonce,
      reign: options.reign ?? random.hex(8),
      counters: { framework: 0, agent: 0, offer: 0, leader: 0, message: 0 },
      startedAt: now,
      startedAtMs: options.wallMs ?? led.electedAtMs,
      clockAtStart: tables.head?.clusterClock ?? 0,
      subscriptions: new Subscriptions(),
      instances: new Instances(),
      unfinished: new Unfinished(idNonce),
      offers: new Map(),
      offersByAgent: new Map(),
      oldOffers: {},
      claims: new Claims(),
      inverseOffers: new InverseOffers(),
      agentsToReview: new Set(),
      recentLosses: { at: new Map(), away: new Set(), unexcused: new Set() },
      agents: new AgentStreams(),
      listening: new ListeningTime(now),
      hasWaitingStreams: false,
      pings: new Pings(settings.hostCheckIntervalMs > 0),
      hosts: new Hosts(),
      agentWatch: new AgentWatch(),
      network: new NetworkRounds(),
      losses: [],
      leftovers: new Map(),
      unaccounted: new UnaccountedTasks(),
      endingsTold: new ReportedEndings(),
      updateBacklog: new UpdateBacklog(),
      pruning: { found: [], look: undefined },
      milestones: new Milestones(),
      newcomers: new Map(),
      idleBytes: new Map(),
      stalled: false,
      isOutreached: false,
      readOnly: "",
      nearlyFull: "",
    };
    leadership.begin(this.#state, now);
  }

  /**
   * Handles one input. `now`: monotonic milliseconds, never less than before. When it throws, that is a bug: the tables
   * are as before the step, the rest of the state is not to be trusted, and the machine is not to be used again (3.9).
   */
  step(input: Input, now: number): Step {
    // Before anything is concluded from what comes now, or does not.
    this.#state.listening.look(now, this.#state.deadlines.next());
    const encoder = this.#state.compatibility.canSeal ? this.#sealingEncoder : this.#encoder;
    const tx = new Tx(this.#state.tables, now, encoder, () => lineage.opening(this.#state));
    const consumption = this.#state.tables.consumption.version;
    const handle = handlers[input.kind] as Handler<typeof input.kind>;
    try {
      handle(this.#state, tx, input as never);
      countChanges(this.#state, tx);
      if (this.#state.tables.consumption.version !== consumption) allocation.consumptionChanged(this.#state, now);
      maintenance.noteChanges(this.#state, tx);
      noteAgentChanges(this.#state, tx);
      network.noteChanges(this.#state, now);
      mesosEvents.emitChanges(this.#state, tx);
    } catch (error) {
      tx.rollBack();
      throw error;
    }
    const step = tx.finish();
    countTraffic(this.#state, input, step.messages);
    if (step.continuation === undefined) return step;
    if (input.kind === "rest") return { ...step, continuation: { ...input, ...step.continuation } };
    const onFailure = failureReplies(input, FAILED_MIDWAY);
    const accept = schedulerCalls.acceptOf(input);
    return { ...step, continuation: { ...step.continuation, onFailure, ...(accept && { accept }) } };
  }

  /** When to step with `{kind: "deadline"}` next; undefined when nothing is pending. */
  nextDeadline(): number | undefined {
    return this.#state.deadlines.next();
  }

  /** For views, invariants and tests; never changed from outside. */
  get state(): Readonly<MasterState> {
    return this.#state;
  }
}
