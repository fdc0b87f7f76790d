/** An agent in a process of its own, under a scripted leader. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmod, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { AgentStartOptions } from "../../../src/agent/assembly/agent-start-options.ts";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { unmountBelow } from "../../../src/cli/dev/unmount-below.ts";
import { eventually } from "../../support/time/eventually.ts";
import { killOwnDaemon } from "../../../src/agent/util/own-daemon.ts";
import { AgentMaster } from "../agent-master.ts";
import { CopyLeader, type LaunchedTask } from "./copy-leader.ts";

const LIVING = ["TASK_STAGING", "TASK_STARTING", "TASK_RUNNING"];

export class RealHost extends CopyLeader implements AsyncDisposable {
  readonly #directory: string;
  readonly #master: AgentMaster;
  #agent: ChildProcess | undefined;
  #starts = 0;
  #options: object = {};

  private constructor(agentId: string, directory: string, master: AgentMaster) {
    super(agentId);
    this.#directory = directory;
    this.#master = master;
  }

  static async open(agentId: string, options: Pick<AgentStartOptions, "diskLimits"> = {}): Promise<RealHost> {
    const host = new RealHost(agentId, await mkdtemp(join(tmpdir(), "mesarch-copies-")), await AgentMaster.listen());
    host.#options = options;
    await chmod(host.#directory, 0o755);
    await host.startAgent();
    return host;
  }

  async startAgent(): Promise<void> {
    const port = Number(this.address.split(":")[1] ?? 0);
    const resources = "cpus:4;mem:1024;disk:1024";
    const options = { masters: [this.#master.address], workDirectory: this.#directory, ip: "127.0.0.1", port, httpPort: 0, resources };
    const args = [
      "--disable-warning=ExperimentalWarning",
      join(import.meta.dirname, "../agent-main.ts"),
      JSON.stringify({ ...options, ...this.#options }),
    ];
    this.#agent = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    [this.address] = (await once(createInterface(this.#agent.stdout!), "line")) as [string];
    const session = await this.#master.greeted();
    session.number = this.#starts += 1;
    const confirmed = Promise.withResolvers<void>();
    this.lead((order) => session.say(order));
    void (async () => {
      for (;;) {
        const message = await session.heard.next();
        this.receive(message);
        if (message.body?.$case === "report") confirmed.resolve();
      }
    })();
    await confirmed.promise;
  }

  async killAgent(): Promise<void> {
    const exited = once(this.#agent!, "exit");
    this.#agent!.kill("SIGKILL");
    this.#agent = undefined;
    await exited;
  }

  /** Resolves to the task when it is in this state. Rejects if it ends in another. */
  async until(task: LaunchedTask, state: string): Promise<LaunchedTask> {
    await eventually(`${state} on ${this.agentId}`, () => task.state === state || !LIVING.includes(task.state));
    if (task.state !== state) throw new Error(`${task.state} instead of ${state}: ${task.statuses.at(-1)?.message}`);
    return task;
  }

  output({ launchId }: LaunchedTask): Promise<string> {
    return readFile(join(workPaths(this.#directory).sandbox(launchId), "stdout"), "utf8");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#agent === undefined) await this.startAgent();
    this.resume();
    for (const task of this.tasks.values()) this.kill(task);
    await eventually("the end of all tasks", () => this.tasks.values().every(({ state }) => !LIVING.includes(state)));
    await this.killAgent();
    await this.#master[Symbol.asyncDispose]();
    killOwnDaemon(workPaths(this.#directory).images);
    unmountBelow(this.#directory);
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  }
}
