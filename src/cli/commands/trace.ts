/** `mesarch trace`: shows the timeline of a task or of a failover, and explains a failed request. */
import { cleanText } from "../../util/base/clean-text.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { LeaderRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { clientCommand, withClient, type Client } from "../client.ts";
import type { Define } from "../commands.ts";
import { stopSignal } from "../io.ts";
import { table } from "../output/render.ts";
import { failoverTrace, rowsOf, spans, taskTrace, type Trace } from "../output/trace-tree.ts";
import { traceRequest } from "../services/trace-request.ts";

/** The number of leaderships that the registry retains. */
const MAX_LEADERSHIPS = 1_000;

export const define: Define = (command, io) => {
  const task = command.command("task <id>").description("show the timeline of a task, by task id, launch id, or a prefix of either");
  clientCommand(task).action((id: string) => withClient(task, io, async (client) => show(client, taskTrace(await client.operator.task(id)))));

  const request = command.command("request <id>").description("explain a failed HTTP request by its X-Request-Id, with its instance's output");
  clientCommand(request).action((id: string) =>
    withClient(request, io, async (client) => {
      using stop = stopSignal(io);
      await traceRequest(client, id, stop.signal);
    }),
  );

  const failover = command
    .command("failover [epoch]")
    .description("show the phases of the latest failover, or of the one with an epoch from `mesarch leader history`");
  clientCommand(failover).action((epoch: string | undefined) =>
    withClient(failover, io, async (client) => {
      if (epoch === undefined) return show(client, failoverTrace(await latestLeadership(client)));
      const wantedEpoch = cleanText(epoch);
      const leaderships = await client.operator.leaderHistory({ limit: MAX_LEADERSHIPS, allowStale: true });
      const found = leaderships.find((each) => epochText(each.epoch ?? NO_EPOCH) === wantedEpoch);
      if (found === undefined)
        throw new MesarchError("not_found", `there is no leader with epoch "${wantedEpoch}"`, { remedy: "See: mesarch leader history" });
      await show(client, failoverTrace(found));
    }),
  );
};

async function latestLeadership({ operator }: Client): Promise<LeaderRecord> {
  const [latest] = await operator.leaderHistory({ limit: 1, allowStale: true });
  if (latest === undefined) throw new MesarchError("not_found", "no change of leader is recorded yet", { remedy: "Try again in a few seconds." });
  return latest;
}

async function show(client: Client, trace: Trace): Promise<void> {
  const { output } = client.config;
  if (output === "json" || output === "yaml") return client.document({ kind: "Trace", ...trace });
  client.io.stdout.write(table(spans.columns, rowsOf(trace)));
  if (trace.traceId !== undefined) client.note(`trace ${trace.traceId}`);
}
