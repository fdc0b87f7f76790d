/**
 * Warms up a standby, so that the code of a takeover is compiled before it is needed. It runs the real leader loop and
 * sessions on scratch tables, and each leadership takes over the agents and tasks of the previous one. It performs no I/O
 * and shares no state with the master.
 */
import { AgentSessions } from "../../api/master/agent-sessions.ts";
import { type LeadershipAccess, Numbers } from "../../api/master/leadership.ts";
import { SchedulerSessions } from "../../api/master/scheduler-sessions.ts";
import type { Output } from "../../core/master/step/output.ts";
import { NEWEST_FORMAT } from "../../core/registry/formats.ts";
import { Tables } from "../../core/registry/tables.ts";
import { createLogger } from "../../telemetry/logs/logger.ts";
import { telemetryOff } from "../../telemetry/off.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Random } from "../../util/base/random.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { agentDirectory } from "../leading/agent-directory.ts";
import { BatchMarks } from "../leading/batch-marks.ts";
import { LeaderLoop } from "../leading/leader-loop.ts";
import type { MasterOptions } from "../options.ts";
import { decodeRow } from "../registry-codec.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { FailoverRecord } from "../reporting/failover-record.ts";
import { WarmUpAgent, WarmUpFramework } from "./warm-up-clients.ts";

export type WarmUpOptions = Pick<MasterOptions, "machine" | "warmUpRounds" | "batchLimit">;

const AGENTS = 5;
const NAME = "warm-up";

/** Time stands still, so no timeout expires and no timer outlives the warm-up. */
const frozenClock: Clock = {
  now: () => performance.timeOrigin,
  wall: () => Math.floor(performance.timeOrigin),
  after(ms, callback) {
    const immediate = ms > 0 ? undefined : setImmediate(callback);
    return () => clearImmediate(immediate);
  },
};

/** Runs `warmUpRounds` leaderships and yields to the event loop after each action. Stops when aborted. Returns the scratch tables. */
export async function warmUp(options: WarmUpOptions, random: Random, signal: AbortSignal): Promise<Tables> {
  const tables = new Tables();
  if (options.warmUpRounds === 0 || signal.aborted) return tables;
  const cluster = new WarmUpCluster(options, random, tables);
  for (let round = 0; round < options.warmUpRounds && !signal.aborted; round += 1) await cluster.lead(signal);
  return tables;
}

class WarmUpCluster {
  readonly #options: WarmUpOptions;
  readonly #random: Random;
  readonly #tables: Tables;
  readonly #telemetry = telemetryOff(createLogger({ service: NAME, role: NAME, name: NAME, level: "silent", destination: { write: () => {} } }));
  readonly #agentSessions: AgentSessions;
  readonly #schedulerSessions: SchedulerSessions;
  readonly #agents: readonly WarmUpAgent[];
  readonly #framework: WarmUpFramework;
  #revision = 0;

  constructor(options: WarmUpOptions, random: Random, tables: Tables) {
    this.#options = options;
    this.#random = random;
    this.#tables = tables;
    tables.apply({ table: "meta", id: "", record: { clusterId: NAME, generation: 1, format: NEWEST_FORMAT, lastEpochBefore: undefined } });
    const numbers = new Numbers();
    this.#agentSessions = new AgentSessions(numbers, {}, undefined, frozenClock);
    this.#schedulerSessions = new SchedulerSessions(numbers, frozenClock, random, this.#telemetry);
    this.#agents = Array.from({ length: AGENTS }, (_, index) => new WarmUpAgent(`a${index}`, this.#agentSessions, tables));
    this.#framework = new WarmUpFramework(this.#schedulerSessions);
  }

  async lead(signal: AbortSignal): Promise<void> {
    const marks = new BatchMarks(this.#tables);
    const loop = this.#newLoop(marks);
    let isOver = false;
    const ended = loop.run().finally(() => (isOver = true));
    const access: LeadershipAccess = {
      epoch: loop.epoch,
      clusterId: NAME,
      mark: () => marks.newest(),
      agents: agentDirectory(this.#tables, {}),
      queuedHandshakes: () => loop.queuedHandshakes,
      submit: (input, bytes) => loop.submit(input, bytes),
      room: (share, stream) => loop.room(share, stream),
      deliver: (input) => loop.deliver(input),
    };
    this.#agentSessions.begin(access);
    this.#schedulerSessions.begin(access);
    for (const _ of this.#actions(loop)) {
      // The scratch store answers in the same turn, so the leader is idle once its inbox is empty.
      do await new Promise((resolve) => setImmediate(resolve));
      while (loop.mailboxDepth > 0 && !isOver);
      if (signal.aborted || isOver) break;
    }
    loop.end({ kind: "handedOver" });
    this.#agentSessions.end();
    this.#schedulerSessions.end();
    const end = await ended;
    if (end.kind === "failed") throw end.error;
  }

  /** The agents report, the framework subscribes, and each agent's task is replaced by a new one. */
  *#actions(loop: LeaderLoop): Generator<void> {
    const now = frozenClock.now();
    const victory = {
      kind: "leading",
      revision: this.#revision,
      cause: "crash",
      previous: undefined,
      gapStart: { earliestAt: now, latestAt: now },
      detectedAt: now,
      electedAt: now,
    } as const;
    const failover = new FailoverRecord({
      clock: frozenClock,
      telemetry: this.#telemetry,
      victory,
      epoch: loop.epoch,
      master: NAME,
      tables: this.#tables,
    });
    const framework = this.#framework;
    yield;
    yield framework.subscribe();
    for (const agent of this.#agents) yield agent.report();
    failover.reached("agentsConfirmed");
    yield loop.deliver({ kind: "leaderRecord", record: failover.described() });
    yield framework.reconcile();
    const carried = this.#agents.map((agent) => agent.takeLaunch());
    for (const offer of framework.takeOffers()) yield framework.launch(offer);
    for (const [index, agent] of this.#agents.entries()) {
      if (agent.launch !== undefined) yield agent.update(agent.launch, TaskState.TASK_RUNNING, 1);
      const previous = carried[index];
      if (previous !== undefined) yield agent.update(previous, TaskState.TASK_FINISHED, 2);
      yield framework.acknowledge();
      if (previous !== undefined) yield agent.forget(previous);
    }
  }

  #newLoop(marks: BatchMarks): LeaderLoop {
    const { machine: settings, batchLimit } = this.#options;
    const revision = (this.#revision += 1);
    const compatibility = { format: NEWEST_FORMAT, canSeal: false };
    const leadership = {
      generation: 1,
      revision,
      clusterId: NAME,
      master: NAME,
      address: "127.0.0.1:1",
      since: revision,
      electedAtMs: frozenClock.wall(),
    };
    return new LeaderLoop({
      machine: { leadership, settings, random: this.#random, encoder: new RegistryWriter(), watched: false, proves: (mark) => marks.proves(mark) },
      compatibility: () => compatibility,
      fence: { candidateKey: NAME, createRevision: revision },
      follower: { tables: this.#tables, headModRevision: revision - 1, resume: () => {} },
      registry: {
        roundTripMs: () => 0,
        commit: async ({ writes }) => {
          for (const write of writes) decodeRow(write);
          return { kind: "committed", revision: (this.#revision += 1) };
        },
        barrier: async () => ({ kind: "passed", revision: this.#revision, candidates: [] }),
      },
      sender: { send: (output, at) => this.#send(output, at), restart: () => {} },
      clock: frozenClock,
      telemetry: this.#telemetry,
      stallAfterMs: Infinity,
      expireAfterMs: Infinity,
      canaryMs: Infinity,
      fullRetryMs: Infinity,
      batchLimit,
      // A pause would never end on this clock.
      pacing: { intervalMs: 0, burst: 1 },
      onProof: () => {},
    });
  }

  #send(output: Output, revision: number): void {
    if (output.kind === "agent") this.#agentSessions.say(output);
    else if (output.kind === "event" || output.kind === "reply") this.#schedulerSessions.say(output, revision);
  }
}
