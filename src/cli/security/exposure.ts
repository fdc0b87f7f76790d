/** Detects a daemon that accepts unauthenticated commands from other hosts. */
import { isLoopback } from "../../core/model/network/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";

export interface ExposureOptions {
  readonly ip: string;
  readonly requireSecurity: boolean;
}

/** Reports the exposure in the log and in a metric. Returns a warning for operators, or undefined if the daemon is not exposed. */
export function reportExposure(
  daemon: "master" | "agent",
  { ip, requireSecurity }: ExposureOptions,
  log: Logger,
  { instruments }: Telemetry,
): string | undefined {
  const isOpen = !requireSecurity && !isLoopback(ip);
  instruments.open.observe((report) => report(isOpen ? 1 : 0));
  if (!isOpen) return undefined;
  const impact = daemon === "master" ? "control this cluster" : "run commands on this host";
  log.warn(`anyone who can reach this ${daemon} can ${impact}: it listens on ${ip} without --require-security`);
  return `anyone who can reach the leader can ${impact}: it runs without --require-security`;
}
