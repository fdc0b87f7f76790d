/** `mesarch service errors`: a service's latest failed requests. */
import type { Command } from "commander";
import { ingressesWithGaps } from "../../core/model/request-gaps.ts";
import type { FailedRequestsView, FailedRequestView } from "../../frameworks/services/features/requests/views.ts";
import { MAX_LISTED } from "../../frameworks/routing/failed-requests.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { timeText } from "../cron/views.ts";
import type { Io } from "../io.ts";
import { type Column, counted, measured, table } from "../output/render.ts";
import { call, pathOf } from "./requests.ts";

const COLUMNS: readonly Column<FailedRequestView>[] = [
  { header: "TIME", value: ({ startTime }) => timeText(startTime) },
  { header: "REQUEST", value: ({ id }) => id },
  { header: "STATUS", value: ({ status }) => status },
  { header: "TOOK", value: ({ startTime, endTime }) => measured(endTime - startTime), align: "right" },
  { header: "ROUTE", value: requestLine },
  { header: "HOST", value: ({ instance }) => instance?.host },
  { header: "ATTEMPTS", value: attemptsOf, align: "right", wide: true },
  { header: "TASK", value: ({ instance }) => instance?.taskId, wide: true },
  { header: "VERSION", value: ({ instance }) => instance?.version, wide: true },
  { header: "INGRESS", value: ({ ingress }) => ingress, wide: true },
  { header: "CAUSE", value: ({ cause, lostHosts }) => (lostHosts.length === 0 ? cause : `${cause}; lost hosts: ${lostHosts.join(", ")}`) },
];

export function defineErrorsCommand(parent: Command, io: Io): void {
  const command = parent.command("errors <id>").description(`list the last ${MAX_LISTED} requests to a service that failed at an ingress`);
  clientCommand(command).action((id: string) => withClient(command, io, (client) => listErrors(client, id)));
}

export async function listErrors(client: Client, id: string): Promise<void> {
  const view = (await call(client, { path: pathOf("errors", id) })) as FailedRequestsView;
  const { requests, thinned, ingresses } = view;
  const { output } = client.config;
  noteSilentIngresses(client, view);
  if (output === "json" || output === "yaml") return client.document({ kind: "FailedRequests", ...view });
  if (thinned > 0) client.note(`not recorded, because they came too fast: ${counted(thinned, "further failure")}`);
  for (const warning of gapWarnings(view)) client.note(warning);
  if (requests.length > 0) {
    client.io.stdout.write(table(COLUMNS, requests.toReversed(), output === "wide"));
    return client.note("For the details of one, and its instance's output, run: mesarch trace request REQUEST");
  }
  if (ingresses.length === 0) return client.note("no ingress answered, so it is not known whether requests have failed");
  client.note(`no failed request is recorded since ${timeText(recordedSince(view))}`);
}

export function noteSilentIngresses(client: Client, { silentIngresses }: FailedRequestsView): void {
  for (const host of silentIngresses) client.note(printable(`warning: the ingress on ${host} did not answer, so its failed requests are missing`));
}

export function gapWarnings(view: FailedRequestsView): string[] {
  return ingressesWithGaps(view).map(({ host, since }) =>
    printable(`warning: the ingress on ${host} may lack failed requests from before ${timeText(since)}`),
  );
}

/** The time from which all ingresses that answered have their records. */
export function recordedSince({ ingresses }: FailedRequestsView): number {
  return Math.max(...ingresses.map(({ since }) => since));
}

/** Example: `GET shop.example/api`. */
export function requestLine({ method, route }: FailedRequestView): string {
  return [method, route].filter(Boolean).join(" ");
}

export function attemptsOf({ instance, retries }: FailedRequestView): number {
  return instance === undefined ? retries : retries + 1;
}
