/** Exit codes are part of the interface: scripts rely on them. */
import { redactText } from "../util/base/redaction.ts";
import { errorTable, MesarchError, toMesarchError } from "../util/base/errors.ts";
import { ConfigError } from "./config/compile.ts";
import { UsageError } from "./config/usage-error.ts";

export const EXIT_USAGE = 64;
export const EXIT_DRILL_MISSED = 6;
export const EXIT_NOT_MEASURED = 7;
export const EXIT_DIFFERENT = 8;
export const EXIT_INTERRUPTED = 130;
export const EXIT_TERMINATED = 143;

/** Thrown by a command to end with this exit code after it said everything. */
export class Exit extends Error {
  readonly code: number;

  constructor(code: number) {
    super(`exit ${code}`);
    this.code = code;
  }
}

export const exitCodes: readonly (readonly [code: string, meaning: string])[] = [
  ["0", "success"],
  ["1", "failed"],
  ["2", "no master can be reached, or there is no leader"],
  ["3", "not found"],
  ["4", "refused: not allowed, or not valid"],
  ["5", "the cluster has warnings (mesarch status)"],
  ["6", "a drill missed an objective (mesarch drill)"],
  ["7", "a drill could not be run, or its fault had no effect (mesarch drill)"],
  ["8", "the file differs from what is deployed (mesarch service apply and cron apply, with --exit-code)"],
  ["64", "the command line or the configuration is not valid"],
  ["124", "timed out"],
  ["130", "interrupted (Ctrl-C)"],
  ["143", "terminated (SIGTERM)"],
  ["any", "mesarch run, service run, task exec and task attach return the exit code of the task or command, or 128 + n if it was killed by signal n"],
];

/** The exit code for something thrown. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof ConfigError || error instanceof UsageError) return EXIT_USAGE;
  return errorTable[toMesarchError(error).code].exit;
}

/** What happened, why, and what to do next, one line each. */
export function explain(error: unknown, chain: readonly string[]): string {
  const [what, ...why] = chain.map(redactText);
  const remedy = error instanceof MesarchError ? error.remedy : undefined;
  return [`error: ${what}`, ...why.map((line) => `  because ${line}`), ...(remedy === undefined ? [] : [remedy])].join("\n");
}
