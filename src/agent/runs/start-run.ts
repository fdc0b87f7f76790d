/** Turns an accepted task into the specification of a run and the request for its container, and gives both to the task runner. */
import { heldAddresses } from "../../core/agent/address-holds.ts";
import { type AgentTask, isExecutor, type Run } from "../../core/agent/state.ts";
import type { RunSpec } from "../../core/interfaces/containers.ts";
import { containerInGroup, sharesGroupIpc } from "../../core/model/containers/group-container.ts";
import { labelOf } from "../../core/model/labels.ts";
import { NAMES_OF_LABEL, STABLE_ADDRESSES_LABEL } from "../../core/model/network/group-table.ts";
import { instanceOf } from "../../core/model/task-name.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { AgentContext } from "../feature.ts";
import type { AgentObserver } from "../reporting/observer.ts";
import { mesosVariables } from "./executor-environment.ts";
import { needsContainerForVolumes, runVolumesOf } from "./launch-volumes.ts";
import type { ContainerRequest } from "./provisioner.ts";
import { commandBehind, containerBehind, noGpuVariables, runSpecOf, withCpuCap } from "./run-spec.ts";
import { sharedGroupOf } from "./shared-limits.ts";
import { describeOutput, nameAttributes, taskHostOf } from "./task-attributes.ts";
import type { TaskRunner } from "./task-runner.ts";
import { exporterVariables, telemetryEnvironment } from "./telemetry-environment.ts";

export interface RunStarterDeps {
  readonly runner: TaskRunner;
  readonly observer: AgentObserver;
  /** Is called just before the run's preparation begins. */
  readonly onStart: (runId: string) => void;
}

type Variables = Readonly<Record<string, string>>;

export class RunStarter {
  readonly #context: AgentContext;
  readonly #deps: RunStarterDeps;
  readonly #exporter = exporterVariables(process.env);

  constructor(context: AgentContext, deps: RunStarterDeps) {
    this.#context = context;
    this.#deps = deps;
  }

  start(runId: string, accepted: TaskAccepted): void {
    const { settings, ports, state } = this.#context;
    const { runner, observer, onStart } = this.#deps;
    const { sandboxes, introduceTo, namesTasks, exportOutput } = ports;
    const { agentId } = state.identity;
    const task = state.tasks.get(accepted.launchId);
    const trace = observer.starting(accepted);
    const sandbox = sandboxes.path(runId);
    const group = groupRunOf(task);
    if (group !== undefined) void sandboxes.showTask(runId, group.id, accepted.task?.taskId?.value ?? "");

    // An executor is capped with its first task, whose cpus it may need in order to start.
    const isOfExecutor = isExecutor({ accepted });
    const capped = isOfExecutor ? accepted : { ...accepted, task: withCpuCap(accepted.task!, settings) };
    const names = namesTasks === true ? nameAttributes(accepted, taskHostOf(state, settings.info)) : undefined;
    const inheritedTelemetry = telemetryEnvironment(accepted, agentId, this.#exporter, names);
    const sharedGroup = sharedGroupOf(task);
    const spec = {
      ...runSpecOf(capped, sandbox, agentId, trace, this.#variablesOf(runId, accepted)),
      ...(inheritedTelemetry && { inheritedTelemetry }),
      ...(sharedGroup !== undefined && { sharedGroup }),
    };

    onStart(runId);
    const request = { ...containerRequestOf(this.#context, accepted), heldAddresses: () => heldAddresses(state, accepted) };
    const beforeSpawn = async ({ environment }: RunSpec): Promise<void> => {
      if (isOfExecutor && introduceTo !== undefined) await introduceTo(sandbox);
      if (exportOutput !== undefined) await exportOutput(runId, describeOutput(accepted, taskHostOf(state, settings.info), environment));
    };
    runner.start(runId, spec, request, beforeSpawn);
  }

  #variablesOf(runId: string, accepted: TaskAccepted): Variables {
    const { settings, state } = this.#context;
    return {
      ...mesosVariables(accepted, settings, state.identity.agentId),
      // The preparation replaces this address if the run gets a network of its own.
      MESOS_CONTAINER_IP: settings.ip,
      ...noGpuVariables(accepted, settings),
      ...this.#tokenVariables(runId, accepted),
    };
  }

  /** An executor authenticates with this token. */
  #tokenVariables(runId: string, { hasToken, framework, task }: TaskAccepted): Variables {
    const { executorToken } = this.#context.ports;
    if (hasToken !== true || executorToken === undefined) return {};
    const executor = { fid: framework?.id?.value ?? "", eid: task?.executor?.executorId?.value ?? "", cid: runId };
    return { MESOS_EXECUTOR_AUTHENTICATION_TOKEN: executorToken(executor) };
  }
}

export function containerRequestOf({ ports, state }: AgentContext, accepted: TaskAccepted): ContainerRequest {
  const sandboxOf = (runId: string): string => ports.sandboxes.path(runId);
  const info = accepted.task;
  const task = state.tasks.get(accepted.launchId);
  const command = commandBehind(accepted)!;
  const own = containerBehind(accepted);
  const volumes = task && { volumes: runVolumesOf(task, sandboxOf), mountsVolumes: needsContainerForVolumes(task.run) };

  const groupRun = groupRunOf(task);
  if (groupRun === undefined) {
    const ownNames = labelOf(info, STABLE_ADDRESSES_LABEL)?.split(",");
    const namesOf = labelOf(info, NAMES_OF_LABEL);
    return { command, container: own, ownNames, namesOf, ...volumes, ...(instanceOf(info) !== undefined && { instance: info }) };
  }
  const shared = info?.executor?.container;
  const group = { runId: groupRun.id, sandbox: sandboxOf(groupRun.id), container: shared };
  return { command, container: containerInGroup(own, shared), sharesGroupIpc: sharesGroupIpc(own, shared), group, ...volumes };
}

/** A task of a task group has its own run, inside the run of its group. Returns undefined for any other task. */
function groupRunOf(task: AgentTask | undefined): Run | undefined {
  return task?.host === task?.run ? undefined : task?.host;
}
