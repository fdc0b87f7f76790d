/** While the services framework runs release 0.9.0, names the tenants' work that will lose access to the cloud's metadata service. */
import type { ApiClient, Owner } from "../../sdk/index.ts";
import { isFromPreviousRelease } from "../previous-release.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type Finding, skipped, someOf, warning } from "./finding.ts";

type Api = Pick<ApiClient, "call">;
type Owned<T> = readonly (T & { readonly owner: Owner })[];

/** The reader has to check each of them, so the finding names more than other checks do. */
const MAX_NAMED = 50;
const REMEDY =
  "If they or their volume backups use the role of a host in a cloud, give them their own credentials. " +
  "Or set share-cloud-metadata: true in agent.yaml, before you restart the upgraded agent.";

/** An API is undefined if the cluster does not have that framework. */
export async function examineCloudMetadata(facts: ClusterFacts | undefined, services: Api | undefined, cron: Api | undefined): Promise<Finding[]> {
  if (facts?.status.network?.settings?.isIsolated !== true || services === undefined) return [];
  try {
    if (!isFromPreviousRelease(await services.call({ path: "/mesarch/v1/services?id=/none" }))) return [];
    const apps = (await services.call({ path: "/mesarch/v1/services" })).body as Owned<{ id: string }>;
    const jobs = ((await cron?.call({ path: "/mesarch/v1/jobs" }))?.body ?? []) as Owned<{ name: string }>;
    const names = [...apps.filter(isOfTenant).map(({ id }) => id), ...jobs.filter(isOfTenant).map(({ name }) => `the job ${name}`)];
    if (names.length === 0) return [];
    const message = `after the upgrade, tenants' tasks cannot reach a cloud's metadata service. This affects ${someOf(names, MAX_NAMED)}`;
    return [warning("upgrade", message, REMEDY)];
  } catch (error) {
    return [
      skipped("upgrade", `tenants' services and jobs cannot be listed: ${(error as Error).message}`, "Run this command again before an upgrade."),
    ];
  }
}

/** Only an owner that may not run tasks as root has a default user. */
function isOfTenant({ owner }: { readonly owner: Owner }): boolean {
  return Boolean(owner.defaultUser);
}
