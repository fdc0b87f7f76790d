/** The command-line flags that give a master or agent its own name and ports, so that several can share this machine. */
import { LOOPBACK } from "./agent-hosts.ts";

/**
 * Flags for masters on a busy machine. An idle master spends most of its processor time on the warm-up and on heartbeats.
 *
 * - A stall of a few seconds must not change the leader. A killed leader is still replaced immediately.
 * - Heartbeats are less than 300 ms apart. Otherwise a leader still counts as stuck after etcd has recovered from a stall (2.11).
 * - A lease lasts at least two thirds of its TTL, so a frozen leader is replaced for its silence before that.
 */
export const BUSY_MACHINE_FLAGS: readonly string[] = ["--no-warm-up", "--peer-heartbeat=200ms", "--peer-silence=5s", "--lease-ttl=12s"];

/** Makes credentials optional, also if the daemon inherits some from the environment, and allows any address. */
export const OPEN = "--no-require-security";

/** `http` is the HTTP port. The default, 0, disables the HTTP API. */
export function masterFlags(name: string, port: number, host = LOOPBACK, http = 0): string[] {
  return ["master", `--name=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}

export function agentFlags(name: string, port: number, masters: readonly string[], host = LOOPBACK, http = 0): string[] {
  return ["agent", `--masters=${masters.join(",")}`, `--hostname=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}
