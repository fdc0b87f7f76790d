/** Reads the end of a task's output from its agent, which decides whether the caller may read it. */
import { excerptsOf, LAST_OUTPUT_BYTES, type OutputExcerpt, type OutputStream } from "../../core/model/last-output.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { scaled } from "../../util/async/timeout.ts";

type LogSource = Pick<OperatorClient, "logs">;

/** The output only adds to a report, so an agent that is down must not delay it for long. */
const TIMEOUT_MS = 3_000;

/** Never rejects. The result is empty if the output is empty, gone, out of reach or not permitted. */
export async function lastOutput(operator: LogSource, taskId: string, maxLines?: number): Promise<OutputExcerpt[]> {
  const [stdout, stderr] = await Promise.all([readEnd(operator, taskId, "stdout"), readEnd(operator, taskId, "stderr")]);
  return excerptsOf({ stdout, stderr }, maxLines);
}

/** Returns lines such as `  stderr | sh: 1: pyhton: not found`. */
export function outputLines(excerpts: readonly OutputExcerpt[]): string[] {
  return excerpts.flatMap(({ stream, lines }) => lines.map((line) => `  ${stream} | ${line}`));
}

async function readEnd(operator: LogSource, taskId: string, stream: OutputStream): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const { data } of operator.logs(taskId, { stream, offset: -LAST_OUTPUT_BYTES, timeoutMs: scaled(TIMEOUT_MS) })) {
      parts.push(data);
      bytes += data.length;
      if (bytes >= LAST_OUTPUT_BYTES) break;
    }
  } catch {
    // `mesarch task logs` reports why the output cannot be read.
  }
  return Buffer.concat(parts).toString();
}
