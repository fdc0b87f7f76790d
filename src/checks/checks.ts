/** Carries out checks of tasks on this host. */
import { withDeadline } from "../async/abort.ts";
import type { Clock } from "../async/clock.ts";
import { Places } from "../async/places.ts";
import { toMesarchError } from "../base/errors.ts";
import type { Checks, Finding, Probe, ProbedNetwork } from "../ports/checks.ts";
import type { InnerCommand, InnerCommands } from "../ports/containers.ts";
import { type Connector, connectFromHost } from "./connection.ts";
import { findByHttp } from "./http.ts";
import { connectorIn } from "./namespace-connector.ts";
import { findByTcp } from "./tcp.ts";

export interface HostChecksOptions {
  readonly commands: InnerCommands;
  readonly clock: Clock;
  /** Returns the path of the network namespace that a run has joined. */
  readonly namespaceOf: (runId: string) => string;
  /** This host cannot carry out a check; told again after one that it could. Default: nobody hears of it. */
  readonly onTrouble?: (error: unknown) => void;
}

/** Checks that begin at a time: what costs is their start. */
const AT_ONCE = 32;
/** After this one has begun, and others may: so none that hangs keeps other tasks waiting. */
const BEGUN_MS = 1_000;

export class HostChecks implements Checks {
  readonly #options: HostChecksOptions;
  readonly #beginning = new Places(AT_ONCE);
  #isInTrouble = false;

  constructor(options: HostChecksOptions) {
    this.#options = options;
  }

  async run(probe: Probe, timeoutMs: number, signal: AbortSignal): Promise<Finding> {
    await this.#beginning.take();
    const begun = once(() => this.#beginning.giveBack());
    const { clock } = this.#options;
    const cancel = clock.after(BEGUN_MS, begun);
    using time = withDeadline(signal, timeoutMs, clock);
    try {
      const finding = await this.#find(probe, time.signal);
      this.#isInTrouble = false;
      return finding;
    } catch (error) {
      if (signal.aborted) return { kind: "undone", reason: "the agent is stopping" };
      if (time.signal.aborted) return { kind: "failed", reason: `it took longer than ${timeoutMs / 1000} s` };
      // What can never work is the task's own fault.
      const { code, message: reason } = toMesarchError(error);
      if (code === "invalid" || code === "refused") return { kind: "failed", reason };
      if (code !== "cancelled") this.#note(error);
      return { kind: "undone", reason };
    } finally {
      cancel();
      begun();
    }
  }

  #note(error: unknown): void {
    if (!this.#isInTrouble) this.#options.onTrouble?.(error);
    this.#isInTrouble = true;
  }

  async #find(probe: Probe, signal: AbortSignal): Promise<Finding> {
    switch (probe.kind) {
      case "command":
        return this.#findByCommand(probe.command, signal);
      case "http":
        return findByHttp(probe.url, this.#connector(probe.network), signal);
      case "tcp":
        return findByTcp(probe.host, probe.port, this.#connector(probe.network), signal);
    }
  }

  #connector(network: ProbedNetwork | undefined): Connector {
    return network === undefined ? connectFromHost : connectorIn({ path: this.#options.namespaceOf(network.runId), addresses: network.addresses });
  }

  async #findByCommand(command: InnerCommand, signal: AbortSignal): Promise<Finding> {
    const { status, signal: by } = await this.#options.commands.execute(command, signal);
    return status === undefined ? { kind: "failed", reason: `its command was ended by ${by}` } : { kind: "exited", status };
  }
}

/** Does it the first time only. */
function once(act: () => void): () => void {
  let isDone = false;
  return () => {
    if (!isDone) act();
    isDone = true;
  };
}
