/** `mesarch history`: lists who changed what. */
import { type ChangeEntry, droppedText } from "../../core/model/change-history.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { entryForOutput } from "../../wire/change-json.ts";
import type { ChangePage, ListChanges } from "../../wire/gen/mesarch/v1/history.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { integer, text } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { timeText } from "../cron/views.ts";
import type { Kind } from "../output/render.ts";
import { parseSince } from "../task/print-logs.ts";

const time = (doc: string) =>
  text({
    doc: `${doc}: a duration such as 2h, or a time such as 14:30, 2030-01-31 or 2030-01-31T22:00Z`,
    placeholder: "duration|time",
    check: (given) =>
      parseSince(given, Date.now()) === undefined ? `"${given}" must be a duration such as 2h, or a time such as 2030-01-31T22:00Z` : undefined,
  });

const options = {
  holder: text({ doc: "Only changes by this person", placeholder: "name" }),
  team: text({ doc: "Only changes by this team, or to what it owns", placeholder: "principal" }),
  since: time("Only changes since then"),
  until: time("Only changes until then"),
  limit: integer({ doc: "The most entries to list", default: 50, min: 1, max: 1_000_000 }),
};

const changes: Kind<ChangeEntry> = {
  name: "Change",
  columns: [
    { header: "TIME", value: ({ timeMs }) => timeText(timeMs) },
    { header: "HOLDER", value: ({ holder }) => holder },
    { header: "TEAM", value: ({ team }) => team },
    { header: "CREDENTIAL", value: ({ credential }) => credential, wide: true },
    { header: "ADDRESS", value: ({ address }) => address },
    { header: "ACTION", value: ({ action }) => action },
    { header: "SUBJECT", value: ({ subject }) => subject },
    { header: "OWNER", value: ({ owner }) => owner, wide: true },
    { header: "VERSION", value: ({ version }) => version, wide: true },
    { header: "TRACE", value: ({ traceparent }) => traceparent?.split("-")[1], wide: true },
    { header: "FIELDS", value: ({ fields }) => fields.join(",") },
    { header: "NOTE", value: ({ note }) => note },
  ],
};

const HELP = `
  mesarch history shop/web --since 24h
  mesarch history --holder alice -o wide

A team sees its own changes, and those that others made to what it owns. Admins see all.`;

export const define: Define = (command, io) => {
  clientCommand(command, undefined, options)
    .argument("[subject]", "only this service, group, job, secret or host, and what is below it")
    .addHelpText("after", HELP)
    .action((subject: string | undefined) =>
      withClient(
        command,
        io,
        async (client, { holder, team, since, until, limit }) => {
          if (subject?.trim() === "") throw new UsageError("the subject is empty (was a variable not set?)");
          const [sinceMs, untilMs] = [since, until].map((given) => (given === undefined ? undefined : Math.max(0, parseSince(given, Date.now())!)));
          await show(client, await readHistory(client, { holder, team, subject, sinceMs, untilMs, limit }));
        },
        options,
      ),
    );
};

/** Reads pages until it has `limit` entries. */
export async function readHistory({ operator }: Pick<Client, "operator">, query: ListChanges): Promise<ChangePage> {
  const all: ChangePage = { entries: [], dropped: [] };
  do {
    const value = { ...query, before: all.next, limit: query.limit - all.entries.length };
    const { answer } = await operator.call({ $case: "listChanges", value }).catch(explainOldLeader);
    const { entries, dropped, next } = answer!.value as ChangePage;
    all.entries.push(...entries);
    all.dropped.push(...dropped);
    all.next = next;
  } while (all.next !== undefined && all.entries.length < query.limit);
  return all;
}

/** The query has no invalid values, so only a leader that does not know it responds like this. */
function explainOldLeader(error: unknown): never {
  if (!(error instanceof MesarchError) || error.code !== "invalid") throw error;
  throw new MesarchError("refused", "the leading master keeps no history of changes", { remedy: "Upgrade the masters.", cause: error });
}

async function show(client: Client, { entries, dropped, next }: ChangePage): Promise<void> {
  if (client.config.output === "json" || client.config.output === "yaml") {
    const gaps = dropped.map(({ owner, team, category, count, beforeMs }) => ({
      owner,
      team,
      category,
      count,
      before: new Date(beforeMs).toISOString(),
    }));
    return client.document({ kind: "History", entries: entries.map(entryForOutput), dropped: gaps, hasMore: next !== undefined });
  }
  await client.list(changes, entries);
  if (next !== undefined) client.note("there may be older entries: raise --limit, or use --until");
  for (const gap of dropped) client.note(printable(droppedText(gap, timeText(gap.beforeMs))));
}
