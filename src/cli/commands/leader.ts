/** `mesarch leader`: history, step-down. */
import { compareEpochs, epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { isServing } from "../../core/model/availability.ts";
import { integer } from "../config/declare.ts";
import { clientCommand, withClient, type Client } from "../client.ts";
import type { Define } from "../commands.ts";
import { measured } from "../output/render.ts";
import { historySummary, historyTable } from "../output/leader-history.ts";

const historyOptions = { limit: integer({ doc: "Maximum number of leaders, newest first", default: 20, min: 1, max: 999_999_999 }) };

export const define: Define = (command, io) => {
  const history = command
    .command("history")
    .description("list past leaders and the gaps in which none served calls, with their causes, and sum up the availability");
  clientCommand(history, undefined, historyOptions).action(() => withClient(history, io, showHistory, historyOptions));
  const stepDown = command.command("step-down").description("hand leadership to a standby, and measure how long the cluster did not answer");
  clientCommand(stepDown).action(() => withClient(stepDown, io, measureStepDown));
};

async function showHistory(client: Client, { limit }: { readonly limit: number }): Promise<void> {
  const { operator, config, io } = client;
  const items = await operator.leaderHistory({ limit, allowStale: true });
  if (config.output === "json" || config.output === "yaml") return client.document({ kind: "LeadershipList", items });
  io.stdout.write(historyTable(items, config.output === "wide"));
  const status = await operator.status({ allowStale: true }).catch(() => undefined);
  for (const line of historySummary(items, status !== undefined && isServing(status) ? Date.now() : undefined)) client.note(line);
}

/** The gap a client sees: from the order to the first answer by the new leader. */
async function measureStepDown(client: Client): Promise<void> {
  const { operator } = client;
  // Asked before, so that finding the leader and connecting are not measured.
  const before = await operator.status();
  const started = performance.now();
  const { from, to } = await operator.stepDown();
  const elected = performance.now() - started;
  let after = before;
  while (compareEpochs(after.epoch ?? NO_EPOCH, from.epoch) <= 0) after = await operator.status();
  const gap = performance.now() - started;
  const { output } = client.config;
  const result = {
    kind: "Handover",
    from: { master: from.name, epoch: epochText(from.epoch) },
    to: { master: to.name, epoch: epochText(to.epoch) },
    announcedAfterMs: Math.round(elected * 10) / 10,
    answeredAfterMs: Math.round(gap * 10) / 10,
  };
  if (output === "json" || output === "yaml") return client.document(result);
  client.io.stdout.write(
    `${from.name} (epoch ${epochText(from.epoch)}) handed over to ${to.name} (epoch ${epochText(to.epoch)}): ` +
      `elected after ${measured(elected)}, answering after ${measured(gap)}\n`,
  );
}
