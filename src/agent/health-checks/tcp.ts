import type { ProbeResult } from "../../core/interfaces/checks.ts";
import type { Connector } from "./connection.ts";
import { rethrowHostError } from "./host-error.ts";

/** Checks whether the port accepts connections. Rejects when the signal fires or the error is this host's. */
export async function probeTcp(host: string, port: number, connect: Connector, signal: AbortSignal): Promise<ProbeResult> {
  if (!(port > 0 && port < 65_536)) return { kind: "refused", reason: `there is no port ${port}` };
  try {
    (await connect(host, port, signal)).stream.destroy();
    return { kind: "connected" };
  } catch (error) {
    signal.throwIfAborted();
    rethrowHostError(error);
    return { kind: "refused", reason: `no connection to port ${port}: ${(error as Error).message}` };
  }
}
