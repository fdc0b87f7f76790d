/** Runs the framework of `--framework` beside the harness's own, and reads what became of its tasks. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { identify } from "../../../src/agent/containers/host/process-identity.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { type Fate, fateOf } from "../../../src/cli/drill/task-fates.ts";
import { MesarchError, type OperatorClient } from "../../../src/sdk/index.ts";
import { withoutSettings } from "../../../src/util/base/without-settings.ts";
import type { FrameworkView, TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { address } from "../cluster/network.ts";
import { killGroup, monitorsIn } from "../host/processes.ts";
import { monotonicMs } from "../monotonic.ts";
import type { ObservedCluster } from "../observed-cluster.ts";

/** The facts about the framework that the history lacks. They are kept in `run.json`. */
export interface UserFrameworkRecord {
  readonly command: string;
  readonly log: string;
  /** On the history's clock. The harness then ended the command. */
  readonly readAt: number;
  /** Undefined if the command was still running. `status` is an exit code or a signal. */
  readonly exit: { readonly at: number; readonly status: number | string } | undefined;
  /** The ids of its frameworks that were subscribed at the end. */
  readonly connected: readonly string[];
  /** By launch id. It lacks the tasks that the masters have forgotten. */
  readonly fates: Readonly<Record<string, Fate>>;
}

const LOG = "user-framework.log";
/** A client of the HTTP API may need three heartbeats of 15 s to notice that its leader has gone. */
const SUBSCRIBE_MS = 90_000;
const FIRST_TASK_MS = 30_000;
/** The report of a task that has just ended arrives within this time. */
const REPORT_MS = 3_000;
const POLL_MS = 250;
const MAX_TASKS = 10_000;
const SHOWN_LOG_LINES = 10;

export class UserFramework {
  readonly #command: string;
  readonly #log: string;
  readonly #observed: ObservedCluster;
  readonly #process = new LocalProcess();
  #exit: UserFrameworkRecord["exit"];

  constructor(command: string, observed: ObservedCluster, logs: string) {
    this.#command = command;
    this.#observed = observed;
    this.#log = join(logs, LOG);
  }

  /** Resolves once it has subscribed, and runs a task or has had time for that. Rejects if it does not subscribe. */
  async start(signal: AbortSignal): Promise<void> {
    this.#spawn();
    using operator = this.#observed.operator();
    if (!(await this.#until(async () => (await frameworksOf(operator)).length > 0, SUBSCRIBE_MS, signal))) {
      signal.throwIfAborted();
      const how =
        this.#exit === undefined ? `did not subscribe within ${SUBSCRIBE_MS / 1_000} s` : `ended (${this.#exit.status}) before it subscribed`;
      if (this.#process.pid !== undefined) killGroup(this.#process.pid);
      const output = readFileSync(this.#log, "utf8").trimEnd().split("\n").slice(-SHOWN_LOG_LINES).join("\n");
      throw new MesarchError(
        "invalid",
        `the command of --framework ${how}. It finds the masters in MESARCH_MASTERS. The end of ${this.#log}:\n${output}`,
      );
    }
    const isRunning = ({ shownState }: TaskView): boolean => shownState === TaskState.TASK_RUNNING;
    await this.#until(async () => (await tasksOf(operator)).some(isRunning), FIRST_TASK_MS, signal);
  }

  /** Gives it time to subscribe again after the last fault. */
  async awaitSubscription(signal: AbortSignal): Promise<void> {
    using operator = this.#observed.operator();
    const isDecided = ({ connected, record }: FrameworkView): boolean => connected || record?.standing?.$case === "removedAt";
    await this.#until(async () => (await frameworksOf(operator)).every(isDecided), SUBSCRIBE_MS, signal);
  }

  /** Reads the outcome, and then ends the command. */
  async finish(): Promise<UserFrameworkRecord> {
    using operator = this.#observed.operator();
    // Without a leader the run fails anyway, and its report is still wanted.
    const fates = await this.#fates(operator).catch(() => ({}));
    const connected = (await frameworksOf(operator).catch(() => [])).flatMap((framework) => (framework.connected ? [framework.id] : []));
    const record = { command: this.#command, log: this.#log, readAt: monotonicMs(), exit: this.#exit, connected, fates };
    await this.#process.end("SIGKILL");
    return record;
  }

  /** It shares the host of the harness's framework, so the faults of links affect both alike. */
  #spawn(): void {
    const { network, masters, masterAddresses, frameworks, belongings } = this.#observed.cluster;
    const http = masters.map(({ node }) => address(network, node, "http"));
    const { pid } = this.#process.spawn({
      command: [...network.enter(frameworks[0]!.node), "/bin/sh", "-c", this.#command],
      // npm runs its scripts in the checkout, and names the caller's directory in this variable.
      cwd: process.env["INIT_CWD"] ?? process.cwd(),
      env: {
        ...withoutSettings(process.env, "MESARCH_", "CHAOS_"),
        MESARCH_MASTERS: http.map((each) => `http://${each}`).join(),
        MESOS_MASTER: http.join(),
        CHAOS_GRPC_MASTERS: masterAddresses.join(),
      },
      logFile: this.#log,
    });
    const identity = pid === undefined ? undefined : identify(pid);
    if (identity !== undefined) belongings.add({ kind: "process", ...identity, isGroup: true });
    void this.#process.exited.then(({ code, signal, error }) => {
      this.#exit = { at: monotonicMs(), status: signal ?? code ?? String(error) };
      if (pid !== undefined) killGroup(pid);
    });
  }

  /** A task that the masters show as running must also have its monitor on an agent. */
  async #fates(operator: OperatorClient): Promise<Record<string, Fate>> {
    const earlier = await tasksOf(operator);
    const runs = new Set(this.#observed.cluster.agents.flatMap(({ workDirectory }) => monitorsIn(workDirectory).map(({ launch }) => launch)));
    const lacksProcess = ({ shownState, record }: TaskView): boolean =>
      shownState === TaskState.TASK_RUNNING && !runs.has(record!.launchId) && !runs.has(record!.runId ?? "");
    const suspects = new Set(earlier.filter(lacksProcess).map(({ record }) => record!.launchId));
    if (suspects.size > 0) await delay(REPORT_MS);
    const fate = (task: TaskView): Fate => (suspects.has(task.record!.launchId) && lacksProcess(task) ? "lost" : fateOf(task));
    return Object.fromEntries((await tasksOf(operator)).map((task) => [task.record!.launchId, fate(task)]));
  }

  /** Returns false if the command ends or the time runs out first. */
  async #until(isDone: () => Promise<boolean>, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      const isLast = this.#exit !== undefined || signal.aborted || performance.now() > deadline;
      if (await isDone().catch(() => false)) return true;
      if (isLast) return false;
      await delay(POLL_MS);
    }
  }
}

/** The harness's own frameworks have their id as their name. */
async function frameworksOf(operator: OperatorClient): Promise<FrameworkView[]> {
  return (await operator.frameworks()).filter(({ id, record }) => record?.info?.name !== id);
}

async function tasksOf(operator: OperatorClient): Promise<TaskView[]> {
  const frameworks = await frameworksOf(operator);
  const lists = await Promise.all(frameworks.map(({ id }) => operator.tasks({ frameworkId: id, finished: true, limit: MAX_TASKS })));
  return lists.flatMap(({ tasks }) => tasks);
}
