/** `mesarch trace`: shows the timeline of a task or of a failover. */
import { cleanText } from "../../util/base/clean-text.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { clientCommand, withClient, type Client } from "../client.ts";
import type { Define } from "../commands.ts";
import { table } from "../output/render.ts";
import { failoverTrace, rowsOf, spans, taskTrace, type Trace } from "../output/trace-tree.ts";

/** The number of leaderships that the registry retains. */
const MAX_LEADERSHIPS = 1_000;

export const define: Define = (command, io) => {
  const task = command.command("task <id>").description("show the timeline of a task, by task id, launch id, or a prefix of either");
  clientCommand(task).action((id: string) => withClient(task, io, async (client) => show(client, taskTrace(await client.operator.task(id)))));

  const failover = command
    .command("failover <epoch>")
    .description("show the phases of a failover, by its epoch as listed by `mesarch leader history`");
  clientCommand(failover).action((epoch: string) =>
    withClient(failover, io, async (client) => {
      const wantedEpoch = cleanText(epoch);
      const leaderships = await client.operator.leaderHistory({ limit: MAX_LEADERSHIPS, allowStale: true });
      const found = leaderships.find((each) => epochText(each.epoch ?? NO_EPOCH) === wantedEpoch);
      if (found === undefined)
        throw new MesarchError("not_found", `there is no leader with epoch "${wantedEpoch}"`, { remedy: "See: mesarch leader history" });
      await show(client, failoverTrace(found));
    }),
  );
};

async function show(client: Client, trace: Trace): Promise<void> {
  const { output } = client.config;
  if (output === "json" || output === "yaml") return client.document({ kind: "Trace", ...trace });
  client.io.stdout.write(table(spans.columns, rowsOf(trace)));
  if (trace.traceId !== undefined) client.note(`trace ${trace.traceId}`);
}
