/**
 * Composes the guard, which drops the packets of containers while the tables of the isolation are missing (25.8).
 * `nft flush ruleset` skips a table that a running process owns, and the watcher owns those of the guard.
 *
 * In each of the hooks below, three chains follow each other:
 *
 *     isolation   sets a bit of the packet's mark, and then decides
 *     guard       drops the packet unless it has the bit, and clears the bit
 *     isolation   clears the bit too, so that other rules never see it on a host without a guard
 */
import { createHash } from "node:crypto";
import { BRIDGES } from "./ports.ts";
import { GUARD_TABLE } from "./support.ts";

export const PRIORITIES = { bridge: -200, ip: -10 } as const;
/** The directions in which a container's packets pass each hook. */
const HOOKS = {
  bridge: { prerouting: ["iifname"], postrouting: ["oifname"] },
  ip: { forward: ["iifname", "oifname"], input: ["iifname"], output: ["oifname"] },
} as const;
/** One chain of each family that only tables with the bit have. Those of release 0.4.0 lack it. */
export const UNMARKING_CHAINS = { bridge: "unmark_prerouting", ip: "unmark_forward" } as const;

/** No packet passes this chain. Its comment identifies the script that was loaded. */
export const VERSION_CHAIN = "version";

type Family = keyof typeof HOOKS;

const CHECKED = 0x1000_0000;
const UNMARK = `meta mark set meta mark & ${0xffff_ffff - CHECKED}`;
/** As the tables of the isolation name them. */
const DEVICES = { bridge: "@ports", ip: deviceSet(BRIDGES) };

/** These must be the first rules of the chain that decides, so that no transaction can separate the bit from the decision. */
export function markingRules(family: Family, hook: string): string[] {
  const hooks: Readonly<Record<string, readonly string[]>> = HOOKS[family];
  return (hooks[hook] ?? []).map((direction) => `${direction} ${DEVICES[family]} meta mark set meta mark | ${CHECKED}`);
}

export function unmarkingChains(family: Family): string[] {
  return chainsOf(family, "unmark_", 2, DEVICES[family], [UNMARK]);
}

/** Returns a script that creates or updates the guard. Its first line is `# VERSION`. `ports` are the containers' devices on the bridges. */
export function guardScript(ports: readonly string[]): string {
  const version = createHash("sha256").update(ports.join()).digest("hex").slice(0, 32);
  const table = (family: Family, devices: readonly string[]): string[] => [
    `add table ${family} ${GUARD_TABLE} { flags owner; }`,
    `flush table ${family} ${GUARD_TABLE}`,
    `table ${family} ${GUARD_TABLE} { flags owner;`,
    ...chainsOf(family, "", 1, deviceSet(devices), devices.length === 0 ? [] : [`meta mark & ${CHECKED} == 0 drop`, UNMARK]),
    `chain ${VERSION_CHAIN} { return comment "${version}"; }`,
    "}",
  ];
  return [`# ${version}`, ...table("bridge", ports), ...table("ip", BRIDGES)].join("\n");
}

function chainsOf(family: Family, prefix: string, position: number, devices: string, actions: readonly string[]): string[] {
  return Object.entries<readonly string[]>(HOOKS[family]).flatMap(([hook, directions]) => [
    `chain ${prefix}${hook} {`,
    `type filter hook ${hook} priority ${PRIORITIES[family] + position};`,
    ...actions.flatMap((action) => directions.map((direction) => `${direction} ${devices} ${action}`)),
    "}",
  ]);
}

function deviceSet(names: readonly string[]): string {
  return `{ ${names.map((name) => `"${name}"`).join(", ")} }`;
}
