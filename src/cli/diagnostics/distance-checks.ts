/** Shows how far the masters are apart, and whether their timeouts allow for that (docs/start/production.md). */
import { readFile } from "node:fs/promises";
import { parse } from "yaml";
import type { MasterView } from "../../sdk/index.ts";
import { parseDuration } from "../../util/base/units.ts";
import { type Finding, ok, someOf, warning } from "./finding.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

/** The manual's advice, in round trips. */
const ADVISED = { "peer-silence": 10, "lease-ttl": 50, "election-timeout": 10 } as const;
/** A timeout that was set by that advice must pass although the round trip varies. */
const TOLERANCE = 0.75;
const MAX_LISTED = 7;

interface Timeout {
  readonly option: keyof typeof ADVISED;
  readonly owner: string;
  readonly ms: number;
}

/** `electionTimeoutMs` is that of this host's member of etcd. Masters of 0.8.0 and earlier report no round trip. */
export function checkDistance(masters: readonly MasterView[], daemons: readonly DaemonFlags[], electionTimeoutMs: number | undefined): Finding[] {
  const measured = masters.flatMap(({ name, roundTripMs }) => (roundTripMs === undefined ? [] : { name, roundTripMs }));
  if (measured.length === 0) return [];
  const listed = measured.map(({ name, roundTripMs }) => `${name} ${roundTripMs} ms`);
  const message = `round trips from the masters to etcd's majority: ${someOf(listed, MAX_LISTED)}`;

  const longestMs = Math.max(...measured.map(({ roundTripMs }) => roundTripMs));
  const timeouts = daemons.filter(({ kind }) => kind === "master").flatMap(timeoutsOf);
  if (electionTimeoutMs !== undefined) timeouts.push({ option: "election-timeout", owner: "this host's etcd", ms: electionTimeoutMs });
  const short = timeouts.filter(({ option, ms }) => ms < TOLERANCE * ADVISED[option] * longestMs);
  if (short.length === 0) return [ok("distance", message)];

  const byOption = [...Map.groupBy(short, ({ option }) => option)];
  const found = byOption.map(([option, some]) => `${option} (${someOf(some.map(({ owner }) => owner))})`);
  const advised = byOption.map(([option]) => advice(option, ADVISED[option] * longestMs));
  const remedy = `On every master's host, set ${advised.join(", ")}. Then restart one host at a time: see docs/start/production.md.`;
  return [warning("distance", `${message}. Too short for that: ${found.join(", ")}`, remedy)];
}

function advice(option: Timeout["option"], ms: number): string {
  const roundedMs = Math.ceil(ms / 100) * 100;
  if (option === "election-timeout") return `election-timeout: ${roundedMs} and heartbeat-interval: ${roundedMs / 10} in etcd.yaml`;
  return `${option}: ${option === "lease-ttl" ? `${Math.ceil(ms / 1_000)}s` : `${roundedMs}ms`} in master.yaml`;
}

function timeoutsOf({ name, flags }: DaemonFlags): Timeout[] {
  return (["peer-silence", "lease-ttl"] as const).flatMap((option) => {
    const ms = parseDuration(flags[option.replace("-", "_")] ?? "");
    return ms === undefined ? [] : { option, owner: name, ms };
  });
}

/** Returns undefined unless `mesarch setup` has configured a member here, and this user may read its file. */
export async function readElectionTimeout(etcdFile: string): Promise<number | undefined> {
  try {
    const value = (parse(await readFile(etcdFile, "utf8")) as Record<string, unknown>)["election-timeout"];
    return typeof value === "number" ? value : undefined;
  } catch {
    return undefined;
  }
}
