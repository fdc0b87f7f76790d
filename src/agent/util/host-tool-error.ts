import { MesarchError } from "../../util/base/errors.ts";

/** A program that the host needs for containers is missing or does not work. No change to the task would help. */
export class HostToolError extends MesarchError {}

/** Also finds the error as the cause of others, which add their context to it. */
export function isHostToolError(error: unknown): boolean {
  return error instanceof HostToolError || (error instanceof MesarchError && isHostToolError(error.cause));
}
