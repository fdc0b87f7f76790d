import type { ProcessHistory } from "../../wire/gen/mesarch/v1/agents.ts";
import type { Incarnation } from "../../wire/gen/mesarch/v1/registry.ts";
import type { AgentInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { hostPort } from "../model/network/host-port.ts";
import type { Resources } from "../model/resources/resources.ts";

/** Who this agent is and how it behaves. Milliseconds unless the name says otherwise. */
export interface AgentSettings {
  /** Without id: the registry gives that. */
  readonly info: AgentInfo;
  /** What `info.resources` says, as a value. */
  readonly resources: Resources;
  /** Offered in addition to `resources`. Every entry is marked as revocable. */
  readonly revocable?: Resources | undefined;
  /** host:port of the agent's own gRPC door. */
  readonly address: string;
  /** Address of tasks, which share the host's network. */
  readonly ip: string;
  /** Path of a Unix socket at which executors reach it, too. */
  readonly executorSocket?: string | undefined;
  /** Names the time since the host started (8.4). */
  readonly bootId: string;
  readonly incarnation: Incarnation;
  /** These two let the leader distinguish this agent from a clone (8.22). */
  readonly history?: ProcessHistory | undefined;
  readonly isReclaiming?: boolean | undefined;
  /** Executors get tokens with which they prove who they are. */
  readonly givesTokens?: boolean;
  /** For the environment of executors and of commands on the host. */
  readonly executorVariables?: Readonly<Record<string, string>> | undefined;
  /** A task without a CPU limit is limited to its `cpus`. */
  readonly capsCpus?: boolean | undefined;
  /** What the host cannot do for tasks, a clause each. */
  readonly shortcomings?: readonly string[];
  /** Which limits of tasks it enforces, and which it only counts. */
  readonly limits?: string | undefined;
  /** The release and commit of this program. */
  readonly version?: string | undefined;
  /** Pause before an unacknowledged update is said again; doubles up to `updateRetryMaxMs` (7.1). */
  readonly updateRetryMs: number;
  readonly updateRetryMaxMs: number;
  /** An end waits this long for the acknowledgement of the update before it, then that one is repeated to tell of it. */
  readonly latestStateDelayMs: number;
  /** A monitor that has not taken its start mark so long after it was spawned never will. */
  readonly startTimeoutMs: number;
  /** Grace of kills that nobody but the agent asked for, where the task names none. */
  readonly killGraceMs: number;
  /** The same for executors that name none. */
  readonly executorShutdownMs: number;
  /** An executor that has to subscribe is ended if it has not done so after this: after its start, or again. */
  readonly executorRegistrationMs: number;
  readonly executorReregistrationMs: number;
  /** Pause before reporting again to a leader that called the report invalid. */
  readonly invalidRetryMs: number;
}

/** Where its HTTP API is. */
export function agentEndpoint({ ip, info }: Pick<AgentSettings, "ip" | "info">): string {
  return hostPort(ip, info.port ?? 0);
}

/** Where executors may look for this agent. */
export function agentAddresses(settings: AgentSettings): string[] {
  return [agentEndpoint(settings), settings.executorSocket ?? []].flat();
}

export type AgentTimings = Pick<
  AgentSettings,
  | "updateRetryMs"
  | "updateRetryMaxMs"
  | "latestStateDelayMs"
  | "startTimeoutMs"
  | "killGraceMs"
  | "executorShutdownMs"
  | "executorRegistrationMs"
  | "executorReregistrationMs"
  | "invalidRetryMs"
>;

export const defaultAgentTimings: AgentTimings = Object.freeze({
  updateRetryMs: 10_000,
  updateRetryMaxMs: 600_000,
  latestStateDelayMs: 1_000,
  startTimeoutMs: 60_000,
  killGraceMs: 3_000,
  executorShutdownMs: 5_000,
  executorRegistrationMs: 60_000,
  executorReregistrationMs: 60_000,
  invalidRetryMs: 10_000,
});
