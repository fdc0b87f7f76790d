import { MesarchError } from "../base/errors.ts";

/** What this host lacks, whoever is asked: files, memory. */
const OURS: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM"]);

/** Goes on with what says something of the task. */
export function throwOwnTrouble(error: unknown): void {
  if (error instanceof MesarchError || OURS.has((error as NodeJS.ErrnoException).code)) throw error;
}
