/** Periodically measures the disk usage of runs: their sandboxes and the writable layers of their containers. */
import { type ChildProcess, spawn } from "node:child_process";
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import type { Clock } from "../../../util/async/clock.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";

export interface DiskBounds {
  /** The time between two scans of a sandbox. */
  readonly intervalMs: number;
  /** Whether a run that exceeds its limit is killed. */
  readonly isEnforced: boolean;
}

export const defaultDiskBounds: DiskBounds = Object.freeze({ intervalMs: 15_000, isEnforced: false });

/** Older growth is forgotten, so that a run which writes slowly survives a long shortage. */
const GROWTH_PERIOD_MS = 300_000;

export interface DiskUseOptions extends Pick<DiskBounds, "intervalMs"> {
  readonly clock: Clock;
  /** Contains each run's sandbox as `<run id>/sandbox`, its writable layers as `<run id>/written*`, and its anonymous volumes. */
  readonly directory: string;
  /** The paths that count for `$run`, as shell arguments. Default: those three. */
  readonly measured?: string;
  /** Called before every scan. */
  readonly runs: () => Iterable<string>;
  /** `grownBytes` is what the run has added in the last minutes of the current shortage of disk space, if there is one. */
  readonly onCount: (runId: string, bytes: number, grownBytes: number) => void;
  readonly onProblem: (problem: unknown) => void;
}

interface Count {
  readonly bytes: number;
  /** The count from which growth is measured: the last before the current shortage, or a later one. */
  readonly base: { readonly bytes: number; readonly at: number };
  readonly tookMs: number;
  readonly at: number;
}

/** A process that measures several runs in sequence. */
interface Scan {
  readonly process: ChildProcess;
  /** The run being measured. The next two fields hold its size so far and the start of its measurement. */
  runId: string;
  kibibytes: number | undefined;
  begunAt: number;
  isKilled?: boolean;
}

/** Sandboxes that take longer than this are scanned by a separate process, so that they do not delay the others. */
const LONG_MS = 1_000;
/** After a scan, a sandbox is skipped for this multiple of the scan's duration, so that a large one does not keep the disk busy. */
const PAUSE_FACTOR = 9;
const PATHS_OF_RUN = '"$run/sandbox/." "$run"/written*/. "$run/container/anonymous"';

/** Runs du(1) at idle I/O priority, without crossing mount points. Exits when its output is closed. */
function scanScript(measured: string): string {
  return `ionice -c 3 -p $$; for run; do echo "$run"; du -s -k -x ${measured}; [ $? -le 1 ] || exit; echo; done`;
}

export class DiskUse implements Disposable {
  readonly #options: DiskUseOptions;
  readonly #counts = new Map<string, Count>();
  readonly #long = new Set<string>();
  /** The scans in progress: at most one for the slow sandboxes and one for the others. */
  readonly #scans = new Map<"long" | "short", Scan>();
  #cancel: () => void = () => {};
  #isShort = false;

  constructor(options: DiskUseOptions) {
    this.#options = options;
    this.#schedule();
  }

  /** Returns undefined until the run has been measured. */
  bytesOf(runId: string): number | undefined {
    return this.#counts.get(runId)?.bytes;
  }

  /** Measures the runs without waiting for the interval. Large ones still get their pauses. */
  measureNow(): void {
    this.#measureAll();
  }

  setShortage(isShort: boolean): void {
    this.#isShort = isShort;
  }

  [Symbol.dispose](): void {
    this.#cancel();
    for (const scan of this.#scans.values()) killScan(scan);
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#options;
    this.#cancel = clock.after(intervalMs, () => {
      this.#schedule();
      this.#measureAll();
    });
  }

  #measureAll(): void {
    const runs = new Set(this.#options.runs());
    for (const known of [this.#counts, this.#long]) for (const runId of known.keys()) if (!runs.has(runId)) known.delete(runId);
    const now = this.#options.clock.now();
    const short = this.#scans.get("short");
    if (short !== undefined && now - short.begunAt > LONG_MS) {
      this.#long.add(short.runId);
      this.#scans.delete("short");
      killScan(short);
    }
    const due = [...runs].filter((runId) => {
      const last = this.#counts.get(runId);
      return last === undefined || now - last.at >= last.tookMs * PAUSE_FACTOR;
    });
    const { long = [], short: others = [] } = Object.groupBy(due, (runId) => (this.#long.has(runId) ? "long" : "short"));
    this.#startScan("long", long);
    this.#startScan("short", others);
  }

  #startScan(which: "long" | "short", runIds: readonly string[]): void {
    if (runIds.length === 0 || this.#scans.has(which)) return;
    const { directory, measured = PATHS_OF_RUN, clock, onProblem } = this.#options;
    const child = spawn("/bin/sh", ["-c", scanScript(measured), "sh", ...runIds], {
      cwd: directory,
      detached: true,
      env: { PATH: SYSTEM_PATH },
      stdio: ["ignore", "pipe", "ignore"],
    });
    const scan: Scan = { process: child, runId: runIds[0]!, kibibytes: undefined, begunAt: clock.now() };
    this.#scans.set(which, scan);
    child.on("error", onProblem).once("close", () => void (this.#scans.get(which) === scan && this.#scans.delete(which)));
    if (child.pid === undefined) return;
    lowerPriority(child.pid);
    createInterface(child.stdout).on("line", (line) => {
      // The agent may have stalled with this output unread. Its duration would then cause a long pause.
      if (scan.isKilled) return;
      const [, kibibytes] = /^(\d+)\s/.exec(line) ?? [];
      if (kibibytes !== undefined) scan.kibibytes = (scan.kibibytes ?? 0) + Number(kibibytes);
      else if (line === "") this.#counted(scan);
      else Object.assign(scan, { runId: line, kibibytes: undefined, begunAt: clock.now() });
    });
  }

  #counted({ runId, kibibytes, begunAt }: Scan): void {
    if (kibibytes === undefined) return;
    const bytes = kibibytes * 1024;
    const at = this.#options.clock.now();
    const tookMs = at - begunAt;
    // Files that exist at the first count, such as fetched ones, are not growth.
    const earlier = this.#isShort ? this.#counts.get(runId)?.base : undefined;
    const grownBytes = earlier === undefined ? 0 : Math.max(0, bytes - earlier.bytes);
    const keepsBase = earlier !== undefined && bytes >= earlier.bytes && at - earlier.at < GROWTH_PERIOD_MS;
    this.#counts.set(runId, { bytes, base: keepsBase ? earlier : { bytes, at }, tookMs, at });
    if (tookMs > LONG_MS) this.#long.add(runId);
    else this.#long.delete(runId);
    this.#options.onCount(runId, bytes, grownBytes);
  }
}

/** Lowers the CPU priority of a process. This fails if the process has exited, or if it is not permitted. */
function lowerPriority(pid: number): void {
  try {
    setPriority(pid, 19);
  } catch {
    // The priority is only an optimization.
  }
}

/** Kills the scan's process group, which includes du(1). */
function killScan(scan: Scan): void {
  const { pid } = scan.process;
  scan.isKilled = true;
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
