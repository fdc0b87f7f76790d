/** Reads listening TCP sockets from the kernel's tables. Unlike a test connection, this is invisible to the server. */
import { open } from "node:fs/promises";
import { SocketAddress } from "node:net";
import { endianness } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ListeningSocket } from "../../core/interfaces/checks.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { scaled } from "../../util/async/timeout.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import { toolEnvironment } from "./namespace-connector.ts";

const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
/** A row has a number, the local address, the remote address and the state, where 0A is LISTEN. */
const LISTENING_ROW = /^ *\d+: ([\dA-F]{8}|[\dA-F]{32}):([\dA-F]{4}) \S+ 0A /;
/** For each table. */
const MAX_ROWS = 4_096;
const MAX_OUTPUT_BYTES = 2 * MAX_ROWS * 256;
const TIMEOUT_MS = 5_000;

export class SocketTables {
  /** One read of the host's tables and one process run at a time. */
  readonly #queue = new KeyedQueue();
  #nextHostRead: Promise<ListeningSocket[]> | undefined;

  /** Callers share a read only until it starts, so no result is older than its request. */
  onHost(): Promise<ListeningSocket[]> {
    return (this.#nextHostRead ??= this.#queue.run("host", async () => {
      await nextTurn();
      this.#nextHostRead = undefined;
      // A host may have no IPv6, or no /proc.
      return (await Promise.all(TABLES.map((path) => readTable(path).catch(() => [])))).flat();
    }));
  }

  /** Returns no sockets if the namespace cannot be entered. */
  async inNamespace(path: string, signal: AbortSignal): Promise<ListeningSocket[]> {
    const args = [`--net=${path}`, "grep", "-hs", "-m", String(MAX_ROWS), " 0A ", ...TABLES];
    // The exit status is ignored, because grep also fails if only the IPv6 table is missing.
    const options = { timeoutMs: scaled(TIMEOUT_MS), env: toolEnvironment(), maxOutputBytes: MAX_OUTPUT_BYTES, signal, acceptsAnyStatus: true };
    const read = async (): Promise<string> => (await runProgram("nsenter", args, options)).stdout;
    const text = await this.#queue.run("namespace", read).catch(() => "");
    return text.split("\n").flatMap((row) => parseRow(row) ?? []);
  }
}

/** The kernel lists listening sockets first, so the connections of a busy host are not read. */
async function readTable(path: string): Promise<ListeningSocket[]> {
  await using file = await open(path);
  const sockets: ListeningSocket[] = [];
  for await (const row of file.readLines()) {
    if (row.includes("local_address")) continue;
    const socket = parseRow(row);
    if (socket === undefined || sockets.push(socket) === MAX_ROWS) break;
  }
  return sockets;
}

function parseRow(row: string): ListeningSocket | undefined {
  const [, hex, port = ""] = LISTENING_ROW.exec(row) ?? [];
  return hex === undefined ? undefined : { address: parseTableAddress(hex), port: parseInt(port, 16) };
}

/** An address consists of 32-bit numbers in the host's byte order: on x86, `0100007F` is 127.0.0.1. */
export function parseTableAddress(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  return bytes.length === 4 ? bytes.join(".") : formatIpv6(bytes);
}

function formatIpv6(bytes: Buffer): string {
  const address = bytes.toString("hex").match(/.{4}/g)!.join(":");
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=\d+\.)/, "");
}
