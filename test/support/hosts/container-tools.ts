/** Lets the agent of an isolated host run containers with networks. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { env, IsolatedHost as NetworkTools, PLUGINS } from "../../agent/networks/isolated-host.ts";
import { missingProgram, Runc } from "./host-programs.ts";
import { type IsolatedHost, Isolation } from "./isolated-hosts.ts";
import { missingUnless } from "../prerequisites.ts";

const PROGRAMS = [
  "runc",
  "ip",
  "ss",
  "bridge",
  "busybox",
  "nft",
  "iptables",
  "ip6tables",
  "iptables-save",
  "iptables-restore",
  "ip6tables-save",
  "ip6tables-restore",
];
const onHost = (path: string): string => path.replace(`${join(import.meta.dirname, "../../..")}/`, "/run/tests/");

/** For `test.skipIf`. */
export const ContainerHosts = { missing: Isolation.missing ?? NetworkTools.missing ?? Runc.missing ?? missingProgram("bridge", "ss", "busybox") };

/** The lines that /etc/mesarch/agent.yaml needs. */
export const CONTAINER_AGENT = `resources: cpus:4;mem:4096\nnetwork-cni-plugins-dir: ${onHost(PLUGINS)}\n`;

/** Call it after each boot of a host with `runsContainers`. Daemons search only the system's directories. */
export async function installContainerTools(host: IsolatedHost, more: readonly string[] = []): Promise<void> {
  const programs = [...PROGRAMS, ...more];
  // An npm package has a program called nft, too.
  const located = programs.map((name) => (name === "nft" ? join(import.meta.dirname, "../../agent/networks/bin/nft") : name));
  const paths = execFileSync("sh", ["-c", 'for name; do command -v "$name"; done', "sh", ...located], { env, encoding: "utf8" }).split("\n");
  const wrappers = programs.map((name, index) => `printf '#!/bin/sh\\nexec %s "$@"\\n' '${onHost(paths[index]!)}' > ${name}`);
  await host.sh(
    ["mount -t tmpfs -o mode=755 tmpfs /usr/local/sbin", "cd /usr/local/sbin", ...wrappers, `chmod 755 ${programs.join(" ")}`].join("\n"),
  );
}

/** Call it after `installContainerTools`. */
export async function installBtrfs(host: IsolatedHost): Promise<void> {
  await host.provide("btrfs", "mkfs.btrfs");
  await host.sh("cp $(command -v btrfs) $(command -v mkfs.btrfs) /usr/local/sbin; rm -f /run/bin/*btrfs");
}

/** For `test.skipIf`. */
export const UserspaceWireGuard = { missing: missingProgram("wg", "wireguard-go") ?? missingUnless(existsSync("/dev/net/tun"), "TUN devices") };

/** Lets the host's agent encrypt with wireguard-go, whatever the kernel has. Call it after `installContainerTools`. */
export async function installWireGuard(host: IsolatedHost): Promise<void> {
  const standIn = onHost(join(import.meta.dirname, "../../agent/networks/encryption/userspace"));
  await host.provide("wg", "wireguard-go");
  await host.sh(`cd /usr/local/sbin; mkdir real; cp ip real
    printf '#!/bin/sh\\nPATH=${standIn}:/usr/local/sbin/real:$PATH exec ip "$@"\\n' > new; chmod 755 new; mv new ip
    cp $(command -v wireguard-go) $(command -v wg) .`);
}
