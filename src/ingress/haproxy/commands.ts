/** The commands of HAProxy's runtime API that take a worker from one plan to the next. */
import { isLastResort, type Plan } from "../plan.ts";
import { serverOptions } from "./backends.ts";
import { mapCommands, portsAfterServers, portsBeforeServers } from "./map-commands.ts";

export interface Command {
  readonly line: string;
  /** May contain a private key, so it is never logged. */
  readonly payload?: string;
  /** The API has no status codes. Without this pattern, success is an empty response. */
  readonly success?: RegExp;
}

/** Yields `backend/server` and the address of each server that only `plan` has. */
export function* serversOnlyIn(plan: Plan, other: Plan): Generator<[string, string]> {
  for (const [backend, { servers }] of plan.backends) {
    const others = other.backends.get(backend)?.servers;
    if (others === servers) continue;
    for (const [server, address] of servers) if (others?.has(server) !== true) yield [`${backend}/${server}`, address];
  }
}

/** Additions come before removals, so every request finds a server. `disabled` has the servers that were removed, but not yet deleted. */
export function* commandsBetween(before: Plan, after: Plan, disabled: Pick<ReadonlySet<string>, "has">): Generator<Command> {
  yield* portsBeforeServers(before, after);
  for (const [server, address] of serversOnlyIn(after, before)) {
    if (!disabled.has(server)) {
      const options = serverOptions(server, after.backends.get(server.split("/", 1)[0]!)!);
      yield { line: `add server ${server} ${address} ${options}`, success: /New server registered/ };
      if (!isLastResort(server)) yield { line: `enable health ${server}` };
    }
    yield { line: `enable server ${server}` };
  }
  yield* mapCommands(before, after);
  for (const [server] of serversOnlyIn(before, after)) yield { line: `disable server ${server}` };
  yield* portsAfterServers(before, after);
}
