/** Reads the definitions that a Compose project has in the cluster. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { parentOf } from "../../frameworks/services/definitions/ids.ts";
import { isProjectGroup } from "../../frameworks/services/definitions/privileges.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import type { Translation } from "../compose/translate.ts";
import { API, call, pathOf } from "./requests.ts";

export interface StoredProject {
  readonly deployed: readonly App[];
  /** The last definitions of the removed services whose volumes are kept. */
  readonly kept: readonly App[];
}

export async function storedProject(client: Client, group: string | undefined, startsEmpty: boolean): Promise<StoredProject> {
  if (group === undefined) return { deployed: [], kept: [] };
  const deployed = await deployedServices(client, group);
  return { deployed, kept: startsEmpty ? [] : await keptServices(client, group) };
}

/** Releases up to 0.9.0 lack the endpoint, and give such services new volumes. */
async function keptServices(client: Client, group: string): Promise<App[]> {
  try {
    return (await call(client, { path: pathOf("kept-definitions", group) })) as App[];
  } catch (error) {
    if (error instanceof MesarchError && error.code === "not_found") return [];
    throw error;
  }
}

async function deployedServices(client: Client, group: string): Promise<App[]> {
  const views = (await call(client, { path: `${API}/services?${new URLSearchParams({ group })}` })) as ServiceView[];
  // Releases up to 0.3.0 list the services of all groups.
  return views.filter(({ id, status }) => parentOf(id) === group && status !== "removing").map(({ app }) => app);
}

/**
 * For a deploy token on a cluster without isolation. A project that was deployed without network groups has none of those that a token
 * may not add, so its unchanged file would be refused. Such a project stays without groups until its owner applies it.
 */
export function withoutForbiddenGroups(translation: Translation, deployed: readonly App[]): Translation {
  const { group, warnings } = translation;
  const forbidden = group.apps.flatMap((app) => (app as Partial<App>).networkGroups ?? []).find((name) => !isProjectGroup(group.id, name));
  if (forbidden === undefined || deployed.some(({ networkGroups }) => networkGroups !== undefined)) return translation;
  const apps = group.apps.map(({ networkGroups: _groups, outbound: _outbound, aliasGroups: _aliasGroups, ...app }) => app);
  const warning = `the networks are left out, because a deploy token may not join ${forbidden}. The project's owner can apply the file once.`;
  return { ...translation, group: { ...group, apps }, warnings: [...warnings, warning] };
}
