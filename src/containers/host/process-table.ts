/** What a host tells of its processes: Linux in files, whose reads never wait for a disk; others by ps(1). */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";

/** As text; nothing of a process that is not there. */
export interface ProcessFields {
  readonly state?: string | undefined;
  readonly group?: string | undefined;
  readonly session?: string | undefined;
  /** Device number; told on Linux only. */
  readonly terminal?: string | undefined;
  /** The kernel's PF_* flags, on Linux only. */
  readonly flags?: string | undefined;
  readonly threads?: string | undefined;
  /** One word, which tells a process from others that had its pid. */
  readonly startTime?: string | undefined;
}

interface ProcessTable {
  /** Name of the time since the host started. */
  bootId(): string;
  fieldsOf(pid: number): ProcessFields;
  /** Empty for a process that is not there. */
  childrenOf(pid: number): number[];
  /** Whether any process is of the session and group `id`. */
  hasMember(id: string): boolean;
  /** Milliseconds to a start time from a moment that is the same for all. */
  startMs(startTime: string): number;
}

const BOOT_ID = "/proc/sys/kernel/random/boot_id";
/** The kernel's unit for times of processes, the same on every Linux. */
export const TICKS_PER_SECOND = 100;
const TICK_MS = 1000 / TICKS_PER_SECOND;

/** Reads a line of /proc/PID/stat. */
export function parseFields(stat: string): ProcessFields {
  // The name, field 2, may hold spaces and parentheses; the fields after it do not.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return {
    state: fields[0],
    group: fields[2],
    session: fields[3],
    terminal: fields[4],
    flags: fields[6],
    threads: fields[17],
    startTime: fields[19],
  };
}

const processFiles: ProcessTable = {
  bootId: () => readFileSync(BOOT_ID, "latin1").trim(),
  fieldsOf(pid) {
    try {
      return parseFields(readFileSync(`/proc/${pid}/stat`, "latin1"));
    } catch {
      return {};
    }
  },
  childrenOf(pid) {
    try {
      return readdirSync(`/proc/${pid}/task`).flatMap((thread) => childrenOfThread(pid, thread));
    } catch {
      return [];
    }
  },
  hasMember: (id) =>
    readdirSync("/proc").some((name) => {
      if (!/^[0-9]+$/.test(name)) return false;
      const { group, session } = processFiles.fieldsOf(Number(name));
      return group === id && session === id;
    }),
  startMs: (startTime) => Number(startTime) * TICK_MS,
};

function childrenOfThread(pid: number, thread: string): number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${thread}/children`, "latin1").split(" ").map(Number).filter(Boolean);
  } catch {
    return [];
  }
}

/** macOS and FreeBSD have a random name. Others have a first process; where it is hidden, the starts of processes have to do. */
const BOOT = "sysctl -n kern.bootsessionuuid || sysctl -n kern.boot_id || ps -o lstart= -p 1 || echo unknown";
/** How ps(1) is to tell times, wherever the host is. */
export const PS_ENVIRONMENT = { LC_ALL: "C", TZ: "UTC0" };
/** For so long a list tells who bears a pid: no system gives it to another process that soon. */
const FRESH_MS = 1_000;

/** By ps(1), which costs milliseconds: one list is for all who ask at that time. */
class ProcessList implements ProcessTable {
  #boot: string | undefined;
  #listed = new Map<number, ProcessFields & { readonly parent: number }>();
  #listedAt = -Infinity;

  /** Kept, as some kernels tell all starts anew when the clock is set. */
  bootId(): string {
    return (this.#boot ??= wordsOf("/bin/sh", "-c", BOOT).flat().join("_"));
  }

  fieldsOf(pid: number): ProcessFields {
    if (!exists(pid)) return {};
    const known = performance.now() - this.#listedAt < FRESH_MS ? this.#listed.get(pid) : undefined;
    return known ?? this.#list().get(pid) ?? {};
  }

  childrenOf(pid: number): number[] {
    return [...this.#list()].flatMap(([child, { parent }]) => (parent === pid ? [child] : []));
  }

  /** Sessions are not told everywhere, nor as numbers. */
  hasMember(id: string): boolean {
    return [...this.#list().values()].some(({ group }) => group === id);
  }

  startMs(startTime: string): number {
    return Date.parse(`${startTime.replaceAll("_", " ")} UTC`);
  }

  #list(): ReadonlyMap<number, ProcessFields & { readonly parent: number }> {
    const lines = wordsOf("ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "lstart=");
    this.#listed = new Map(
      lines.map(([pid, parent, group, state, ...start]) => [
        Number(pid),
        { parent: Number(parent), group, state: state?.[0], startTime: start.join("_") },
      ]),
    );
    this.#listedAt = performance.now();
    return this.#listed;
  }
}

/** Of each line that a program writes. Throws where it fails: a process that cannot be seen now is not gone. */
function wordsOf(program: string, ...options: string[]): string[][] {
  const text = execFileSync(program, options, {
    encoding: "latin1",
    stdio: ["ignore", "pipe", "ignore"],
    env: { ...process.env, ...PS_ENVIRONMENT },
    maxBuffer: Infinity,
  });
  return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [line.trim().split(/\s+/)]));
}

/** Whether any process has this pid, be it a zombie. */
export function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Whether this host is a Linux with its /proc. */
export const hasProcfs = existsSync(BOOT_ID);
export const processTable = hasProcfs ? processFiles : new ProcessList();
