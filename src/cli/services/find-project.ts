/** Finds the project that a new deploy token is for. */
import type { Project } from "../../core/model/access/caller.ts";
import { isWithin, resolveId, ROOT } from "../../frameworks/services/definitions/ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { API, call } from "./requests.ts";

export async function findProject(client: Client, name: string): Promise<Project> {
  const id = resolveId(name);
  const all = (await call(client, { path: `${API}/services` })) as ServiceView[];
  const services = all.filter((each) => each.status !== "removing" && id !== ROOT && isWithin(each.id, id));
  const [owner, other] = new Set(services.map((each) => each.owner.principal));
  if (owner === undefined) throw new MesarchError("not_found", `there is no project ${id}`, { remedy: "Its owner must apply it once first." });
  if (other === undefined && owner !== "") return { id, owner };
  throw new MesarchError("conflict", `the services of ${id} have ${other === undefined ? "no owner" : "several owners"}`, {
    remedy: "Choose a group with one owner. A service from before the cluster was secured must be removed and applied again.",
  });
}
