/** Runs one check or one scan of ports for the machine, and delivers its result as an input. */
import { needsScanBefore } from "../../core/agent/checks.ts";
import { needsOtherPorts } from "../../core/agent/diagnosis.ts";
import type { Output } from "../../core/agent/output.ts";
import { type AgentTask, type CheckKind, runIdOf } from "../../core/agent/state.ts";
import type { ProbeResult } from "../../core/interfaces/checks.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { AgentContext } from "../feature.ts";
import { mesosVariables } from "./executor-environment.ts";
import { networkRunIdOf, probeOf } from "./probe.ts";
import { noGpuVariables } from "./run-spec.ts";

/** Calls `probe`, and returns the result that counts. It may repeat the probe, or discard its result. */
export type ProbeRunner = (task: AgentTask | undefined, which: CheckKind, probe: () => Promise<ProbeResult>) => Promise<ProbeResult>;

export class RunChecks {
  readonly #context: AgentContext;
  readonly #runProbe: ProbeRunner;

  constructor(context: AgentContext, runProbe: ProbeRunner) {
    this.#context = context;
    this.#runProbe = runProbe;
  }

  async check(request: Extract<Output, { kind: "check" }>): Promise<void> {
    const { settings, ports, state, signal, deliver } = this.#context;
    const { which, task: accepted, timeoutMs } = request;
    const { launchId } = accepted;
    const { agentId } = state.identity;
    const runId = runIdOf(accepted);
    const task = state.tasks.get(launchId);
    const networks = state.runs.get(runId)?.networks;
    const variables = { ...mesosVariables(accepted, settings, agentId), ...noGpuVariables(accepted, settings) };
    const probe = probeOf(request, ports.sandboxes.path(runId), agentId, networks, settings.ip, task?.host?.id, variables);

    const finding = await this.#runProbe(task, which, () => ports.checks.run(probe, timeoutMs, signal));
    if (needsScanBefore(state.tasks.get(launchId), which, finding)) await this.scan(accepted);
    deliver({ kind: "checked", launchId, which, finding });
  }

  /** Lists the listening sockets in the task's network. */
  async scan(accepted: TaskAccepted): Promise<void> {
    const { ports, state, signal, deliver } = this.#context;
    const { launchId } = accepted;
    const { run, host } = state.tasks.get(launchId) ?? {};
    const sockets = await ports.checks.listeningSockets?.(run?.networks && networkRunIdOf(accepted, host?.id), signal);
    if (sockets === undefined) return;

    let otherPorts: readonly number[] | undefined;
    if (needsOtherPorts(state, state.tasks.get(launchId), sockets)) {
      // On the host's network, most of the sockets belong to other programs.
      otherPorts = run?.networks ? sockets.map(({ port }) => port) : await ports.containers.portsOf?.(runIdOf(accepted)).catch(() => []);
    }
    deliver({ kind: "scanned", launchId, sockets, otherPorts });
  }
}
