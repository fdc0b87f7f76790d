/** The quickstart in short, and an end in the middle of it: nothing of it may be left. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { firstPids, services } from "../../examples/quickstart/workload.ts";
import { type DevProcess, PROCESSES_FILE } from "../../src/cli/dev/dev-cluster.ts";
import { Collector } from "../support/collector.ts";
import { eventually } from "../support/time/eventually.ts";
import { hasProgram } from "../support/hosts/host-programs.ts";
import { mesarch, processEnv } from "../support/clusters/mesarch-process.ts";
import { scaled } from "../../src/util/async/timeout.ts";

const root = join(import.meta.dirname, "../..");
/** Built if `mesarch` is. */
const program = mesarch.at(-1)!.replace("src/cli/", "examples/quickstart/");

class Quickstart {
  readonly output = new Collector<string>();
  readonly exited: Promise<number | null>;
  readonly #directory: string;
  readonly #child: ChildProcess;
  /** For a test that is broken off. */
  readonly #onExit = (): void => this.signal("SIGTERM");

  private constructor(directory: string, flags: readonly string[]) {
    this.#directory = directory;
    const args = ["--disable-warning=ExperimentalWarning", program, `--cli=${mesarch.at(-1)}`, ...flags];
    const env = { ...processEnv, MESARCH_TEST_TIMEOUT_SCALE: String(scaled(1)), PATH: process.env["PATH"], TMPDIR: directory };
    this.#child = spawn(process.execPath, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"], detached: true });
    for (const stream of [this.#child.stdout!, this.#child.stderr!]) stream.setEncoding("utf8").on("data", this.output.add);
    this.exited = new Promise((resolve) => this.#child.once("close", resolve));
    process.on("exit", this.#onExit);
  }

  static async start(t: ExecutionContext, ...flags: string[]): Promise<Quickstart> {
    const quickstart = new Quickstart(await mkdtemp(join(tmpdir(), "mesarch-quick-")), flags);
    t.teardown(async () => {
      if (!t.passed) console.error(quickstart.text);
      quickstart.signal("SIGTERM");
      await quickstart.exited;
      await rm(quickstart.#directory, { recursive: true, force: true });
      process.off("exit", quickstart.#onExit);
    });
    return quickstart;
  }

  get text(): string {
    return this.output.items.join("");
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#child.exitCode === null) this.#child.kill(signal);
  }

  /** The cluster's directory, while there is one. */
  get #cluster(): string | undefined {
    const [name] = readdirSync(this.#directory).filter((entry) => entry.startsWith("mesarch-quickstart-"));
    return name === undefined ? undefined : join(this.#directory, name);
  }

  /** Resolves when so many tasks have been started, by their own account. */
  async tasksStarted(count: number): Promise<void> {
    await eventually(`${count} tasks`, () => {
      const evidence = join(this.#cluster ?? "", "evidence");
      return existsSync(evidence) && readdirSync(evidence).filter((name) => name.endsWith(".starts")).length >= count;
    });
  }

  pid(name: string): number {
    const processes = JSON.parse(readFileSync(join(this.#cluster!, PROCESSES_FILE), "utf8")) as DevProcess[];
    return processes.find((each) => each.name === name)!.pid!;
  }

  /** Processes started for it, tasks and monitors among them: each has its directory in its environment or arguments. */
  processes(): string[] {
    return readdirSync("/proc").filter((name) => {
      try {
        return /^\d+$/.test(name) && ["environ", "cmdline"].some((file) => readFileSync(`/proc/${name}/${file}`, "latin1").includes(this.#directory));
      } catch {
        return false;
      }
    });
  }

  /** The log copiers of a killed task exit by themselves, a moment later. */
  async leftovers(): Promise<string[]> {
    await eventually("the end of its processes", () => this.processes().length === 0).catch(() => {});
    return [...readdirSync(this.#directory), ...this.processes()];
  }
}

test("quickstart: a service counts as restarted by its first word, which comes after it is said to run", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-evidence-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const pids = firstPids(services(2, directory), directory, new AbortController().signal);
  writeFileSync(join(directory, "service-1.starts"), "11\n");
  // A shell makes the file first.
  writeFileSync(join(directory, "service-2.starts"), "");
  writeFileSync(join(directory, "service-2.starts"), "12\n13\n");
  t.deepEqual([...(await pids)], [["service-1", "11"], ["service-2", "12"]]);
});

test.serial("quickstart: Ctrl-C while an agent is away ends its tasks, too, and leaves nothing", async (t) => {
  const quickstart = await Quickstart.start(t, "--size=1", "--jobs=2", "--services=2", "--passes=1000");
  await quickstart.tasksStarted(4);
  // Tasks and their monitors, what the cluster consists of, the one that looks after it, and the quickstart.
  t.true(quickstart.processes().length >= 2 * 4 + 3 + 2);
  process.kill(quickstart.pid("agent-0"), "SIGKILL");
  quickstart.signal("SIGINT");
  t.is(await quickstart.exited, 130);
  t.deepEqual(await quickstart.leftovers(), []);
});

test.serial("quickstart: everything holds after an earlier run that was broken off, and nothing is left (I6, I9, I10)", async (t) => {
  const quickstart = await Quickstart.start(t, "--jobs=10", "--services=2", "--passes=2", "--max-pause-ms=60000");
  t.is(await quickstart.exited, 0);
  const rows = [/leading master: m\d/, /all masters at once: m\d.*, m\d/, /agent-0 is back after \d+ ms/, /finished +10 of 10 jobs +ok/, /everything held/];
  const builtIn = [
    hasProgram("haproxy") ? /calls it through the ingress/ : /calls it through DNS/,
    /both built-in frameworks: services \(pid \d+\), cron \(pid \d+\)/,
    /that answered +1, 2, 3 +ok/,
    /failed requests of its client +0 of [1-9]\d+ +ok/,
    /runs of the cron job +[1-9]\d* of \d+ that were due +ok/,
    /runs repeated +0 +ok/,
  ];
  for (const row of [...rows, ...builtIn]) t.regex(quickstart.text, row);
  t.deepEqual(await quickstart.leftovers(), []);
});
