/**
 * The two tiers of tests, and CI's gate. Each entry below is the start of a path in `test`.
 *
 *   files                            tier     in the gate
 *   in no list, as a new file is     first    yes
 *   SLOW_GATE_FILES                  second   yes
 *   NEED_TOOLS and SLOW_OR_SPECIAL   second   only those of WHOLE_CLUSTERS_IN_GATE
 */
import { SLOW_GATE_FILES } from "./slow-gate-files.ts";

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

/** These files are very slow, or need root or more programs than a minimal host has. */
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
const FAILOVERS = ["e2e/failover/default-failover", "e2e/failover/faults"];

const WHOLE_CLUSTERS_IN_GATE = ["e2e/quickstart.test.ts", "e2e/on-one-cluster.test.ts", "released/released.test.ts"];

export const TIER_ENTRIES: readonly string[] = [...Object.values(NEED_TOOLS).flat(), ...SLOW_OR_SPECIAL, ...FAILOVERS, ...WHOLE_CLUSTERS_IN_GATE];

const isAmong = (file: string, entries: readonly string[]): boolean => entries.some((entry) => file.startsWith(`test/${entry}`));

export function needsOnlyEtcd(file: string): boolean {
  return isAmong(file, FAILOVERS) || !isAmong(file, TIER_ENTRIES);
}

export function isFirstTier(file: string): boolean {
  return needsOnlyEtcd(file) && !SLOW_GATE_FILES.includes(file);
}

export function isInGate(file: string): boolean {
  return needsOnlyEtcd(file) || isAmong(file, WHOLE_CLUSTERS_IN_GATE);
}

/** Returns the sets of tools that the files need. */
export function toolsFor(files: readonly string[]): string[] {
  const demanding = files.filter((file) => !needsOnlyEtcd(file));
  return Object.keys(NEED_TOOLS).filter((tools) => demanding.some((file) => isAmong(file, NEED_TOOLS[tools]!)));
}

/** Returns the lines with which a run of the first tier or of the gate ends. */
export function describeLeftOut(files: readonly string[]): string[] {
  if (files.length === 0) return [];
  const inGate = files.filter(isInGate).length;
  const gate = `  ${inGate} that CI always runs: more seeds and failovers, stories, properties, costs and real timeouts. scripts/test --gate adds them.`;
  return [
    `This was the ${inGate > 0 ? "first tier" : "gate"}. It left out ${files.length} test files:`,
    ...(inGate > 0 ? [gate] : []),
    `  ${files.length - inGate} with containers, networks, the browser and whole clusters. scripts/test --all runs every file.`,
  ];
}
