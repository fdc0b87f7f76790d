/**
 * Keeps the images of a service on the host of its copy, so that a move or a recovery need not pull them (21.10).
 *
 * Each image gets an unused root file system, which protects it from the clean-up. These belong to the copy's volume instead of its
 * `follow` task, because a copy has no task between two of them, and none after the writer's host was declared gone.
 */
import { hash } from "node:crypto";
import type { AgentState, AgentTask } from "../../core/agent/state.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import { COPY_LIMITS } from "../../core/model/volumes/copy-labels.ts";
import { IMAGE_CREDENTIALS_VARIABLE, type ImagesReport, type StandbyImage } from "../../core/model/volumes/copy-tasks.ts";
import { textOfSecret } from "../../core/model/access/secrets.ts";
import { anySignal, delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { heldMountsOf, instructionIn } from "./launch-volumes.ts";
import { describeError } from "./preparation/pipeline.ts";
import type { Provisioner } from "./provisioner.ts";
import { runSpecOf } from "./run-spec.ts";

const RETRY_MS = { first: 10_000, max: 600_000 } as const;

export interface StandbyImagesOptions {
  readonly provisioner: Pick<Provisioner, "keepImage" | "releaseImages">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onProblem: (error: unknown) => void;
}

/** One attempt to pull all images of a copy. */
interface Attempt {
  /** Equal for the same images and credentials. */
  readonly key: string;
  readonly cancellation: AbortController;
  readonly result: Promise<ImagesReport>;
}

export class StandbyImages {
  readonly #options: StandbyImagesOptions;
  readonly #queue = new KeyedQueue();
  /** The attempts in progress, by `standbyIdOf`. */
  readonly #attempts = new Map<string, Attempt>();

  constructor(options: StandbyImagesOptions) {
    this.#options = options;
  }

  /** Pulls the images of a `follow` task, and retries until `ended` fires. A pull outlasts the task, so the next task continues it. Never rejects. */
  async keep(task: AgentTask, images: readonly StandbyImage[], report: (result: ImagesReport) => void, ended: AbortSignal): Promise<void> {
    const { volume } = heldMountsOf(task)[0]!;
    if (images.length === 0) return this.release(volume);
    for (let failures = 0; !ended.aborted; failures += 1) {
      const result = await this.#attempt(standbyIdOf(volume), task, images);
      if (ended.aborted || this.#options.signal.aborted) return;
      report(result);
      if (result.state !== "failed") return;
      await delay(backoffMs(failures, RETRY_MS.first, RETRY_MS.max), ended, this.#options.clock).catch(() => {});
    }
  }

  /** A copy that has become the writer keeps its images until its instance ends, because the guests start later than that instance. */
  taskEnded(task: AgentTask): void {
    const [mount] = heldMountsOf(task);
    if (mount !== undefined && instructionIn(task)?.action === "write") this.release(mount.volume);
  }

  release(volume: SetKey): void {
    const { provisioner, signal, onProblem } = this.#options;
    const id = standbyIdOf(volume);
    this.#cancel(id);
    this.#queue.run(id, () => provisioner.releaseImages(id)).catch((error: unknown) => signal.aborted || onProblem(error));
  }

  #cancel(id: string): void {
    this.#attempts.get(id)?.cancellation.abort();
    this.#attempts.delete(id);
  }

  #attempt(id: string, task: AgentTask, images: readonly StandbyImage[]): Promise<ImagesReport> {
    const credentials = credentialsOf(task);
    const key = JSON.stringify([images.map(({ pin: _pin, ...image }) => image), credentials]);
    const running = this.#attempts.get(id);
    if (running?.key === key) return running.result;
    this.#cancel(id);
    const cancellation = new AbortController();
    const result = this.#queue.run(id, async () => {
      using either = anySignal([cancellation.signal, this.#options.signal]);
      const report = await this.#pull(id, task, images, credentials, either.signal).catch((error: unknown) => reportOf("failed", error));
      if (this.#attempts.get(id)?.cancellation === cancellation) this.#attempts.delete(id);
      return report;
    });
    this.#attempts.set(id, { key, cancellation, result });
    return result;
  }

  /** An image that fails does not keep the others away. */
  async #pull(id: string, task: AgentTask, images: readonly StandbyImage[], credentials: string[], signal: AbortSignal): Promise<ImagesReport> {
    const { provisioner } = this.#options;
    const spec = runSpecOf(task.accepted, "", "", undefined);
    // An existing root would be returned without a check of its image, or of the right to use it.
    await provisioner.releaseImages(id);
    let report: ImagesReport = { state: "present" };
    for (const [position, { reference, isCached, pin, credentials: index, mayLackAccess }] of images.entries()) {
      signal.throwIfAborted();
      const secret = index === undefined ? undefined : credentials[index];
      try {
        await provisioner.keepImage(
          `${id}/${position}`,
          { reference, isCached, pin, ...(secret !== undefined && { credentials: secret }) },
          spec,
          signal,
        );
      } catch (error) {
        const isDenied = ["refused", "not_found"].includes(toMesarchError(error).code);
        if (report.state !== "failed") report = reportOf(isDenied && mayLackAccess === true ? "unknown" : "failed", error);
      }
    }
    return report;
  }
}

/** The ids under which the agent's volumes may keep images. A restarted agent must not release them. */
export function standbyIdsOf({ reservations }: Readonly<AgentState>): string[] {
  return reservations.reserved.volumes().map(({ role, traits }) => standbyIdOf({ role, id: traits.volume!.id }));
}

function standbyIdOf({ role, id }: SetKey): string {
  return `copy-${hash("sha256", JSON.stringify([role, id])).slice(0, 32)}`;
}

function credentialsOf({ accepted }: AgentTask): string[] {
  const variables = accepted.task?.command?.environment?.variables ?? [];
  return variables.flatMap(({ name, secret }) => (name === IMAGE_CREDENTIALS_VARIABLE && secret !== undefined ? [textOfSecret(secret) ?? ""] : []));
}

function reportOf(state: ImagesReport["state"], error: unknown): ImagesReport {
  return { state, message: describeError(error).slice(0, COPY_LIMITS.messageLength).toWellFormed() };
}
