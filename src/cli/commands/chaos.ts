/** `mesarch chaos`: replaces this process with the chaos harness, which is bundled separately and validates its own arguments. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Command } from "commander";
import { MesarchError } from "../../util/base/errors.ts";
import type { Define } from "../commands.ts";
import { UsageError } from "../config/usage-error.ts";
import { packageFile } from "../version.ts";

/** The same in a built checkout and in both packages. */
const HARNESS = "dist/src/chaos/main.js";

const NOTES = `
It starts a throwaway cluster on this machine, and needs Linux, bash and etcd.
  mesarch chaos --time 60 --framework 'node scheduler.js'
  mesarch chaos probe           list the faults that this machine can inject
  mesarch chaos run headline    stop all masters for a minute, and then all of etcd
  mesarch chaos check DIR       judge the report of an earlier run again
  mesarch chaos help            list all scenarios and their options

Exit codes: 0 if everything held, 1 if a check was violated or untested, 3 if the run itself failed.`;

export const define: Define = (command, io) => {
  command
    .argument("[action...]", "probe, run SCENARIO, check DIR or help; without one, random faults are injected")
    .option("--time <seconds>", "how long to inject faults (default 300)")
    .option("--nemesis <names>", "the faults, separated by commas (default: all that this machine can inject, except kill-user-framework)")
    .option("--framework <command>", "shell command that starts your framework, which finds the masters in MESARCH_MASTERS")
    .option("--check <command>", "shell command that checks your framework's results after the faults, and must exit with 0")
    .option("--proof <kind>", "what your framework must do when a task is killed after the faults: acknowledge (default), replace or none")
    .option("--allow-churn", "accept that your framework kills or duplicates its tasks after a failover")
    .option("--seed <number>", "repeat the faults of an earlier run")
    .option("--masters <count>", "number of masters (default 3)")
    .option("--agents <count>", "number of agents (default 3)")
    .option("--report <directory>", "where to write the report (default: a temporary directory)")
    .option("--loopback", "use this machine's network even as root; no links are cut")
    .option("--invariants", "also print the verdict on each invariant")
    .allowUnknownOption()
    .addHelpText("after", NOTES)
    .action(() => {
      const [misplaced] = Object.keys(command.parent?.opts() ?? {});
      if (misplaced !== undefined) throw new UsageError(`mesarch chaos starts its own cluster, so --${misplaced} cannot come before it`);
      if (process.platform !== "linux") throw new MesarchError("refused", "the chaos harness needs Linux", { remedy: "Run it in a Linux VM." });
      const harness = join(dirname(packageFile() ?? "/"), HARNESS);
      if (!existsSync(harness)) {
        throw new MesarchError("not_found", `the chaos harness is missing: there is no ${harness}`, { remedy: "Install or build mesarch again." });
      }
      // The harness runs the user's commands in INIT_CWD, which an enclosing npm script may have set to another directory.
      process.execve!(process.execPath, [process.execPath, "--", harness, ...givenOptions(command), ...command.args], {
        ...io.env,
        INIT_CWD: process.cwd(),
      });
    });
};

function givenOptions(command: Command): string[] {
  return command.options.flatMap((option) => {
    const value = command.getOptionValue(option.attributeName()) as string | true | undefined;
    if (value === undefined) return [];
    return value === true ? `--${option.name()}` : `--${option.name()}=${value}`;
  });
}
