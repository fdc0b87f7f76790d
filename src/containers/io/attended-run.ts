/** Our ends of the pipes of a run that ends with this process. */
import { spawn, type ChildProcess } from "node:child_process";
import { closeSync } from "node:fs";
import { Socket } from "node:net";
import type { RunOutput } from "../../ports/open-runs.ts";
import { DEFAULT_PATH } from "../monitor/launch-script.ts";

/**
 * Outlives the agent by a moment: when its input ends, it asks for a kill as the agent does, and wakes the monitor. A line
 * says that the run has ended by itself.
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

/** What the command left behind may hold its output open: after its end, a silence of that long is the end of that, too. */
const LAST_WORDS_MS = 500;

interface Reader {
  readonly waiting: RunOutput[];
  /** More has come, or the end. */
  wake: () => void;
  /** To be called when it takes more. */
  readonly onTaken: (() => void)[];
}

export class AttendedRun implements Disposable {
  readonly #guard: ChildProcess;
  readonly #readers = new Set<Reader>();
  readonly #sockets: readonly Socket[];
  #input: number | undefined;
  #open: number;
  #isRead = false;
  #isOver = false;

  /** Descriptors, which it closes. `into` keeps the input open while nobody writes. */
  constructor(runDirectory: string, { out, err, into }: { readonly out: number; readonly err: number; readonly into: number }) {
    this.#input = into;
    this.#sockets = [this.#reading("stdout", out), this.#reading("stderr", err)];
    this.#open = this.#sockets.length;
    this.#guard = spawn("/bin/sh", ["-c", GUARD, "sh", runDirectory], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
      env: { PATH: DEFAULT_PATH },
      cwd: "/",
    });
    // Without it the next agent ends the run.
    this.#guard.on("error", () => {}).unref();
    this.#guard.stdin!.on("error", () => {});
  }

  /** Whether somebody may still write. */
  get takesInput(): boolean {
    return this.#input !== undefined;
  }

  /** All of it from the first reader on; the run waits for the slowest. */
  async *output(signal: AbortSignal): AsyncGenerator<RunOutput, void> {
    const reader: Reader = { waiting: [], wake: () => {}, onTaken: [] };
    const wake = (): void => reader.wake();
    const taken = (): void => reader.onTaken.splice(0).forEach((resume) => resume());
    signal.addEventListener("abort", wake);
    this.#readers.add(reader);
    try {
      if (!this.#isRead) for (const socket of this.#sockets) socket.resume();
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

  /** What reads the input comes to its end once nobody writes. */
  endInput(): void {
    if (this.#input !== undefined) closeSync(this.#input);
    this.#input = undefined;
  }

  /** The run has ended. What it wrote can still be read. */
  ended(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#guard.stdin!.end("over\n");
    this.endInput();
    for (const socket of this.#sockets) socket.setTimeout(LAST_WORDS_MS);
  }

  /** Ends the run, if it has not. */
  [Symbol.dispose](): void {
    this.#guard.stdin!.end();
    this.endInput();
    for (const socket of this.#sockets) socket.destroy();
  }

  #reading(from: RunOutput["from"], fd: number): Socket {
    const socket = new Socket({ fd, readable: true, writable: false });
    socket.pause().on("error", () => {});
    socket.on("close", () => {
      this.#open -= 1;
      for (const reader of this.#readers) reader.wake();
    });
    socket.on("timeout", () => void (socket.isPaused() || socket.destroy()));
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
      void Promise.all(taken).then(() => {
        socket.resume();
        if (this.#isOver) socket.setTimeout(LAST_WORDS_MS);
      });
    });
    return socket;
  }
}
