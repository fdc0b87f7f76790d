import type { LogChunk, ReadLogRequest } from "../../wire/gen/mesarch/v1/agent_operator.ts";

/** The output of tasks, as served to operators. */
export interface TaskLogs {
  /**
   * The bytes asked for, and with `follow` those to come until the task has ended. Throws `MesarchError`: `not_found`
   * for a launch that was never here or whose sandbox was collected, `invalid` for a malformed request.
   */
  read(request: ReadLogRequest, signal: AbortSignal): AsyncIterable<LogChunk>;
}

interface Owned {
  readonly uid: number;
}

/**
 * Whether the file in a log's place is the task's own. The sandbox is the task's to change, and root must neither read,
 * empty nor give away for it what another name leads to, or what somebody else's file was moved there.
 */
export function isOwnLog(file: Owned & { isFile(): boolean; readonly nlink: number }, owner: Owned): boolean {
  return file.isFile() && file.nlink <= 1 && (owner.uid === 0 || file.uid === owner.uid);
}

/** Describes a run whose output is exported. */
export interface OutputSource {
  /** The tenant of its launch. Owners are served in turns. */
  readonly owner: string;
  /** The resource attributes of its lines. */
  readonly attributes: Readonly<Record<string, string>>;
}
