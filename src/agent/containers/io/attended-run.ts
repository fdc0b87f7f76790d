/** The agent's ends of the pipes of an attended run, which is a run that ends with the agent process. */
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, readSync } from "node:fs";
import { Socket } from "node:net";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import type { RunOutput } from "../../../core/interfaces/interactive-runs.ts";

/**
 * A watchdog that briefly outlives the agent. At the end of its input, it records a kill request as the agent would, and wakes the
 * monitor. A line of input means that the run has already ended.
 */
const GUARD = `
read -r over && exit
echo "kill 0.000" >> "$1/ledger"
while read -r kind boot pid born; do
  [ "$kind" = start ] && read -r stat < "/proc/$pid/stat" || continue
  set -- $stat
  [ "\${22}" != "$born" ] || kill -s USR1 "$pid"
  exit
done < "$1/ledger"`;

/** The most that a pipe can hold, by default. Anything beyond it was written after the command's end, by a process that it left behind. */
const MAX_PIPE_BYTES = 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;

interface OutputPipe {
  readonly from: RunOutput["from"];
  readonly fd: number;
  readonly socket: Socket;
}

interface Reader {
  readonly waiting: RunOutput[];
  /** Called when more output arrives or the output ends. */
  wake: () => void;
  /** Callbacks to run when the reader is ready for more output. */
  readonly onTaken: (() => void)[];
}

export class AttendedRun implements Disposable {
  readonly #guard: ChildProcess;
  readonly #readers = new Set<Reader>();
  readonly #pipes: readonly OutputPipe[];
  /** The output of a run that ended before its first reader attached. */
  readonly #unread: RunOutput[] = [];
  #input: number | undefined;
  #open: number;
  #isRead = false;
  #isOver = false;

  /** Takes ownership of the descriptors. `into` keeps the input open while no client is writing. */
  constructor(runDirectory: string, { out, err, into }: { readonly out: number; readonly err: number; readonly into: number }) {
    this.#input = into;
    this.#pipes = [this.#readPipe("stdout", out), this.#readPipe("stderr", err)];
    this.#open = this.#pipes.length;
    this.#guard = spawn("/bin/sh", ["-c", GUARD, "sh", runDirectory], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
      env: { PATH: SYSTEM_PATH },
      cwd: "/",
    });
    // If the watchdog fails to start, the next agent kills the run.
    this.#guard.on("error", () => {}).unref();
    this.#guard.stdin!.on("error", () => {});
  }

  /** Whether the input is still open. */
  get takesInput(): boolean {
    return this.#input !== undefined;
  }

  /** Streams the output. The first reader receives it from the start, and the slowest reader applies backpressure to the run. */
  async *output(signal: AbortSignal): AsyncGenerator<RunOutput, void> {
    const reader: Reader = { waiting: this.#unread.splice(0), wake: () => {}, onTaken: [] };
    const wake = (): void => reader.wake();
    const taken = (): void => reader.onTaken.splice(0).forEach((resume) => resume());
    signal.addEventListener("abort", wake);
    this.#readers.add(reader);
    try {
      if (!this.#isRead) for (const { socket } of this.#pipes) socket.resume();
      this.#isRead = true;
      while (!signal.aborted) {
        const next = reader.waiting.shift();
        if (next !== undefined) {
          yield next;
          continue;
        }
        if (this.#open === 0) return;
        const more = new Promise<void>((resolve) => void (reader.wake = resolve));
        taken();
        await more;
      }
    } finally {
      signal.removeEventListener("abort", wake);
      this.#readers.delete(reader);
      taken();
    }
  }

  /** Closes our end of the input. The run reads EOF once all other writers have closed theirs. */
  endInput(): void {
    if (this.#input !== undefined) closeSync(this.#input);
    this.#input = undefined;
  }

  /** The run has ended. Its output ends with what is in the pipes now, even if a background process holds them open or goes on writing. */
  ended(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#guard.stdin!.end("over\n");
    this.endInput();
    const rest = this.#pipes.flatMap(drain);
    if (!this.#isRead) this.#unread.push(...rest);
    for (const reader of this.#readers) {
      reader.waiting.push(...rest);
      reader.wake();
    }
  }

  /** Kills the run if it is still running. */
  [Symbol.dispose](): void {
    this.#guard.stdin!.end();
    this.endInput();
    for (const { socket } of this.#pipes) socket.destroy();
  }

  #readPipe(from: RunOutput["from"], fd: number): OutputPipe {
    const socket = new Socket({ fd, readable: true, writable: false });
    socket.pause().on("error", () => {});
    socket.on("close", () => {
      this.#open -= 1;
      for (const reader of this.#readers) reader.wake();
    });
    socket.on("data", (data: Buffer) => {
      socket.pause();
      const taken = [...this.#readers].map(
        (reader) =>
          new Promise<void>((resolve) => {
            reader.onTaken.push(resolve);
            reader.waiting.push({ from, data });
            reader.wake();
          }),
      );
      void Promise.all(taken).then(() => socket.resume());
    });
    return { from, fd, socket };
  }
}

/** Closes the pipe, and returns what the socket had buffered and what the pipe still held. */
function drain({ from, fd, socket }: OutputPipe): RunOutput[] {
  if (socket.destroyed) return [];
  socket.pause().removeAllListeners("data");
  const chunks: Buffer[] = [];
  for (let chunk = socket.read() as Buffer | null; chunk !== null; chunk = socket.read() as Buffer | null) chunks.push(chunk);
  for (let total = 0; total < MAX_PIPE_BYTES;) {
    const chunk = readAvailable(fd);
    if (chunk.length === 0) break;
    chunks.push(chunk);
    total += chunk.length;
  }
  socket.destroy();
  return chunks.map((data) => ({ from, data }));
}

function readAvailable(fd: number): Buffer {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  try {
    return Buffer.from(buffer.subarray(0, readSync(fd, buffer)));
  } catch {
    // EAGAIN: the pipe is empty.
    return Buffer.alloc(0);
  }
}
