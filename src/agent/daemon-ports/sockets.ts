/** Finds the sockets that occupy daemons' ports in the host's network namespace. */
import { open, readFile } from "node:fs/promises";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import { parseTableAddress } from "../health-checks/socket-tables.ts";
import { type BoundSocket, type DaemonPort, occupies, type Protocol } from "./decisions.ts";

const TCP_LISTEN = "0A";
const TIMEOUT_MS = 5_000;

export async function socketsOn(ports: readonly DaemonPort[]): Promise<BoundSocket[]> {
  const tcp = ports.filter(({ protocol }) => protocol === "tcp");
  const udp = ports.filter(({ protocol }) => protocol === "udp");
  const sockets = [...(await readTables("tcp", tcp)), ...(await readTables("udp", udp))];
  const vacant = tcp.filter((port) => !sockets.some((socket) => occupies(socket, port)));
  return [...sockets, ...(await socketsWithoutListener(vacant))];
}

/** Returns the socket counters as a string. Reading them takes much less CPU time than reading the tables. */
export async function socketCounts(): Promise<string> {
  const texts = await Promise.all(["sockstat", "sockstat6"].map((name) => readFile(`/proc/self/net/${name}`, "latin1").catch(() => "")));
  return String(texts.join("").match(/inuse \d+/g));
}

async function readTables(protocol: Protocol, ports: readonly DaemonPort[]): Promise<BoundSocket[]> {
  const sockets: BoundSocket[] = [];
  for (const name of ports.length === 0 ? [] : [protocol, `${protocol}6`]) {
    // A host may have no IPv6.
    await using file = await open(`/proc/self/net/${name}`).catch(() => undefined);
    for await (const row of file?.readLines() ?? []) {
      const [, local = "", , state, , , , uid, , inode = ""] = row.trim().split(/\s+/);
      if (local === "local_address") continue;
      // The kernel lists listening sockets first, so the connections of a busy host are not read.
      if (protocol === "tcp" && state !== TCP_LISTEN) break;
      const [address = "", hexPort = ""] = local.split(":");
      const port = parseInt(hexPort, 16);
      if (ports.some((each) => each.port === port)) sockets.push({ protocol, address: parseTableAddress(address), port, uid: Number(uid), inode });
    }
  }
  return sockets;
}

/** A TCP socket blocks a port even if it does not listen. One that is only bound is not in /proc, and older versions of ss(8) omit it, too. */
async function socketsWithoutListener(ports: readonly DaemonPort[]): Promise<BoundSocket[]> {
  if (ports.length === 0) return [];
  const filter = ports.map(({ port }) => `sport = :${port}`).join(" or ");
  const listed = runProgram("ss", ["-Htane", filter], { env: { PATH: searchPath() }, timeoutMs: TIMEOUT_MS });
  // The host may lack iproute2.
  const { stdout } = await listed.catch(() => ({ stdout: "" }));
  return parseSocketList(stdout);
}

/** Reads the output of `ss -Htane`. It omits the uid of root, and a socket that no process has open has the inode 0. */
export function parseSocketList(text: string): BoundSocket[] {
  return text.split("\n").flatMap((line): BoundSocket[] => {
    const [, host, port, uid = "0", inode] = /^\S+ +\d+ +\d+ +(\S+):(\d+) .*?(?:uid:(\d+) )?ino:([1-9]\d*)/.exec(line) ?? [];
    if (host === undefined || inode === undefined) return [];
    const address = host.replaceAll(/[[\]]|%.*|::ffff:(?=\d+\.)/g, "").replace("*", "::");
    return [{ protocol: "tcp", address, port: Number(port), uid: Number(uid), inode }];
  });
}
