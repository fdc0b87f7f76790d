/** Ends the access of a person or of a whole principal, and reports what that means for services and jobs. */
import { authorOf, personOf } from "../../core/model/access/holder.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { frameworkApi } from "../framework-api.ts";
import { renderDocument } from "../output/render.ts";
import { call, pathOf } from "../services/requests.ts";
import { changedLastBy, listOneOffs, listWorkloads, type OneOffTask, ownedBy, workloadNames, type Workloads } from "./workloads.ts";

export interface RevokeFlags {
  readonly dryRun?: boolean;
  readonly stopWorkloads?: boolean;
}

const DRY_RUN = "dry run: nothing was revoked";

/** The revocation comes first, so that the person cannot change anything after the list was made. */
export async function revokePerson(client: Client, person: string, { dryRun = false, stopWorkloads = false }: RevokeFlags): Promise<void> {
  const { operator } = client;
  const message = dryRun ? DRY_RUN : await operator.revokeHolder(person);
  const [all, tokens, identities] = await Promise.all([listWorkloads(client), operator.tokens(), operator.identities()]);
  const changed = changedLastBy(all, person);
  const credentials = [...tokens.credentials, ...identities.credentials];
  const held = credentials.filter((each) => personOf(each) === person);
  if (held.length === 0)
    client.note(printable(`warning: no listed token or identity is held by '${person}'. Compare the name with mesarch identity list.`));
  // The person's own login may have expired, and is then no longer listed.
  const isCreator = (author = ""): boolean => author === person || author.startsWith(`${person} (`);
  const created = tokens.credentials.filter((each) => !each.revoked && personOf(each) !== person && isCreator(each.createdBy));
  const createdNames = created.map((each) => `${each.id} ${each.kind} ${authorOf(each) ?? ""}`);
  noteList(client, `${person} has created these tokens for others; they stay valid until mesarch token revoke ID:`, createdNames);
  const stops = stopWorkloads && !dryRun;
  noteList(client, `${person} changed these last${stops ? ", and they are being stopped" : "; they keep running"}:`, workloadNames(changed));
  const failures = [...changed.errors];
  const oneOffs = await listOneOffs(client, person, changed.services).catch((error: unknown) => {
    failures.push(`one-off commands: ${toMesarchError(error).message}`);
    return [];
  });
  const taskIds = oneOffs.map(({ taskId }) => taskId);
  noteList(client, `these one-off commands of ${person} or of those services ${stops ? "are being killed" : "keep running"}:`, taskIds);
  if (stops) failures.push(...(await stop(client, changed, oneOffs)));
  await report(client, person, message, changed);
  if (failures.length === 0) return;
  const problem = `the workloads of '${printable(person)}' are ${stops ? "not all stopped" : "not all listed"}: ${failures.join("; ")}`;
  throw new MesarchError("unavailable", problem, { remedy: "Repeat the command." });
}

/** A framework that does not answer cannot prevent the revocation. */
export async function revokePrincipal(client: Client, principal: string, { dryRun = false }: RevokeFlags): Promise<void> {
  const owned = ownedBy(await listWorkloads(client), principal);
  const names = workloadNames(owned);
  noteList(client, "after the revocation, these keep their running tasks, but start no new ones:", names);
  if (names.length > 0) client.note("To resume one, apply it again with a new credential, or see mesarch service transfer.");
  for (const error of owned.errors) client.note(printable(`warning: more workloads may stop launching, because ${error}`));
  await report(client, principal, dryRun ? DRY_RUN : await client.operator.revokePrincipal(principal), owned);
}

/** Services keep their definitions and volumes. Returns the failures. */
async function stop(client: Client, { services, jobs }: Workloads, oneOffs: readonly OneOffTask[]): Promise<string[]> {
  const cron = frameworkApi(client, "cron");
  const failures: string[] = [];
  const attempt = (name: string, request: Promise<unknown>): Promise<unknown> =>
    request.catch((error: unknown) => failures.push(`${name}: ${toMesarchError(error).message}`));
  for (const { taskId, launchId } of oneOffs) await attempt(taskId, client.operator.killTask(launchId));
  for (const { id } of services) await attempt(id, call(client, { method: "PUT", path: `${pathOf("scale", id)}?instances=0&force=true` }));
  for (const { name } of jobs) {
    const path = `/mesarch/v1/jobs/${encodeURIComponent(name)}`;
    await attempt(name, cron.call({ method: "PUT", path: `${path}/pause` }));
    await attempt(name, cron.call({ method: "DELETE", path: `${path}/runs` }));
  }
  return failures;
}

function noteList({ note }: Client, heading: string, lines: readonly string[]): void {
  if (lines.length > 0) for (const line of [heading, ...lines.map((each) => `  ${each}`)]) note(printable(line));
}

async function report({ config, io, note }: Client, id: string, message: string, { services, jobs }: Workloads): Promise<void> {
  if (config.output !== "json" && config.output !== "yaml") return note(message);
  const names = { services: services.map((each) => each.id), jobs: jobs.map((each) => each.name) };
  io.stdout.write(await renderDocument({ kind: "Done", order: "revoke", id, message, ...names }, config.output));
}
