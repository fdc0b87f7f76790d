/** What tasks use, as their agents tell it: sample by sample, since the use of processors only shows between two. */
import { delay, withDeadline } from "../../async/abort.ts";
import { errorChain } from "../../base/errors.ts";
import { printable } from "../../base/printable.ts";
import type { AgentContainers } from "../../sdk/operator/agent-containers.ts";
import { isTerminal } from "../../sdk/tasks/tasks.ts";
import type { AgentView, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { ResourceStatistics } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Client } from "../client.ts";
import { writeOn } from "../io.ts";
import { renderList } from "../output/render.ts";
import { placeIn, type TaskPlace, type OpenAgent } from "./task-session.ts";
import { type StatsRow, taskStats } from "../output/views.ts";

export interface Sample {
  readonly rows: readonly StatsRow[];
  /** Why some have nothing but their names. */
  readonly problems: readonly string[];
}

export interface StatsShown {
  readonly find: () => Promise<readonly TaskView[]>;
  /** They were asked for one by one: it is an error if one does not run, and when none does any more that is all. */
  readonly isNamed: boolean;
  readonly intervalMs: number;
  /** Again and again, each table in the place of the one before. */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

/** To the top left of a terminal, and from there to its end. */
const HOME = "\x1b[H";
const CLEAR = "\x1b[J";
/** Agents asked at a time. */
const MAX_ASKED = 32;

export async function showStats(
  { io, config, list, note }: Client,
  stats: TaskStats,
  { find, isNamed, intervalMs, isLive, signal }: StatsShown,
): Promise<void> {
  for (let number = 1; ; number += 1) {
    const tasks = await find();
    if (isNamed && number === 1) for (const task of tasks) await stats.placeOf(task);
    const { rows, problems } = await stats.take(tasks, signal);
    if (isLive) {
      const text = [await renderList(taskStats, rows, config.output), ...problems.map((problem) => `${printable(problem)}\n`)].join("");
      const screen = io.stdin.size();
      const fitting = text.split("\n", screen.rows - 1).map((line) => line.slice(0, screen.columns));
      // As bytes: text would lose the controls.
      await writeOn(io.stdout, Buffer.from(`${HOME}${CLEAR}${fitting.join("\n")}`), signal);
      if (isNamed && rows.length === 0) return;
    } else if (number === 2 || rows.length === 0) {
      problems.forEach(note);
      return list(taskStats, rows);
    }
    await delay(intervalMs, signal);
  }
}

export class TaskStats implements Disposable {
  readonly #timeoutMs: number;
  readonly #listAgents: () => Promise<readonly AgentView[]>;
  readonly #open: OpenAgent;
  readonly #agents = new Map<string, AgentContainers>();
  #before: ReadonlyMap<string, ResourceStatistics> = new Map();

  /** `listAgents`: asked only where the master is too old to tell it with the task. */
  constructor(timeoutMs: number, listAgents: () => Promise<readonly AgentView[]>, open: OpenAgent) {
    this.#open = open;
    this.#timeoutMs = timeoutMs;
    let agents: Promise<readonly AgentView[]> | undefined;
    this.#listAgents = () => (agents ??= listAgents());
  }

  /** Of those that run. Rejects only with the signal's reason. */
  async take(tasks: readonly TaskView[], signal: AbortSignal): Promise<Sample> {
    const problems = new Set<string>();
    const orTell = <T>(told: Promise<T>): Promise<T | undefined> =>
      told.catch((error: unknown) => {
        signal.throwIfAborted();
        problems.add(errorChain(error)[0]!);
        return undefined;
      });
    const running = tasks.filter(isRunning);
    const places = await Promise.all(running.map((task) => orTell(this.placeOf(task))));
    const used = new Map<string, ResourceStatistics>();
    const addresses = new Set(places.flatMap((place) => place?.agent ?? [])).values();
    const askOneByOne = async (): Promise<void> => {
      for (const address of addresses) {
        const containers = await orTell(this.#containersOf(address, signal));
        for (const { containerId, resourceStatistics } of containers ?? []) if (resourceStatistics) used.set(containerId!.value!, resourceStatistics);
      }
    };
    await Promise.all(Array.from({ length: MAX_ASKED }, askOneByOne));
    const rows = running.map((task, i) => this.#row(task, places[i], used));
    this.#before = used;
    return { rows, problems: [...problems] };
  }

  /** Rejects with what is in the way. */
  placeOf(task: TaskView): Promise<TaskPlace> {
    return placeIn(task, this.#listAgents);
  }

  [Symbol.dispose](): void {
    for (const agent of this.#agents.values()) agent[Symbol.dispose]();
  }

  async #containersOf(address: string, signal: AbortSignal) {
    const agent = this.#agents.get(address) ?? (await this.#open(address));
    this.#agents.set(address, agent);
    using deadline = withDeadline(signal, this.#timeoutMs);
    return await agent.list(deadline.signal);
  }

  #row({ record }: TaskView, place: TaskPlace | undefined, used: ReadonlyMap<string, ResourceStatistics>): StatsRow {
    const containerId = place?.containerId.value ?? "";
    const now = used.get(containerId);
    const names = { id: record?.info?.taskId?.value ?? "", agentId: record?.agentId ?? "", containerId };
    return now === undefined ? names : { ...names, ...rates(this.#before.get(containerId), now), ...amounts(now) };
  }
}

function isRunning({ record, shownState, finished }: TaskView): boolean {
  return !finished && !isTerminal(shownState) && record?.status?.containerStatus !== undefined;
}

function rates(before: ResourceStatistics | undefined, now: ResourceStatistics): Pick<StatsRow, "cpus" | "throttled"> {
  const since = (count: (statistics: ResourceStatistics) => number | undefined): number => (count(now) ?? NaN) - (count(before!) ?? NaN);
  if (before === undefined) return {};
  const seconds = since(({ timestamp }) => timestamp);
  const cpus = since(({ cpusUserTimeSecs = NaN, cpusSystemTimeSecs = NaN }) => cpusUserTimeSecs + cpusSystemTimeSecs) / seconds;
  const throttled = since(({ cpusNrThrottled }) => cpusNrThrottled) / since(({ cpusNrPeriods }) => cpusNrPeriods);
  return { ...(cpus >= 0 && seconds > 0 && { cpus }), ...(throttled >= 0 && { throttled }) };
}

function amounts(now: ResourceStatistics): Partial<StatsRow> {
  const number = (value: bigint | undefined): number | undefined => (value === undefined ? undefined : Number(value));
  return {
    cpusRequested: now.cpusSoftLimit,
    memoryBytes: number(now.memRssBytes),
    memoryPeakBytes: number(now.memPeakBytes),
    memoryLimitBytes: number(now.memLimitBytes),
    swapBytes: number(now.memSwapBytes),
    diskBytes: number(now.diskUsedBytes),
    diskLimitBytes: number(now.diskLimitBytes),
    receivedBytes: number(now.netRxBytes),
    sentBytes: number(now.netTxBytes),
    processes: now.processes,
    threads: now.threads,
  };
}
