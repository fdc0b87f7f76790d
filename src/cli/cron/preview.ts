/** `mesarch cron apply --dry-run`. */
import type { JobPreview } from "../../frameworks/cron/api/preview.ts";
import type { JobDefinition } from "../../frameworks/cron/jobs/read-job.ts";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { frameworkApi } from "../framework-api.ts";
import type { SecretsFlags } from "../output/show-secrets.ts";

const VERBS = { created: "create", updated: "update", unchanged: "unchanged" } as const;
/** As many as the connections that a client keeps open. */
const PREVIEWS_AT_ONCE = 4;

/** Resolves with whether the file differs from the jobs of its owners. `definitions` has parents before their dependent jobs. */
export async function previewJobs(client: Client, definitions: readonly JobDefinition[], { showSecrets }: SecretsFlags): Promise<boolean> {
  const api = frameworkApi(client, "cron");
  const listed = new Set(definitions.map(({ spec }) => spec.name));
  const previewOf = async ({ spec, disabled }: JobDefinition): Promise<JobPreview> => {
    const query = new URLSearchParams({ dryRun: "true", showSecrets: String(showSecrets === true) });
    for (const parent of spec.parents ?? []) if (listed.has(parent)) query.append("planned", parent);
    const call = {
      method: "POST",
      path: `/mesarch/v1/job-previews?${query}`,
      body: { ...spec, disabled },
      isIdempotent: true,
      reusesConnection: true,
    } as const;
    return (await api.call(call).catch((error: unknown) => explain(spec.name, error))).body as JobPreview;
  };
  const items: JobPreview[] = [];
  while (items.length < definitions.length) {
    // The results are taken in the file's order, so that its first mistake is the one that is reported.
    for (const result of await Promise.allSettled(definitions.slice(items.length, items.length + PREVIEWS_AT_ONCE).map(previewOf))) {
      if (result.status === "rejected") throw result.reason;
      for (const warning of result.value.warnings) client.note(`warning: job ${result.value.name}: ${warning}`);
      items.push(result.value);
    }
  }
  const owners = new Set(items.map(({ owner }) => owner));
  const deployed = (await api.call({ path: "/mesarch/v1/jobs" })).body as JobView[];
  const unlisted = deployed.flatMap(({ name, owner }) => (!listed.has(name) && (owners.size === 0 || owners.has(owner.principal)) ? [name] : []));
  if (client.config.output === "json" || client.config.output === "yaml") await client.document({ kind: "CronJobPreviewList", items, unlisted });
  else
    client.io.stdout.write(
      items
        .flatMap(linesOf)
        .map((line) => `${printable(line)}\n`)
        .join(""),
    );
  for (const name of unlisted) client.note(`job ${printable(name)} is deployed, but not in the file; mesarch cron remove would remove it`);
  return unlisted.length > 0 || items.some(({ action }) => action !== "unchanged");
}

function linesOf({ name, action, differences }: JobPreview): string[] {
  const show = (value: unknown): string => JSON.stringify(value) ?? "(none)";
  return [`job ${name}: ${VERBS[action]}`, ...differences.map(({ field, from, to }) => `  ${field}: ${show(from)} -> ${show(to)}`)];
}

function explain(name: string, error: unknown): never {
  if (!(error instanceof MesarchError)) throw error;
  // The endpoint reports a missing parent or secret as "invalid".
  const remedy = error.code === "not_found" ? "Upgrade the cron framework: release 0.9.0 has no preview. Nothing was changed." : error.remedy;
  throw new MesarchError(error.code, `job ${name}: ${error.message}`, { remedy });
}
