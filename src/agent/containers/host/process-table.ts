/** Reads the host's process table: on Linux from /proc, whose reads never block on a disk, and elsewhere with ps(1). */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { userEnvironment } from "../../../util/programs/environment.ts";
import { runProgramSync, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";

/** The unparsed fields of a process. All are absent if the process does not exist. */
export interface ProcessFields {
  readonly state?: string | undefined;
  readonly group?: string | undefined;
  readonly session?: string | undefined;
  /** The device number. Available only on Linux. */
  readonly terminal?: string | undefined;
  /** The kernel's PF_* flags, on Linux only. */
  readonly flags?: string | undefined;
  readonly threads?: string | undefined;
  /** A token without spaces that distinguishes the process from others that had the same pid. */
  readonly startTime?: string | undefined;
  /** The agent had no descriptor or memory to read them with, so the process may exist. */
  readonly isUnknown?: true;
}

interface ProcessTable {
  /** Returns an id that changes with every boot. */
  bootId(): string;
  fieldsOf(pid: number): ProcessFields;
  /** Returns an empty list if the process does not exist. */
  childrenOf(pid: number): number[];
  /** Whether any process belongs to the session and process group `id`. */
  hasMember(id: string): boolean;
  /** Converts a start time to milliseconds since an origin that is the same for all processes. */
  startMs(startTime: string): number;
}

const BOOT_ID = "/proc/sys/kernel/random/boot_id";
/** The kernel's unit for process times (USER_HZ), the same on every Linux. */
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
      // Node reads UTF-8 in one native call, without a buffer of 64 KiB. The fields after the name are ASCII.
      return parseFields(readFileSync(`/proc/${pid}/stat`, "utf8"));
    } catch (error) {
      return ["EMFILE", "ENFILE", "ENOMEM"].includes((error as NodeJS.ErrnoException).code ?? "") ? { isUnknown: true } : {};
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

/** macOS and FreeBSD have a random boot id. Others use the start time of pid 1. If that is hidden, process start times must suffice. */
const BOOT = "sysctl -n kern.bootsessionuuid || sysctl -n kern.boot_id || ps -o lstart= -p 1 || echo unknown";
/** The environment that makes ps(1) print times independently of the host's locale and time zone. */
export const PS_ENVIRONMENT = { LC_ALL: "C", TZ: "UTC0" };
/** How long a cached process list is valid. No system reuses a pid that quickly. */
const FRESH_MS = 1_000;
/** Enough for half a million processes. */
const MAX_LISTING_BYTES = 64 * 1024 * 1024;

/** Uses ps(1). A call takes milliseconds, so its result is cached briefly. */
class ProcessList implements ProcessTable {
  #boot: string | undefined;
  #listed = new Map<number, ProcessFields & { readonly parent: number }>();
  #listedAt = -Infinity;

  /** Cached, because some kernels shift all start times when the clock is set. */
  bootId(): string {
    return (this.#boot ??= outputFields("/bin/sh", "-c", BOOT).flat().join("_"));
  }

  fieldsOf(pid: number): ProcessFields {
    if (!exists(pid)) return {};
    const known = performance.now() - this.#listedAt < FRESH_MS ? this.#listed.get(pid) : undefined;
    return known ?? this.#list().get(pid) ?? {};
  }

  childrenOf(pid: number): number[] {
    return [...this.#list()].flatMap(([child, { parent }]) => (parent === pid ? [child] : []));
  }

  /** Checks only the process group, because not every ps reports sessions as numbers, or at all. */
  hasMember(id: string): boolean {
    return [...this.#list().values()].some(({ group }) => group === id);
  }

  startMs(startTime: string): number {
    return Date.parse(`${startTime.replaceAll("_", " ")} UTC`);
  }

  #list(): ReadonlyMap<number, ProcessFields & { readonly parent: number }> {
    const lines = outputFields("ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "lstart=");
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

/** Runs a program and splits each output line into fields. Throws if it fails, so that processes are not mistaken for gone. */
function outputFields(program: string, ...options: string[]): string[][] {
  const env = { ...userEnvironment(), ...PS_ENVIRONMENT };
  const text = runProgramSync(program, options, { timeoutMs: TOOL_TIMEOUT_MS, env, maxOutputBytes: MAX_LISTING_BYTES }).toString("latin1");
  return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [line.trim().split(/\s+/)]));
}

/** Whether a process with this pid exists, including a zombie. */
export function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Whether this host runs Linux with /proc mounted. */
export const hasProcfs = existsSync(BOOT_ID);
export const processTable = hasProcfs ? processFiles : new ProcessList();
