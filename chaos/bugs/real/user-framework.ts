/** Faulty frameworks that `--framework` must find without a checking command. */
import type { RealRunBug } from "../known-bug.ts";

const file = "chaos/real/user-framework/keeper.ts";
const keeper = {
  file,
  breaks: ["framework"],
  run: ["--loopback", "--nemesis", "kill-leader", "--time", "1", "--seed", "1", "--masters", "2", "--agents", "1", "--framework", `node ${file}`],
};
const atFailover = { ...keeper, find: 'console.log("the leader changed");' };

export const userFrameworkBugs: readonly RealRunBug[] = [
  { ...atFailover, name: "a user's framework hangs at a failover", replace: "await new Promise(() => setInterval(() => {}, 1_000));" },
  { ...atFailover, name: "a user's framework kills all its tasks at a failover", replace: "for (const id of workers) await session.kill(id);" },
  { ...atFailover, name: "a user's framework starts all its tasks again at a failover", replace: "workers.clear(); await session.revive();" },
  { ...keeper, name: "a user's framework never acknowledges", find: "autoAcknowledge: true", replace: "autoAcknowledge: false" },
];
