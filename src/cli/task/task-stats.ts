/** Samples the resource usage of tasks from their agents. CPU usage is a rate, so it takes two samples. */
import { delay, withDeadline } from "../../util/async/abort.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { AgentContainers } from "../../sdk/operator/agent-containers.ts";
import { isTerminal } from "../../sdk/tasks/tasks.ts";
import type { AgentView, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { ResourceStatistics } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Client } from "../client.ts";
import { writeOn } from "../io.ts";
import { type Kind, renderList } from "../output/render.ts";
import { taskLocation, type TaskLocation, type OpenAgent } from "./task-session.ts";
import { type StatsRow, taskStats } from "../output/views.ts";
import { hostOf, hostPort } from "../../core/model/network/host-port.ts";
import type { Response_GetContainers_Container as Container } from "../../wire/gen/mesos/v1/agent/agent.ts";

export interface Frame<R> {
  readonly rows: readonly R[];
  /** The errors that explain why some rows have no statistics. */
  readonly problems: readonly string[];
}

export interface ShowStatsOptions extends DisplayOptions {
  readonly find: () => Promise<readonly TaskView[]>;
  /** Whether the user named the tasks. If so, each must be running at the start, and live output ends when none is left. */
  readonly isNamed: boolean;
}

export interface DisplayOptions {
  readonly endsWhenEmpty?: boolean;
  readonly intervalMs: number;
  /** Whether to keep refreshing the table in place. */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

/** ANSI escapes: move the cursor to the top left, and clear to the end of the screen. */
const HOME = "\x1b[H";
const CLEAR = "\x1b[J";
const MAX_SHOWN_PROBLEMS = 5;
/** The number of agents that are queried concurrently. */
const MAX_CONCURRENT_QUERIES = 32;

export function isLiveOutput({ io, config }: Client, once: boolean): boolean {
  return !once && io.stdout.isTTY === true && (config.output === "table" || config.output === "wide");
}

export async function showStats(client: Client, stats: TaskStats, { find, isNamed, ...display }: ShowStatsOptions): Promise<void> {
  let isFirst = true;
  const take = async (): Promise<Frame<StatsRow>> => {
    const tasks = await find();
    if (isNamed && isFirst) for (const task of tasks) await stats.locate(task);
    isFirst = false;
    return stats.take(tasks, display.signal);
  };
  await showSamples(client, taskStats, take, { ...display, endsWhenEmpty: isNamed });
}

/** Prints the second sample, or refreshes a table in place. A live table outlasts an outage of the masters. */
export async function showSamples<R extends object>(
  { io, config, list, note }: Client,
  kind: Kind<R>,
  take: () => Promise<Frame<R>>,
  { intervalMs, isLive, signal, endsWhenEmpty = false }: DisplayOptions,
): Promise<void> {
  let last: Frame<R> | undefined;
  const orLast = (error: unknown): Frame<R> => {
    const isOutage = error instanceof MesarchError && ["no_leader", "timed_out", "unavailable"].includes(error.code);
    if (!isLive || !isOutage || last === undefined) throw error;
    return { rows: last.rows, problems: [`these figures are out of date: ${error.message}`] };
  };
  try {
    for (let number = 1; ; number += 1) {
      const { rows, problems } = (last = await take().catch(orLast));
      if (isLive) {
        const screen = io.stdin.size();
        const table = (await renderList(kind, rows, config.output)).split("\n").slice(0, -1);
        const notes = problems.slice(0, MAX_SHOWN_PROBLEMS).map(printable);
        const lines = [...table.slice(0, Math.max(1, screen.rows - 1 - notes.length)), ...notes].map((line) => line.slice(0, screen.columns));
        // Written as bytes, because control characters are filtered out of strings.
        await writeOn(io.stdout, Buffer.from(`${HOME}${CLEAR}${lines.join("\n")}\n`), signal);
        if (endsWhenEmpty && rows.length === 0) return;
      } else if (number === 2 || rows.length === 0) {
        problems.forEach(note);
        return await list(kind, rows);
      }
      await delay(intervalMs, signal);
    }
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  }
}

export class TaskStats implements Disposable {
  readonly #timeoutMs: number;
  readonly #open: OpenAgent;
  readonly #agents = new Map<string, AgentContainers>();
  #previous: ReadonlyMap<string, ResourceStatistics> = new Map();

  constructor(timeoutMs: number, open: OpenAgent) {
    this.#open = open;
    this.#timeoutMs = timeoutMs;
  }

  /** Samples the tasks that are running. Rejects only with the signal's reason. */
  async take(tasks: readonly TaskView[], signal: AbortSignal): Promise<Frame<StatsRow>> {
    const problems = new Set<string>();
    const running = tasks.filter(isRunning);
    const locations = await Promise.all(running.map((task) => orRecordError(this.locate(task), problems, signal)));
    const byAddress = await this.#query(new Set(locations.flatMap((location) => location?.agent ?? [])), true, problems, signal);
    const usage = new Map<string, ResourceStatistics>();
    for (const { containerId, resourceStatistics } of [...byAddress.values()].flat()) {
      if (resourceStatistics) usage.set(containerId!.value!, resourceStatistics);
    }
    const rows = running.map((task, i) => this.#row(task, locations[i], usage));
    this.#previous = usage;
    return { rows, problems: [...problems] };
  }

  /** Returns the top-level containers by agent id. Their usage includes that of nested ones. Rejects only with the signal's reason. */
  async containersOn(agents: readonly AgentView[], signal: AbortSignal): Promise<{ containers: Map<string, Container[]>; problems: string[] }> {
    const problems = new Set<string>();
    const ids = new Map<string, string>();
    for (const { id, record } of agents) {
      const port = record?.info?.port ?? 0;
      if (port === 0) problems.add(`agent ${id} has its HTTP API disabled, so it is not measured`);
      else ids.set(hostPort(hostOf(record!.address), port), id);
    }
    const byAddress = await this.#query(new Set(ids.keys()), false, problems, signal);
    return { containers: new Map(Array.from(byAddress, ([address, containers]) => [ids.get(address)!, containers])), problems: [...problems] };
  }

  /** Rejects with the reason if the task cannot be reached. */
  async locate(task: TaskView): Promise<TaskLocation> {
    return taskLocation(task);
  }

  [Symbol.dispose](): void {
    for (const agent of this.#agents.values()) agent[Symbol.dispose]();
  }

  /** Returns the containers by address, of the agents that have answered. */
  async #query(addresses: ReadonlySet<string>, withNested: boolean, problems: Set<string>, signal: AbortSignal): Promise<Map<string, Container[]>> {
    const found = new Map<string, Container[]>();
    const queue = addresses.values();
    const work = async (): Promise<void> => {
      for (const address of queue) {
        const containers = await orRecordError(this.#containersOf(address, withNested, signal), problems, signal);
        if (containers !== undefined) found.set(address, containers);
      }
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_QUERIES }, work));
    return found;
  }

  async #containersOf(address: string, withNested: boolean, signal: AbortSignal): Promise<Container[]> {
    const agent = this.#agents.get(address) ?? (await this.#open(address));
    this.#agents.set(address, agent);
    using deadline = withDeadline(signal, this.#timeoutMs);
    return await agent.list(deadline.signal, withNested);
  }

  #row({ record }: TaskView, location: TaskLocation | undefined, usage: ReadonlyMap<string, ResourceStatistics>): StatsRow {
    const containerId = location?.containerId.value ?? "";
    const now = usage.get(containerId);
    const names = { id: record?.info?.taskId?.value ?? "", agentId: record?.agentId ?? "", containerId };
    return now === undefined ? names : { ...names, ...rates(this.#previous.get(containerId), now), ...amounts(now) };
  }
}

function orRecordError<T>(pending: Promise<T>, problems: Set<string>, signal: AbortSignal): Promise<T | undefined> {
  return pending.catch((error: unknown) => {
    signal.throwIfAborted();
    problems.add(errorChain(error)[0]!);
    return undefined;
  });
}

function isRunning({ record, shownState, finished }: TaskView): boolean {
  return !finished && !isTerminal(shownState) && record?.status?.containerStatus !== undefined;
}

export function rates(before: ResourceStatistics | undefined, now: ResourceStatistics): Pick<StatsRow, "cpus" | "throttled"> {
  const since = (count: (statistics: ResourceStatistics) => number | undefined): number => (count(now) ?? NaN) - (count(before!) ?? NaN);
  if (before === undefined) return {};
  const seconds = since(({ timestamp }) => timestamp);
  const cpus = since(({ cpusUserTimeSecs = NaN, cpusSystemTimeSecs = NaN }) => cpusUserTimeSecs + cpusSystemTimeSecs) / seconds;
  const throttled = since(({ cpusNrThrottled }) => cpusNrThrottled) / since(({ cpusNrPeriods }) => cpusNrPeriods);
  return { ...(cpus >= 0 && seconds > 0 && { cpus }), ...(throttled >= 0 && { throttled }) };
}

function amounts(now: ResourceStatistics): Partial<StatsRow> {
  const number = (value: bigint | undefined): number | undefined => (value === undefined ? undefined : Number(value));
  const ofVolumes = (field: "usedBytes" | "limitBytes"): number | undefined => {
    const known = now.diskStatistics.flatMap((volume) => number(volume[field]) ?? []);
    return known.length === 0 ? undefined : known.reduce((sum, bytes) => sum + bytes);
  };
  return {
    cpusRequested: now.cpusSoftLimit,
    memoryBytes: number(now.memRssBytes),
    memoryPeakBytes: number(now.memPeakBytes),
    memoryLimitBytes: number(now.memLimitBytes),
    swapBytes: number(now.memSwapBytes),
    diskBytes: number(now.diskUsedBytes),
    diskLimitBytes: number(now.diskLimitBytes),
    volumeBytes: ofVolumes("usedBytes"),
    volumeLimitBytes: ofVolumes("limitBytes"),
    receivedBytes: number(now.netRxBytes),
    sentBytes: number(now.netTxBytes),
    processes: now.processes,
    threads: now.threads,
  };
}
