/** Long-running and interactive commands across master and agent failures. */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { commandTask } from "../../../src/sdk/index.ts";
import { Collector } from "../../support/collector.ts";
import { mesarch, type MesarchProcess, processEnv } from "../../support/clusters/mesarch-process.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { throughDeaths } from "./deaths.ts";

const root = join(import.meta.dirname, "../../..");

/** Drives a command as a user would, with or without a 30-line terminal. */
class InteractiveCommand implements Disposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #output = new Collector<string>();
  readonly #code: Promise<number>;

  constructor(cluster: ProcessCluster, args: readonly string[], hasTerminal: boolean) {
    const argv = [process.execPath, ...mesarch, ...args];
    const line = `stty rows 30 columns 90; exec ${argv.map((argument) => `'${argument}'`).join(" ")}`;
    const [program, ...rest] = hasTerminal ? ["script", "-qefc", line, "/dev/null"] : argv;
    const env = { ...processEnv, PATH: process.env["PATH"], SHELL: "/bin/sh", TERM: "xterm", MESARCH_MASTERS: cluster.addresses.join(",") };
    this.#child = spawn(program!, rest, { cwd: root, env });
    this.#child.stdin.on("error", () => {});
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream.on("data", (data) => this.#output.add(String(data)));
    this.#code = once(this.#child, "close").then(([code]) => code as number);
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }

  get text(): string {
    return this.#output.items.join("");
  }

  type(text: string): void {
    this.#child.stdin.write(text);
  }

  async sees(text: string): Promise<void> {
    await this.#output.until(`${text} on the screen, which shows: ${this.text}`, () => this.text.includes(text));
  }

  /** Resolves with the exit code. If `end` is true, closes stdin first. */
  async ended(end = false): Promise<number> {
    if (end) this.#child.stdin.end();
    return this.#code;
  }
}

/** Runs `mesarch run` and `mesarch task logs` for a task that prints numbered lines, so that gaps and duplicates are detectable. */
class Counting {
  readonly #run: MesarchProcess;
  readonly #logs: MesarchProcess;
  readonly #stop: string;

  private constructor(run: MesarchProcess, logs: MesarchProcess, stop: string) {
    this.#run = run;
    this.#logs = logs;
    this.#stop = stop;
  }

  static async start(cluster: ProcessCluster): Promise<Counting> {
    const stop = join(cluster.directory, "stop");
    const count = 'n=0; while [ $n -lt 10000 ]; do n=$((n+1)); echo "line $n"; [ -e "$STOP" ] && exit 6; sleep 0.1; done';
    const run = cluster.cli("run", "--name=counting", `--env=STOP=${stop}`, count);
    await waitForMoreLines(run);
    const [task] = (await cluster.operator.tasks()).tasks.filter(({ record }) => record?.info?.name === "counting");
    const counting = new Counting(run, cluster.cli("task", "logs", "--follow", task!.record!.info!.taskId!.value!), stop);
    await counting.goesOn();
    return counting;
  }

  async goesOn(): Promise<void> {
    await Promise.all([this.#run, this.#logs].map(waitForMoreLines));
  }

  /** Lets the task end with status 6. */
  async end(): Promise<{ codes: (number | null)[]; lines: number[][] }> {
    writeFileSync(this.#stop, "");
    const both = [this.#run, this.#logs];
    const codes = await Promise.all(both.map(async ({ exited }) => (await exited).code));
    return { codes, lines: both.map(({ text }) => [...text.matchAll(/^line (\d+)$/gm)].map(([, n]) => Number(n))) };
  }
}

async function waitForMoreLines({ stdout }: MesarchProcess): Promise<void> {
  const seen = stdout.items.length;
  await stdout.until("more lines", ({ length }) => length > seen + 3);
}

test.serial(
  "run, task logs -f, exec and attach survive a leader failure; an agent failure ends exec, but the tasks continue (I9, I10)",
  throughDeaths(async function* (cluster) {
    const counting = await Counting.start(cluster);
    const scheduler = await cluster.scheduler();
    const plain = commandTask({ id: "plain", command: "exec sleep 1000", env: { WORD: "its own" } });
    const shell = commandTask({ id: "shell", command: "exec sh", tty: true });
    await scheduler.launch([plain, shell]);
    await scheduler.untilAll(["plain", "shell"], "TASK_RUNNING");

    using exec = new InteractiveCommand(cluster, ["task", "exec", "-i", "plain", "--", "sh", "-c", 'echo "$WORD"; cat; exit 7'], false);
    using screen = new InteractiveCommand(cluster, ["task", "exec", "-it", "plain", "--", "sh"], true);
    using attached = new InteractiveCommand(cluster, ["task", "attach", "shell"], true);
    await exec.sees("its own");
    screen.type("stty size\n");
    await screen.sees("30 90");
    await attached.sees("detaches");
    attached.type("word=kept; echo $((6 * 7))\n");
    await attached.sees("42");

    yield "the leader is dead";
    exec.type("and on");
    await exec.sees("and on");
    assert.equal(await exec.ended(true), 7);
    screen.type("exit 8\n");
    assert.equal(await screen.ended(), 8);
    attached.type("\x10\x11");
    assert.equal(await attached.ended(), 0);
    await counting.goesOn();

    using cut = new InteractiveCommand(cluster, ["task", "exec", "plain", "--", "sh", "-c", "echo begun; exec sleep 1000"], false);
    await cut.sees("begun");
    yield "the agent is dead";
    assert.equal(await cut.ended(), 2);
    yield "the agent is back";
    using again = new InteractiveCommand(cluster, ["task", "attach", "shell"], true);
    await again.sees("detaches");
    again.type("echo still $word; exit 9\n");
    await again.sees("still kept");
    assert.equal(await again.ended(), 9);
    await scheduler.until("shell", "TASK_FAILED");
    await counting.goesOn();
    const { codes, lines } = await counting.end();
    assert.deepEqual(codes, [6, 0]);
    const gapless = lines.map((each) => each.map((_, i) => i + 1));
    assert.deepEqual(lines, gapless);

    const refused = await cluster.command("task", "attach", "plain");
    assert.equal(refused.code, 4);
    assert.match(refused.err, /task plain has no terminal/);
  }),
);
