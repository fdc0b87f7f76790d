/** Reports readiness to systemd (sd_notify). Node has no Unix datagram sockets, so `systemd-notify` sends the message. */
import { runProgram } from "../../util/programs/run-program.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";

const TIMEOUT_MS = 30_000;

/**
 * Returns the function to call when the daemon is ready; it does nothing outside a unit of `Type=notify`.
 * Removes NOTIFY_SOCKET from `env`, because runc and other children would use the socket as their own.
 */
export function readinessNotifier(log: Pick<Logger, "warn">, env: NodeJS.ProcessEnv = process.env): () => void {
  const socket = env["NOTIFY_SOCKET"];
  delete env["NOTIFY_SOCKET"];
  if (socket === undefined || socket === "") return () => {};
  return () => {
    const options = { timeoutMs: TIMEOUT_MS, env: { PATH: env["PATH"], NOTIFY_SOCKET: socket } };
    runProgram("systemd-notify", ["--ready"], options).catch((error: unknown) => log.warn("cannot report readiness to systemd", { error }));
  };
}
