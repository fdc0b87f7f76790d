/** How much of the disk runs take, by looking again and again: their sandboxes, and what containers write to their images. */
import { type ChildProcess, spawn } from "node:child_process";
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import type { Clock } from "../../async/clock.ts";
import { DEFAULT_PATH } from "../monitor/launch-script.ts";

export interface DiskBounds {
  /** Time between two looks at a sandbox, in milliseconds. */
  readonly intervalMs: number;
  /** A run that takes more than its limit is ended. */
  readonly isEnforced: boolean;
}

export const defaultDiskBounds: DiskBounds = Object.freeze({ intervalMs: 15_000, isEnforced: false });

export interface DiskUseOptions extends Pick<DiskBounds, "intervalMs"> {
  readonly clock: Clock;
  /** Has the sandbox of each run as `<run id>/sandbox`, its writable layer as `<run id>/written`, and its anonymous volumes. */
  readonly directory: string;
  /** Asked at every look. */
  readonly runs: () => Iterable<string>;
  readonly onCount: (runId: string, bytes: number) => void;
  readonly onProblem: (problem: unknown) => void;
}

interface Count {
  readonly bytes: number;
  readonly tookMs: number;
  readonly at: number;
}

/** At some runs, one after the other. */
interface Look {
  readonly process: ChildProcess;
  /** Whose turn it is, since when, and what was found. */
  runId: string;
  kibibytes: number | undefined;
  begunAt: number;
}

/** Sandboxes that take longer are looked at apart from others, which do not wait for them. */
const LONG_MS = 1_000;
/** Times as long as a look took a sandbox is left alone: a large one must not keep the disk busy. */
const REST = 9;
/** As du(1) counts, without what else is mounted there, and after all others that want the disk. Ends when nobody listens any more. */
const SCRIPT =
  'ionice -c 3 -p $$; for run; do echo "$run"; du -s -k -x "$run/sandbox/." "$run/written/." "$run/container/anonymous"; [ $? -le 1 ] || exit; echo; done';

export class DiskUse implements Disposable {
  readonly #options: DiskUseOptions;
  readonly #counts = new Map<string, Count>();
  readonly #long = new Set<string>();
  /** Under way: at long ones, and at the others. */
  readonly #looks = new Map<"long" | "short", Look>();
  #cancel: () => void = () => {};

  constructor(options: DiskUseOptions) {
    this.#options = options;
    this.#schedule();
  }

  /** Undefined until it was counted. */
  bytesOf(runId: string): number | undefined {
    return this.#counts.get(runId)?.bytes;
  }

  [Symbol.dispose](): void {
    this.#cancel();
    for (const look of this.#looks.values()) end(look);
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#options;
    this.#cancel = clock.after(intervalMs, () => {
      this.#schedule();
      this.#lookAtAll();
    });
  }

  #lookAtAll(): void {
    const runs = new Set(this.#options.runs());
    for (const known of [this.#counts, this.#long]) for (const runId of known.keys()) if (!runs.has(runId)) known.delete(runId);
    const now = this.#options.clock.now();
    const short = this.#looks.get("short");
    if (short !== undefined && now - short.begunAt > LONG_MS) {
      this.#long.add(short.runId);
      this.#looks.delete("short");
      end(short);
    }
    const due = [...runs].filter((runId) => {
      const last = this.#counts.get(runId);
      return last === undefined || now - last.at >= last.tookMs * REST;
    });
    const { long = [], short: others = [] } = Object.groupBy(due, (runId) => (this.#long.has(runId) ? "long" : "short"));
    this.#look("long", long);
    this.#look("short", others);
  }

  #look(which: "long" | "short", runIds: readonly string[]): void {
    if (runIds.length === 0 || this.#looks.has(which)) return;
    const { directory, clock, onProblem } = this.#options;
    const child = spawn("/bin/sh", ["-c", SCRIPT, "sh", ...runIds], {
      cwd: directory,
      detached: true,
      env: { PATH: DEFAULT_PATH },
      stdio: ["ignore", "pipe", "ignore"],
    });
    const look: Look = { process: child, runId: runIds[0]!, kibibytes: undefined, begunAt: clock.now() };
    this.#looks.set(which, look);
    child.on("error", onProblem).once("close", () => void (this.#looks.get(which) === look && this.#looks.delete(which)));
    if (child.pid === undefined) return;
    lower(child.pid);
    createInterface(child.stdout).on("line", (line) => {
      const [, kibibytes] = /^(\d+)\s/.exec(line) ?? [];
      if (kibibytes !== undefined) look.kibibytes = (look.kibibytes ?? 0) + Number(kibibytes);
      else if (line === "") this.#counted(look);
      else Object.assign(look, { runId: line, kibibytes: undefined, begunAt: clock.now() });
    });
  }

  #counted({ runId, kibibytes, begunAt }: Look): void {
    if (kibibytes === undefined) return;
    const bytes = kibibytes * 1024;
    const at = this.#options.clock.now();
    const tookMs = at - begunAt;
    this.#counts.set(runId, { bytes, tookMs, at });
    if (tookMs > LONG_MS) this.#long.add(runId);
    else this.#long.delete(runId);
    this.#options.onCount(runId, bytes);
  }
}

/** It has ended, or may not: it is quick, or waits for others anyway. */
function lower(pid: number): void {
  try {
    setPriority(pid, 19);
  } catch {
    // Nothing depends on it.
  }
}

/** With the du(1) that it waits for. */
function end({ process: { pid } }: Look): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // It ended meanwhile.
  }
}
