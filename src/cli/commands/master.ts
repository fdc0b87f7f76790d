/** `mesarch master`: runs a master. `mesarch master list`: who is there. */
import { checkMaster, masterOptions } from "../config/master-options.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { daemonSignals } from "../io.ts";
import { addOptions, compileOptions, showConfig } from "../options.ts";
import { waitWhileClone } from "../daemons/clone-guard.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { masters } from "../output/views.ts";
import { withListenAddress } from "../daemons/listen-address.ts";
import { withExposure } from "../security/daemon-exposure.ts";

/** Loaded only to run one: the client commands start without it. */
const daemon = () => import("../daemons/run-master.ts");

const sources = { file: true };

export const define: Define = (command, io) => {
  addOptions(command, masterOptions, sources)
    .addHelpText("after", "\nSIGTERM and SIGINT hand leadership over and stop the process. Tasks are not affected.\nSIGHUP reopens --log-file and --audit-log, for log rotation, and reloads certificates, passwords, keys and ACLs immediately.")
    .action(async () => {
      const compiled = withExposure("master", await compileOptions(command, masterOptions, io, checkMaster, sources));
      if (showConfig(command, masterOptions, compiled, io)) return;
      await refuseUnwritable({ files: { "log-file": compiled.values.logFile, "audit-log": compiled.values.auditLog } });
      using signals = daemonSignals(io);
      if (!(await waitWhileClone("master", command.opts<{ config?: string }>().config, io, signals.signal))) return;
      await (await daemon()).runMaster(await withListenAddress(compiled), signals, command.opts<{ config?: string }>().config);
    });
  const list = command.command("list").alias("ls").description("list masters with their roles and how up to date they are");
  clientCommand(list).action(() =>
    withClient(list, io, async (client) => client.list(masters, await client.operator.masters({ allowStale: true }))),
  );
};
