/** What agents that are dead left running: found and ended by what their work directories record. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { workPaths } from "../agent/checkpoint/paths.ts";
import { ControlGroups } from "../agent/containers/cgroups/control-groups.ts";
import { append, ledgerPath, parseLedger, type Ledger } from "../agent/containers/monitor/ledger.ts";
import { bootId, isRunning, signalGroup } from "../agent/containers/host/process-identity.ts";
import { TaskScope } from "../agent/containers/systemd/task-scope.ts";
import { forwarderAddresses } from "../agent/names/addresses.ts";
import { removeLocalAddress } from "../agent/names/container-path.ts";
import { killOwnDaemon } from "../agent/util/own-daemon.ts";
import { openNetworks } from "../agent/networks/networks.ts";
import { DEFAULT_PLUGINS } from "../core/model/network/networks.ts";

/** As agents make their control groups when nothing else is said. */
const CONTROL_GROUP = "mesarch";
const LOOK_MS = 25;

interface Run {
  readonly runId: string;
  readonly directory: string;
  readonly ledger: Ledger;
}

/**
 * Ends the tasks of these work directories, whose agents must be dead, with KILL. Resolves when their monitors are gone,
 * too, or after `timeoutMs`: with how many had to be ended, and how many are still there.
 */
export async function endAbandonedRuns(workDirectories: readonly string[], timeoutMs: number): Promise<{ ended: number; left: number }> {
  const deadline = performance.now() + timeoutMs;
  const groups = TaskScope.isPossible ? undefined : await ControlGroups.open(CONTROL_GROUP);
  const ended = new Set<string>();
  await cancelUnstarted(runsIn(workDirectories));
  for (;;) {
    const runs = runsIn(workDirectories);
    const live = runs.filter(({ ledger }) => isLive(ledger));
    kill(live);
    for (const { runId } of live) ended.add(runId);
    const clean = (await removeGroups(groups, runs)) && !endDaemons(workDirectories);
    if ((live.length === 0 && clean) || performance.now() > deadline) {
      if (TaskScope.isPossible) for (const workDirectory of workDirectories) await TaskScope.kill(workDirectory);
      await leaveNetworks(workDirectories);
      return { ended: ended.size, left: live.length };
    }
    await delay(LOOK_MS);
  }
}

/** Ends what is in them, as it may have left its process group. True once they are gone. */
async function removeGroups(groups: ControlGroups | undefined, runs: readonly Run[]): Promise<boolean> {
  if (groups === undefined) return true;
  const removals = runs.map(async ({ runId }) => {
    groups.signal(runId, "SIGKILL");
    await groups.remove(runId);
  });
  return (await Promise.allSettled(removals)).every(({ status }) => status === "fulfilled");
}

/** The same without waiting: for the exit of our own process. */
export function killAbandonedRuns(workDirectories: readonly string[]): void {
  endDaemons(workDirectories);
  kill(runsIn(workDirectories));
}

/** False once none is there. */
function endDaemons(workDirectories: readonly string[]): boolean {
  const directories = workDirectories.map(workPaths).flatMap(({ images, unbound }) => [images, unbound]);
  return directories.filter(killOwnDaemon).length > 0;
}

/** Namespaces stay mounted until then. Where plugins cannot do it, it is the next agent's to do. */
async function leaveNetworks(workDirectories: readonly string[]): Promise<void> {
  for (const workDirectory of workDirectories) {
    const networks = openNetworks({ directory: workPaths(workDirectory).networks, plugins: DEFAULT_PLUGINS });
    for (const runId of await networks.list()) await networks.leave(runId).catch(() => {});
    await removeLocalAddress(forwarderAddresses(resolve(workDirectory)).linkLocal).catch(() => {});
  }
}

function runsIn(workDirectories: readonly string[]): Run[] {
  return workDirectories.flatMap((workDirectory) => {
    const { runs, launched } = workPaths(workDirectory);
    const directories = [runs, launched].flatMap((parent) => (existsSync(parent) ? readdirSync(parent).map((runId) => join(parent, runId)) : []));
    return directories.flatMap((directory) => {
      const runId = basename(directory);
      const path = ledgerPath(directory);
      return existsSync(path) ? [{ runId, directory, ledger: parseLedger(readFileSync(path, "utf8")) }] : [];
    });
  });
}

/** A monitor may be on its way that has not taken its run yet. */
async function cancelUnstarted(runs: readonly Run[]): Promise<void> {
  for (const { directory, ledger } of runs) if (ledger.start === undefined) await append(directory, "start cancelled");
}

function isLive({ start, child }: Ledger): boolean {
  if (typeof start !== "object" || start.boot !== bootId()) return false;
  return isRunning(start) || (typeof child === "object" && isRunning(child));
}

/** The monitor lives on to see the end of its child, and ends with it. */
function kill(runs: readonly Run[]): void {
  for (const { ledger } of runs) if (isLive(ledger) && typeof ledger.child === "object") signalGroup(ledger.child, "SIGKILL");
}
