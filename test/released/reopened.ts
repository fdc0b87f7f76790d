/** Today's `mesarch dev` over a copy of the data directory of a released one. */
import { execFile } from "node:child_process";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freeBasePort, freePorts } from "../../src/cli/dev/free-ports.ts";
import { unmountBelow } from "../../src/cli/dev/unmount-below.ts";
import { isTerminal, OperatorClient } from "../../src/sdk/index.ts";
import type { CliResult } from "../support/cli-in-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { MesarchProcess } from "../support/clusters/mesarch-process.ts";

const MASTERS = 2;
const AGENTS = 2;
const LOG_LINES = 30;
/** Without this flag, a program's import of "mesarch" resolves to the build, whose daemons start faster. */
const USE_SOURCES = `--import=${join(import.meta.dirname, "../support/use-sources.ts")}`;
const WITH_SDK = ["--disable-warning=ExperimentalWarning", ...(process.env["MESARCH_E2E_DIST"] === "1" ? [] : [USE_SOURCES])];

export class Reopened implements AsyncDisposable {
  /** As people write them. */
  readonly masters: string;
  readonly etcd: string;
  /** Of all that belongs to it; removed at the end. */
  readonly directory: string;
  readonly #data: string;
  readonly #dev: MesarchProcess;
  readonly #programs = new Set<MesarchProcess>();
  /** For a test that is broken off. */
  readonly #onExit = (): void => {
    for (const each of [this.#dev, ...this.#programs]) each.kill("SIGINT");
  };

  private constructor(directory: string, basePort: number, etcdPort: number, hasFrameworks: boolean) {
    this.etcd = `http://127.0.0.1:${etcdPort}`;
    this.directory = directory;
    this.#data = join(directory, "mesarch");
    this.masters = Array.from({ length: MASTERS }, (_, i) => `127.0.0.1:${basePort + i}`).join(",");
    const flags = ["--etcd=1", `--masters=${MASTERS}`, `--agents=${AGENTS}`, `--base-port=${basePort}`, "--no-keep-tasks"];
    if (!hasFrameworks) flags.push("--no-frameworks");
    this.#dev = new MesarchProcess(["dev", `--data-dir=${this.#data}`, ...flags], { TMPDIR: directory });
    process.on("exit", this.#onExit);
  }

  /** Resolves when its agents are in, and each of the stored tasks has ended. */
  static async open(archive: string, taskIds: readonly string[], hasFrameworks: boolean): Promise<Reopened> {
    const directory = await mkdtemp(join(tmpdir(), "mesarch-released-"));
    // The ports that it had may be taken here.
    const [client, peer] = await freePorts(2);
    const cluster = new Reopened(directory, await freeBasePort(MASTERS, AGENTS), client!, hasFrameworks);
    try {
      await promisify(execFile)("tar", ["-xzf", archive, "-C", directory]);
      await writeFile(join(cluster.#data, "etcd/ports.json"), JSON.stringify([{ client, peer }]));
      cluster.#dev.start();
      await cluster.#settled(taskIds);
      return cluster;
    } catch (error) {
      console.error(await cluster.story());
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Runs a program that imports "mesarch" to its end. */
  program(...args: readonly string[]): Promise<CliResult> {
    return this.#run(new MesarchProcess(args, { MESARCH_MASTERS: this.masters }, WITH_SDK, this.directory));
  }

  /** Runs a command in a process of its own. */
  command(env: Readonly<Record<string, string>>, ...args: readonly string[]): Promise<CliResult> {
    return this.#run(new MesarchProcess(args, env));
  }

  async #run(program: MesarchProcess): Promise<CliResult> {
    this.#programs.add(program);
    const { code } = await program.start().exited;
    this.#programs.delete(program);
    return { code: code ?? -1, out: program.text, err: program.stderr.items.join("\n") };
  }

  /** What its processes said last. */
  async story(): Promise<string> {
    const logs = (await readdir(this.#data).catch(() => [])).filter((name) => name.endsWith(".log"));
    const texts = await Promise.all(logs.map((name) => readFile(join(this.#data, name), "utf8")));
    return [this.#dev.text, ...this.#dev.stderr.items, ...texts.flatMap((text) => text.split("\n").slice(-LOG_LINES))].join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#programs].map((each) => each.end("SIGKILL")));
    await this.#dev.end("SIGINT");
    // An agent leaves the images of copied volumes mounted.
    unmountBelow(this.directory);
    await rm(this.directory, { recursive: true, force: true });
    process.off("exit", this.#onExit);
  }

  /** Resolves when a master leads, the other one is ready to take over, and the agents are confirmed. */
  async whole(): Promise<void> {
    using operator = new OperatorClient({ masters: this.masters });
    await eventually(`${MASTERS} masters and ${AGENTS} agents`, async () => {
      const ready = (await operator.masters()).filter(({ role }) => role !== "loading");
      return ready.length === MASTERS && (await operator.status()).agentsConfirmed === AGENTS;
    });
  }

  async #settled(taskIds: readonly string[]): Promise<void> {
    await this.whole();
    using operator = new OperatorClient({ masters: this.masters });
    await eventually("the end of each stored task", async () => {
      const { tasks } = await operator.tasks();
      return tasks.every(({ record, shownState }) => isTerminal(shownState) || !taskIds.includes(record!.info!.taskId!.value!));
    });
  }
}
