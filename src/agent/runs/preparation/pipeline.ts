/** Runs the steps that prepare a run, in order and under one abort signal. */
import { type ErrorCode, toMesarchError } from "../../../util/base/errors.ts";
import type { Input } from "../../../core/agent/input.ts";
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import type { GroupNames } from "../../../core/interfaces/networks.ts";
import type { ImageRequest } from "../../../core/interfaces/images.ts";
import type { NetworkInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { ImagesUnsupported } from "../images-unsupported.ts";
import type { ContainerRequest } from "../provisioner.ts";
import type { ProvisionedResources } from "../run-container.ts";
import type { LeftOutEdits } from "../../../core/model/containers/local-mounts.ts";
import { isHostToolError } from "../../util/host-tool-error.ts";

/** What is known about a run between two steps. */
export interface Preparation {
  readonly spec: RunSpec;
  readonly containerRequest: ContainerRequest;
  /** The images and networks that earlier steps have provided. */
  readonly provided?: ProvisionedResources;
  /** The rights with which the run got its image. They were determined before the image could choose the user. */
  readonly imageAccess?: Partial<ImageRequest>;
  /** For the task's status. Absent if the run uses the host's network. */
  readonly networks?: readonly NetworkInfo[];
  /** The local edits that its volumes did not get, if there are any. */
  readonly leftOutEdits?: readonly LeftOutEdits[];
  /** Set if the run has stable addresses. */
  readonly groupNames?: GroupNames;
}

export interface PreparationStep {
  /** A restarted agent runs every step again, so a step must be idempotent. It should reject promptly when `signal` fires. */
  run(preparation: Preparation, signal: AbortSignal): Preparation | Promise<Preparation>;
  /** Returns the input that reports this step's failure to the state machine. It determines the task's state and reason. */
  failure(runId: string, reason: string, code: ErrorCode): Input;
}

export type PreparationResult =
  | { readonly kind: "ready"; readonly preparation: Preparation }
  | { readonly kind: "failed"; readonly failure: Input }
  | { readonly kind: "aborted" };

/** Never rejects. No step begins after the signal has fired, and the result is then `aborted` even if the current step succeeds. */
export async function runSteps(steps: readonly PreparationStep[], initial: Preparation, signal: AbortSignal): Promise<PreparationResult> {
  let preparation = initial;
  for (const step of steps) {
    if (signal.aborted) break;
    try {
      const next = step.run(preparation, signal);
      // Most steps have nothing to do for a plain command.
      preparation = next instanceof Promise ? await next : next;
    } catch (error) {
      if (signal.aborted) break;
      const failure = step.failure(initial.spec.runId, describeError(error), toMesarchError(error).code);
      if (failure.kind === "provisionFailed" && error instanceof ImagesUnsupported)
        return { kind: "failed", failure: { ...failure, lacksImages: true } };
      return { kind: "failed", failure: failure.kind === "provisionFailed" && isHostToolError(error) ? { ...failure, isHostFault: true } : failure };
    }
  }
  return signal.aborted ? { kind: "aborted" } : { kind: "ready", preparation };
}

/** The message and the remedy, for a task's status. */
export function describeError(error: unknown): string {
  const { message, remedy } = toMesarchError(error);
  return remedy === undefined ? message : `${message}. ${remedy}`;
}
