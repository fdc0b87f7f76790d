/** `mesarch top`: the agents, frameworks and tasks that use the most CPU or memory, as their agents measure it. */
import type { AgentView } from "../../wire/gen/mesarch/v1/operator.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { choice, duration, integer, type Values } from "../config/declare.ts";
import { filterOptions, taskFilter } from "../find.ts";
import { busiestAgents, busiestFrameworks } from "../search.ts";
import { stopSignal } from "../io.ts";
import type { Kind } from "../output/render.ts";
import { agentRow, frameworkRow, taskStats } from "../output/views.ts";
import { type Frame, isLiveOutput, showSamples, TaskStats } from "../task/task-stats.ts";
import {
  agentUsage,
  agentUsageKind,
  type ContainerSample,
  frameworkUsage,
  frameworkUsageKind,
  sortByUsage,
  type Usage,
  type UsageRow,
} from "../top/usage.ts";

const common = {
  sortBy: choice(["cpu", "memory"], { doc: "Column to sort by", default: "cpu", also: { cpus: "cpu", mem: "memory" } }),
  interval: duration({ doc: "Interval between samples", default: "2s", min: 100 }),
};
const agentOptions = {
  ...common,
  limit: integer({ doc: "Number of agents to measure, those with the most tasks first", default: 200, min: 1, max: 10_000 }),
};
const taskOptions = {
  ...common,
  ...filterOptions,
  limit: integer({ doc: "Number of tasks to measure, newest first", default: 1_000, min: 1, max: 10_000 }),
};

/** Returns the function that takes each sample. */
type Sampler<D extends typeof agentOptions, R> = (
  client: Client,
  stats: TaskStats,
  given: Values<D>,
  signal: AbortSignal,
) => Promise<() => Promise<Frame<R>>>;

export const define: Define = (command, io) => {
  command.addHelpText("after", "\nThe figures cover tasks only. Percentages are of an agent's resources, and of a framework's allocation.");
  const defineView = <D extends typeof agentOptions, R extends Usage>(name: string, kind: Kind<R>, options: D, sampler: Sampler<D, R>): void => {
    const view = command.command(`${name}s`).alias(name).description(`show the ${name}s that use the most CPU or memory`);
    clientCommand(view, undefined, options)
      .option("--once", "print one table and exit; default unless standard output is a terminal")
      .action(({ once = false }: { once?: boolean }) =>
        withClient(
          view,
          io,
          async (client, given) => {
            const { operator, config } = client;
            const { sortBy, interval } = given as Values<typeof common>;
            using stats = new TaskStats(config.timeout, (address) => operator.containersAt(address));
            using stop = stopSignal(io);
            const take = await sampler(client, stats, given, stop.signal);
            const sorted = async (): Promise<Frame<R>> => {
              const frame = await take();
              return { ...frame, rows: sortByUsage(frame.rows, sortBy) };
            };
            await showSamples(client, kind, sorted, { intervalMs: interval, isLive: isLiveOutput(client, once), signal: stop.signal });
          },
          options,
        ),
      );
  };

  defineView(
    "agent",
    agentUsageKind,
    agentOptions,
    byContainers(async (_, agents, before, now) => agentUsage(agents.map(agentRow), before, now)),
  );
  defineView(
    "framework",
    frameworkUsageKind,
    agentOptions,
    byContainers(async ({ operator }, _, before, now, signal) =>
      frameworkUsage((await busiestFrameworks(operator, { signal })).map(frameworkRow), before, now),
    ),
  );
  defineView("task", taskStats, taskOptions, async (client, stats, { limit, ...named }, signal) => {
    const filter = { ...(await taskFilter(client, named)), limit };
    return async () => {
      const { tasks, truncated } = await client.operator.tasks(filter, { signal });
      const { rows, problems } = await stats.take(tasks, signal);
      const more = `only the newest ${tasks.length} tasks are measured: raise --limit, or filter with --framework or --agent`;
      return { rows, problems: truncated ? [...problems, more] : problems };
    };
  });
};

type Summarize = (
  client: Client,
  agents: readonly AgentView[],
  before: ContainerSample,
  now: ContainerSample,
  signal: AbortSignal,
) => Promise<UsageRow[]>;

function byContainers(summarize: Summarize): Sampler<typeof agentOptions, UsageRow> {
  return async (client, stats, { limit }, signal) => {
    let before: ContainerSample = new Map();
    return async () => {
      const { agents, truncated } = await busiestAgents(client.operator, limit, { signal });
      const { containers, problems } = await stats.containersOn(agents, signal);
      const rows = await summarize(client, agents, before, containers, signal);
      before = containers;
      return { rows, problems: truncated ? [...problems, `only ${limit} agents are measured: raise --limit`] : problems };
    };
  };
}
