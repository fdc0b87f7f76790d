/** The commands that change a worker's maps. Requests arrive between any two, so their order never leaves a protected route open. */
import { MAPS, type Plan, tcpBackend } from "../plan.ts";
import { CLOSED } from "../route-maps.ts";
import type { Command } from "./commands.ts";
import { mapFile } from "./names.ts";

interface Entry {
  readonly map: (typeof MAPS)[number];
  readonly key: string;
}

/** Run these before servers are added. A port that changes its list has the servers of both plans for a moment, so it may have to close. */
export function* portsBeforeServers(before: Plan, after: Plan): Generator<Command> {
  for (const [key, value] of after.maps.ports) {
    const previous = before.maps.ports.get(key);
    if (previous === undefined) yield { line: `add map ${mapFile("ports")} ${key} ${value}` };
    else if (previous !== value && changesService(before, after, key)) yield { line: `set map ${mapFile("ports")} ${key} ${CLOSED}` };
  }
}

/** Run these after servers were disabled. */
export function* portsAfterServers(before: Plan, after: Plan): Generator<Command> {
  for (const [key, previous] of before.maps.ports) {
    const value = after.maps.ports.get(key);
    if (value === undefined) yield { line: `del map ${mapFile("ports")} ${key}` };
    else if (value !== previous) yield { line: `set map ${mapFile("ports")} ${key} ${value}` };
  }
}

function changesService(before: Plan, after: Plan, port: string): boolean {
  const backend = tcpBackend(Number(port));
  return before.backends.get(backend)?.serviceId !== after.backends.get(backend)?.serviceId;
}

/** An entry is added before those to which its requests would otherwise fall back, and deleted after them. */
export function* mapCommands(before: Plan, after: Plan): Generator<Command> {
  const changed: Entry[] = [];
  const deleted: Entry[] = [];
  for (const map of MAPS) {
    if (map === "ports") continue;
    for (const [key, value] of after.maps[map]) if (before.maps[map].get(key) !== value) changed.push({ map, key });
    for (const key of before.maps[map].keys()) if (!after.maps[map].has(key)) deleted.push({ map, key });
  }
  // A host must redirect to HTTPS before one of its routes asks for a password.
  const startsTls = ({ map, key }: Entry): boolean => map === "hosts" && before.maps.hosts.has(key) && after.maps.hosts.get(key) === "https";
  for (const { map, key } of changed.sort((a, b) => Number(startsTls(b)) - Number(startsTls(a)) || specificFirst(a, b))) {
    yield { line: `${before.maps[map].has(key) ? "set" : "add"} map ${mapFile(map)} ${key} ${after.maps[map].get(key)}` };
  }
  for (const { map, key } of deleted.sort(specificFirst).reverse()) yield { line: `del map ${mapFile(map)} ${key}` };
}

function specificFirst(a: Entry, b: Entry): number {
  return tierOf(a) - tierOf(b) || MAPS.indexOf(a.map) - MAPS.indexOf(b.map) || b.key.length - a.key.length;
}

/** Names come first, then wildcards, then `*`. */
function tierOf({ key }: Entry): number {
  if (!key.startsWith("*")) return 0;
  return key.startsWith("*.") ? 1 : 2;
}
