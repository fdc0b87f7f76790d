/**
 * Writes log lines to a file descriptor without ever blocking or failing its caller: a leader does not stop because a
 * disk is full or the reader of its pipe is stuck. Lines that cannot be kept are dropped, counted, and reported in the
 * log itself once it works again.
 */

import { closeSync, fchmodSync, fstatSync, openSync, write, writeSync } from "node:fs";

const LINE_FEED = 0x0a;

export interface LogFileOptions {
  /** Path to append to, or an open file descriptor. */
  readonly target: string | number;
  /** Characters that may wait before lines are dropped. Default 8 Mi: some seconds of a very busy log. */
  readonly maxWaiting?: number;
  /** Called after a write has succeeded again, with how many lines were dropped since the last call. */
  readonly onDropped: (lines: number) => void;
}

export class LogFile {
  readonly #target: string | number;
  #fd: number;
  /** Files that were left while something was on its way to them. */
  #left: number[] = [];
  readonly #maxWaiting: number;
  readonly #onDropped: (lines: number) => void;
  #lines: string[] = [];
  #waiting = 0;
  #writing = false;
  #scheduled = false;
  #dropped = 0;
  /** The file ends within a line, as the disk was full then. */
  #isCut = false;

  /** Throws if the file cannot be opened: the one failure an operator must see at once. */
  constructor(options: LogFileOptions) {
    this.#target = options.target;
    this.#fd = open(options.target);
    this.#maxWaiting = options.maxWaiting ?? 8 * 1024 * 1024;
    this.#onDropped = options.onDropped;
    process.on("exit", () => this.#writeRest());
  }

  /** Goes on in a new file of the same name, as the old one was moved away. Throws, and keeps the old one, when there can be none. */
  reopen(): void {
    if (typeof this.#target === "number") return;
    const fd = open(this.#target);
    this.#left.push(this.#fd);
    this.#fd = fd;
    this.#isCut = false;
    if (!this.#writing) this.#closeLeft();
  }

  /** One line, its line feed included. */
  write(line: string): void {
    if (this.#waiting + line.length > this.#maxWaiting) {
      this.#dropped++;
      return;
    }
    this.#lines.push(line);
    this.#waiting += line.length;
    this.#schedule();
  }

  /**
   * Lines of one turn are written together. Waiting for its end also means that a line followed by an exit has not been
   * handed to a thread yet, and is written by `#writeRest`.
   */
  #schedule(): void {
    if (this.#scheduled || this.#writing || this.#lines.length === 0) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      const lines = this.#lines.length;
      this.#writing = true;
      const bytes = this.#takeAll();
      this.#writeAll(this.#fd, bytes, (left) => {
        this.#writing = false;
        this.#closeLeft();
        if (left < bytes.length) this.#isCut = bytes[bytes.length - left - 1] !== LINE_FEED;
        if (left > 0) this.#dropped += lines;
        else this.#reportDropped();
        this.#schedule();
      });
    });
  }

  #closeLeft(): void {
    for (const fd of this.#left.splice(0)) closeSync(fd);
  }

  /** `done` is told how many bytes could not be written. */
  #writeAll(fd: number, bytes: Buffer, done: (left: number) => void): void {
    write(fd, bytes, (error, written) => {
      // A pipe someone made non-blocking is full. Nothing tells when it can be written to, so look again.
      if (error?.code === "EAGAIN") setTimeout(() => this.#writeAll(fd, bytes, done), 50).unref();
      else if (error !== null) done(bytes.length);
      else if (written < bytes.length) this.#writeAll(fd, bytes.subarray(written), done);
      else done(0);
    });
  }

  #reportDropped(): void {
    if (this.#dropped === 0) return;
    const lines = this.#dropped;
    this.#dropped = 0;
    this.#onDropped(lines);
  }

  #writeRest(): void {
    try {
      if (this.#lines.length > 0) writeSync(this.#fd, this.#takeAll());
    } catch {
      // The process ends, and there is no other place to say so.
    }
  }

  #takeAll(): Buffer {
    // Behind half a line the next one would be lost, too.
    const bytes = Buffer.from((this.#isCut ? "\n" : "") + this.#lines.join(""));
    this.#lines = [];
    this.#waiting = 0;
    return bytes;
  }
}

function open(target: string | number): number {
  if (typeof target === "number") return target;
  const fd = openSync(target, "a", 0o600);
  try {
    // An earlier release or log rotation may have made it world-readable. Its group keeps its access, for log collectors.
    const stat = fstatSync(fd);
    if (stat.isFile() && (stat.mode & 0o007) !== 0) fchmodSync(fd, stat.mode & 0o770);
  } catch {
    // The file belongs to another user, who decides on its mode.
  }
  return fd;
}
