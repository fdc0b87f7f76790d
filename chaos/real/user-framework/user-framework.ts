/** Runs the framework of `--framework` beside the harness's own, and reads what became of its tasks. */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { identify } from "../../../src/agent/containers/host/process-identity.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { type Fate, fateOf } from "../../../src/cli/drill/task-fates.ts";
import { MesarchError, type OperatorClient } from "../../../src/sdk/index.ts";
import { withoutSettings } from "../../../src/util/base/without-settings.ts";
import type { FrameworkView, TaskView } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Evidence } from "../../checkers/evidence.ts";
import type { HistoryEvent } from "../../history/event.ts";
import { address } from "../cluster/network.ts";
import { gather } from "../history-files.ts";
import { killGroup, monitorsIn } from "../host/processes.ts";
import { monotonicMs } from "../monotonic.ts";
import type { ObservedCluster } from "../observed-cluster.ts";
import { type Activity, activityOf } from "./activity.ts";
import { demandProof, type Proof, PROOF_TIMEOUT_MS, type ProofKind } from "./proof.ts";
import { frameworksOf, tasksOf } from "./queries.ts";

export interface UserFrameworkOptions {
  /** The shell command that starts the framework. */
  readonly command: string;
  /** The shell command that checks its results. */
  readonly check: string | undefined;
  readonly proof: ProofKind;
  /** Whether the kills and launches after a failover are only reported. */
  readonly allowsChurn: boolean;
}

/** The facts about the framework that the history lacks. They are kept in `run.json`. */
export interface UserFrameworkRecord {
  readonly command: string;
  readonly log: string;
  /** On the history's clock. Only the proof came later. */
  readonly readAt: number;
  /** Undefined if the command was still running. `status` is an exit code or a signal. */
  readonly exit: { readonly at: number; readonly status: number | string } | undefined;
  /** The ids of its frameworks that were subscribed at the end. */
  readonly connected: readonly string[];
  /** By launch id. It lacks the tasks that the masters have forgotten. */
  readonly fates: Readonly<Record<string, Fate>>;
  readonly check?: { readonly status: number | string; readonly log: string } | undefined;
  /** Undefined if the command had ended, and in the reports of earlier releases. */
  readonly proof?: Proof | { readonly error: string } | "skipped" | undefined;
  readonly mustReplace?: boolean;
  readonly allowsChurn?: boolean;
}

type Api = "HTTP" | "gRPC";

/** A client of the HTTP API may need three heartbeats of 15 s to notice that its leader has gone. */
const SUBSCRIBE_MS = 90_000;
const FIRST_TASK_MS = 30_000;
/** The report of a task that has just ended arrives within this time. */
const REPORT_MS = 3_000;
const POLL_MS = 250;
const CHECK_MS = 120_000;
const SHOWN_LOG_LINES = 10;

export class UserFramework {
  readonly #options: UserFrameworkOptions;
  readonly #log: string;
  readonly #checkLog: string;
  readonly #observed: ObservedCluster;
  readonly #tell: (line: string) => void;
  readonly #process = new LocalProcess();
  readonly #signal: AbortSignal;
  /** The addresses in MESARCH_MASTERS with which it has subscribed. */
  #api: Api = "HTTP";
  #exited: Promise<number | string> | undefined;
  /** A kill by the harness is not an exit of the command. */
  #isKilled = false;
  #hasStayedAway = false;
  #exit: UserFrameworkRecord["exit"];

  constructor(options: UserFrameworkOptions, observed: ObservedCluster, logs: string, tell: (line: string) => void, signal: AbortSignal) {
    this.#signal = signal;
    this.#options = options;
    this.#observed = observed;
    this.#log = join(logs, "user-framework.log");
    this.#checkLog = join(logs, "user-check.log");
    this.#tell = tell;
  }

  /** Resolves once it has subscribed, and runs a task or has had time for that. Rejects if it does not subscribe. */
  async start(): Promise<void> {
    using operator = this.#observed.operator();
    const failures: string[] = [];
    // Clients of the HTTP API need URLs in MESARCH_MASTERS, and `campaign` rejects them. A command does not show which kind it is.
    for (const api of ["HTTP", "gRPC"] as const) {
      this.#tell(`starting your framework, with the ${api} addresses in MESARCH_MASTERS`);
      this.#api = api;
      this.#spawn(`MESARCH_MASTERS has the ${api} addresses`);
      if (await this.#until(async () => (await frameworksOf(operator)).length > 0, SUBSCRIBE_MS)) {
        const isRunning = ({ shownState }: TaskView): boolean => shownState === TaskState.TASK_RUNNING;
        await this.#until(async () => (await tasksOf(operator)).some(isRunning), FIRST_TASK_MS);
        return;
      }
      const hasTimedOut = this.#process.kill("SIGKILL");
      const status = await this.#exited;
      this.#signal.throwIfAborted();
      const how = hasTimedOut ? `did not subscribe within ${SUBSCRIBE_MS / 1_000} s` : `ended (${status}) before it subscribed`;
      this.#tell(`your framework ${how}`);
      failures.push(`the command of --framework ${how}. It finds the masters in MESARCH_MASTERS. From ${this.#log}:\n${lastLines(this.#log)}`);
    }
    throw new MesarchError("invalid", failures.join("\n\nOn the second attempt, "));
  }

  /** Kills the command's process group. Returns false if the command had already ended. */
  async kill(): Promise<boolean> {
    if (!this.#process.kill("SIGKILL")) return false;
    this.#isKilled = true;
    await this.#exited;
    return true;
  }

  /** Starts the command again after `kill`, and gives it time to subscribe. */
  async restart(): Promise<void> {
    if (this.#isKilled) this.#spawn("the harness has killed the command, and starts it again");
    using operator = this.#observed.operator();
    await this.#until(async () => (await frameworksOf(operator)).some(({ connected }) => connected), SUBSCRIBE_MS);
  }

  /** Returns what it has done so far. Undefined if its command has ended, or if no leader answers. */
  async activity(): Promise<Activity | undefined> {
    using operator = this.#observed.operator();
    const frameworks = await frameworksOf(operator).catch(() => undefined);
    if (frameworks === undefined || this.#exit !== undefined) return undefined;
    const evidence = new Evidence([...this.#observed.commitsAndFaults, ...this.#agentEvents()]);
    const ids = frameworks.map(({ id }) => id).filter((id) => evidence.registry.frameworks.has(id));
    return activityOf(evidence, ids, monotonicMs());
  }

  /** Gives it time to subscribe again after the last fault. Returns false if it did not, and then never waits again. */
  async awaitSubscription(): Promise<boolean> {
    if (this.#hasStayedAway) return false;
    using operator = this.#observed.operator();
    const isDecided = ({ connected, record }: FrameworkView): boolean => connected || record?.standing?.$case === "removedAt";
    this.#hasStayedAway = !(await this.#until(async () => (await frameworksOf(operator)).every(isDecided), SUBSCRIBE_MS));
    return !this.#hasStayedAway;
  }

  /** Reads the outcome, and then ends the command. The proof comes last, because its kill could spoil the framework's results. */
  async finish(): Promise<UserFrameworkRecord> {
    const check = await this.#check();
    using operator = this.#observed.operator();
    const wasRunning = this.#exit === undefined;
    // Without a leader the run fails anyway, and its report is still wanted.
    let fates = await this.#fates(operator).catch(() => ({}));
    const connected = (await frameworksOf(operator).catch(() => [])).flatMap((framework) => (framework.connected ? [framework.id] : []));
    // A batch that has ended during these reads would seem to have left its last tasks running.
    if (wasRunning && this.#exit !== undefined) fates = await this.#fates(operator).catch(() => ({}));
    const { command, proof: kind, allowsChurn } = this.#options;
    const outcome = { command, log: this.#log, readAt: monotonicMs(), exit: this.#exit, connected, fates };
    const proof = kind === "none" ? "skipped" : await this.#prove(operator);
    await this.#process.end("SIGKILL");
    return { ...outcome, check, proof, mustReplace: kind === "replace", allowsChurn };
  }

  #spawn(logLine: string): void {
    appendFileSync(this.#log, `--- ${logLine}\n`, { mode: 0o600 });
    this.#exit = undefined;
    this.#isKilled = false;
    this.#exited = this.#run(this.#process, this.#options.command, this.#api, this.#log).then((status) => {
      if (!this.#isKilled) this.#exit = { at: monotonicMs(), status };
      return status;
    });
  }

  #agentEvents(): HistoryEvent[] {
    return gather(this.#observed.histories, "agent-").flat();
  }

  async #check(): Promise<UserFrameworkRecord["check"]> {
    if (this.#options.check === undefined) return undefined;
    this.#tell("running your check");
    const child = new LocalProcess();
    const exited = this.#run(child, this.#options.check, "gRPC", this.#checkLog);
    const status = await Promise.race([exited, delay(CHECK_MS, `no result within ${CHECK_MS / 1_000} s`, { ref: false })]);
    await child.end("SIGKILL");
    return { status, log: this.#checkLog };
  }

  async #prove(operator: OperatorClient): Promise<UserFrameworkRecord["proof"]> {
    if (this.#exit !== undefined) return undefined;
    this.#tell(`testing whether your framework still works, for up to ${PROOF_TIMEOUT_MS / 1_000} s`);
    return demandProof(this.#options.proof, {
      operator,
      agentEvents: () => this.#agentEvents(),
      exitStatus: () => this.#exit?.status,
    }).catch((error: unknown) => ({ error: error instanceof Error ? error.message : String(error) }));
  }

  /** Resolves with the exit code or signal. The command shares the host of the harness's framework, so the faults of links affect both alike. */
  async #run(child: LocalProcess, command: string, api: Api, logFile: string): Promise<number | string> {
    const { network, masters, masterAddresses, frameworks, belongings } = this.#observed.cluster;
    const http = masters.map(({ node }) => address(network, node, "http"));
    const { pid } = child.spawn({
      command: [...network.enter(frameworks[0]!.node), "/bin/sh", "-c", command],
      // npm runs its scripts in the checkout, and names the caller's directory in this variable.
      cwd: process.env["INIT_CWD"] ?? process.cwd(),
      env: {
        ...withoutSettings(process.env, "MESARCH_", "CHAOS_", "NODE_COMPILE_CACHE"),
        MESARCH_MASTERS: (api === "HTTP" ? http.map((each) => `http://${each}`) : masterAddresses).join(),
        MESOS_MASTER: http.join(),
        CHAOS_GRPC_MASTERS: masterAddresses.join(),
      },
      logFile,
    });
    const identity = pid === undefined ? undefined : identify(pid);
    if (identity !== undefined) belongings.add({ kind: "process", ...identity, isGroup: true });
    const { code, signal, error } = await child.exited;
    if (pid !== undefined) killGroup(pid);
    return signal ?? code ?? String(error);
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
  async #until(isDone: () => Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      const isLast = this.#exit !== undefined || this.#signal.aborted || performance.now() > deadline;
      if (await isDone().catch(() => false)) return true;
      if (isLast) return false;
      await delay(POLL_MS);
    }
  }
}

function lastLines(log: string): string {
  return readFileSync(log, "utf8").trimEnd().split("\n").slice(-SHOWN_LOG_LINES).join("\n");
}
