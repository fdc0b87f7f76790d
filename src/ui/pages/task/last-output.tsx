/** The last lines that a task wrote. It shows nothing if there are none, or if the user may not read them. */
import type { JSX } from "preact";
import {
  excerptsOf,
  LAST_OUTPUT_BYTES,
  type OutputExcerpt,
  type OutputStream,
} from "../../../core/model/last-output.ts";
import { query } from "../../data/client.ts";
import { useLive } from "../../data/use-live.ts";
import { fromBase64, taskRecords } from "./task-api.ts";

const TITLES: Readonly<Record<OutputStream, string>> = {
  stdout: "Last lines of standard output",
  stderr: "Last lines of standard error",
};
const REFRESH_MS = 15_000;

export function LastOutput({ taskId }: { readonly taskId: string }): JSX.Element {
  // In a crash loop, the previous task's lines stay until those of the next one have arrived.
  const { data = [] } = useLive((signal) => load(taskId, signal), [taskId], {
    everyMs: REFRESH_MS,
    keep: true,
  });
  return (
    <>
      {data.map(({ stream, lines }) => (
        <figure key={stream} class="last-output">
          <figcaption class="muted">{TITLES[stream]}</figcaption>
          <pre>{lines.join("\n")}</pre>
        </figure>
      ))}
    </>
  );
}

async function load(taskId: string, signal: AbortSignal): Promise<OutputExcerpt[]> {
  const { tasks } = await query("getTask", { id: taskId }, signal);
  const launchId = tasks[0]?.record?.launchId;
  if (launchId === undefined) return [];
  const [stdout, stderr] = await Promise.all([
    readEnd(launchId, "stdout", signal),
    readEnd(launchId, "stderr", signal),
  ]);
  return excerptsOf({ stdout, stderr });
}

async function readEnd(
  launchId: string,
  stream: OutputStream,
  signal: AbortSignal,
): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  for await (const record of taskRecords(
    { launchId, operation: "log", stream, offset: -LAST_OUTPUT_BYTES, follow: false },
    signal,
  )) {
    if (record.type === "log") text += decoder.decode(fromBase64(record.data), { stream: true });
    if (text.length >= LAST_OUTPUT_BYTES) break;
  }
  return text;
}
