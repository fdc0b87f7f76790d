/**
 * The terminals of the web UI on an agent. A browser's stream ends when its master dies or its token expires, so a terminal waits
 * briefly for the next one. Input and output have byte offsets, so that neither is lost or repeated.
 */
import { abortable } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { TERMINAL_GRACE_MS } from "../../core/model/browser/task-relay.ts";

export interface TerminalChunk {
  readonly offset: number;
  readonly data: Uint8Array;
}

/** Starts the shell, and returns its output. The shell is killed when the signal aborts. */
export type StartShell = (signal: AbortSignal) => Promise<AsyncIterable<{ readonly data: Uint8Array }>>;

/** Output that has been sent is kept for a reader that has not received it. */
export const REPLAY_BYTES: number = 256 * 1024;
const MAX_CHUNKS = 1_024;
export const MAX_LIFE_MS: number = 8 * 3_600_000;

export class TerminalSessions {
  readonly #clock: Clock;
  /** Their number is limited by the caller's share of containers. */
  readonly #open = new Map<string, TerminalSession>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async open(name: string, caller: Caller, start: StartShell): Promise<TerminalSession> {
    const life = new AbortController();
    const session = new TerminalSession(await start(life.signal), life, this.#clock);
    const key = keyOf(name, caller);
    this.#open.set(key, session);
    life.signal.addEventListener("abort", () => this.#open.delete(key));
    return session;
  }

  /** Only the caller that opened a terminal finds it. */
  find(name: string, caller: Caller): TerminalSession {
    const session = this.#open.get(keyOf(name, caller));
    if (session === undefined) throw new MesarchError("not_found", "this terminal has ended");
    return session;
  }
}

function keyOf(name: string, { kind, principal, holder }: Caller): string {
  return JSON.stringify([name, kind, principal, holder]);
}

export class TerminalSession {
  readonly #source: AsyncIterator<{ readonly data: Uint8Array }>;
  readonly #life: AbortController;
  readonly #clock: Clock;
  readonly #chunks: TerminalChunk[] = [];
  readonly #cancelLimit: () => void;
  #cancelGrace: () => void;
  #reader = new AbortController();
  /** The pending read of the shell's output, which outlives a reader. It resolves with false at the end. */
  #pull: Promise<boolean> | undefined;
  #outputBytes = 0;
  #inputBytes = 0;

  constructor(output: AsyncIterable<{ readonly data: Uint8Array }>, life: AbortController, clock: Clock) {
    this.#source = output[Symbol.asyncIterator]();
    this.#life = life;
    this.#clock = clock;
    this.#cancelLimit = clock.after(MAX_LIFE_MS, () => this.close());
    this.#cancelGrace = clock.after(TERMINAL_GRACE_MS, () => this.close());
  }

  /** Replaces the current reader. The shell is read only as fast as the result is. The grace period begins when the signal aborts. */
  read(offset: number, signal: AbortSignal): AsyncGenerator<TerminalChunk, void> {
    signal.throwIfAborted();
    this.#reader.abort();
    this.#cancelGrace();
    const reader = (this.#reader = new AbortController());
    signal.addEventListener("abort", () => {
      if (this.#reader !== reader || this.#life.signal.aborted) return;
      reader.abort();
      this.#cancelGrace = this.#clock.after(TERMINAL_GRACE_MS, () => this.close());
    });
    return this.#chunksFrom(offset, reader.signal);
  }

  /** Returns the part of `data` that has not been written before, and counts it as written. `offset` is that of its first byte. */
  takeInput(offset: number, data: Uint8Array): Uint8Array {
    if (offset > this.#inputBytes) throw new MesarchError("invalid", `the terminal has received only ${this.#inputBytes} bytes`);
    const fresh = data.subarray(this.#inputBytes - offset);
    this.#inputBytes += fresh.length;
    return fresh;
  }

  /** Kills the shell. */
  close(): void {
    this.#cancelLimit();
    this.#cancelGrace();
    this.#reader.abort(new MesarchError("not_found", "this terminal has ended"));
    this.#life.abort();
    this.#source.return?.().catch(() => {});
  }

  async *#chunksFrom(from: number, signal: AbortSignal): AsyncGenerator<TerminalChunk, void> {
    for (let position = from; ;) {
      signal.throwIfAborted();
      const chunk = this.#chunks.find(({ offset, data }) => offset + data.length > position);
      if (chunk !== undefined) {
        const offset = Math.max(position, chunk.offset);
        position = chunk.offset + chunk.data.length;
        yield { offset, data: chunk.data.subarray(offset - chunk.offset) };
      } else if (!(await abortable((this.#pull ??= this.#next()), signal))) return;
    }
  }

  async #next(): Promise<boolean> {
    const next = await this.#source.next();
    if (next.done === true) return false;
    const chunks = this.#chunks;
    // A copy, because a few bytes may be a view of a large buffer.
    chunks.push({ offset: this.#outputBytes, data: new Uint8Array(next.value.data) });
    this.#outputBytes += next.value.data.length;
    while (chunks.length > MAX_CHUNKS || (chunks.length > 1 && this.#outputBytes - chunks[1]!.offset >= REPLAY_BYTES)) chunks.shift();
    this.#pull = undefined;
    return true;
  }
}
