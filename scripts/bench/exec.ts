/** Measures `mesarch task exec`: the latency to a command's first output, and to the end of its output. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { agentFlags } from "../../src/cli/dev/daemon-flags.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../src/cli/dev/local-process.ts";
import { AgentContainers } from "../../src/sdk/operator/agent-containers.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { spread, summarize } from "./kit/samples.ts";

const ROUNDS = 100;
const GOAL_RATIO = 10;
const START_MS = 30_000;
const SIGKILL = 9;

export const exec: Benchmark = async ({ build, rounds = ROUNDS, progress }) => {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-exec-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const [port, http, unusedPort] = await freePorts(3);
  const agent = new LocalProcess();
  stack.defer(async () => void (await agent.end("SIGTERM")));
  agent.spawn({
    command: [
      process.execPath,
      join(build, "src/cli/main.js"),
      ...agentFlags("exec", port!, [`127.0.0.1:${unusedPort}`], undefined, http),
      `--work-dir=${directory}`,
    ],
    env: process.env,
    logFile: join(directory, "log"),
  });
  using containers = new AgentContainers(`127.0.0.1:${http}`);
  // A standalone container is equivalent to a task's container here, and needs no master.
  const standalone = { value: "own" };
  for (const until = performance.now() + START_MS; ; await delay(50)) {
    const problem = await containers.launch(standalone, { value: "exec sleep 100000", arguments: [], uris: [] }).catch((error: unknown) => error);
    if (problem === undefined) break;
    if (performance.now() > until) throw problem;
  }
  stack.defer(() => containers.kill(standalone, SIGKILL));
  const { signal } = new AbortController();
  const [bare, first, whole]: number[][] = [[], [], []];
  for (let round = 0; round < rounds; round += 1) {
    bare!.push(await bareOutputLatency());
    const at = performance.now();
    const command = { value: "echo", shell: false, arguments: ["echo", "word"], uris: [] };
    const output = await containers.session({ value: `s${round}`, parent: standalone }, command, undefined, signal);
    await output.next();
    first!.push(performance.now() - at);
    for await (const part of output) void part;
    whole!.push(performance.now() - at);
    if (round % 25 === 24) progress(`${round + 1} of ${rounds} commands`);
  }
  const [baseline, toOutput, end] = [bare, first, whole].map((samples) => summarize(samples!));
  const ratio = toOutput!.p50 / baseline!.p50;
  return {
    report: { exec_first_word_ms: toOutput, exec_end_ms: end, exec_bare_ms: baseline },
    lines: [
      {
        name: "exec: first output of a command",
        value: spread(toOutput!),
        samples: rounds,
        goal: `p50 ≤ ${GOAL_RATIO} x bare`,
        met: ratio <= GOAL_RATIO,
      },
      { name: "  end of its output", value: spread(end!) },
      { name: "  setsid without an agent", value: spread(baseline!) },
    ],
    conditions: ["exec: one command at a time over the agent's HTTP API, in a running container"],
  };
};

async function bareOutputLatency(): Promise<number> {
  const at = performance.now();
  const child = spawn("setsid", ["sh", "-c", "echo word"], { stdio: ["ignore", "pipe", "ignore"] });
  await once(child.stdout, "data");
  const ms = performance.now() - at;
  if (child.exitCode === null) await once(child, "exit");
  return ms;
}
