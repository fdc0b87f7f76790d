/**
 * The agent: `step(input, now)` and `nextDeadline()`, nothing else. Deterministic: the same journal, inputs, times and
 * randomness give the same records and words.
 */
import type { Epoch } from "../../util/base/epoch.ts";
import type { Random } from "../../util/base/random.ts";
import { Digest } from "../model/digest.ts";
import { Resources } from "../model/resources/resources.ts";
import type { JournalRecord } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { Deadlines } from "../deadlines.ts";
import { checkDue, handleCheckResult, handleImageFacts, handleScanResult, scanDue } from "./checks.ts";
import { copyReported } from "./copy-reports.ts";
import { attachFailed, completeResizes, propagateTerminations, executorDue } from "./executor/members.ts";
import { deferBehindReplay } from "./executor/replay.ts";
import { handleExecutorCall, closed, replayDue, subscribed } from "./executor/session.ts";
import { handleKilledWithoutDisk, setDiskFailed } from "./failed-disk.ts";
import { fold, snapshot } from "./fold.ts";
import { imageAwaited } from "./image-wait.ts";
import type { Input } from "./input.ts";
import { reviewKnock, updateKnock } from "./knock.ts";
import { killer, resumeLaunches } from "./launches.ts";
import { leftoversChanged } from "./leftovers.ts";
import { startVolumeChanges, volumesChanged } from "./operations.ts";
import { preemptionChanged } from "./preemption.ts";
import { AgentReservations } from "./reservations.ts";
import { cancelAnswered, recover, releaseHolders, runChanged, runDue, spawned, startFailed } from "./runs.ts";
import { fromMaster, linkClosed, linkOpened, pingDue, reportDue } from "./session.ts";
import type { AgentSettings } from "./settings.ts";
import type { AgentState, DeadlineKind } from "./state.ts";
import { daemonPortTaken, portsTaken, recordEviction } from "./ports.ts";
import { invalid, notFetched, notProvided, notStarted } from "./statuses.ts";
import { headDue, sayHeads } from "./status-stream.ts";
import { Step, type StepResult } from "./step.ts";
import { subnetLost } from "./cluster-network.ts";

type Handler<K extends Input["kind"]> = (state: AgentState, step: Step, input: Extract<Input, { kind: K }>) => void;

/** An input without a handler does not compile. */
const handlers: { readonly [K in Input["kind"]]: Handler<K> } = {
  started: (state, step, input) => started(state, step, input),
  linkOpened: (state, step, { link }) => linkOpened(state, step, link),
  linkClosed: (state, step, { link }) => linkClosed(state, step, link),
  fromMaster: (state, step, { link, batch }) => fromMaster(state, step, link, batch),
  runChanged: (state, step, input) => runChanged(state, step, input.runId, input.state),
  networksJoined: (state, _, { runId, networks }) => void Object.assign(state.runs.get(runId) ?? {}, { networks }),
  imageRead: (state, step, { runId, facts }) => handleImageFacts(state, step, runId, facts),
  imageAwaited,
  copyReported,
  portsTaken: (state, step, { runId, ports }) => portsTaken(state, step, runId, ports),
  daemonPortTaken,
  spawned: (state, step, { runId }) => spawned(state, step, runId),
  startFailed: (state, step, { runId, reason, isInvalid }) => startFailed(state, step, runId, isInvalid ? invalid(reason) : notStarted(reason)),
  fetchFailed: (state, step, { runId, reason }) => startFailed(state, step, runId, notFetched(runId, reason)),
  provisionFailed: (state, step, { runId, reason, isHung, isHostFault, lacksImages }) =>
    startFailed(state, step, runId, { ...notProvided(reason), isHung, isHostFault, lacksImages }),
  attachFailed: (state, step, { launchId, reason }) => attachFailed(state, step, launchId, reason),
  cancelled: (state, step, { runId, won }) => cancelAnswered(state, step, runId, won),
  executorSubscribed: subscribed,
  executorCall: handleExecutorCall,
  executorClosed: closed,
  checked: (state, step, { launchId, which, finding }) => handleCheckResult(state, step, launchId, which, finding),
  scanned: (state, step, { launchId, sockets, otherPorts }) => handleScanResult(state, step, launchId, sockets, otherPorts),
  volumesChanged: (state, step, { uuid, warning }) => volumesChanged(state, step, { uuid, warning }),
  leftovers: (state, step, { runs }) => leftoversChanged(state, step, runs),
  subnetLost: (state, step, { subnet }) => subnetLost(state, step, subnet),
  preemption: (state, step, { remainingMs }) => preemptionChanged(state, step, remainingMs),
  fault: faultChanged,
  killedWithoutDisk: (state, step, { runId }) => handleKilledWithoutDisk(state, step, runId),
  storage: (state, step, { storage }) => storageChanged(state, step, storage),
  deadline: (state, step) => due(state, step),
};

export interface MachineOptions {
  readonly settings: AgentSettings;
  readonly random: Random;
  /** The highest epoch obeyed, from its slot (8.1). */
  readonly epoch: Epoch;
  /** The journal, oldest first (8.3). */
  readonly records: Iterable<JournalRecord>;
}

export class AgentMachine {
  readonly #state: AgentState;

  constructor({ settings, random, epoch, records }: MachineOptions) {
    this.#state = {
      settings,
      random,
      deadlines: new Deadlines(),
      identity: { agentId: "", clusterId: "", registrationNonce: "" },
      epoch,
      actedOn: undefined,
      tasks: new Map(),
      runs: new Map(),
      executors: new Map(),
      connections: new Map(),
      replays: new Map(),
      frameworks: new Map(),
      digest: new Digest(),
      used: Resources.none,
      reservations: new AgentReservations(settings.revocable?.add(settings.resources) ?? settings.resources),
      links: new Map(),
      leader: undefined,
      confirmedOnce: false,
      isKnocking: false,
      hasFault: false,
      isDiskFailed: false,
      hasDroppedMessage: false,
      storage: "good",
      messages: { valid: 0, invalid: 0 },
      leftovers: [],
      leaving: undefined,
      preemption: undefined,
    };
    for (const record of records) fold(this.#state, record);
  }

  /** Handles one input. `now`: monotonic milliseconds, never less than before; `wall`: the time to show. */
  step(input: Input, now: number, wall: number): StepResult {
    const step = new Step(this.#state, now, wall);
    if (!deferBehindReplay(this.#state, input)) handle(this.#state, step, input);
    resumeLaunches(this.#state, step);
    releaseHolders(this.#state, step);
    propagateTerminations(this.#state, step, killer(this.#state, step));
    completeResizes(step);
    startVolumeChanges(this.#state, step);
    leaveWhenEmpty(this.#state, step);
    return step;
  }

  /** When to step with `{kind: "deadline"}` next; undefined when nothing is pending. */
  nextDeadline(): number | undefined {
    return this.#state.deadlines.next();
  }

  /** The shortest journal that means what all records so far mean: for a new file (8.3). */
  snapshot(): JournalRecord[] {
    return snapshot(this.#state);
  }

  /** For views, invariants and tests; never changed from outside. */
  get state(): Readonly<AgentState> {
    return this.#state;
  }
}

function handle(state: AgentState, step: Step, input: Input): void {
  (handlers[input.kind] as Handler<typeof input.kind>)(state, step, input as never);
}

function started(state: AgentState, step: Step, { runs, evicted = [] }: Extract<Input, { kind: "started" }>): void {
  // 8.7: kept before the first registration, so that a repeated one yields the same id.
  if (state.identity.registrationNonce === "") {
    step.journal({ $case: "identity", value: { ...state.identity, registrationNonce: state.random.hex(16) } });
  }
  for (const eviction of evicted) recordEviction(state, step, eviction);
  recover(state, step, runs);
  reviewKnock(state, step);
}

function faultChanged(state: AgentState, step: Step, { on, isDiskFailed = false }: Extract<Input, { kind: "fault" }>): void {
  state.hasFault = on;
  setDiskFailed(state, step, isDiskFailed);
  reviewKnock(state, step);
}

function storageChanged(state: AgentState, step: Step, storage: AgentState["storage"]): void {
  const wasStalled = state.storage === "stalled";
  state.storage = storage;
  if (wasStalled && storage !== "stalled") sayHeads(state, step);
}

const deadlines: { readonly [K in DeadlineKind]: (state: AgentState, step: Step, id: string) => void } = {
  knock: updateKnock,
  ping: pingDue,
  report: reportDue,
  run: runDue,
  retry: headDue,
  scan: scanDue,
  executor: (state, step, runId) => executorDue(state, step, runId, killer(state, step)),
  replay: (state, step, runId) => replayDue(state, step, runId).forEach((input) => handle(state, step, input)),
  check: (state, step, launchId) => checkDue(state, step, launchId, "check"),
  health: (state, step, launchId) => checkDue(state, step, launchId, "health"),
};

function due(state: AgentState, step: Step): void {
  for (let key = state.deadlines.takeDue(step.now); key !== undefined; key = state.deadlines.takeDue(step.now)) {
    const [kind, id = ""] = key.split("/");
    deadlines[kind as DeadlineKind](state, step, id);
  }
}

/** Gone by the registry's word: it leaves once nothing runs any more. */
function leaveWhenEmpty(state: AgentState, step: Step): void {
  if (state.leaving === undefined) return;
  for (const task of state.tasks.values()) if (!task.ended) return;
  step.output({ kind: "leave", reason: "gone", message: state.leaving });
}
