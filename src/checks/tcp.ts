import type { Finding } from "../ports/checks.ts";
import type { Connector } from "./connection.ts";
import { throwOwnTrouble } from "./own-trouble.ts";

/** Whether anything takes connections there. Rejects when the signal fires, and for what this host lacks. */
export async function findByTcp(host: string, port: number, connect: Connector, signal: AbortSignal): Promise<Finding> {
  // A number that is no port is found out at once.
  if (!(port > 0 && port < 65_536)) return { kind: "refused", reason: `there is no port ${port}` };
  try {
    (await connect(host, port, signal)).stream.destroy();
    return { kind: "connected" };
  } catch (error) {
    signal.throwIfAborted();
    throwOwnTrouble(error);
    return { kind: "refused", reason: `no connection to port ${port}: ${(error as Error).message}` };
  }
}
