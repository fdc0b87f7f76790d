/** `mesarch ingress`: runs an ingress. `mesarch ingress stop`: stops its HAProxy. */
import type { Define } from "../commands.ts";
import { checkIngress, ingressOptions, ingressStopOptions } from "../config/ingress-options.ts";
import { waitWhileClone } from "../daemons/clone-guard.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { daemonSignals } from "../io.ts";
import { addOptions, compileOptions, showConfig } from "../options.ts";
import { withExposure } from "../security/daemon-exposure.ts";

const sources = { file: true };

export const define: Define = (command, io) => {
  addOptions(command, ingressOptions, sources)
    .addHelpText("after", "\nSIGTERM and SIGINT stop the daemon. HAProxy keeps serving the last routes until mesarch ingress stop.")
    .action(async () => {
      const compiled = withExposure("ingress", await compileOptions(command, ingressOptions, io, checkIngress, sources));
      if (showConfig(command, ingressOptions, compiled, io)) return;
      const { stateDir, logFile } = compiled.values;
      await refuseUnwritable({ directories: { "state-dir": stateDir }, files: { "log-file": logFile } });
      using signals = daemonSignals(io);
      if (!(await waitWhileClone("ingress", command.opts<{ config?: string }>().config, io, signals.signal))) return;
      await (await import("../daemons/run-ingress.ts")).runIngress(compiled.values, signals);
    });
  const stop = command.command("stop").description("stop the HAProxy that an ingress daemon has left running");
  addOptions(stop, ingressStopOptions, sources).action(async () => {
    const compiled = await compileOptions(stop, ingressStopOptions, io, () => [], sources);
    if (showConfig(stop, ingressStopOptions, compiled, io)) return;
    const { stateDir, grace } = compiled.values;
    const wasRunning = await (await import("../../ingress/directory.ts")).stopHaproxy(stateDir, grace);
    io.stderr.write(wasRunning ? "HAProxy is stopped\n" : `no HAProxy is running in ${stateDir}\n`);
  });
};
