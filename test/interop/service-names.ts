/** Lets plain tasks resolve the names of services, as after `mesarch setup`. Each agent gets its own resolv.conf, so the machine's is not changed. */
import { spawnSync } from "node:child_process";
import { forwarderAddresses } from "../../src/agent/names/addresses.ts";
import type { ProcessClusterOptions } from "../support/clusters/process-cluster.ts";

const MOUNT_RESOLVER = `
  echo "nameserver $2" > "$1"
  chmod 644 "$1"
  mount --bind "$1" /etc/resolv.conf
  shift 2
  exec "$@"`;

export function canResolveNames(): boolean {
  return spawnSync("unshare", ["--mount", "mount", "--bind", "/dev/null", "/etc/resolv.conf"]).status === 0;
}

export function withServiceNames(options: ProcessClusterOptions): ProcessClusterOptions {
  return {
    ...options,
    agentFlags: [...(options.agentFlags ?? []), "--service-names=host"],
    agentWrapper: (directory) => [
      "unshare",
      "--mount",
      "sh",
      "-ec",
      MOUNT_RESOLVER,
      "sh",
      `${directory}.resolv.conf`,
      forwarderAddresses(directory).loopback,
    ],
  };
}
