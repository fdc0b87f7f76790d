/** What a command has of the world, so that tests can give it another one. */
import { abortable } from "../util/async/abort.ts";
import { printableLines } from "../util/base/printable.ts";
import { Exit, EXIT_INTERRUPTED, EXIT_TERMINATED } from "./exit-codes.ts";

export interface Sink {
  readonly isTTY?: boolean;
  /**
   * Bytes, as of a task's log, are written as they are; of text only what is printable. Returns a promise when the reader
   * has enough for now: see `writeOn`.
   */
  write(data: string | Uint8Array): unknown;
  /** Nobody reads it any more. */
  readonly isGone?: boolean;
}

export interface WindowSize {
  readonly rows: number;
  readonly columns: number;
}

/** Standard input: keys of a terminal, or what a file or another program has to say. */
export interface Source {
  readonly isTTY: boolean;
  /** What comes, until its end. Who stops reading leaves the rest. */
  read(): AsyncIterable<Uint8Array>;
  /** Of a terminal: keys come as they are pressed, Ctrl-C among them, and are not shown. Ends when it is disposed of. */
  raw(): Disposable;
  /** Of a terminal. */
  size(): WindowSize;
  /** Returns what ends it. */
  onResize(callback: () => void): () => void;
}

export interface Io {
  readonly stdin: Source;
  /** Data only. */
  readonly stdout: Sink;
  /** Errors, progress, questions. */
  readonly stderr: Sink;
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Calls back on Ctrl-C and on a request to stop; returns what ends that. Until then the process is not ended by these
   * signals at once, but `STOP_MAX_MS` after the first at the latest. The end of the terminal (SIGHUP) is such a request,
   * too, unless `onHangup` is what it does: daemons have no terminal.
   */
  readonly onStop: (callback: (signal: "SIGINT" | "SIGTERM") => void, onHangup?: () => void) => () => void;
}

/** Whatever it waits for, a process that was asked to end does so within this: before Kubernetes, after 30 s, kills it. */
export const STOP_MAX_MS = 25_000;
/** Who was asked to end waits so long for those who read what it wrote. */
const LAST_WORDS_MS = 1_000;

const exits = { SIGINT: EXIT_INTERRUPTED, SIGTERM: EXIT_TERMINATED } as const;

let isAskedToStop = false;

/** The real one. */
export const processIo: Io = {
  stdin: {
    isTTY: process.stdin.isTTY,
    read: () => process.stdin.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>,
    raw: () => {
      process.stdin.setRawMode(true);
      return { [Symbol.dispose]: () => void process.stdin.setRawMode(false) };
    },
    size: () => {
      // Of the terminal that is there, whichever stream leads to it.
      const { rows = 24, columns = 80 } = [process.stdout, process.stderr].find(({ isTTY }) => isTTY) ?? {};
      return { rows, columns };
    },
    onResize: (callback) => {
      process.on("SIGWINCH", callback);
      return () => void process.off("SIGWINCH", callback);
    },
  },
  stdout: streamSink(process.stdout),
  stderr: streamSink(process.stderr),
  env: process.env,
  onStop: (callback, onHangup) => {
    const on = (signal: keyof typeof exits) => (): void => {
      if (!isAskedToStop) setTimeout(() => process.exit(exits[signal]), STOP_MAX_MS).unref();
      isAskedToStop = true;
      callback(signal);
    };
    const [interrupted, asked] = [on("SIGINT"), on("SIGTERM")];
    const hangup = onHangup ?? asked;
    process.on("SIGINT", interrupted).on("SIGTERM", asked).on("SIGHUP", hangup);
    return () => void process.off("SIGINT", interrupted).off("SIGTERM", asked).off("SIGHUP", hangup);
  },
};

/** Resolves when everything that was written is read, or has to be given up. */
export async function delivered(): Promise<void> {
  const read = [process.stdout, process.stderr].map((stream) => new Promise<unknown>((resolve) => void stream.write("", resolve)));
  const patience = isAskedToStop ? [new Promise((resolve) => void setTimeout(resolve, LAST_WORDS_MS))] : [];
  await Promise.race([Promise.all(read), ...patience]);
}

/**
 * A signal that fires on the first Ctrl-C or request to stop; its reason is to be thrown, for the exit code. Disposing takes the
 * handlers away. `onHangup`: see `Io.onStop`.
 */
export function stopSignal(io: Io, onHangup?: () => void): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  const release = io.onStop((signal) => controller.abort(new Exit(exits[signal])), onHangup);
  return { signal: controller.signal, [Symbol.dispose]: release };
}

/** What a daemon hears of signals: SIGHUP ends nothing. */
export interface DaemonSignals extends Disposable {
  /** Fires on the first request to stop. */
  readonly signal: AbortSignal;
  /** `act`: what SIGHUP does, too. */
  readonly onHangup: (act: () => void) => void;
}

export function daemonSignals(io: Io): DaemonSignals {
  const acts: (() => void)[] = [];
  const stop = stopSignal(io, () => acts.forEach((act) => act()));
  return { ...stop, onHangup: (act) => void acts.push(act) };
}

/**
 * For output that may have no end: waits while its reader has enough, so that the rest stays where it comes from. Rejects
 * with the signal's reason.
 */
export async function writeOn(sink: Sink, data: string | Uint8Array, signal: AbortSignal): Promise<void> {
  const room = sink.write(data);
  if (room instanceof Promise) await abortable(room, signal);
}

function streamSink(stream: NodeJS.WriteStream): Sink {
  let room: Promise<void> | undefined;
  let makeRoom = (): void => {};
  let isGone = false;
  // A reader that is gone never has room again, and must not be waited for.
  stream.once("error", () => {
    isGone = true;
    makeRoom();
  });
  const write = (data: string | Uint8Array): Promise<void> | undefined => {
    if (stream.write(data) || isGone) return undefined;
    room ??= new Promise<void>((resolve) => {
      makeRoom = resolve;
      stream.once("drain", resolve);
    }).then(() => void (room = undefined));
    return room;
  };
  return {
    isTTY: stream.isTTY,
    write,
    get isGone() {
      return isGone;
    },
  };
}

/** Keeps what the cluster says from the terminal's controls, whichever command writes it (13.13). */
export function withPrintableText(io: Io): Io {
  return { ...io, stdout: printableSink(io.stdout), stderr: printableSink(io.stderr) };
}

function printableSink(sink: Sink): Sink {
  return {
    ...(sink.isTTY !== undefined && { isTTY: sink.isTTY }),
    write: (data) => sink.write(typeof data === "string" ? printableLines(data) : data),
    get isGone() {
      return sink.isGone === true;
    },
  };
}
