/** Connects the copies of volumes, and the images that are kept for them, to the agent's loop. */
import type { Input } from "../../core/agent/input.ts";
import type { StepResult } from "../../core/agent/step.ts";
import type { RunState } from "../../core/interfaces/containers.ts";
import type { CopySource } from "../../core/interfaces/copy-transport.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import type { AgentMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { AgentContext, Feature } from "../feature.ts";
import type { OutputOf } from "../outputs.ts";
import type { Provisioner } from "../runs/provisioner.ts";
import { StandbyImages } from "../runs/standby-images.ts";
import { Copies, type CopiesOptions } from "./copies.ts";
import { inventoryAnswer } from "./inventory.ts";

export interface CopiesFeatureDeps extends Pick<CopiesOptions, "kill" | "diskFailureOf"> {
  readonly provisioner: Provisioner;
}

export class CopiesFeature implements Feature {
  /** Undefined if this agent does not carry out copy instructions. */
  readonly copies: Copies | undefined;
  readonly #context: AgentContext;
  readonly #standbyImages: StandbyImages;

  constructor(context: AgentContext, { provisioner, kill, diskFailureOf }: CopiesFeatureDeps) {
    const { ports, state, signal, deliver } = context;
    const { clock, random } = ports;
    const { log } = ports.telemetry;
    const onProblem = (error: unknown): void => log.warn("cannot release the images of a volume's copy", { error });
    const standbyImages = new StandbyImages({ provisioner, clock, signal, onProblem });
    this.#context = context;
    this.#standbyImages = standbyImages;
    this.copies = ports.copies && new Copies({ ...ports.copies, standbyImages, state, clock, random, log, signal, deliver, kill, diskFailureOf });
  }

  get source(): CopySource | undefined {
    return this.copies?.source;
  }

  async recover(runs: ReadonlyMap<string, RunState>, step: (input: Input) => void): Promise<void> {
    await this.copies?.recover(runs, step);
  }

  afterStep(step: StepResult): void {
    for (const { task } of step.ended) this.#standbyImages.taskEnded(task);
    this.copies?.stepped(step);
  }

  async stop(): Promise<void> {
    await this.copies?.stop();
  }

  starting(runId: string): void {
    this.copies?.starting(runId);
  }

  acknowledged(runId: string, seq: number): void {
    this.copies?.acknowledged(runId, seq);
  }

  volumeDestroyed(volume: SetKey): void {
    this.#standbyImages.release(volume);
  }

  inventory(request: OutputOf<"listSets">): AgentMessage {
    const { ports, state } = this.#context;
    return inventoryAnswer(state, ports.copies?.store, request);
  }
}
