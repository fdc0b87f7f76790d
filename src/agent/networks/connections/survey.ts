/** Lists the open and recently closed connections of this host's tasks. A closed TCP connection stays visible for a minute, at one of its ends. */
import { readFile, stat } from "node:fs/promises";
import type { NetworkedTask, TaskConnections } from "../../../core/model/network/network-connections.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { runProgram } from "../../../util/programs/run-program.ts";
import { connectionsOf, type ListedSocket, parseSockets } from "./socket-lists.ts";

export interface SurveyedRun {
  readonly runId: string;
  readonly task: NetworkedTask;
  /** The path of its network namespace. Undefined on the host's network. */
  readonly namespace: string | undefined;
}

type Sockets = { readonly sockets: readonly ListedSocket[]; readonly problem?: string | undefined };

/** For each namespace. It keeps the parsing within a few milliseconds. */
const MAX_SOCKETS = 2_000;
/** For each task, so that a busy one does not displace the others. */
const MAX_CONNECTIONS = 200;
const MAX_CONNECTIONS_IN_ALL = 10_000;
const TIMEOUT_MS = 5_000;
/** The command line waits a little longer than this. */
const SURVEY_MS = 45_000;
const TOO_MANY = "it has too many connections to list them all";
/** The listening sockets come first, so that a cut does not remove them. */
const LIST_ALL = `hash ss && { ss -Hntu --listening; ss -Hntu state connected; } | head -n ${MAX_SOCKETS + 1}`;
const LIST_TO_RANGE = `hash ss && ss -Hntu --processes state connected dst "$1" | head -n ${MAX_SOCKETS + 1}`;

/** For a task on the host's network, it lists only the connections to `range`. */
export async function surveyConnections(runs: readonly SurveyedRun[], range: string, now: () => number): Promise<TaskConnections[]> {
  const endsAt = now() + SURVEY_MS;
  const onHost = runs.filter(({ namespace }) => namespace === undefined).map(({ runId }) => runId);
  const host = onHost.length === 0 ? undefined : await hostSockets(new Set(onHost), range);
  const results: TaskConnections[] = [];
  let room = MAX_CONNECTIONS_IN_ALL;
  for (const { runId, task, namespace } of runs) {
    let listed: Sockets = { sockets: [], problem: "its agent had no time left to examine it" };
    if (namespace === undefined) listed = { sockets: host!.byRun.get(runId) ?? [], problem: host!.problem };
    else if (now() < endsAt) listed = await listSockets("nsenter", [`--net=${namespace}`, "sh", "-c", LIST_ALL]);
    const all = connectionsOf(listed.sockets);
    const connections = all.slice(0, Math.min(room, MAX_CONNECTIONS));
    room -= connections.length;
    results.push({ ...task, connections, problem: listed.problem ?? (connections.length < all.length ? TOO_MANY : undefined) });
  }
  return results;
}

/** A socket belongs to the run whose control group has its process. Isolation treats root's processes as the host, so they are left out. */
async function hostSockets(runIds: ReadonlySet<string>, range: string): Promise<{ byRun: Map<string, ListedSocket[]>; problem: string | undefined }> {
  const { sockets, problem } = await listSockets("sh", ["-c", LIST_TO_RANGE, "sh", range]);
  const byRun = new Map<string, ListedSocket[]>();
  for (const [pid, ofProcess] of Map.groupBy(sockets, (socket) => socket.pid)) {
    // The process may have ended.
    const groups = pid === undefined ? "" : await controlGroupsUnlessRoot(pid).catch(() => "");
    const runId = groups.split(/[/\n]/).find((name) => runIds.has(name));
    if (runId !== undefined) byRun.set(runId, [...(byRun.get(runId) ?? []), ...ofProcess]);
  }
  return { byRun, problem };
}

async function controlGroupsUnlessRoot(pid: number): Promise<string> {
  return (await stat(`/proc/${pid}`)).uid === 0 ? "" : readFile(`/proc/${pid}/cgroup`, "latin1");
}

async function listSockets(program: string, args: readonly string[]): Promise<Sockets> {
  try {
    const { stdout } = await runProgram(program, args, { env: { PATH: searchPath() }, timeoutMs: TIMEOUT_MS });
    const lines = stdout.trimEnd().split("\n");
    return { sockets: parseSockets(lines), problem: lines.length > MAX_SOCKETS ? TOO_MANY : undefined };
  } catch (error) {
    return { sockets: [], problem: `its sockets cannot be listed: ${(error as Error).message}` };
  }
}
