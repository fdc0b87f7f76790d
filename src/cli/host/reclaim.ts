/** `mesarch host reclaim`: gives a host's identity back to a machine that was refused as a duplicate (8.22). */
import { rename } from "node:fs/promises";
import { readRefusal } from "../../agent/checkpoint/refusal-file.ts";
import { loadIdentity } from "../../security/identity-file.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { waitForAgent } from "./daemons.ts";
import type { Host } from "./host.ts";
import { endTasks } from "./new-host.ts";

export async function reclaim(host: Host, isConfirmed: boolean): Promise<void> {
  const { name } = host.record;
  const paths = await host.workPaths();
  if ((await readRefusal(paths)) === undefined) return host.note(`this machine is not refused as a duplicate of ${name}, so nothing was changed`);
  if (!isConfirmed) {
    throw new MesarchError(
      "invalid",
      `not confirmed: ${name} would continue with this machine's volumes, without what the other machine has written`,
      {
        remedy: "Switch the other machine off. Tasks that still run here would be killed. To confirm, add --yes.",
      },
    );
  }
  await host.supervisor.stop("agent");
  // The other machine has reported them as ended, so no framework would ever stop them.
  await endTasks(host);
  await rename(paths.duplicate, paths.reclaim);
  await host.supervisor.start("agent");
  const identity = loadIdentity(paths.identity);
  await (identity === undefined ? host.untilListening("agent") : waitForAgent(host, identity));
  host.note(`this machine is ${name} again`);
}
