/** Who a master or an agent is, and where it listens, as its command line says it: several of them share this machine. */
import { LOOPBACK } from "./agent-hosts.ts";

/** `http`: its port for that; without one it serves none. */
export function masterFlags(name: string, port: number, host = LOOPBACK, http = 0): string[] {
  return ["master", `--name=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}

export function agentFlags(name: string, port: number, masters: readonly string[], host = LOOPBACK, http = 0): string[] {
  return ["agent", `--masters=${masters.join(",")}`, `--hostname=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}
