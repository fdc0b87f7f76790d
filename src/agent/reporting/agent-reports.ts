/** Passes what happens in the agent's loop to its logs, metrics and traces, to the operator API, and to its owner. */
import type { Input } from "../../core/agent/input.ts";
import { hasProcess, isExecutor } from "../../core/agent/state.ts";
import type { StepResult } from "../../core/agent/step.ts";
import type { RunUsage } from "../../core/interfaces/containers.ts";
import type { Scope } from "../../util/async/scope.ts";
import type { AgentContext, Feature } from "../feature.ts";
import type { MasterLinks } from "../links.ts";
import { endWithoutProcess } from "../nested/task-container.ts";
import { MesosReport } from "./mesos-report.ts";
import { AgentObserver } from "./observer.ts";
import { runLogFields } from "./run-log-fields.ts";
import { observeTaskUsage } from "./task-usage.ts";

export class AgentReports implements Feature {
  readonly observer: AgentObserver;
  readonly mesos: MesosReport;
  readonly #context: AgentContext;

  constructor(context: AgentContext, links: MasterLinks) {
    const { ports, state } = context;
    const { containers, clock, telemetry } = ports;
    const leader = (): string | undefined => state.leader && links.addressOf(state.leader.link);
    this.#context = context;
    this.observer = new AgentObserver(telemetry, state, () => clock.now());
    this.mesos = new MesosReport({ state, containers, volumes: ports.taskVolumes, clock, telemetry, own: ports.mesos, leader });
  }

  readonly onRunProblem = (runId: string, action: string, error: unknown): void => {
    const { ports, state } = this.#context;
    ports.telemetry.log.warn(`cannot ${action} a run`, { ...runLogFields(state, runId), error });
  };

  beforeStep(input: Input): Input {
    if (input.kind === "runChanged") this.#context.ports.onRun?.(input.runId, input.state);
    return input;
  }

  afterStep({ writes, ended }: StepResult): void {
    for (const write of writes) {
      this.observer.decided(write);
      this.mesos.decided(write);
    }
    for (const { task } of ended) {
      if (!hasProcess(task.run)) this.#context.ports.onRun?.(task.run.id, endWithoutProcess(task)!);
    }
  }

  /** Reports the epoch and the tasks' usage until the scope ends. */
  observeMetrics(scope: Scope): void {
    const { ports, state } = this.#context;
    const { instruments } = ports.telemetry;
    const usage = async (): Promise<ReadonlyMap<string, RunUsage>> => {
      const running = [...state.runs.values()].filter(({ phase }) => phase === "running").map(({ id }) => id);
      return (await ports.containers.usage?.(running)) ?? new Map();
    };
    scope.defer(instruments.epoch.observe((report) => report(state.epoch.revision)));
    scope.defer(observeTaskUsage(instruments, usage, () => ports.clock.now()));
  }

  logStart(): void {
    const { settings, ports, state } = this.#context;
    const { address, resources, limits, shortcomings = [] } = settings;
    const { log } = ports.telemetry;
    const tasks = [...state.tasks.values()].filter((task) => !isExecutor(task)).length;
    log.info(`agent started (${ports.checkpoint.starts}), holding ${tasks} tasks`, { address, resources: resources.toString() });
    if (limits !== undefined) log.info(`limits of tasks on this host: ${limits}`);
    for (const shortcoming of shortcomings) log.warn(`this host: ${shortcoming}`);
  }
}
