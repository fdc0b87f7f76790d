/** Finds the TCP ports of the host on which each run listens, using `/proc`. */
import { readdir, readFile, readlink } from "node:fs/promises";

/** The state of a listening socket in /proc/net/tcp. */
const TCP_LISTEN = "0A";

export class Listeners {
  /** Maps the inode of each listening socket at the last scan to the run that owns it, if any. */
  #owners = new Map<string, string | undefined>();

  /** Returns the listening ports by run. The descriptors of processes are scanned only when a new socket appears. */
  async of(runIds: readonly string[], processesIn: (runId: string) => readonly number[]): Promise<Map<string, number[]>> {
    const sockets = new Map((await Promise.all(["tcp", "tcp6"].map(readTable))).flat());
    if ([...sockets.keys()].some((inode) => !this.#owners.has(inode))) {
      this.#owners = new Map([...sockets.keys()].map((inode) => [inode, undefined]));
      for (const runId of runIds) {
        for (const inode of await socketsOf(new Set(processesIn(runId)))) if (sockets.has(inode)) this.#owners.set(inode, runId);
      }
    }
    const ports = new Map<string, Set<number>>();
    for (const [inode, port] of sockets) {
      const runId = this.#owners.get(inode);
      if (runId !== undefined) ports.set(runId, (ports.get(runId) ?? new Set()).add(port));
    }
    return new Map([...ports].map(([runId, all]) => [runId, [...all].sort((a, b) => a - b)]));
  }
}

async function readTable(name: string): Promise<[inode: string, port: number][]> {
  // A host may have no IPv6.
  const text = await readFile(`/proc/self/net/${name}`, "latin1").catch(() => "");
  return listening(text);
}

/** Returns the listening sockets of a table in the format of /proc/net/tcp. */
export function listening(table: string): [inode: string, port: number][] {
  return table.split("\n").flatMap((line) => {
    const [, local = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
    return state === TCP_LISTEN ? [[inode, parseInt(local.split(":")[1]!, 16)] as [string, number]] : [];
  });
}

/** Inodes of the sockets that these processes have open. */
async function socketsOf(processes: Iterable<number>): Promise<string[]> {
  const found: string[] = [];
  for (const pid of processes) {
    // The process may have exited.
    const files = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const links = await Promise.all(files.map((file) => readlink(`/proc/${pid}/fd/${file}`).catch(() => "")));
    found.push(...links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []));
  }
  return found;
}
