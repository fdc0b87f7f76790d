/**
 * Reacts to a disk that has failed or is full (8.17). `HostHealth` detects the failure.
 *
 *   event                                   reaction
 *   a disk fails, or works again            the machine gets the input `fault`, and the leader gets a pong
 *   a new leader appears during a fault     it gets a pong before the agent's report
 *   a writer on a failed disk is killed     it is aborted, because a usual kill needs the disk
 *   a check fails while a disk stalls       it is repeated, or does not count
 *   a run fails while a disk is full        its status names that disk
 *
 * A *writer* is a task that writes to volumes which can be recovered on another host.
 */
import type { Input, LinkId } from "../../core/agent/input.ts";
import type { AgentState, AgentTask, CheckKind } from "../../core/agent/state.ts";
import type { StepResult } from "../../core/agent/step.ts";
import type { Storage } from "../../core/interfaces/checkpoint.ts";
import type { ProbeResult } from "../../core/interfaces/checks.ts";
import { describeDisk, isFull } from "../../core/model/volumes/disk-space.ts";
import type { AgentMessage, DiskReport, HostFault } from "../../wire/gen/mesarch/v1/agents.ts";
import type { AgentContext, Feature } from "../feature.ts";
import { CheckResults, diskReportOf, diskRootsIn, diskRootsOf, journalErrorOf, runDespiteStall, writersOf } from "./disk-effects.ts";
import { HostHealth } from "./host-health.ts";

type Send = (link: LinkId, message: AgentMessage) => void;

export class DiskReactions implements Feature {
  readonly #context: AgentContext;
  readonly #send: Send;
  /** Undefined if this agent does not check its disks. */
  readonly #health: HostHealth | undefined;
  readonly #checkResults = new CheckResults();
  #leaderBeforeStep: AgentState["leader"];

  constructor(context: AgentContext, send: Send) {
    const { diskProbe, launchObstacle, clock } = context.ports;
    this.#context = context;
    this.#send = send;
    this.#health =
      diskProbe &&
      new HostHealth({
        probe: diskProbe,
        roots: diskRootsIn(context.settings.resources),
        launchObstacle,
        clock,
        onChange: (fault) => this.#faultChanged(fault),
        onVolumeDiskChange: (directory, failure) => this.#volumeDiskChanged(directory, failure),
      });
  }

  /** Undefined while the host can take new tasks. */
  get fault(): HostFault | undefined {
    return this.#health?.fault;
  }

  /** Returns undefined while all disks work. */
  report(): DiskReport | undefined {
    return this.#health && diskReportOf(this.#context.state, this.#health, this.#checkResults);
  }

  /** Describes a failed disk that the run needs, if there is one. */
  failureOf(runId: string): string | undefined {
    return this.#health?.diskFailureFor(diskRootsOf(this.#context.state.tasks.get(runId)));
  }

  async run(signal: AbortSignal): Promise<void> {
    return this.#health?.run(signal);
  }

  beforeStep(input: Input): Input {
    this.#leaderBeforeStep = this.#context.state.leader;
    return this.#withFullDisk(input);
  }

  afterStep({ outputs }: StepResult): void {
    const hasNewLeader = this.#context.state.leader !== this.#leaderBeforeStep;
    if (hasNewLeader && (this.#hasFault() || this.#context.ports.runtimeFailure?.() !== undefined)) this.#sendPong();
    for (const output of outputs) if (output.kind === "kill") this.abortWriter(output.runId);
  }

  storageChanged(storage: Storage, error: unknown): void {
    this.#health?.setJournalStall(storage === "stalled" ? { errorCode: journalErrorOf(error) } : undefined);
  }

  /** A usual kill needs the journal and the ledger. A writer that is recovered elsewhere must not wait for them. */
  abortWriter(runId: string): void {
    const { ports, state } = this.#context;
    if (this.failureOf(runId) === undefined) return;
    for (const writer of writersOf(state, runId)) ports.containers.abort?.(writer);
  }

  runCheck(task: AgentTask | undefined, which: CheckKind, probe: () => Promise<ProbeResult>): Promise<ProbeResult> {
    const run = async (): Promise<ProbeResult> => {
      const result = await probe();
      this.#checkResults.record(task, which, result);
      return result;
    };
    if (this.#health === undefined) return run();
    return runDespiteStall(run, this.#health, diskRootsOf(task), this.#context.ports.clock);
  }

  #faultChanged(fault: HostFault | undefined): void {
    const { log } = this.#context.ports.telemetry;
    if (fault === undefined) log.info("this host takes new tasks again");
    else if (fault.isDiskFailed) log.error(`this host takes no new tasks, because ${fault.cause}`);
    else log.warn(`this host takes no new tasks, because ${fault.cause}`);
    this.#healthChanged();
  }

  #volumeDiskChanged(directory: string, failure: string | undefined): void {
    const { log } = this.#context.ports.telemetry;
    if (failure === undefined) log.info(`the disk of ${directory} works again`);
    else log.warn(`the disk of ${directory} ${failure}, so it is not offered`);
    this.#healthChanged();
  }

  #healthChanged(): void {
    const { state, deliver } = this.#context;
    deliver({ kind: "fault", on: this.#hasFault(), isDiskFailed: this.#health?.fault?.isDiskFailed });
    this.#sendPong();
    for (const { run, ended, killGraceMs } of state.tasks.values()) {
      const isBeingKilled = !ended && killGraceMs !== undefined;
      if (isBeingKilled) this.abortWriter(run.id);
    }
  }

  #hasFault(): boolean {
    return (this.#health?.fault ?? this.#health?.failedVolumeDisks[0]) !== undefined;
  }

  /** Every pong carries the state of the disks, so the leader need not wait for the answer to its next ping. */
  #sendPong(): void {
    const { leader } = this.#context.state;
    if (leader === undefined) return;
    this.#send(leader.link, { session: leader.session, body: { $case: "pong", value: { sequence: 0 } } });
  }

  /** A program that fails on a full disk can rarely log why. */
  #withFullDisk(input: Input): Input {
    if (input.kind !== "runChanged" || input.state.kind !== "exited" || input.state.status === 0) return input;
    if (input.state.killed && input.state.filledDisk !== true) return input;
    const disk = this.#context.ports.disks?.measureNow().find(isFull);
    if (disk === undefined) return input;
    return { ...input, state: { ...input.state, fullDisk: describeDisk(disk, "its host") } };
  }
}
