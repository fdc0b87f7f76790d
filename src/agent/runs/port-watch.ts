import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Input } from "../../core/agent/input.ts";
import { isRelayedPort, unallocatedPorts } from "../../core/agent/ports.ts";
import type { AgentState } from "../../core/agent/state.ts";
import { runLogFields } from "../reporting/run-log-fields.ts";
import type { Containers } from "../../core/interfaces/containers.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";

export interface PortWatchSettings {
  /** The polling interval, in milliseconds. */
  readonly intervalMs: number;
  /** If true, a task that listens on a port that it was not allocated is killed. Otherwise the violation is only logged. */
  readonly isEnforced: boolean;
}

export interface PortWatchOptions extends PortWatchSettings {
  readonly state: Readonly<AgentState>;
  readonly containers: Containers;
  readonly deliver: (input: Input) => void;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Periodically checks which ports this agent's tasks listen on. Rejects when the signal fires. */
export async function watchPorts(options: PortWatchOptions, signal: AbortSignal): Promise<never> {
  const { intervalMs, isEnforced, state, containers, deliver, clock, log } = options;
  /** The ports that have already been logged, by run id. */
  let logged = new Map<string, string>();
  const isRelayed = (runId: string, port: number): boolean => isRelayedPort(state, runId, port);
  for (;;) {
    await delay(intervalMs, signal, clock);
    try {
      const running = [...state.runs.values()].filter(({ phase }) => phase === "running").map(({ id }) => id);
      const violations = new Map<string, string>();
      for (const [runId, listening] of (await containers.listeningPorts?.(running, isRelayed)) ?? []) {
        const run = state.runs.get(runId);
        const ports = run === undefined ? [] : unallocatedPorts(run, listening);
        if (ports.length === 0) continue;
        violations.set(runId, ports.join());
        if (logged.get(runId) !== ports.join())
          log.warn("a task is listening on ports that it was not allocated", { ...runLogFields(state, runId), ports });
        if (isEnforced) deliver({ kind: "portsTaken", runId, ports });
      }
      logged = violations;
    } catch (error) {
      log.warn("cannot determine which ports tasks are listening on", { error });
    }
  }
}
