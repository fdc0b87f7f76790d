/** `mesarch service events`: the history of a service. */
import type { Command } from "commander";
import type { HistoryEvent } from "../../frameworks/services/views.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { timeText } from "../cron/views.ts";
import type { Io } from "../io.ts";
import { age, type Kind } from "../output/render.ts";
import { call, pathOf } from "./requests.ts";

const events: Kind<HistoryEvent> = {
  name: "ServiceEvent",
  columns: [
    { header: "TIME", value: ({ at }) => timeText(at) },
    { header: "EVENT", value: ({ kind, state }) => state ?? kind },
    { header: "INSTANCE", value: ({ indexes }) => indexes?.map((index) => `#${index}`).join(",") },
    { header: "BY", value: ({ author }) => author },
    { header: "TASK", value: ({ taskId }) => taskId, wide: true },
    { header: "MESSAGE", value: ({ message, count, at, firstAt = at }) => (count ? `${message} (${count} times in ${age(at - firstAt)})` : message) },
  ],
};

export function defineEventsCommand(parent: Command, io: Io): void {
  const command = parent.command("events <id>").description("list a service's rollouts, restarts, failed checks, moves and changes of health");
  clientCommand(command).action((id: string) => withClient(command, io, async (client) => client.list(events, await readEvents(client, id))));
}

export async function readEvents(client: Client, id: string): Promise<HistoryEvent[]> {
  return (await call(client, { path: pathOf("events", id) })) as HistoryEvent[];
}
