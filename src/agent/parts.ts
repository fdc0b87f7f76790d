/** Creates the parts around the agent's loop, and connects them. This is the only file that knows all features. */
import { ExecutorSessions } from "../api/agent/executor-sessions.ts";
import type { LinkId } from "../core/agent/input.ts";
import { executorKey } from "../core/agent/state.ts";
import type { CopySource } from "../core/interfaces/copy-transport.ts";
import type { AgentMessage } from "../wire/gen/mesarch/v1/agents.ts";
import { CopiesFeature } from "./copies/copies-feature.ts";
import type { AgentContext, Feature } from "./feature.ts";
import { DiskReactions } from "./health/reactions.ts";
import { MasterLinks } from "./links.ts";
import { type AgentLeft, type OutputHandlers, outputHandlers } from "./outputs.ts";
import { AgentReports } from "./reporting/agent-reports.ts";
import { withHostFacts } from "./reporting/host-facts.ts";
import { watchPorts } from "./runs/port-watch.ts";
import { Provisioner } from "./runs/provisioner.ts";
import { RunChecks } from "./runs/run-checks.ts";
import { diskLimitOf } from "./runs/run-spec.ts";
import { RunStarter } from "./runs/start-run.ts";
import { TaskRunner } from "./runs/task-runner.ts";
import { VolumesFeature } from "./runs/volumes-feature.ts";

export interface AgentParts {
  readonly features: readonly Feature[];
  readonly handlers: OutputHandlers;
  readonly links: MasterLinks;
  readonly executors: ExecutorSessions;
  readonly provisioner: Provisioner;
  readonly runner: TaskRunner;
  readonly reports: AgentReports;
  readonly disks: DiskReactions;
  readonly volumes: VolumesFeature;
  readonly copySource: CopySource | undefined;
}

export function createParts(context: AgentContext, masters: readonly string[], leave: (left: AgentLeft) => void): AgentParts {
  const links = createLinks(context, masters);
  const executors = createExecutorSessions(context);
  const provisioner = context.ports.provisioner ?? new Provisioner({ isolation: new Set() });
  const reports = new AgentReports(context, links);

  const send = (link: LinkId, message: AgentMessage): void => links.send(link, withHostFacts(message, context, disks));
  const killNow = (runId: string): void => {
    disks.abortWriter(runId);
    runner.kill(runId, 0);
  };
  const disks: DiskReactions = new DiskReactions(context, send);
  const copies = new CopiesFeature(context, { provisioner, kill: killNow, diskFailureOf: (runId) => disks.failureOf(runId) });
  const volumes = new VolumesFeature(context, { executors, copies, onProblem: reports.onRunProblem });

  const runner = createRunner(context, provisioner, copies, reports);
  const starter = new RunStarter(context, { runner, observer: reports.observer, onStart: (runId) => copies.starting(runId) });
  const checks = new RunChecks(context, (task, which, probe) => disks.runCheck(task, which, probe));

  const features = [reports, volumes, copies, portWatch(context), disks, clusterNetwork(context)];
  const handlers = outputHandlers(context, { links, send, starter, runner, checks, executors, volumes, copies, leave });
  return { features, handlers, links, executors, provisioner, runner, reports, disks, volumes, copySource: copies.source };
}

function createLinks({ ports, state, submit, deliver }: AgentContext, masters: readonly string[]): MasterLinks {
  const { dialer, knownMasters, clock, random, telemetry } = ports;
  const clusterId = (): string => state.identity.clusterId;
  return new MasterLinks({ dialer, masters, known: knownMasters, clusterId, submit, deliver, clock, random, log: telemetry.log });
}

function createExecutorSessions({ state, submit, deliver }: AgentContext): ExecutorSessions {
  const hasRunWithoutToken = (): boolean => state.executors.values().some((run) => run.executor?.accepted.hasToken !== true);
  return new ExecutorSessions(
    submit,
    deliver,
    ({ frameworkId, executorId }) => {
      const run = state.executors.get(executorKey(frameworkId?.value, executorId?.value));
      return run && { id: run.id, hasToken: run.executor?.accepted.hasToken === true };
    },
    hasRunWithoutToken,
  );
}

function createRunner(
  { ports, state, signal, deliver }: AgentContext,
  provisioner: Provisioner,
  feature: CopiesFeature,
  reports: AgentReports,
): TaskRunner {
  const { containers, fetcher, sandboxes, isolateUser, clock, random } = ports;
  const { copies } = feature;
  const limitDisk = async (runId: string): Promise<void> => {
    const bytes = diskLimitOf(state.runs.get(runId));
    if (bytes !== undefined) await sandboxes.limit!(runId, bytes);
  };
  return new TaskRunner({
    containers,
    fetcher,
    provisioner,
    isolateUser,
    clock,
    random,
    signal,
    volumes: ports.taskVolumes,
    protectPorts: (runId) => ports.protectPorts?.(state, runId),
    limitDisk: sandboxes.limit && limitDisk,
    prepareCopies: copies && ((preparation, cancelled) => copies.prepare(preparation, cancelled)),
    deliver: (input) => (copies !== undefined && input.kind === "runChanged" ? copies.runChanged(input) : deliver(input)),
    onProblem: reports.onRunProblem,
  });
}

function portWatch({ ports, state, deliver }: AgentContext): Feature {
  const { portBounds, containers, clock, telemetry } = ports;
  if (portBounds === undefined) return {};
  return { run: (signal) => watchPorts({ ...portBounds, state, containers, deliver, clock, log: telemetry.log }, signal) };
}

function clusterNetwork({ ports, deliver }: AgentContext): Feature {
  const { network } = ports;
  if (network === undefined) return {};
  return { run: (signal) => network.run((subnet) => deliver({ kind: "subnetLost", subnet }), signal) };
}
