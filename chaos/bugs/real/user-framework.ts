/** Faulty frameworks that `--framework` must find without a checking command. */
import type { RealRunBug } from "../known-bug.ts";

const file = "chaos/real/user-framework/keeper.ts";
const SHORTEST_RUN = ["--loopback", "--time", "1", "--seed", "1", "--masters", "2", "--agents", "1"];
const runOf = (fault: string, command = `node ${file}`): string[] => [...SHORTEST_RUN, "--nemesis", fault, "--framework", command];
const keeper = { file, breaks: ["framework"], run: runOf("kill-leader") };
const atFailover = { ...keeper, find: 'console.log("the leader changed");' };

export const userFrameworkBugs: readonly RealRunBug[] = [
  { ...atFailover, name: "a user's framework hangs at a failover", replace: "await new Promise(() => setInterval(() => {}, 1_000));" },
  { ...atFailover, name: "a user's framework kills all its tasks at a failover", replace: "for (const id of workers) await session.kill(id);" },
  { ...atFailover, name: "a user's framework starts all its tasks again at a failover", replace: "workers.clear(); await session.revive();" },
  { ...keeper, name: "a user's framework never acknowledges", find: "autoAcknowledge: true", replace: "autoAcknowledge: false" },
  {
    ...atFailover,
    name: "a user's framework with short jobs starts its workers again at a failover",
    replace: "workers.clear(); await session.revive();",
    run: runOf("kill-leader", `node ${file} --jobs`),
  },
  { ...atFailover, name: "a user's framework leaks a worker at a failover", replace: "workers.delete([...workers][0]!); await session.revive();" },
  {
    ...keeper,
    name: "a user's framework forgets its workers when it restarts",
    find: "new Set(state.workers)",
    replace: "new Set<string>()",
    run: runOf("kill-user-framework"),
  },
];
