/** Connects a terminal to a shell in a task: one stream of output, and a request for each batch of input. Both are resumed by offset. */
import type { Terminal } from "@xterm/xterm";
import { MAX_INPUT_BYTES, type TaskRequest, TERMINAL_GRACE_MS } from "../../../core/model/browser/task-relay.ts";
import { ApiError } from "../../data/api-error.ts";
import { fromBase64, taskRecords, taskRequest } from "./task-api.ts";

const RETRY_MS = 300;

const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, RETRY_MS));

/** Resolves with the shell's wait(2) status. Rejects if the connection cannot be restored. The shell is killed when the signal aborts. */
export async function runShell(
  launchId: string,
  terminal: Terminal,
  onConnection: (isConnected: boolean) => void,
  outer: AbortSignal,
): Promise<number | undefined> {
  const own = new AbortController();
  const signal = AbortSignal.any([outer, own.signal]);
  let [session, offset, lostAt] = ["", 0, undefined as number | undefined];
  const close = (): void => void taskRequest({ launchId, operation: "close", session }, { keepalive: true }).catch(() => {});
  const startInput = collectInput(launchId, terminal, signal, (error) => own.abort(error));
  try {
    for (; ; await pause()) {
      const call: TaskRequest =
        session === ""
          ? { launchId, operation: "terminal", rows: terminal.rows, columns: terminal.cols }
          : { launchId, operation: "resume", session, offset };
      try {
        for await (const record of taskRecords(call, signal)) {
          if (record.type === "end") return record.status;
          if (record.type === "session") {
            if (session === "") startInput((session = record.id));
            addEventListener("pagehide", close, { signal });
            lostAt = undefined;
            onConnection(true);
          }
          if (record.type !== "output") continue;
          const data = fromBase64(record.data);
          offset = record.offset + data.length;
          // Waiting for the screen gives the shell backpressure.
          await new Promise<void>((resolve) => terminal.write(data, resolve));
        }
      } catch (error) {
        signal.throwIfAborted();
        lostAt ??= performance.now();
        const hasEnded = error instanceof ApiError && error.kind === "not-found";
        if (session === "" || hasEnded || performance.now() - lostAt > TERMINAL_GRACE_MS) throw error;
        onConnection(false);
      }
    }
  } finally {
    own.abort();
    if (session !== "") close();
  }
}

/**
 * Collects what is typed, and forwards it once the returned function is called with the session. One request at a time keeps the input
 * in order, and it is repeated until it succeeds or is refused, or the signal aborts.
 */
function collectInput(launchId: string, terminal: Terminal, signal: AbortSignal, onRefused: (error: Error) => void): (session: string) => void {
  let session = "";
  let pending: Uint8Array<ArrayBuffer> = new Uint8Array();
  // The size may have changed while the shell was starting.
  let [offset, isResized, isSending] = [0, true, false];

  async function send(): Promise<void> {
    if (isSending || session === "") return;
    isSending = true;
    while (!signal.aborted && (isResized || pending.length > 0)) {
      const body = pending.slice(0, isResized ? 0 : MAX_INPUT_BYTES);
      isResized = false;
      try {
        const call = { launchId, operation: "input", session, offset, rows: terminal.rows, columns: terminal.cols } as const;
        await (await taskRequest(call, { signal, body })).arrayBuffer();
        offset += body.length;
        pending = pending.subarray(body.length);
      } catch (error) {
        if (error instanceof ApiError && error.code === "refused") onRefused(error);
        isResized ||= body.length === 0;
        await pause();
      }
    }
    isSending = false;
  }

  const type = (bytes: Iterable<number>): void => {
    pending = Uint8Array.from([...pending, ...bytes]);
    void send();
  };
  const listeners = [
    terminal.onData((text) => type(new TextEncoder().encode(text))),
    terminal.onBinary((text) => type(Array.from(text, (character) => character.charCodeAt(0)))),
    terminal.onResize(() => ((isResized = true), void send())),
  ];
  signal.addEventListener("abort", () => listeners.forEach((listener) => listener.dispose()));
  return (id) => {
    session = id;
    void send();
  };
}
