/** Tests the cleanup of auxiliary commands that outlive the agent that started them. */
import test from "ava";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { killOrphanedCommands, withAgentMarker } from "../../../src/agent/containers/orphaned-commands.ts";
import type { InnerCommand } from "../../../src/core/interfaces/containers.ts";

test("7.7 the next agent kills the previous agent's checks and their children, and no other processes", async (t) => {
  const directory = `/runs/${process.pid}`;
  const command = { name: "health", environment: { OWN: "1" } } as unknown as InnerCommand;
  const start = async (environment: Readonly<Record<string, string>>): Promise<ChildProcess> => {
    const env = { PATH: process.env["PATH"], ...environment };
    const child = spawn("/bin/sh", ["-c", "sleep 1000 & echo begun; wait"], { env, stdio: ["ignore", "pipe", "ignore"], detached: true });
    t.teardown(() => child.exitCode ?? child.signalCode ?? process.kill(-child.pid!, "SIGKILL"));
    await once(child.stdout!, "data");
    return child;
  };
  const { environment } = withAgentMarker(command, directory);
  t.is(environment["OWN"], "1");
  const orphan = await start(environment);
  const others = [await start(withAgentMarker(command, `${directory}0`).environment), await start({})];
  // "close" fires only when the shell's child has also closed stdout.
  const closed = once(orphan, "close");
  killOrphanedCommands(directory);
  t.deepEqual(await closed, [null, "SIGKILL"]);
  for (const other of others) t.deepEqual([other.exitCode, other.signalCode], [null, null]);
});
