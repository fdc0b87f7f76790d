/** Whether others can command a daemon of this host without saying who they are. */
import { isLoopback } from "../../model/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";

export interface Openness {
  readonly ip: string;
  readonly requireSecurity: boolean;
}

/** For people; undefined where nobody can. It is said in the log, and in a metric. */
export function tellOpenness(
  daemon: "master" | "agent",
  { ip, requireSecurity }: Openness,
  log: Logger,
  { instruments }: Telemetry,
): string | undefined {
  const isOpen = !requireSecurity && !isLoopback(ip);
  instruments.open.observe((report) => report(isOpen ? 1 : 0));
  if (!isOpen) return undefined;
  const can = daemon === "master" ? "control this cluster" : "run commands on this host";
  log.warn(`anyone who can reach this ${daemon} can ${can}: it listens on ${ip} without --require-security`);
  return `anyone who can reach the leader can ${can}: it runs without --require-security`;
}
