/** The endpoints for the volumes of a service. Those that change something need the right to change the service. */
import { authorOf } from "../../../core/model/access/holder.ts";
import { MesarchError, type User } from "../../../sdk/index.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import { resolveId } from "../definitions/ids.ts";
import { type ApiContext, requireOnServices, visibleService } from "./access.ts";
import { chooseRemoval, keptDefinitions } from "./removals.ts";
import { flag } from "./requests.ts";

export const volumeRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/volumes/*": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    return jsonList(context.services.queries.volumes(id));
  },
  "GET /mesarch/v1/kept-definitions/*": async (context, { user }, name) => jsonList(await keptDefinitions(context, user, resolveId(name))),
  "POST /mesarch/v1/wipe/*": async (context, { user, query }, name) => {
    await context.services.wipe(await changeable(context, user, name), query.get("volume") ?? "");
    return { status: 204 };
  },
  // This is no option of the wipe, because release 0.3.0 would ignore the option and destroy the volumes.
  "POST /mesarch/v1/set-aside/*": async (context, { user, query }, name) => {
    const kept = await context.services.wipe(await changeable(context, user, name), query.get("volume") ?? "", { keeps: true });
    return json({ kept });
  },
  "POST /mesarch/v1/switch-back/*": async (context, request, name) => {
    const id = await changeable(context, request.user, name);
    const { version } = await chooseRemoval(context, request.user, name, request.query.get("version"), "index");
    // A switch keeps the volumes that it leaves. Without the time, a repeated request would choose those, and undo the switch.
    if (!request.query.has("version")) {
      throw new MesarchError("invalid", `the time of the kept volumes of ${id} is missing`, {
        remedy: `Run mesarch data restore kept ${id} ${version}.`,
      });
    }
    return json({ kept: await context.services.switchVolumes(id, version, { force: flag(request, "force") }) });
  },
  "POST /mesarch/v1/import/*": async (context, { user, query }, name) => {
    await context.services.beginImport(await changeable(context, user, name), query.get("volume") ?? "");
    return { status: 204 };
  },
  "POST /mesarch/v1/release-host/*": async (context, { user, query }, name) => {
    const id = await changeable(context, user, name);
    const [index, agentId] = [query.get("index") ?? "", query.get("agent")];
    if (!/^\d{1,9}$/.test(index) || !agentId) throw new MesarchError("invalid", "the request needs the index and the agent of an entry in hostPaths");
    await context.services.releaseHome(id, { index: Number(index), agentId, author: authorOf(user) });
    return { status: 204 };
  },
  "POST /mesarch/v1/accept/*": async (context, request, name) => {
    const { user, query } = request;
    const index = query.get("index");
    if (index !== null && !/^\d{1,9}$/.test(index)) throw new MesarchError("invalid", "the index must be a whole number");
    const id = await changeable(context, user, name);
    const options = { author: authorOf(user), isHostOff: flag(request, "hostIsOff") };
    const accepted = await context.services.accept(id, index === null ? undefined : Number(index), options);
    const named = new Set(index === null ? accepted : [Number(index)]);
    const { copies = [], notices = [] } = context.services.queries.service(id) ?? {};
    const doubt = index === null ? undefined : copies.find((view) => view.index === Number(index))?.doubt;
    const isHeld = notices.some(({ code, indexes }) => code === "volume_lost" && indexes.some((each) => named.has(each)));
    return json({ accepted, doubt, isHeld: isHeld || undefined });
  },
};

export async function changeable(context: ApiContext, user: User, name: string): Promise<string> {
  const { id } = await visibleService(context, user, name);
  await requireOnServices(context, user, "change", [id]);
  return id;
}
