/** How soon a command that somebody runs beside a task says its first word, and how soon its end is told: `mesarch task exec`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { agentFlags } from "../../src/dev/daemon-flags.ts";
import { freePorts } from "../../src/dev/free-ports.ts";
import { LocalProcess } from "../../src/dev/local-process.ts";
import { AgentContainers } from "../../src/sdk/operator/agent-containers.ts";
import type { Benchmark } from "./benchmark.ts";
import { spread, summarize } from "./samples.ts";

const ROUNDS = 100;
const GOAL_TIMES = 10;
const START_MS = 30_000;
const SIGKILL = 9;

export const exec: Benchmark = async ({ build, rounds = ROUNDS, progress }) => {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-exec-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const [port, http, nobody] = await freePorts(3);
  const agent = new LocalProcess();
  stack.defer(async () => void (await agent.end("SIGTERM")));
  agent.spawn({
    command: [
      process.execPath,
      join(build, "src/cli/main.js"),
      ...agentFlags("exec", port!, [`127.0.0.1:${nobody}`], undefined, http),
      `--work-dir=${directory}`,
    ],
    env: process.env,
    logFile: join(directory, "log"),
  });
  using containers = new AgentContainers(`127.0.0.1:${http}`);
  // A container of its own does as well as that of a task, and needs no master.
  const own = { value: "own" };
  for (const until = performance.now() + START_MS; ; await delay(50)) {
    const problem = await containers.launch(own, { value: "exec sleep 100000", arguments: [], uris: [] }).catch((error: unknown) => error);
    if (problem === undefined) break;
    if (performance.now() > until) throw problem;
  }
  stack.defer(() => containers.kill(own, SIGKILL));
  const { signal } = new AbortController();
  const [bare, first, whole]: number[][] = [[], [], []];
  for (let round = 0; round < rounds; round += 1) {
    bare!.push(await firstWord());
    const at = performance.now();
    const command = { value: "echo", shell: false, arguments: ["echo", "word"], uris: [] };
    const output = await containers.session({ value: `s${round}`, parent: own }, command, undefined, signal);
    await output.next();
    first!.push(performance.now() - at);
    for await (const part of output) void part;
    whole!.push(performance.now() - at);
    if (round % 25 === 24) progress(`${round + 1} of ${rounds} commands`);
  }
  const [alone, word, end] = [bare, first, whole].map((samples) => summarize(samples!));
  const times = word!.p50 / alone!.p50;
  return {
    report: { exec_first_word_ms: word, exec_end_ms: end, exec_bare_ms: alone },
    lines: [
      { name: "exec: first word of a command", value: spread(word!), samples: rounds, goal: `p50 ≤ ${GOAL_TIMES} x bare`, met: times <= GOAL_TIMES },
      { name: "  its end", value: spread(end!) },
      { name: "  setsid without an agent", value: spread(alone!) },
    ],
    conditions: ["exec: one command at a time over the agent's HTTP API, in a container that is there"],
  };
};

async function firstWord(): Promise<number> {
  const at = performance.now();
  const child = spawn("setsid", ["sh", "-c", "echo word"], { stdio: ["ignore", "pipe", "ignore"] });
  await once(child.stdout, "data");
  const ms = performance.now() - at;
  if (child.exitCode === null) await once(child, "exit");
  return ms;
}
