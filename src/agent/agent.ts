/**
 * The agent's loop. Every event becomes an input of the state machine, and every action is one of its outputs:
 *
 *   masters, executors, --> mailbox --> machine.step --> journal --> outputs --> messages, starts,
 *   runs, the timer            ^                         (synced)                kills, checks
 *                              |                                                       |
 *                              +--------------------- their results -------------------+
 *
 * An output waits until the records that it depends on are on disk (8.3). So after a crash, the journal has every task that was started
 * or reported. No task ends when the agent stops or dies.
 *
 *   durability.ts   writes the journal, and releases the outputs in order
 *   outputs.ts      has a handler for each kind of output
 *   recovery.ts     finds the runs of the previous process, before the loop begins
 *   parts.ts        creates everything around the loop, and lists the features, such as volumes, copies and disk health
 */
import type { ExecutorSessions } from "../api/agent/executor-sessions.ts";
import type { DaemonPortTaken, Input } from "../core/agent/input.ts";
import { AgentMachine } from "../core/agent/machine.ts";
import type { Output } from "../core/agent/output.ts";
import type { AgentSettings } from "../core/agent/settings.ts";
import type { AgentState } from "../core/agent/state.ts";
import type { Storage } from "../core/interfaces/checkpoint.ts";
import type { CopySource } from "../core/interfaces/copy-transport.ts";
import { limits } from "../core/model/bounds/limits.ts";
import { Mailbox } from "../util/async/mailbox.ts";
import { type Component, Scope } from "../util/async/scope.ts";
import { Timer } from "../util/async/timer.ts";
import { epochText } from "../util/base/epoch.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { AgentPorts } from "./agent-ports.ts";
import { Durability } from "./durability.ts";
import type { AgentContext } from "./feature.ts";
import type { TaskContainer } from "./nested/nested-containers.ts";
import { taskContainerOf } from "./nested/task-container.ts";
import { type AgentLeft, carryOut } from "./outputs.ts";
import { type AgentParts, createParts } from "./parts.ts";
import { inspectRuns, recover } from "./recovery.ts";
import type { MesosReport } from "./reporting/mesos-report.ts";

/** After this many inputs, the loop yields to the event loop. */
const INPUTS_PER_TURN = 256;

export class Agent implements Component {
  readonly parts: AgentParts;
  readonly #scope = new Scope("agent");
  readonly #context: AgentContext;
  readonly #mailbox: Mailbox<Input>;
  readonly #machine: AgentMachine;
  readonly #durability: Durability;
  /** Fires at the machine's next deadline. */
  readonly #timer: Timer;
  #left: AgentLeft | undefined;

  /** `masters` has the host:port of each master. Rejects if the runs of earlier processes cannot be inspected. */
  static async start(settings: AgentSettings, masters: readonly string[], ports: AgentPorts): Promise<Agent> {
    const agent = new Agent(settings, masters, ports);
    try {
      await agent.#begin();
      return agent;
    } catch (error) {
      await agent[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(given: AgentSettings, masters: readonly string[], ports: AgentPorts) {
    const { checkpoint, containers, clock, random } = ports;
    const settings = { ...given, shortcomings: containers.shortcomings ?? [], limits: containers.limits };
    const log = ports.telemetry.log.child(() => ({ epoch: epochText(this.state.epoch) }));

    this.#mailbox = new Mailbox({ capacity: limits.mailboxInputs, schedule: (wake) => clock.after(0, wake) });
    this.#timer = new Timer(clock, () => void this.#mailbox.deliver({ kind: "deadline" }));
    this.#machine = new AgentMachine({ settings, random, epoch: checkpoint.epoch, records: checkpoint.records });
    this.#durability = new Durability({
      checkpoint,
      clock,
      snapshot: () => this.#machine.snapshot(),
      release: (outputs) => this.#release(outputs),
      onStorage: (storage, error) => this.#storageChanged(storage, error),
    });
    this.#context = {
      settings,
      ports: { ...ports, telemetry: ports.telemetry.withLog(log) },
      state: this.#machine.state,
      signal: this.#scope.signal,
      deliver: (input) => void this.#mailbox.deliver(input),
      submit: (input) => this.#mailbox.push(input),
    };
    this.parts = createParts(this.#context, masters, (left) => this.#leave(left));
  }

  /** The scope ends all of this in reverse order: first the sources of inputs, then the loop, and then the journal. */
  async #begin(): Promise<void> {
    const { features, runner, links, executors, reports } = this.parts;
    const scope = this.#scope;
    const runs = await inspectRuns(this.#context, runner);

    reports.observeMetrics(scope);
    scope.defer(() => this.#timer[Symbol.dispose]());
    scope.defer(() => runner.idle());
    scope.run(() => this.#durability.run());
    scope.defer(() => this.#durability.close());
    for (const feature of features) if (feature.stop) scope.defer(() => feature.stop!());
    await recover(this.#context, this.parts, runs, (input) => this.#step(input));

    scope.run(() => this.#serve());
    for (const feature of features) if (feature.run) scope.run((signal) => feature.run!(signal));
    scope.defer(() => this.#mailbox.close());
    scope.run((signal) => links.run(signal));
    scope.defer(() => executors.end());
    reports.logStart();
  }

  async #serve(): Promise<void> {
    while (await this.#mailbox.ready()) {
      for (const input of this.#mailbox.take(INPUTS_PER_TURN)) this.#step(input);
    }
  }

  #step(received: Input): void {
    const { features } = this.parts;
    const { clock } = this.#context.ports;
    let input = received;
    for (const feature of features) input = feature.beforeStep?.(input) ?? input;
    const step = this.#machine.step(input, clock.now(), clock.wall());
    for (const feature of features) feature.afterStep?.(step);
    this.#durability.push(step);
    this.#timer.armAt(this.#machine.nextDeadline());
  }

  /** The journal has everything that these outputs depend on. */
  #release(outputs: readonly Output[]): void {
    const { handlers, reports } = this.parts;
    for (const output of outputs) carryOut(handlers, reports.observer.released(output));
  }

  #storageChanged(storage: Storage, error: unknown): void {
    const { telemetry, sandboxes } = this.#context.ports;
    if (storage === "good") {
      telemetry.log.info("the journal is writable again");
      this.parts.runner.hostRecovered();
    } else {
      telemetry.log.error(`the journal is ${storage}: new tasks are refused, and running tasks continue`, { error });
      void sandboxes.collect();
    }
    for (const feature of this.parts.features) feature.storageChanged?.(storage, error);
    this.#mailbox.deliver({ kind: "storage", storage });
  }

  #leave({ reason, message, isFinal, recordedStarts }: AgentLeft): void {
    if (this.#left !== undefined) return;
    this.#left = { reason, message, isFinal, recordedStarts };
    this.#context.ports.telemetry.log.error(`the leader told this agent to stop (${reason}): ${message}`);
    if (reason === "duplicate") this.#scope.fail(new MesarchError("conflict", `another agent has this identity: ${message}`));
    else void this.#scope.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scope.stop();
  }

  /** Resolves when the agent has stopped, and rejects if it has failed. Its tasks continue either way, unless it was marked as gone. */
  get done(): Promise<void> {
    return this.#scope.done;
  }

  /** If the leader has told this agent to stop, this is set before `done` settles. */
  get left(): AgentLeft | undefined {
    return this.#left;
  }

  get state(): Readonly<AgentState> {
    return this.#machine.state;
  }

  get mesos(): MesosReport {
    return this.parts.reports.mesos;
  }

  get executors(): ExecutorSessions {
    return this.parts.executors;
  }

  /** Answers the requests of other agents for snapshots. */
  get copies(): CopySource | undefined {
    return this.parts.copySource;
  }

  /** Returns undefined if the agent does not have the run. */
  containerOf(runId: string): TaskContainer | undefined {
    return taskContainerOf(this.state, runId, this.#context.ports.sandboxes.path(runId));
  }

  /** Records why a run is being killed. */
  daemonPortTaken(input: DaemonPortTaken): void {
    this.#mailbox.deliver(input);
  }

  /** Reports the time until the cloud stops this host, or undefined if there is no preemption notice. */
  setPreemption(remainingMs: number | undefined): void {
    this.#mailbox.deliver({ kind: "preemption", remainingMs });
  }
}
