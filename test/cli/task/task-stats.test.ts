import { AgentContainers } from "../../../src/sdk/operator/agent-containers.ts";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test, { type ExecutionContext } from "ava";
import type { Client } from "../../../src/cli/client.ts";
import { renderList } from "../../../src/cli/output/render.ts";
import { taskStats } from "../../../src/cli/output/views.ts";
import { showSamples, showStats, TaskStats } from "../../../src/cli/task/task-stats.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { StatsRow } from "../../../src/cli/output/views.ts";
import type { TaskView } from "../../../src/sdk/index.ts";
import { Response, Response_Type as ResponseType } from "../../../src/wire/gen/mesos/v1/agent/agent.ts";
import { type ResourceStatistics, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const signal = new AbortController().signal;

/** Starts a fake agent that returns these samples in order, and then repeats the last one. */
async function agent(t: ExecutionContext, ...samples: readonly Partial<ResourceStatistics>[]): Promise<number> {
  let requests = 0;
  const server = createServer((_, response) => {
    const resourceStatistics = samples[Math.min(requests++, samples.length - 1)];
    const containers = [{ containerId: { value: "c1" }, resourceStatistics }];
    response.end(Response.encode(Response.fromPartial({ type: ResponseType.GET_CONTAINERS, getContainers: { containers } } as never)).finish());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => server.closeAllConnections() ?? server.close());
  return (server.address() as AddressInfo).port;
}

function task(id: string, agentHttpPort: number, changes: Partial<TaskView> = {}): TaskView {
  const record = { agentId: "S1", launchId: id, info: { taskId: { value: id } }, status: { containerStatus: { containerId: { value: "c1" } } } };
  return { record, shownState: TaskState.TASK_RUNNING, finished: false, agentAddress: "127.0.0.1:1", agentHttpPort, ...changes } as TaskView;
}

function client(output: "table" | "json" = "table") {
  const io = memoryIo();
  const lists: (readonly StatsRow[])[] = [];
  const list: Client["list"] = async (kind, rows) => {
    lists.push(rows as readonly object[] as readonly StatsRow[]);
    io.stdout.write(await renderList(kind, rows, output));
  };
  const note = (line: string): void => void io.stderr.write(`${line}\n`);
  return { io, lists, client: { io, list, note, config: { output } } as unknown as Client };
}

const FIRST = {
  timestamp: 10,
  cpusUserTimeSecs: 1,
  cpusSystemTimeSecs: 1,
  cpusNrPeriods: 10,
  cpusNrThrottled: 0,
  memRssBytes: 2n ** 20n,
  processes: 2,
};
const SECOND = { ...FIRST, timestamp: 12, cpusUserTimeSecs: 3, cpusSystemTimeSecs: 2, cpusNrPeriods: 30, cpusNrThrottled: 5, diskUsedBytes: 4096n };

test("CPU usage is computed from two samples; a task on an unreachable agent is listed without statistics", async (t) => {
  const port = await agent(t, FIRST, SECOND);
  const tasks = [task("web", port), task("lost", 0), task("ended", port, { shownState: TaskState.TASK_FINISHED })];
  using stats = new TaskStats(5_000, async (address) => new AgentContainers(address));
  const { client: shown, lists, io } = client();
  await showStats(shown, stats, { find: async () => tasks, isNamed: false, intervalMs: 1, isLive: false, signal });
  const [[web, lost, ...others]] = lists as [[StatsRow, StatsRow]];
  t.like(web, { id: "web", cpus: 1.5, throttled: 0.25, memoryBytes: 2 ** 20, diskBytes: 4096, processes: 2, memoryPeakBytes: undefined });
  t.deepEqual([lost, others], [{ id: "lost", agentId: "S1", containerId: "" }, []]);
  t.regex(io.out(), /^web +1\.50 +25% +1MiB +- +- +4KiB +- +2$/m);
  t.regex(io.err(), /^agent S1 has its HTTP API disabled.+\n$/);
});

test("a task that is requested by name must be running", async (t) => {
  using stats = new TaskStats(5_000, async (address) => new AgentContainers(address));
  const find = async () => [task("done", 0, { shownState: TaskState.TASK_FAILED })];
  await t.throwsAsync(showStats(client().client, stats, { find, isNamed: true, intervalMs: 1, isLive: false, signal }), {
    message: "task done has ended (TASK_FAILED)",
  });
});

test("on a terminal the table is refreshed in place until the named tasks have terminated", async (t) => {
  const port = await agent(t, FIRST, SECOND);
  const states = [TaskState.TASK_RUNNING, TaskState.TASK_RUNNING, TaskState.TASK_FINISHED];
  using stats = new TaskStats(5_000, async (address) => new AgentContainers(address));
  const { client: shown, io } = client();
  const find = async () => [task("web", port, { shownState: states.shift()! })];
  await showStats(shown, stats, { find, isNamed: true, intervalMs: 1, isLive: true, signal });
  const tables = io.out().split("\x1b[H\x1b[J");
  t.deepEqual(
    tables.map((table) => /^web +(\S+)/m.exec(table)?.[1]),
    [undefined, "-", "1.50", undefined],
  );
});

test("a live table keeps its last figures during an outage of the masters, and marks them", async (t) => {
  const { client: shown, io } = client();
  const frames = [{ rows: [{ id: "web" }], problems: [] }, new MesarchError("no_leader", "no leader"), { rows: [], problems: [] }];
  const take = async () => {
    const next = frames.shift();
    if (next instanceof Error) throw next;
    return next;
  };
  await showSamples(shown, taskStats, take, { intervalMs: 1, isLive: true, endsWhenEmpty: true, signal });
  t.regex(io.out().split("\x1b[H\x1b[J")[2]!, /^web .*\nthese figures are out of date: no leader\n$/m);
});
