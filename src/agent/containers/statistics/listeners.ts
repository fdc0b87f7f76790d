/** Finds the ports of the host on which each run listens, using `/proc`. */
import { open, readdir, readlink } from "node:fs/promises";

/** The state of a listening socket in /proc/net/tcp. */
const TCP_LISTEN = "0A";
/** The state of a socket without a peer in /proc/net/udp. */
const UDP_UNCONNECTED = "07";
const MAX_PROCESSES = 16;
const MAX_DESCRIPTORS = 256;

/** ::1, or an address in 127.0.0.0/8, in the table's notation on a little-endian host. */
const LOOPBACK_ADDRESS = /^(?:0{24}01000000|(?:0{16}FFFF0000)?[\dA-F]{6}7F):/;

type Socket = [inode: string, port: number, isLoopback: boolean];

export class Listeners {
  /** Maps the inode of each listening socket at the last scan to the run that owns it, if any. */
  #owners = new Map<string, string | undefined>();
  readonly #tables: readonly string[];

  constructor(protocol: "tcp" | "udp" = "tcp") {
    this.#tables = [protocol, `${protocol}6`];
  }

  /**
   * Returns the listening ports by run, without the loopback sockets for which `isRelayed` holds. The descriptors of processes are
   * scanned only when a new socket appears.
   */
  async of(
    runIds: readonly string[],
    processesIn: (runId: string) => readonly number[],
    isRelayed: (runId: string, port: number) => boolean = () => false,
  ): Promise<Map<string, number[]>> {
    const sockets = new Map((await Promise.all(this.#tables.map(readTable))).flat().map((socket) => [socket[0], socket]));
    if ([...sockets.keys()].some((inode) => !this.#owners.has(inode))) {
      this.#owners = new Map([...sockets.keys()].map((inode) => [inode, undefined]));
      for (const runId of runIds) {
        for (const inode of await socketsOf(new Set(processesIn(runId)))) if (sockets.has(inode)) this.#owners.set(inode, runId);
      }
    }
    const ports = new Map<string, Set<number>>();
    for (const [inode, port, isLoopback] of sockets.values()) {
      const runId = this.#owners.get(inode);
      if (runId === undefined || (isLoopback && isRelayed(runId, port))) continue;
      ports.set(runId, (ports.get(runId) ?? new Set()).add(port));
    }
    return new Map([...ports].map(([runId, all]) => [runId, [...all].sort((a, b) => a - b)]));
  }
}

/** The host's ports on which these processes listen. Only the first processes and their first descriptors are examined. */
export async function portsOfProcesses(pids: readonly number[]): Promise<number[]> {
  return (await listenersOf(pids.slice(0, MAX_PROCESSES), MAX_DESCRIPTORS)).map(([, port]) => port);
}

/** The host's listening sockets that these processes have among their first descriptors. */
export async function listenersOf(pids: readonly number[], maxDescriptors: number): Promise<Socket[]> {
  const own = new Set(await socketsOf(pids, maxDescriptors));
  const sockets = own.size === 0 ? [] : (await Promise.all(["tcp", "tcp6"].map(readTable))).flat();
  return sockets.filter(([inode]) => own.has(inode));
}

/** The kernel lists listening TCP sockets first, so the connections of a busy host are not read. */
async function readTable(name: string): Promise<Socket[]> {
  // A host may have no IPv6.
  await using file = await open(`/proc/self/net/${name}`).catch(() => undefined);
  const sockets: Socket[] = [];
  const isTcp = name.startsWith("tcp");
  for await (const row of file?.readLines() ?? []) {
    const [socket] = listening(row, isTcp ? TCP_LISTEN : UDP_UNCONNECTED);
    if (socket !== undefined) sockets.push(socket);
    else if (isTcp && !row.includes("local_address")) break;
  }
  return sockets;
}

/** Returns the listening sockets of a table in the format of /proc/net/tcp. */
export function listening(table: string, listeningState: string = TCP_LISTEN): Socket[] {
  return table.split("\n").flatMap((line) => {
    const [, local = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
    return state === listeningState ? [[inode, parseInt(local.split(":")[1]!, 16), LOOPBACK_ADDRESS.test(local)] as Socket] : [];
  });
}

/** Inodes of the sockets that these processes have open. */
export async function socketsOf(processes: Iterable<number>, maxDescriptors: number = Infinity): Promise<string[]> {
  const found: string[] = [];
  for (const pid of processes) {
    // The process may have exited.
    const files = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const links = await Promise.all(files.slice(0, maxDescriptors).map((file) => readlink(`/proc/${pid}/fd/${file}`).catch(() => "")));
    found.push(...links.flatMap((link) => /^socket:\[(\d+)\]$/.exec(link)?.[1] ?? []));
  }
  return found;
}
