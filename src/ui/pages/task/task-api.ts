/** The endpoints through which the current master relays a task's logs, files, usage and terminal. */
import { relayBounds, STREAM_HEARTBEAT_MS, type StreamRecord, type TaskRequest, taskTarget } from "../../../core/model/browser/task-relay.ts";
import { ApiError } from "../../data/api-error.ts";
import { request } from "../../data/client.ts";
import { jsonLines } from "../../data/lines.ts";

/** Longer than a master waits for an agent, so that the master's more exact error comes first. */
const SILENCE_MS = 4 * STREAM_HEARTBEAT_MS;

export function taskRequest(call: TaskRequest, init: Pick<RequestInit, "signal" | "body" | "keepalive">): Promise<Response> {
  return request(taskTarget(call), { ...init, method: relayBounds[call.operation].method, once: call.operation === "terminal" });
}

export async function taskJson<T>(call: TaskRequest, signal: AbortSignal): Promise<T> {
  return (await taskRequest(call, { signal })).json() as Promise<T>;
}

/** Yields the records of a stream, the last of which is `end`. Throws if it fails, stalls or is cut off. */
export async function* taskRecords(call: TaskRequest, signal: AbortSignal): AsyncGenerator<StreamRecord, void> {
  const own = new AbortController();
  let timer = setTimeout(() => own.abort(), SILENCE_MS);
  try {
    for await (const record of jsonLines<StreamRecord>(await taskRequest(call, { signal: AbortSignal.any([signal, own.signal]) }))) {
      clearTimeout(timer);
      if (record.type === "error") throw new ApiError(record.code === "not_found" ? "not-found" : "failed", record.code, record.message);
      yield record;
      if (record.type === "end") return;
      timer = setTimeout(() => own.abort(), SILENCE_MS);
    }
  } catch (error) {
    if (error instanceof ApiError || signal.aborted) throw error;
  } finally {
    clearTimeout(timer);
    own.abort();
  }
  throw new ApiError("unavailable", "network", "The connection was lost.");
}

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}
