/**
 * The endpoints through which a browser inspects a task: `TASKS_PATH/<launch id>/<operation>`. Every master serves them by relaying
 * to the same path on the task's agent.
 */
import { accept, type Checked, refuse } from "../checked.ts";
import { isLaunchId } from "../ids.ts";

export const TASKS_PATH = "/mesarch/v1/tasks";
/** An agent names itself in this response header. A master relays no response that lacks the expected id. */
export const AGENT_HEADER = "mesarch-agent";

export type TaskRequest = { readonly launchId: string } & (
  | { readonly operation: "log"; readonly stream: "stdout" | "stderr"; readonly offset: number; readonly follow: boolean }
  | { readonly operation: "files" | "download"; readonly path: string }
  | { readonly operation: "file"; readonly path: string; readonly offset: number }
  | { readonly operation: "usage" }
  | { readonly operation: "terminal"; readonly rows: number; readonly columns: number }
  | { readonly operation: "resume"; readonly session: string; readonly offset: number }
  | { readonly operation: "input"; readonly session: string; readonly offset: number; readonly rows: number; readonly columns: number }
  | { readonly operation: "close"; readonly session: string }
);

export type TaskOperation = TaskRequest["operation"];

/** The reason why the caller may not do each of these with a task. An absent entry is allowed. */
export type TaskDenials = { readonly [K in "logs" | "sandbox" | "usage" | "terminal" | "kill"]?: string | undefined };

/** One line of a `log`, `terminal` or `resume` response. `data` is base64. A response without a final `end` or `error` was interrupted. */
export type StreamRecord =
  | { readonly type: "heartbeat" }
  | { readonly type: "log"; readonly data: string; readonly offset: number; readonly rotated: boolean }
  | { readonly type: "session"; readonly id: string }
  | { readonly type: "output"; readonly data: string; readonly offset: number }
  /** `status` is the wait(2) status of a terminal's shell. */
  | { readonly type: "end"; readonly status?: number | undefined }
  | { readonly type: "error"; readonly code: string; readonly message: string };

export interface FileEntry {
  readonly name: string;
  /** `other` cannot be opened: a device, a pipe, or a link that leaves the sandbox. */
  readonly type: "file" | "directory" | "other";
  readonly size: number;
  readonly modifiedMs: number;
  readonly owner: string;
}

/** A part of a file. `data` is base64, and `size` is that of the whole file. */
export interface FilePart {
  readonly size: number;
  readonly data: string;
}

/** A field is absent if the agent's host cannot measure it. */
export interface UsageSample {
  readonly atMs: number;
  readonly cpuSeconds?: number | undefined;
  readonly cpus?: number | undefined;
  readonly memoryBytes?: number | undefined;
  readonly memoryLimitBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
  readonly diskLimitBytes?: number | undefined;
}

export interface RelayBounds {
  readonly method: "GET" | "POST";
  readonly contentType: string;
  /** A master cuts the response off after this many bytes or milliseconds. A log or a terminal is then resumed from its last offset. */
  readonly maxBytes: number;
  readonly maxMs: number;
}

const [KIB, MIB, GIB] = [2 ** 10, 2 ** 20, 2 ** 30];
const HOUR_MS = 3_600_000;
const SHORT = { method: "GET", contentType: "application/json", maxBytes: 128 * KIB, maxMs: 30_000 } as const;
const STREAM = { method: "GET", contentType: "application/x-ndjson", maxBytes: 256 * MIB, maxMs: HOUR_MS } as const;

export const relayBounds: Readonly<Record<TaskOperation, RelayBounds>> = {
  log: STREAM,
  // 10,000 entries with names of 255 control characters.
  files: { ...SHORT, maxBytes: 17 * MIB },
  file: SHORT,
  download: { method: "GET", contentType: "application/octet-stream", maxBytes: GIB, maxMs: HOUR_MS },
  usage: SHORT,
  terminal: { ...STREAM, method: "POST" },
  resume: { ...STREAM, method: "POST" },
  input: { ...SHORT, method: "POST" },
  close: { ...SHORT, method: "POST" },
};

export const MAX_INPUT_BYTES: number = 16 * KIB;
/** An idle stream has a heartbeat this often, so that a reader notices a master or an agent that hangs. */
export const STREAM_HEARTBEAT_MS = 5_000;
/** A terminal without a reader is closed after this long. */
export const TERMINAL_GRACE_MS = 30_000;

const MAX_PATH_LENGTH = 4_096;
const MAX_TERMINAL_SIDE = 1_000;
const BAD_OFFSET = "offset must be a number of bytes";
const BAD_SIZE = `rows and columns must be between 1 and ${MAX_TERMINAL_SIDE}`;

/** Parses `<launch id>/<operation>` and its parameters. `parameter` returns null for an absent one. */
export function readTaskRequest(rest: string, parameter: (name: string) => string | null): Checked<TaskRequest> {
  const [launchId = "", operation = "", ...extra] = rest.split("/");
  if (!isLaunchId(launchId) || extra.length > 0) return refuse(`the path must be ${TASKS_PATH}/LAUNCH_ID/OPERATION`);
  const integer = (name: string, otherwise: string): number =>
    /^-?\d{1,15}$/.test(parameter(name) ?? otherwise) ? Number(parameter(name) ?? otherwise) : NaN;
  const [offset, rows, columns] = [integer("offset", "0"), integer("rows", "24"), integer("columns", "80")];
  const isSize = [rows, columns].every((side) => side >= 1 && side <= MAX_TERMINAL_SIDE);
  switch (operation) {
    case "log": {
      const stream = parameter("stream") ?? "stdout";
      if (stream !== "stdout" && stream !== "stderr") return refuse("stream must be stdout or stderr");
      if (Number.isNaN(offset)) return refuse(BAD_OFFSET);
      return accept({ launchId, operation, stream, offset, follow: parameter("follow") === "true" });
    }
    case "files":
    case "download":
    case "file": {
      const path = parameter("path") ?? "";
      if (path.length > MAX_PATH_LENGTH || path.includes("\0") || path.split("/").includes("..")) return refuse("path must be inside the sandbox");
      if (operation !== "file") return accept({ launchId, operation, path });
      return offset >= 0 ? accept({ launchId, operation, path, offset }) : refuse(BAD_OFFSET);
    }
    case "usage":
      return accept({ launchId, operation });
    case "terminal":
      return isSize ? accept({ launchId, operation, rows, columns }) : refuse(BAD_SIZE);
    case "resume":
    case "input":
    case "close": {
      const session = parameter("session") ?? "";
      if (!/^[0-9a-f]{32}$/.test(session)) return refuse("session must be a terminal's id");
      if (operation === "close") return accept({ launchId, operation, session });
      if (!(offset >= 0)) return refuse(BAD_OFFSET);
      if (operation === "resume") return accept({ launchId, operation, session, offset });
      return isSize ? accept({ launchId, operation, session, offset, rows, columns }) : refuse(BAD_SIZE);
    }
    default:
      return refuse(`the operation must be one of ${Object.keys(relayBounds).join(", ")}`);
  }
}

/** Returns the path and query of a request. A master builds it from the parsed request, and so passes on nothing else. */
export function taskTarget({ launchId, operation, ...parameters }: TaskRequest, agentId?: string): string {
  const pairs = Object.entries({ ...parameters, ...(agentId !== undefined && { agent: agentId }) });
  const query = pairs.map(([name, value]) => `${name}=${encodeURIComponent(String(value).toWellFormed())}`).join("&");
  return `${TASKS_PATH}/${launchId}/${operation}${query === "" ? "" : `?${query}`}`;
}
