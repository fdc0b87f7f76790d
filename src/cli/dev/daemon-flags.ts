/** The command-line flags that give a master or agent its own name and ports, so that several can share this machine. */
import { LOOPBACK } from "./agent-hosts.ts";

/** `http` is the HTTP port. The default, 0, disables the HTTP API. */
export function masterFlags(name: string, port: number, host = LOOPBACK, http = 0): string[] {
  return ["master", `--name=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}

export function agentFlags(name: string, port: number, masters: readonly string[], host = LOOPBACK, http = 0): string[] {
  return ["agent", `--masters=${masters.join(",")}`, `--hostname=${name}`, `--ip=${host}`, `--grpc-port=${port}`, `--http-port=${http}`];
}
