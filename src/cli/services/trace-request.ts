/** `mesarch trace request`: explains one failed request. */
import type { AttemptedInstance } from "../../frameworks/routing/failed-requests.ts";
import type { FailedRequestsView, FailedRequestView } from "../../frameworks/services/features/requests/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { timeText } from "../cron/views.ts";
import { counted, measured } from "../output/render.ts";
import { attemptsOf, noteSilentIngresses, recordedSince, requestLine } from "./errors.ts";
import { type OutputExcerpt, outputAround } from "./request-output.ts";
import { API, call } from "./requests.ts";

/** A client may send the same id of its own with any number of requests. */
const MAX_EXPLAINED = 5;

export async function traceRequest(client: Client, given: string, signal: AbortSignal): Promise<void> {
  const id = given.trim();
  if (id === "") throw new UsageError("the id of the request is empty (was a variable not set?)");
  const view = (await call(client, { path: `${API}/failed-requests?${new URLSearchParams({ id })}`, signal })) as FailedRequestsView;
  if (view.requests.length === 0) throw notFound(id, view);
  noteSilentIngresses(client, view);
  const explain = async (request: FailedRequestView): Promise<FailedRequestView & { output: OutputExcerpt | undefined }> => ({
    ...request,
    output: await outputAround(client, request, signal),
  });
  const requests = await Promise.all(view.requests.slice(0, MAX_EXPLAINED).map(explain));
  const omitted = view.requests.length - requests.length;
  if (omitted > 0) client.note(`${counted(omitted, "earlier request")} with this id of a client's own ${omitted === 1 ? "is" : "are"} not shown`);
  const { output } = client.config;
  if (output === "json" || output === "yaml") return client.document({ kind: "RequestTrace", requests, silentIngresses: view.silentIngresses });
  const lines = requests.flatMap((each) => ["", ...describe(each), ...describeOutput(each.output)]).slice(1);
  client.io.stdout.write(lines.map((line) => `${printable(line)}\n`).join(""));
}

function notFound(id: string, view: FailedRequestsView): MesarchError {
  const { ingresses, silentIngresses: silent } = view;
  const subject = `no failed request with the id ${JSON.stringify(id.slice(0, 200))} was found`;
  if (silent.length > 0) {
    const who = `${silent.length === 1 ? "ingress" : "ingresses"} on ${silent.join(", ")}`;
    return new MesarchError("unavailable", `${subject}, but the ${who} did not answer`, { remedy: "See mesarch status, and try again." });
  }
  if (ingresses.length === 0) return new MesarchError("not_found", `${subject}, because the cluster has no ingress`);
  const kinds = "An ingress records only a 5xx status, a reset or a timeout, and you see only the services that you may read.";
  return new MesarchError("not_found", subject, {
    remedy: `${kinds} Failures before ${timeText(recordedSince(view))}, and those of a flood, may be missing.`,
  });
}

function describe(request: FailedRequestView): string[] {
  const { id, clientId, traceId, service, status, startTime, endTime, instance, failedInstance, lostHosts, ingress, cause } = request;
  const facts: [string, string | undefined][] = [
    ["Request", id],
    ["Client's id", clientId],
    ["Cause", cause],
    ["Lost hosts", lostHosts.join(", ")],
    ["Service", service],
    ["Route", requestLine(request)],
    ["Status", String(status ?? "no response")],
    ["Time", `${new Date(startTime).toISOString()}, for ${measured(endTime - startTime)}`],
    ["Ingress", ingress],
    ["Attempts", String(attemptsOf(request))],
    ["First attempt", failedInstance && describeInstance(failedInstance)],
    ["Instance", instance && describeInstance(instance)],
    ["Trace", traceId],
  ];
  const known = facts.filter(([, value]) => value);
  const width = Math.max(...known.map(([name]) => name.length));
  return known.map(([name, value]) => `${name.padEnd(width)}  ${value}`);
}

function describeInstance({ address, taskId, host, version }: AttemptedInstance): string {
  return [taskId, host && `on ${host}`, `at ${address}`, version && `with version ${version}`].filter(Boolean).join(" ");
}

function describeOutput(output: OutputExcerpt | undefined): string[] {
  if (output === undefined) return [];
  if (output.missing !== undefined) return ["", `The instance's output cannot be shown: ${output.missing}`];
  if (output.lines.length === 0) return ["", "The instance wrote no output around that time."];
  const more = output.isPartial ? [`For all of it, run: mesarch task logs ${output.taskId} --since ${timeText(output.since)}`] : [];
  return ["", "The instance's output around that time:", ...output.lines.map(({ text }) => `  ${text.replaceAll("\t", "  ")}`), ...more];
}
