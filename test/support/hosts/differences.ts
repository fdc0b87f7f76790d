/**
 * Ordinary ways in which real hosts differ before mesarch is installed. A cluster gives each host some of them, so its tests also show
 * that none of them matters. Add a row when a user's host has broken something.
 */
import type { IsolatedHost } from "./isolated-hosts.ts";

/** Moves a directory to a larger disk. The link is relative, so that it also works for a test that reads the host's files from outside. */
const linked = (path: string): string => {
  const target = `/var/big${path}`;
  return `mkdir -p ${target} $(dirname ${path}); [ -L ${path} ] || {
    [ ! -d ${path} ] || { cp -a ${path}/. ${target}; rm -r ${path}; }; ln -sr ${target} ${path}; }`;
};

/** Each script runs after every boot. The rows are dealt to the hosts in turn. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  "the data directory is a link": linked("/var/lib/mesarch"),
  "sandboxes and images are on another disk": ["sandboxes", "images"].map((name) => linked(`/var/lib/mesarch/agent/${name}`)).join("\n"),
  "volumes and runs are on another disk": ["volumes", "runs"].map((name) => linked(`/var/lib/mesarch/agent/${name}`)).join("\n"),
  "its name leads to 127.0.1.1, as on Debian": `printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n' $(cat /proc/sys/kernel/hostname) > /etc/hosts`,
  "the configuration and the logs are links": ["/etc/mesarch", "/var/log/mesarch"].map(linked).join("\n"),
  "the directory of etcd is a link": linked("/var/lib/mesarch/etcd"),
};

export async function applyDifferences(host: IsolatedHost, hosts: readonly IsolatedHost[]): Promise<void> {
  const own = Object.values(DIFFERENCES).filter((_, row) => hosts[row % hosts.length] === host);
  await host.sh(["umask 022", ...own].join("\n"));
}
