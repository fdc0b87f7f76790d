/** Runs the checks of tasks on this host. */
import { withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import type { Checks, ListeningSocket, ProbeResult, Probe } from "../../core/interfaces/checks.ts";
import type { InnerCommand, InnerCommands } from "../../core/interfaces/containers.ts";
import { type Connector, connectorOnHost } from "./connection.ts";
import { probeHttp } from "./http.ts";
import { connectorIn } from "./namespace-connector.ts";
import { SocketTables } from "./socket-tables.ts";
import { probeTcp } from "./tcp.ts";

export interface HostChecksOptions {
  readonly commands: InnerCommands;
  readonly clock: Clock;
  /** If absent, all checks on the host's network connect as the agent. */
  readonly connections?: TenantConnections;
  /** The addresses and names under which the agent advertises its tasks. Checks on the host's network try them after loopback. */
  readonly agentHosts?: readonly string[];
  /** Returns the path of the network namespace that a run has joined. */
  readonly namespaceOf: (runId: string) => string;
  /** Called when this host cannot run a check, and not again until a check has run. By default the error is ignored. */
  readonly onTrouble?: (error: unknown) => void;
}

/** How many checks may be starting concurrently. Starting is the expensive part of a check. */
const MAX_STARTING = 32;
/** A check releases its permit after this time, so that a hanging check does not delay the checks of other tasks. */
const START_MS = 1_000;

export class HostChecks implements Checks {
  readonly #options: HostChecksOptions;
  readonly #starting = new Semaphore(MAX_STARTING);
  readonly #sockets = new SocketTables();
  #isFailing = false;

  constructor(options: HostChecksOptions) {
    this.#options = options;
  }

  async run(probe: Probe, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult> {
    await this.#starting.acquire();
    const release = once(() => this.#starting.release());
    const { clock } = this.#options;
    const cancel = clock.after(START_MS, release);
    using time = withDeadline(signal, timeoutMs, clock);
    try {
      const finding = await this.#probe(probe, time.signal);
      this.#isFailing = false;
      return finding;
    } catch (error) {
      if (signal.aborted) return { kind: "undone", reason: "the agent is stopping" };
      if (time.signal.aborted) return { kind: "failed", reason: `it took longer than ${timeoutMs / 1000} s` };
      // A check that can never work is the task's fault, not the host's.
      const { code, message: reason } = toMesarchError(error);
      if (code === "invalid" || code === "refused") return { kind: "failed", reason };
      if (code !== "cancelled") this.#reportHostError(error);
      return { kind: "undone", reason };
    } finally {
      cancel();
      release();
    }
  }

  listeningSockets(networkRunId: string | undefined, signal: AbortSignal): Promise<readonly ListeningSocket[]> {
    return networkRunId === undefined ? this.#sockets.onHost() : this.#sockets.inNamespace(this.#options.namespaceOf(networkRunId), signal);
  }

  #reportHostError(error: unknown): void {
    if (!this.#isFailing) this.#options.onTrouble?.(error);
    this.#isFailing = true;
  }

  async #probe(probe: Probe, signal: AbortSignal): Promise<ProbeResult> {
    switch (probe.kind) {
      case "command":
        return this.#probeCommand(probe.command, signal);
      case "http":
        return probeHttp(probe.url, this.#connector(probe), signal);
      case "tcp":
        return probeTcp(probe.host, probe.port, this.#connector(probe), signal);
    }
  }

  #connector({ network, tenant }: Extract<Probe, { kind: "http" | "tcp" }>): Connector {
    const { agentHosts = [], namespaceOf, connections } = this.#options;
    if (network !== undefined) return connectorIn({ path: namespaceOf(network.runId), addresses: network.addresses });
    const connect = tenant && connections?.connectAs(tenant.identity);
    return connectorOnHost(agentHosts, connect && { connect, ownPort: tenant.ownPort });
  }

  async #probeCommand(command: InnerCommand, signal: AbortSignal): Promise<ProbeResult> {
    const { status, signal: by } = await this.#options.commands.execute(command, signal);
    return status === undefined ? { kind: "failed", reason: `its command was ended by ${by}` } : { kind: "exited", status };
  }
}

/** Wraps `act` so that only the first call runs it. */
function once(act: () => void): () => void {
  let isDone = false;
  return () => {
    if (!isDone) act();
    isDone = true;
  };
}
