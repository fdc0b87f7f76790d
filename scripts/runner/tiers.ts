/** The two tiers of tests. The first needs only Node and etcd, and is quick. Each entry below is the start of a path in `test`. */

export const DJANGO_FILE = "test/interop/django.interop.ts";

/** The second tier's files that need a set of tools from scripts/install/test-tools.sh. */
const NEED_TOOLS: Readonly<Record<string, readonly string[]>> = {
  programs: [
    "agent/containers/host/gpus",
    "agent/containers/oci/",
    "agent/copies/btrfs",
    "agent/names/container-path",
    "agent/names/forwarder",
    "agent/names/stable-addresses",
    "agent/fetcher/",
    "agent/health-checks/namespace-connector",
    "agent/images/",
    "agent/networks/",
    "agent/volumes/btrfs",
    "agent/volumes/fill",
    "agent/volumes/guests",
    "api/http/agent-server",
    "api/http/silent-peers",
    "cli/completion/shells",
    "e2e/",
    "examples/",
    "ingress/haproxy/",
    "master/etcd/snapshot",
    "released/",
  ],
  browser: ["ui/browser/"],
  clients: ["drivers/", "e2e/example-frameworks", "e2e/on-one-cluster"],
  django: ["interop/django.interop.ts"],
};

/** The second tier's other files. They are slow, or need root or more programs than a minimal host has. */
const SLOW_OR_SPECIAL = [
  "agent/containers/cgroups/",
  "agent/containers/disk/",
  "agent/containers/posix-host",
  "bench/",
  "cli/own-disks",
  "cost/regular-expressions",
  "hostile/volume",
  "package/",
  "testing/",
  "util/net/host-trust",
];

/** Exceptions to both lists: failovers of real processes. */
const ALWAYS_FIRST = ["e2e/failover/default-failover", "e2e/failover/faults"];

export const TIER_ENTRIES: readonly string[] = [...Object.values(NEED_TOOLS).flat(), ...SLOW_OR_SPECIAL, ...ALWAYS_FIRST];

const isAmong = (file: string, entries: readonly string[]): boolean => entries.some((entry) => file.startsWith(`test/${entry}`));

export function isFirstTier(file: string): boolean {
  return isAmong(file, ALWAYS_FIRST) || !isAmong(file, TIER_ENTRIES);
}

/** Returns the sets of tools that the files need. */
export function toolsFor(files: readonly string[]): string[] {
  const second = files.filter((file) => !isFirstTier(file));
  return Object.keys(NEED_TOOLS).filter((tools) => second.some((file) => isAmong(file, NEED_TOOLS[tools]!)));
}
