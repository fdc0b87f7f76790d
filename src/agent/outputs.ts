/** Carries out the outputs of the agent's machine. No handler waits: a result comes back to the machine as an input. */
import type { ExecutorSessions } from "../api/agent/executor-sessions.ts";
import type { LinkId } from "../core/agent/input.ts";
import type { Output } from "../core/agent/output.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import type { AgentMessage } from "../wire/gen/mesarch/v1/agents.ts";
import type { AgentContext } from "./feature.ts";
import type { MasterLinks } from "./links.ts";
import type { RunChecks } from "./runs/run-checks.ts";
import { limitsOfAll, ownerBehind, withCpuCap } from "./runs/run-spec.ts";
import type { RunStarter } from "./runs/start-run.ts";
import type { TaskRunner } from "./runs/task-runner.ts";

export type OutputOf<Kind extends Output["kind"]> = Extract<Output, { kind: Kind }>;

export type OutputHandlers = { readonly [Kind in Output["kind"]]: (output: OutputOf<Kind>) => void };

/** The leader's reason for stopping an agent. */
export interface AgentLeft {
  readonly reason: "gone" | "duplicate";
  readonly message: string;
  /** For a duplicate: no agent may start in this work directory again (8.22). */
  readonly isFinal?: boolean | undefined;
  /** For a duplicate: the agent may start again, with a counter above this one. */
  readonly recordedStarts?: number | undefined;
}

export interface OutputTargets {
  readonly links: MasterLinks;
  /** Sends a message to a master, with the host's facts added. */
  readonly send: (link: LinkId, message: AgentMessage) => void;
  readonly starter: RunStarter;
  readonly runner: TaskRunner;
  readonly checks: RunChecks;
  readonly executors: ExecutorSessions;
  readonly volumes: {
    sendToExecutor(output: OutputOf<"toExecutor" | "closeExecutor">): void;
    change(output: OutputOf<"changeVolumes">): void;
  };
  readonly copies: {
    acknowledged(runId: string, seq: number): void;
    inventory(request: OutputOf<"listSets">): AgentMessage;
  };
  readonly leave: (left: AgentLeft) => void;
}

/** Alarms with further causes are not logged. */
const MAX_ALARMS = 1000;

export function outputHandlers({ settings, ports, deliver }: AgentContext, targets: OutputTargets): OutputHandlers {
  const { links, send, starter, runner, checks, executors, volumes, copies, leave } = targets;
  const { containers, network, leftovers, sandboxes, telemetry } = ports;
  return {
    // Masters
    say: ({ link, message }) => send(link, message),
    closeLink: ({ link, reason }) => links.close(link, reason),
    network: ({ link, session, update }) =>
      network?.receive(update, (value) => links.send(link, { session, body: { $case: "networkClaim", value } })),

    // Runs
    start: ({ runId, task }) => starter.start(runId, task),
    cancel: ({ runId }) => runner.cancel(runId),
    kill: ({ runId, graceMs }) => runner.kill(runId, graceMs),
    killWithoutDisk: ({ runId, graceMs }) => containers.killWithoutDisk?.(runId, graceMs, () => deliver({ kind: "killedWithoutDisk", runId })),
    resize: ({ runId, launches }) => runner.resize(runId, limitsOfAll(launches.map((launch) => withCpuCap(launch, settings)))),
    check: (output) => void checks.check(output),
    scan: ({ task }) => void checks.scan(task),
    freeNetworks: ({ runId }) => runner.freeNetworks(runId),
    collect: ({ runId, last }) => runner.remove(runId, () => void sandboxes.forgotten(runId, last && ownerBehind(last))),
    endLeftovers: ({ runIds }) => leftovers?.end(runIds),

    // Executors
    toExecutor: (output) => volumes.sendToExecutor(output),
    closeExecutor: (output) => volumes.sendToExecutor(output),
    executorReply: (output) => executors.say(output),

    // Volumes and their copies
    changeVolumes: (output) => volumes.change(output),
    acknowledged: ({ runId, seq }) => copies.acknowledged(runId, seq),
    listSets: (output) => links.send(output.link, copies.inventory(output)),

    // The agent itself
    alarm: logOncePerCause(telemetry.log),
    leave,
  };
}

export function carryOut(handlers: OutputHandlers, output: Output): void {
  // TypeScript cannot see that the output's kind selects the handler for that kind.
  (handlers[output.kind] as (output: Output) => void)(output);
}

function logOncePerCause(log: Logger): OutputHandlers["alarm"] {
  const logged = new Set<string>();
  return ({ cause, message, traceparent }) => {
    if (logged.has(cause) || logged.size >= MAX_ALARMS) return;
    logged.add(cause);
    log.error(message, { alarm: cause, ...(traceparent && { traceparent }) });
  };
}
