import { constants, fstatSync } from "node:fs";
import { join } from "node:path";
import type { ProcessIdentity } from "../host/process-identity.ts";
import { readText, withLocalFile, writeOnce } from "./local-file.ts";

/**
 * The file through which agent and monitor talk about one run. Both only append, one line in one write:
 *
 *     run 1                            header: format of this file
 *     fetched                          all that its URIs name is in the sandbox
 *     start <boot> <pid> <start time>  a monitor took the run       | start cancelled
 *     child <pid> <start time>         about to become the command  | child void
 *     failed <cause>                   why there will be no child
 *     exceeded disk <bytes>            the kill that follows is for taking more than that
 *     exceeded disk <bytes> full       the same, because it kept writing to a nearly full disk
 *     exceeded memory <bytes>          the same, after the kernel has killed one of its processes for that
 *     short of memory                  the kill that follows is because its host is short of memory
 *     stalled <seconds>                the kill that follows is because the runtime has not started the program
 *     survived oom <count>             OOM kills from before an upgrade, which do not count
 *     grace <seconds>                  for the kill that a shutdown of the host makes
 *     shutdown                         its host shuts down; counts unless a kill or the exit came first
 *     kill <seconds>                   TERM now, KILL after so long
 *     orphaned                         a guest is killed, because its holder or the holder's lease has ended
 *     signalled <number>               the stop signal would have ended the first process, which gets KILL in its place
 *     returned <status>                a status above 128 is the command's own, not that of a signal
 *     exit <status> <0 or 1>           status as shells report it; whether a kill was obeyed before
 *
 * Such appends are atomic on a local file system, so the first `start` and the first `child` win and no line is ever
 * seen half written. The header makes the file own a block: what follows it needs no free space.
 */
export interface Ledger {
  readonly fetched?: true;
  readonly start?: MonitorMark | "cancelled";
  readonly child?: ProcessIdentity | "void";
  readonly failure?: string;
  /** In bytes; the run was ended for taking more. */
  readonly diskLimit?: number;
  readonly filledDisk?: true;
  /** In bytes; the kernel killed one of its processes for using more. */
  readonly memoryLimit?: number;
  readonly memoryShortage?: true;
  /** How long the runtime had been starting the program when the agent gave up. */
  readonly stalledSeconds?: number;
  readonly survivedOomKills?: number;
  readonly shutdownGraceSeconds?: number;
  readonly shutdown?: true;
  /** Of the last kill request. */
  readonly graceSeconds?: number;
  readonly orphaned?: true;
  readonly signalled?: number;
  readonly returned?: true;
  readonly exit?: { readonly status: number; readonly killed: boolean };
}

export interface MonitorMark extends ProcessIdentity {
  readonly boot: string;
}

/** What the agent may write. */
export type AgentEntry =
  | "fetched"
  | "start cancelled"
  | "child void"
  | `exceeded ${"disk" | "memory"} ${number}`
  | `exceeded disk ${number} full`
  | "short of memory"
  | `stalled ${number}`
  | "exit 137 1"
  | `survived oom ${number}`
  | `${"kill" | "grace"} ${string}`;

const HEADER = "run 1";
const { O_APPEND, O_CREAT, O_RDONLY, O_RDWR } = constants;

export function ledgerPath(runDirectory: string): string {
  return join(runDirectory, "ledger");
}

/** Lines that are cut off, damaged or unknown are passed over: a host that lost power may leave some. */
export function parseLedger(text: string): Ledger {
  const ledger: { -readonly [K in keyof Ledger]: Ledger[K] } = {};
  const lines = text.split("\n");
  lines.pop();
  for (const line of lines) {
    const [kind, ...words] = line.split(" ");
    if (/^exceeded disk \d+ full$/.test(line)) ledger.filledDisk = true;
    if (kind === "fetched") ledger.fetched = true;
    else if (kind === "start") ledger.start ??= parseStart(words);
    else if (kind === "child") ledger.child ??= parseChild(words);
    else if (kind === "failed") ledger.failure ??= words.join(" ");
    else if (kind === "exceeded" && words[0] === "disk" && Number.isSafeInteger(Number(words[1]))) ledger.diskLimit = Number(words[1]);
    else if (/^exceeded memory \d+$/.test(line)) ledger.memoryLimit = Number(words[1]);
    else if (line === "short of memory") ledger.memoryShortage = true;
    else if (/^stalled \d+$/.test(line)) ledger.stalledSeconds ??= Number(words[0]);
    else if (/^survived oom \d+$/.test(line)) ledger.survivedOomKills ??= Number(words[1]);
    else if (kind === "grace" && Number.isFinite(Number(words[0]))) ledger.shutdownGraceSeconds = Number(words[0]);
    else if (kind === "shutdown" && ledger.graceSeconds === undefined && ledger.exit === undefined) ledger.shutdown = true;
    else if (kind === "kill" && Number.isFinite(Number(words[0]))) ledger.graceSeconds = Number(words[0]);
    else if (/^signalled \d+$/.test(line)) ledger.signalled ??= Number(words[0]);
    else if (kind === "orphaned" && ledger.exit === undefined) ledger.orphaned = true;
    else if (kind === "returned") ledger.returned = true;
    else if (kind === "exit" && /^exit \d+ [01]$/.test(line)) {
      ledger.exit ??= { status: Number(words[0]), killed: words[1] === "1" };
    }
  }
  return ledger;
}

/** Undefined if the run has no ledger. Rejects with a system error. */
export async function readLedger(runDirectory: string): Promise<Ledger | undefined> {
  try {
    return parseLedger(await withLocalFile(ledgerPath(runDirectory), O_RDONLY, readText));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Creates the ledger with `entries`, unless it exists. The directory must exist. Rejects with a system error. */
export function createLedger(runDirectory: string, entries: readonly AgentEntry[] = []): Promise<void> {
  return withLocalFile(ledgerPath(runDirectory), O_CREAT | O_APPEND | O_RDWR, async (descriptor) => {
    if (fstatSync(descriptor).size === 0) await writeOnce(descriptor, [HEADER, ...entries, ""].join("\n"));
  });
}

/** Appends and returns what the ledger says then. Rejects with a system error, also if there is no ledger. */
export function append(runDirectory: string, entry: AgentEntry): Promise<Ledger> {
  return withLocalFile(ledgerPath(runDirectory), O_APPEND | O_RDWR, async (descriptor) => {
    await writeOnce(descriptor, `${entry}\n`);
    return parseLedger(await readText(descriptor));
  });
}

function parseStart([boot, pid, startTime]: string[]): Ledger["start"] {
  if (boot === "cancelled") return "cancelled";
  return boot && pid && startTime ? { boot, pid: Number(pid), startTime } : undefined;
}

function parseChild([pid, startTime]: string[]): Ledger["child"] {
  if (pid === "void") return "void";
  return pid && startTime ? { pid: Number(pid), startTime } : undefined;
}
