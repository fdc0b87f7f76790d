/** Finds the cause of etcd's exit in its log, among the stack traces. */
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Supervisor } from "./supervisor.ts";

/** After a fault in its database, etcd prints the stacks of all goroutines. */
const LOG_LINES = 2_000;
/** If etcd exits right after its long first lines, that many lines can exceed the limit of a program's output. */
const FEWER_LOG_LINES = 200;
const MAX_LENGTH = 500;
const FALLBACK_LINES = 6;
/** The first line of a crash of Go's runtime, or a fatal line of the logger that etcd 3.4 uses in places. */
const CRASH = /^(?:panic|fatal error): |^[\d/: .-]+ C \| /;

export class EtcdExitError extends MesarchError {}

export async function etcdExitError(supervisor: Supervisor): Promise<EtcdExitError> {
  const log = await supervisor
    .logTail("etcd", LOG_LINES)
    .catch(() => supervisor.logTail("etcd", FEWER_LOG_LINES))
    .catch(() => "");
  const remedy = `See the log: ${supervisor.logCommand("etcd")}\nCorrect the cause, and then repeat the command.`;
  return new EtcdExitError("internal", `etcd keeps exiting. ${describeExit(log)}`, { remedy });
}

export function describeExit(log: string): string {
  const lines = log.trimEnd().split("\n");
  const errors = lines.flatMap((line) => fatalEntry(line) ?? (CRASH.test(line) ? line : []));
  const last = errors.at(-1);
  if (last === undefined) return `Its log ends with:\n  ${lines.slice(-FALLBACK_LINES).map(shortened).join("\n  ")}`;
  // A panic repeats the message of the entry before it, without the details.
  const entry = errors.at(-2);
  return `Its last error is: ${shortened(entry?.startsWith(last.replace(CRASH, "")) === true ? entry : last)}`;
}

function fatalEntry(line: string): string | undefined {
  if (!/^\{"level":"(?:fatal|panic)"/.test(line)) return undefined;
  try {
    const { msg, error } = JSON.parse(line) as { readonly msg?: string; readonly error?: string };
    return error === undefined ? msg : `${msg}: ${error}`;
  } catch {
    return undefined;
  }
}

function shortened(line: string): string {
  return printable(line.slice(0, MAX_LENGTH));
}
