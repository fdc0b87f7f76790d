/** `mesarch ui`: prints the address of the web UI, as a link that logs the user in if the cluster is secured. */
import { MesarchError } from "../../util/base/errors.ts";
import { originOfUrl } from "../../core/model/browser/known-origins.ts";
import { clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { openBrowser } from "../open-browser.ts";

const HELP = `
On a secured cluster the link logs you in with the rights of your certificate. It works once, for two minutes, and
also while there is no leader. The browser has to trust the cluster's CA: see docs/monitor/ui.md.
Other users of this machine can see the link in the process list while --open starts the browser.`;

export const define: Define = (command, io) => {
  clientCommand(command)
    .option("--open", "open the link in the default browser, or in the program that BROWSER names")
    .addHelpText("after", HELP)
    .action(({ open = false }: { open?: boolean }) =>
      withClient(command, io, async (client) => {
        const { url, lifeMs } = await client.operator.loginLink();
        // The address goes to a terminal and to another program.
        if (originOfUrl(url) === undefined || !/^[!-~]+$/.test(url)) {
          throw new MesarchError("invalid", "the master's address is not a valid URL", { remedy: "Set --advertise-host on the masters." });
        }
        if (["json", "yaml"].includes(client.config.output)) await client.document({ kind: "UiLink", url, lifeMs });
        else io.stdout.write(`${url}\n`);
        if (lifeMs > 0) client.note(`this link logs you in; it works once, within ${Math.round(lifeMs / 60_000)} minutes`);
        if (open) await openBrowser(url, io.env);
      }),
    );
};
