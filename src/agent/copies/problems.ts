/** Turns failures into the problems of reports. */
import type { Refusal } from "../../core/copies/set-record.ts";
import { COPY_LIMITS } from "../../core/model/volumes/copy-labels.ts";
import type { CopyProblem } from "../../core/model/volumes/copy-tasks.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { describeError } from "../runs/preparation/pipeline.ts";

export class CopyError extends MesarchError {
  readonly problem: CopyProblem;

  constructor(problem: CopyProblem) {
    super("conflict", problem.message);
    this.problem = problem;
  }
}

export function throwIfRefused(refusal: Refusal | undefined): asserts refusal is undefined {
  if (refusal !== undefined) throw new CopyError(refusal.problem);
}

export function problemOf(error: unknown): CopyProblem {
  const { code, message, isRolledBack }: CopyProblem =
    error instanceof CopyError ? error.problem : ({ code: isFull(error) ? "full" : "failed", message: describeError(error) } as const);
  return { code, message: message.slice(0, COPY_LIMITS.messageLength).toWellFormed(), ...(isRolledBack === true && { isRolledBack }) };
}

export function isFull(error: unknown): boolean {
  return toMesarchError(error).code === "exhausted";
}
