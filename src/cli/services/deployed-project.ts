/** Reads the definitions that a Compose project has in the cluster. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { parentOf } from "../../frameworks/services/definitions/ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { Client } from "../client.ts";
import { API, call } from "./requests.ts";

export async function deployedServices(client: Client, group: string): Promise<App[]> {
  const views = (await call(client, { path: `${API}/services?${new URLSearchParams({ group })}` })) as ServiceView[];
  // Releases up to 0.3.0 list the services of all groups.
  return views.filter(({ id, status }) => parentOf(id) === group && status !== "removing").map(({ app }) => app);
}
