import { MesarchError } from "../../util/base/errors.ts";

/** Errors that mean this host is out of descriptors or memory, whichever task is probed. */
const HOST_ERROR_CODES: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);

/** Rethrows an error that this host caused. Returns normally if the error reflects the state of the task. */
export function rethrowHostError(error: unknown): void {
  if (error instanceof MesarchError || HOST_ERROR_CODES.has((error as NodeJS.ErrnoException).code)) throw error;
}
