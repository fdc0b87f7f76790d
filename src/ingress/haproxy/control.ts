/**
 * A client of HAProxy's master, which relays commands to the workers. Workers have no socket of their own: they would share it during
 * a reload, and the old one could accept a command that is meant for its successor.
 */
import { once } from "node:events";
import { open } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { withDeadline } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { peerName } from "../../util/net/peer-name.ts";
import type { Command } from "./commands.ts";
import { FLAGS_FILE, KEEP_ALIVE_MAP, TURNS_TABLE } from "./names.ts";

export const MASTER_SOCKET = "master.sock";

const CURRENT_WORKER = "@1";
/** After this response, HAProxy 3.1 and newer ignore `quit` and keep the connection open. */
const NO_WORKER = "Can't find the target PID";
export const COMMAND_TIMEOUT_MS = 30_000;
export const MAX_SOCKET_PATH_BYTES = 103;
/** Statistics begin with this, and end with an empty line. */
const STATS_HEADER = "# pxname,";
/** After complete statistics, the master has this long to close the connection. */
const CLOSE_WAIT_MS = 500;
const EXIT_CHECK_MS = 20;
const TURN_MS = 5;
const STAT_TYPES = { frontends: 1, backends: 2, servers: 4 } as const;

export interface Processes {
  /** Counts failed reloads, too. */
  readonly reloads: number;
  readonly worker: number | undefined;
  /** The workers that are finishing their connections, oldest first. */
  readonly oldWorkers: readonly number[];
}

export interface StatQuery<Column extends string> {
  readonly of: keyof typeof STAT_TYPES;
  readonly columns: readonly Column[];
  /** Default: all. */
  readonly backend?: string | undefined;
  /** Default: the current worker. */
  readonly oldWorker?: number | undefined;
}

/** For more backends than this, one query for all of them is faster than a query for each. */
export const MAX_SEPARATE_QUERIES = 32;

export type StatRow<Column extends string> = { readonly proxy: string; readonly server: string } & Readonly<Record<Column, number>>;

/** An open HTTP request or TCP connection. */
export interface Stream {
  /** The `peerName` of its TCP connection, also if it has sent a PROXY header. Undefined for a Unix socket. */
  readonly client: string | undefined;
  readonly backend: string;
  readonly server: string;
}

export class Control {
  readonly #directory: string;
  readonly #clock: Clock;

  constructor(directory: string, clock: Clock = systemClock) {
    this.#directory = directory;
    this.#clock = clock;
  }

  async run({ line, payload, success = /^$/ }: Command): Promise<void> {
    const response = await this.#send(`${CURRENT_WORKER} ${line}${payload === undefined ? "" : ` <<\n${payload}\n`}`);
    if (success.test(response)) return;
    // The value of a route has digests against which its passwords could be guessed.
    const withoutValue = (text: string): string => text.replaceAll(/\|\S*/g, "|...");
    throw new MesarchError("refused", `HAProxy refused "${withoutValue(line)}": ${withoutValue(response.slice(0, 300))}`);
  }

  async closeConnections(backend: string, server: string): Promise<void> {
    await this.#send(`${CURRENT_WORKER} shutdown sessions server ${backend}/${server}`);
  }

  /** An old worker refuses commands that name a server, so its connections are closed one by one. */
  async closeOldConnections(worker: number, backend: string, server: string): Promise<void> {
    const sessions = (await this.#sendToOld(worker, "show sess")).split("\n").filter((line) => line.includes(` be=${backend} srv=${server} `));
    for (const line of sessions) await this.#sendToOld(worker, `shutdown session ${line.split(":", 1)[0]}`);
  }

  /** Returns the name of the instance that a keep-alive server of an old worker leads to. */
  async instanceBehind(worker: number, server: string): Promise<string | undefined> {
    return /value="([^"]+)"/.exec(await this.#sendToOld(worker, `get map ${KEEP_ALIVE_MAP} ${server}`))?.[1];
  }

  /** Begins an empty version of a map, and returns its number. */
  async prepareMap(file: string): Promise<string> {
    const response = await this.#send(`${CURRENT_WORKER} prepare map ${file}`);
    const version = /^New version created: (\d+)$/.exec(response)?.[1];
    if (version === undefined) throw new MesarchError("refused", `HAProxy refused a new version of ${file}: ${response.slice(0, 300)}`);
    return version;
  }

  /** Returns the requests a second of each lane of a slot that has at least `minRate`, by its key in the table of turns. */
  async requestRates(minRate: number): Promise<Map<string, number>> {
    const response = await this.#send(`${CURRENT_WORKER} show table ${TURNS_TABLE} data.http_req_rate ge ${minRate}`);
    // Example of a line: 0x55d0: key=slot-2+ use=3 exp=0 http_req_cnt=9120 http_req_rate(1000)=412
    return new Map(response.matchAll(/^\S+ key=(\S+) .* http_req_rate\(\d+\)=(\d+)/gm).map(([, key, rate]) => [key!, Number(rate)]));
  }

  /** Returns the `http_req_cnt` of each key of a stick table. */
  async tableCounts(table: string): Promise<Map<string, number>> {
    const response = await this.#send(`${CURRENT_WORKER} show table ${table}`);
    return new Map(response.matchAll(/^\S+ key=(\S+) .* http_req_cnt=(\d+)/gm).map(([, key, count]) => [key!, Number(count)]));
  }

  /** Returns the current worker's streams that have a backend. */
  async streams(): Promise<Stream[]> {
    const response = await this.#send(`${CURRENT_WORKER} show sess`);
    const streams: Stream[] = [];
    // Example of a line: 0x55d0: proto=tcpv4 src=192.0.2.1:4711 fe=port-80 be=slot-2 srv=a1_10.0.0.2_80 ts=00 age=3s
    await inTurns(systemClock, TURN_MS, response.matchAll(/ src=(\S+):(\d+) fe=\S+ be=(\w\S*) srv=(\S+)/g), ([, address, port, backend, server]) => {
      streams.push({ client: address === "unix" ? undefined : peerName(address!, Number(port)), backend: backend!, server: server! });
    });
    return streams;
  }

  /** Returns undefined for a worker of an earlier release. */
  async readiness(): Promise<string | undefined> {
    return /^\S+ readiness (.+)$/m.exec(await this.#send(`${CURRENT_WORKER} show map ${FLAGS_FILE}`))?.[1];
  }

  setReadiness(value: string): Promise<void> {
    return this.run({ line: `set map ${FLAGS_FILE} readiness ${value.replaceAll(" ", "\\ ")}` });
  }

  /** The master drops the connection as it reloads, so only `processes` shows the result. */
  async reload(): Promise<void> {
    await this.#send("reload").catch(() => {});
  }

  /** Opens a connection that sends nothing. The master closes it when it reloads or exits. */
  async openIdleConnection(): Promise<Socket> {
    return (await this.#connect()).resume().unref();
  }

  async processes(): Promise<Processes> {
    const response = await this.#send("show proc");
    const rows = response.split("\n").map((line) => line.split(/ +/, 3));
    const master = rows.find(([, type]) => type === "master");
    if (master === undefined) throw new MesarchError("unavailable", "HAProxy did not list its processes");
    const oldFrom = rows.findIndex(([, heading]) => heading === "old");
    const workers = (part: string[][]): number[] =>
      part
        .filter(([, type]) => type === "worker")
        .sort((a, b) => Number(b[2]) - Number(a[2]))
        .map(([pid]) => Number(pid));
    const oldWorkers = oldFrom < 0 ? [] : workers(rows.splice(oldFrom));
    let worker = workers(rows).at(-1);
    // After a failed reload, HAProxy 3.1 and newer list the worker that still serves among the old ones.
    if (worker === undefined && oldWorkers.length > 0 && (await this.isAccepting(oldWorkers.at(-1)!))) worker = oldWorkers.pop();
    return { reloads: Number(master[2]), worker, oldWorkers };
  }

  /** HAProxy 3.1 and newer list a worker before it has read its configuration, which it may still reject. */
  async hasStarted(worker: number): Promise<boolean> {
    const info = await this.#sendWhileRunning(worker, `${CURRENT_WORKER} show info`).catch(() => "");
    return info.includes(`\nPid: ${worker}\n`);
  }

  /** Returns the current worker's release, such as `2.6`, or undefined if it does not respond. */
  async version(): Promise<string | undefined> {
    return /^Version: (\d{1,3}\.\d{1,3})/m.exec(await this.#send(`${CURRENT_WORKER} show info`).catch(() => ""))?.[1];
  }

  /** False once the worker has begun to stop. Rejects if it does not respond, because a stalled worker may still have its ports. */
  async isAccepting(worker: number): Promise<boolean> {
    return /^Stopping: 0$/m.test(await this.#sendToOld(worker, "show info"));
  }

  /** An old worker that has exited has no rows. */
  async stats<Column extends string>({ of, columns, backend = "-1", oldWorker }: StatQuery<Column>): Promise<StatRow<Column>[]> {
    const line = `show stat ${backend} ${STAT_TYPES[of]} -1`;
    const response = await (oldWorker === undefined ? this.#send(`${CURRENT_WORKER} ${line}`) : this.#sendToOld(oldWorker, line));
    const [header = "", ...lines] = response.split("\n");
    if (!header.startsWith(STATS_HEADER)) return [];
    const indexes = columns.map((column) => header.split(",").indexOf(column));
    const rows: StatRow<Column>[] = [];
    await inTurns(systemClock, TURN_MS, lines, (each) => {
      const cells = each.split(",", Math.max(1, ...indexes) + 1);
      const values = Object.fromEntries(columns.map((column, at) => [column, Number(cells[indexes[at]!] ?? 0)]));
      rows.push({ ...values, proxy: cells[0], server: cells[1] } as StatRow<Column>);
    });
    return rows;
  }

  #sendToOld(worker: number, line: string): Promise<string> {
    return this.#sendWhileRunning(worker, `@!${worker} ${line}`);
  }

  /** The master may never respond to a command that it relays to an exiting worker. The response is then empty. */
  async #sendWhileRunning(worker: number, request: string): Promise<string> {
    const exited = new AbortController();
    using _timer = setInterval(() => {
      if (!isRunning(worker)) exited.abort();
    }, EXIT_CHECK_MS);
    return await this.#send(request, exited.signal).catch((error: unknown) => (isRunning(worker) ? Promise.reject(error) : ""));
  }

  async #send(request: string, signal?: AbortSignal): Promise<string> {
    using deadline = withDeadline(signal, COMMAND_TIMEOUT_MS, this.#clock);
    const socket = await this.#connect(deadline.signal);
    socket.write(`${request}\nquit\n`);
    let response = "";
    using timers = new DisposableStack();
    for await (const chunk of socket.setEncoding("utf8")) {
      response += chunk as string;
      if (response.startsWith(NO_WORKER)) break;
      // A response of about the size of the socket's buffer can make the master miss `quit` (HAProxy issue 3070).
      if (response.endsWith("\n\n") && response.startsWith(STATS_HEADER)) timers.use(setTimeout(() => socket.push(null), CLOSE_WAIT_MS));
    }
    return response.trim();
  }

  async #connect(signal?: AbortSignal): Promise<Socket> {
    const path = join(this.#directory, MASTER_SOCKET);
    await using directory = Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES ? await open(this.#directory, "r") : undefined;
    const socket = connect({ path: directory === undefined ? path : `/proc/self/fd/${directory.fd}/${MASTER_SOCKET}`, signal });
    await once(
      socket.on("error", () => {}),
      "connect",
    );
    return socket;
  }
}

export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
