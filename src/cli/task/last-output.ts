/** Reads the end of a task's output from its agent, which decides whether the caller may read it. */
import { excerptsOf, type OutputExcerpt } from "../../core/model/last-output.ts";
import { type LogSource, readOutputEnd } from "../../frameworks/common/output-end.ts";

/** Never rejects. The result is empty if the output is empty, gone, out of reach or not permitted. */
export async function lastOutput(operator: LogSource, taskId: string, maxLines?: number): Promise<OutputExcerpt[]> {
  const [stdout, stderr] = await Promise.all([readOutputEnd(operator, taskId, "stdout"), readOutputEnd(operator, taskId, "stderr")]);
  return excerptsOf({ stdout, stderr }, maxLines);
}

/** Returns lines such as `  stderr | sh: 1: pyhton: not found`. */
export function outputLines(excerpts: readonly OutputExcerpt[]): string[] {
  return excerpts.flatMap(({ stream, lines }) => lines.map((line) => `  ${stream} | ${line}`));
}
