/** `mesarch setup`: creates a secured cluster on its first host. */
import type { Define } from "../commands.ts";
import { checkFirstHost, firstHostOptions } from "../config/host-options.ts";
import { addOptions, compileOptions } from "../options.ts";

const sources = { env: ["root", "identity"] };

export const define: Define = (command, io) => {
  addOptions(command, firstHostOptions, sources)
    .addHelpText(
      "after",
      "\nIt starts etcd, a master, an agent, services, cron and an ingress, and prints the commands for the other hosts. It is safe to repeat.",
    )
    .action(async () => {
      const { values } = await compileOptions(command, firstHostOptions, io, checkFirstHost, sources);
      await (await import("../host/run-plan.ts")).runSetup(values, io);
    });
};
