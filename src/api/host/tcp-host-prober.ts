/** Probes hosts with the system's TCP (5.8). */
import { lookup as systemLookup } from "node:dns";
import { connect, isIP, type LookupFunction } from "node:net";
import type { ConnectOutcome, HostProber } from "../../core/interfaces/host-prober.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { onAbort } from "../../util/async/abort.ts";
import { startTimeout } from "../../util/async/timeout.ts";

/** Errors with which a router, or the search for a neighbour, reports a missing host. */
const NO_HOST: ReadonlySet<string | undefined> = new Set(["EHOSTUNREACH", "EHOSTDOWN", "ENETUNREACH", "ETIMEDOUT"]);
/** A lookup cannot be cancelled, so a slow resolver would otherwise collect an endless queue. */
const MAX_LOOKUPS = 64;

export class TcpHostProber implements HostProber {
  readonly #lookup: LookupFunction;
  #lookups: number = 0;

  constructor(lookup: LookupFunction = systemLookup) {
    this.#lookup = (name, options, done) => {
      this.#lookups += 1;
      lookup(name, options, (...result) => {
        this.#lookups -= 1;
        done(...result);
      });
    };
  }

  async connect(address: string, timeoutMs: number, signal: AbortSignal): Promise<ConnectOutcome> {
    const target = parseHostPort(address);
    if (target === undefined || (isIP(target.host) === 0 && this.#lookups >= MAX_LOOKUPS)) return "unknown";
    const { promise, resolve } = Promise.withResolvers<ConnectOutcome>();
    const socket = connect({ ...target, lookup: this.#lookup }).unref();
    let cancelTimeout = startTimeout(timeoutMs, () => resolve("unknown"));
    // The time for resolving a name does not count against the host.
    socket.once("connectionAttempt", () => {
      cancelTimeout();
      cancelTimeout = startTimeout(timeoutMs, () => resolve("unanswered"));
    });
    socket.once("connect", () => resolve("accepted"));
    let isRefused = false;
    // A name can have several addresses. One refusal is enough.
    socket.on("connectionAttemptFailed", (_ip, _port, _family, error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED") isRefused = true;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (isRefused || !NO_HOST.has(error.code)) resolve("unknown");
    });
    const stopListening = onAbort(signal, () => resolve("unknown"));
    const outcome = await promise;
    cancelTimeout();
    stopListening();
    socket.destroy();
    return outcome !== "accepted" && isRefused ? "refused" : outcome;
  }
}
