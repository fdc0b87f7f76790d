/** Measures what an agent spends on exporting the output of a task that writes 10,000 lines a second. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { agentFlags } from "../../src/cli/dev/daemon-flags.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../src/cli/dev/local-process.ts";
import { commandTask, connectScheduler, isTerminal, TaskState } from "../../src/sdk/index.ts";
import { startTestCluster } from "../../src/testing/test-cluster.ts";
import type { Benchmark, BenchmarkContext } from "./kit/benchmark.ts";
import { processorSeconds, residentMb } from "./kit/processes.ts";
import { round } from "./kit/samples.ts";
import { withCollector } from "./telemetry.ts";

interface Cost {
  /** In percent of a core. */
  readonly cpu: number;
  readonly mb: number;
  readonly linesPerSecond: number;
  readonly lostBytes: number;
}

const LINES_PER_SECOND = 10_000;
const LINE_BYTES = 100;
const WARM_UP_MS = 5_000;
/** It follows the clock, so a late timer does not lower the rate. */
const WRITER = `
  const started = performance.now();
  let count = 0;
  setInterval(() => {
    let text = "";
    while (count < (performance.now() - started) * ${LINES_PER_SECOND / 1_000}) text += String(count++).padEnd(${LINE_BYTES - 1}, ".") + "\\n";
    process.stdout.write(text);
  }, 10);`;

export const taskLogs: Benchmark = (context) =>
  withCollector(context, async (env) => {
    const measuredMs = context.isQuick === true ? 5_000 : 30_000;
    const off = await measure(context, env, "names", measuredMs);
    const on = await measure(context, env, "names,logs", measuredMs);
    return {
      report: { task_logs_off: off, task_logs_on: on },
      lines: [
        { name: "task-logs: the agent's processor time, % of a core", value: `${on.cpu}; without the export ${off.cpu}` },
        { name: "  resident memory, MB", value: `${on.mb}; without the export ${off.mb}` },
        { name: "  exported lines a second", value: String(on.linesPerSecond) },
        { name: "  lost bytes", value: String(on.lostBytes), goal: "0", met: on.lostBytes === 0 },
      ],
      conditions: [
        `task-logs: one task writes ${LINES_PER_SECOND} lines of ${LINE_BYTES} bytes a second, for ${measuredMs / 1_000} s; http/protobuf`,
      ],
    };
  });

async function measure({ build, progress }: BenchmarkContext, env: Record<string, string>, telemetry: string, measuredMs: number): Promise<Cost> {
  progress(`--task-telemetry ${telemetry}`);
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await startTestCluster({ masters: 1, agents: 0, etcd: 1 }));
  const [port, httpPort] = (await freePorts(2)) as [number, number];
  const flags = [...agentFlags("logs", port, cluster.masters, undefined, httpPort), `--work-dir=${join(cluster.directory, "agent")}`];
  const agent = new LocalProcess();
  stack.defer(async () => void (await agent.end("SIGTERM")));
  const { pid } = agent.spawn({
    command: [process.execPath, join(build, "src/cli/main.js"), ...flags, `--task-telemetry=${telemetry}`],
    env: { ...process.env, ...env, OTEL_METRICS_EXPORTER: "none" },
    logFile: join(cluster.directory, "agent.log"),
  });
  stack.use(await runWriter(cluster.masters));

  await delay(WARM_UP_MS);
  const before = { lines: await readCounter(httpPort, "lines"), seconds: processorSeconds(pid!), at: performance.now() };
  await delay(measuredMs);
  const seconds = (performance.now() - before.at) / 1_000;
  return {
    cpu: round(((processorSeconds(pid!) - before.seconds) / seconds) * 100),
    mb: Math.round(residentMb(pid!)),
    linesPerSecond: Math.round(((await readCounter(httpPort, "lines")) - before.lines) / seconds),
    lostBytes: await readCounter(httpPort, "lost"),
  };
}

/** Resolves when the task runs. Disposing of the result ends the task. */
async function runWriter(masters: readonly string[]): Promise<AsyncDisposable> {
  const session = await connectScheduler({ masters, framework: { name: "writer" }, autoAcknowledge: true });
  const task = commandTask({ id: "writer", command: [process.execPath, "-e", WRITER], cpus: 0.5, mem: 256 });
  const running = Promise.withResolvers<void>();
  const follow = async (): Promise<void> => {
    let isLaunched = false;
    for await (const event of session.events) {
      if (event.type === "offers" && !isLaunched) await session.launch(event.offers[0]!, [task]);
      isLaunched ||= event.type === "offers";
      if (event.type === "update" && event.status.state === TaskState.TASK_RUNNING) running.resolve();
      if (event.type !== "update" || !isTerminal(event.status.state)) continue;
      return running.reject(new Error(`the task has ended: ${event.status.message}`));
    }
  };
  const ended = follow().catch(running.reject);
  await running.promise;
  return { [Symbol.asyncDispose]: () => session.kill("writer").then(() => ended) };
}

async function readCounter(httpPort: number, name: "lines" | "lost"): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const series = page.split("\n").filter((line) => line.startsWith(`mesarch_agent_output_${name}`));
  return series.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}
