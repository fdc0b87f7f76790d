/** `mesarch join`: adds this host to a cluster, as an agent or also as a master. */
import { readMaster } from "../../core/model/network/host-port.ts";
import type { Define } from "../commands.ts";
import { checkJoin, joinOptions } from "../config/host-options.ts";
import { UsageError } from "../config/usage-error.ts";
import { addOptions, compileOptions } from "../options.ts";

const sources = { env: ["root", "identity", "token"] };

export const define: Define = (command, io) => {
  addOptions(command.argument("<masters>", "address of a master, or several separated by commas"), joinOptions, sources)
    .addHelpText("after", "\nThe token is sent only to a master of the cluster that issued it. The command is safe to repeat.")
    .action(async (given: string) => {
      const { values } = await compileOptions(command, joinOptions, io, checkJoin, sources);
      const masters = given.split(",").map((text) => {
        const address = readMaster(text.trim());
        if (!address.ok) throw new UsageError(address.error);
        return address.value;
      });
      await (await import("../host/run-plan.ts")).runJoin(masters, values, io);
    });
};
