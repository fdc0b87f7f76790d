/** Reads the logs of several tasks in turn. Following them all would need more than the six connections that a browser opens to a master. */
import { query } from "../../data/client.ts";
import { fromBase64, taskRecords } from "../task/task-api.ts";
import { LineReader, MergedLog } from "./merged-log.ts";

export interface LogSource {
  readonly taskId: string;
  /** Such as `#0`. */
  readonly name: string;
  readonly index: number;
}

type Stream = "stdout" | "stderr";

interface Followed extends LogSource, Readonly<Record<Stream, LineReader>> {
  launchId?: string | undefined;
  /** These streams continue at their ends, because they grow faster than they are read. */
  readonly flooded: Set<Stream>;
}

const MAX_LEFT = 50;
const TAIL_BYTES = 8 * 1024;
const MAX_READ_BYTES = 128 * 1024;
/** An agent that does not respond delays the other logs by this much. */
const TIMEOUT_MS = 5_000;

export class LogPoller {
  readonly log: MergedLog = new MergedLog();
  readonly #tasks = new Map<string, Followed>();
  /** The last tasks that were no longer listed. If one is listed again, its log continues, and is not repeated. */
  readonly #left: Followed[] = [];

  /** Reads what is new, and returns the errors by the names of their sources. A task that is no longer listed is read one last time. */
  async poll(sources: readonly LogSource[], signal: AbortSignal): Promise<Map<string, Error>> {
    for (const source of sources.filter(({ taskId }) => !this.#tasks.has(taskId))) {
      const known = this.#left.find(({ taskId }) => taskId === source.taskId);
      this.#tasks.set(source.taskId, known ?? { ...source, stdout: new LineReader(), stderr: new LineReader(), flooded: new Set() });
    }
    const errors = new Map<string, Error>();
    for (const task of this.#tasks.values()) {
      const isLast = !sources.some(({ taskId }) => taskId === task.taskId);
      const timeout = AbortSignal.timeout(TIMEOUT_MS);
      const limited = AbortSignal.any([signal, timeout]);
      try {
        task.launchId ??= (await query("getTask", { id: task.taskId }, limited)).tasks[0]!.record!.launchId;
        for (const stream of ["stdout", "stderr"] as const) await this.#read(task, stream, isLast, limited);
      } catch (error) {
        signal.throwIfAborted();
        if (!isLast) errors.set(task.name, timeout.aborted ? new Error("Its agent does not respond.") : (error as Error));
      }
      if (!isLast) continue;
      this.#tasks.delete(task.taskId);
      if (this.#left.push(task) > MAX_LEFT) this.#left.shift();
    }
    return errors;
  }

  async #read(task: Followed, stream: Stream, isLast: boolean, signal: AbortSignal): Promise<void> {
    const reader = task[stream];
    const offset = task.flooded.delete(stream) ? -TAIL_BYTES : (reader.position ?? -TAIL_BYTES);
    let bytes = 0;
    for await (const record of taskRecords({ launchId: task.launchId!, operation: "log", stream, offset, follow: false }, signal)) {
      if (record.type !== "log") continue;
      const data = fromBase64(record.data);
      if (bytes >= MAX_READ_BYTES && data.length >= TAIL_BYTES) return void task.flooded.add(stream);
      bytes += data.length;
      this.log.write(task.name, task.index, reader.read(data, record.offset));
    }
    if (bytes === 0 || isLast) this.log.write(task.name, task.index, reader.flush());
  }
}
