/** Reads the definitions that a Compose project has in the cluster, and recognizes a framework that is too old for it. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { parentOf } from "../../frameworks/services/definitions/ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { API, call } from "./requests.ts";

export async function deployedServices(client: Client, group: string): Promise<App[]> {
  const views = (await call(client, { path: `${API}/services?${new URLSearchParams({ group })}` })) as ServiceView[];
  // Releases up to 0.3.0 list the services of all groups.
  return views.filter(({ id, status }) => parentOf(id) === group && status !== "removing").map(({ app }) => app);
}

/** Throws if `error` is how the releases up to 0.3.0 refuse a `sharedPath`. */
export function requireSharedVolumes(error: unknown): void {
  if (!(error instanceof MesarchError) || !error.message.includes("needs exactly one of hostPath, persistent and secret")) return;
  throw new MesarchError("refused", "the services framework is of an earlier release, in which services cannot share volumes; nothing was changed", {
    remedy: "Upgrade all hosts first; see docs/upgrade.md.",
  });
}
