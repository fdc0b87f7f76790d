/** Lists, restores and purges removed services, as far as the caller may. */
import { definitionWithoutSecrets } from "../../../core/model/redaction/definitions.ts";
import { MesarchError, type User } from "../../../sdk/index.ts";
import { runToEnd } from "../../common/steps.ts";
import type { App } from "../definitions/app.ts";
import { parentOf, resolveId } from "../definitions/ids.ts";
import type { RemovalRecord } from "../machine/records.ts";
import { nothingKept } from "../machine/commands/volume-commands.ts";
import type { ChangeOptions, ChangeResult } from "../views.ts";
import { type ApiContext, changeAs, targetOf } from "./access.ts";
import { ownersAffectedBy } from "./id-owners.ts";

export async function visibleRemovals({ services }: ApiContext, user: User, id?: string): Promise<RemovalRecord[]> {
  const removals = services.queries.removals(id);
  const mayView = await user.may("view", removals.map(targetOf));
  return removals.filter((_, i) => mayView[i]);
}

/** The last definitions of the removed services directly in a group whose volumes an `apply` of the caller would continue with. */
export async function keptDefinitions(context: ApiContext, user: User, group: string): Promise<App[]> {
  const { queries } = context.services;
  const principal = user.project?.owner ?? user.principal;
  const own = queries
    .removals()
    .filter(({ app, owner, setAside }) => setAside === undefined && owner.principal === principal && parentOf(app.id) === group);
  const byId = new Map(own.sort((a, b) => (a.version < b.version ? -1 : 1)).map((record) => [record.app.id, record]));
  const latest = [...byId.values()];
  const [mayView, mayRead] = await Promise.all([user.may("view", latest.map(targetOf)), user.may("readSecrets", latest.map(targetOf))]);
  return latest.flatMap(({ app }, i) => (mayView[i] === true ? [mayRead[i] === true ? app : definitionWithoutSecrets(app)] : []));
}

/** Returns a removal that the caller may change. The version may be omitted if the caller sees only one, or only one of the preferred kind. */
export async function chooseRemoval(
  context: ApiContext,
  user: User,
  name: string,
  version: string | null,
  prefers?: "service" | "index",
): Promise<RemovalRecord> {
  const id = resolveId(name);
  const all = (await visibleRemovals(context, user, id)).filter((each) => version === null || each.version === version);
  const preferred = all.filter(({ setAside }) => prefers === (setAside === undefined ? "service" : "index"));
  const found = preferred.length > 0 ? preferred : all;
  if (found.length === 0) throw nothingKept(id);
  if (found.length > 1) {
    throw new MesarchError("conflict", `volumes are kept from ${found.length} removals of ${id}`, {
      remedy: "Add the time of one, as mesarch data kept shows it.",
    });
  }
  await user.require("change", targetOf(found[0]!));
  return found[0]!;
}

/** The id is checked like that of a new service, because another tenant may have taken its group meanwhile. */
export async function restoreAs(
  context: ApiContext,
  user: User,
  { app, version, owner: { principal } }: RemovalRecord,
  options: ChangeOptions,
): Promise<ChangeResult> {
  const { services, names } = context;
  const targets = ownersAffectedBy(services.queries, { apps: [app], groups: [] }).map((owner) => ({ owner }));
  if ((await user.may("change", targets)).includes(false)) {
    throw new MesarchError("refused", `${app.id} cannot be restored, because that id belongs to another principal now`, { remedy: "Ask an admin." });
  }
  // The owner gets the volumes back even if an uploaded image was lost, and can then upload another.
  return changeAs({ ...context, uploads: undefined }, user, [app.id], options, (checked) => {
    runToEnd(names.checkFree([app.id], principal));
    return services.restore(app.id, version, checked);
  });
}
