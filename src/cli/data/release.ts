/** `mesarch data release`: lets an instance leave the host on which it has written to host paths. */
import type { Command } from "commander";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { clientCommand, withClient } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { confirm } from "../confirm.ts";
import type { Io } from "../io.ts";
import { call, details, pathOf } from "../services/requests.ts";
import { parseIndex } from "./volumes.ts";

const HELP = `
The instance is stopped, and starts on any host that can take it. No file is copied or deleted.
If its host is only out of contact, the old instance runs until that host returns, so switch the host off first.`;

export function defineRelease(command: Command, io: Io): void {
  command.arguments("<id> [index]").description("let an instance start on another host, without the files in its host paths");
  clientCommand(command)
    .option("-y, --yes", "do not ask for confirmation")
    .addHelpText("after", HELP)
    .action((name: string, given: string | undefined, { yes }: { yes?: boolean }) =>
      withClient(command, io, async (client) => {
        const wanted = given === undefined ? undefined : parseIndex(given);
        const { id, hostPaths = [] } = await details(client, name);
        const [found, another] = hostPaths.filter(({ index }) => index === (wanted ?? index));
        if (another !== undefined) throw new UsageError(`several instances of ${id} have host paths; give the index of one`);
        if (found === undefined) {
          const subject = wanted === undefined ? id : `instance ${wanted} of ${id}`;
          throw new MesarchError("not_found", `no host path keeps ${subject} on a host`, { remedy: `See mesarch service status ${id}.` });
        }
        const { index, agentId, host, paths } = found;
        const files = printable(`${paths.join(", ")} on ${host}`);
        if (yes !== true) await confirm(io, `Start instance ${index} of ${id} on any host, without the files in ${files}?`);
        await call(client, {
          method: "POST",
          path: `${pathOf("release-host", id)}?${new URLSearchParams({ index: String(index), agent: agentId })}`,
        });
        await client.done("release", id, `instance ${index} of ${id} may start on any host; the files in ${files} stay there`);
      }),
    );
}
