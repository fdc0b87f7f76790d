/** What a run writes to its sandbox from now on, as soon as it is there. */
import { constants, watch } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { isOwnLog } from "../../ports/task-logs.ts";
import type { RunOutput } from "../../ports/open-runs.ts";
import { hasProcessFiles } from "../host/process-table.ts";

const CHUNK_BYTES = 64 * 1024;
/** Linux tells of what is written; this finds the end of the run, and what was not told. */
const LOOK_MS = 200;

/** Ends with the run. `path` is below the run's own directory; the sandbox is the task's to change. */
export async function* followOutput(path: string, isRunning: () => Promise<boolean>, signal: AbortSignal): AsyncGenerator<RunOutput, void> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  await using log = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  const found = await log.stat();
  if (!isOwnLog(found, await stat(dirname(path)))) return;
  let position = found.size;
  let wake = (): void => {};
  let isNews = false;
  const news = (): void => {
    isNews = true;
    wake();
  };
  const watcher = hasProcessFiles ? watch(`/proc/self/fd/${log.fd}`, { persistent: false }, news).on("error", () => {}) : undefined;
  signal.addEventListener("abort", news);
  try {
    for (let isLast = false; !signal.aborted;) {
      isNews = false;
      for (let data = await next(log, position); data.length > 0 && !signal.aborted; data = await next(log, position)) {
        position += data.length;
        yield { from: "stdout", data };
      }
      if (isLast) return;
      if (isNews) continue;
      let isSilent = false;
      const timer = setTimeout(() => {
        isSilent = true;
        wake();
      }, LOOK_MS);
      await new Promise<void>((resolve) => void (wake = resolve));
      clearTimeout(timer);
      if (!isSilent) continue;
      // Emptied, for it had become too large: it goes on at its beginning.
      if ((await log.stat()).size < position) position = 0;
      // What it wrote until its end is read after this.
      isLast = !(await isRunning());
    }
  } finally {
    signal.removeEventListener("abort", news);
    watcher?.close();
  }
}

async function next(log: FileHandle, position: number): Promise<Uint8Array> {
  const { bytesRead, buffer } = await log.read(Buffer.allocUnsafe(CHUNK_BYTES), 0, CHUNK_BYTES, position);
  return buffer.subarray(0, bytesRead);
}
