/** The endpoints for the standby copies of a service's volumes. A move, a recovery or a purge needs the right to change the service. */
import { authorOf } from "../../../core/model/access/holder.ts";
import { randomUUID } from "node:crypto";
import { type ApiRequest, MesarchError, type User } from "../../../sdk/index.ts";
import { documentOf } from "../../common/documents/document.ts";
import { Field } from "../../common/documents/field.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import { takeTurn } from "../../common/turns.ts";
import type { MoveRequest } from "../copy-views.ts";
import { readId, ROOT } from "../definitions/ids.ts";
import { stagingAppOf } from "../definitions/staging.ts";
import type { ChangeOptions } from "../views.ts";
import { type ApiContext, applyAs, isAdmin, notFound, requireOnServices, visibleService } from "./access.ts";
import { ownersAffectedBy } from "./id-owners.ts";
import { changeOptions, flag } from "./requests.ts";

export const copyRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/copies/*": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    return jsonList(context.services.queries.copies(id));
  },
  "DELETE /mesarch/v1/copies/*": async (context, request, name) => {
    const [{ index }, host = ""] = [readTarget(request), textOf(request, "host")];
    const { id, confirm } = await authorize(context, request.user, name, undefined);
    confirm();
    await context.services.purgeCopy(id, index, host);
    return { status: 204 };
  },
  "POST /mesarch/v1/move/*": async (context, request, name) => {
    const wanted = { ...readTarget(request), to: textOf(request, "to") };
    const { id, options, confirm } = await authorize(context, request.user, name, undefined);
    confirm();
    return json(await context.services.move(id, wanted, { ...options, dryRun: flag(request, "dryRun") }));
  },
  "POST /mesarch/v1/recover/*": async (context, request, name) => {
    const wanted = {
      ...readTarget(request),
      from: textOf(request, "from"),
      as: readNewId(textOf(request, "as")),
      isHostOff: flag(request, "hostIsOff"),
      isPreview: flag(request, "dryRun"),
    };
    const { id, options, confirm } = await authorize(context, request.user, name, wanted.as);
    confirm();
    return json(await context.services.recover(id, wanted, options));
  },
};

interface Authorized {
  readonly id: string;
  readonly options: ChangeOptions;
  /** Throws if the decision is outdated. The command must follow without an `await`. */
  readonly confirm: () => void;
}

/** With `newId`, the caller must also be allowed to apply the definition that the new service gets. */
async function authorize(context: ApiContext, user: User, name: string, newId: string | undefined): Promise<Authorized> {
  const { queries } = context.services;
  const { id } = await visibleService(context, user, name);
  const source = queries.definition(id);
  if (source === undefined) throw notFound(id);
  const created = { apps: newId === undefined ? [] : [stagingAppOf(source.app, newId)], groups: [] };
  const facts = (): string => {
    const current = queries.definition(id);
    const owners = ownersAffectedBy(queries, created).map(({ principal }) => principal);
    return JSON.stringify([current?.owner.principal, current?.version, owners]);
  };
  const before = facts();
  await requireOnServices(context, user, "change", [id]);
  if (newId !== undefined) {
    const existing = queries.definition(newId);
    // The framework accepts an existing service only if this request has created it.
    if (existing === undefined) await applyAs(context, user, created, { dryRun: true, createOnly: true, isBeforeIsolation: true });
    else if (existing.owner.principal !== source.owner.principal)
      throw new MesarchError("conflict", `${newId} already exists`, { remedy: "Use another id." });
  }
  const options = { author: authorOf(user), isAdmin: await isAdmin(user) };
  // No command is paused in a turn, so the caller's command can follow `confirm` immediately.
  await takeTurn();
  const confirm = (): void => {
    if (facts() === before) return;
    throw new MesarchError("conflict", "the services changed while the request was being authorized", { remedy: "Repeat the request." });
  };
  return { id, options, confirm };
}

function readTarget(request: ApiRequest): Pick<MoveRequest, "index" | "requestId"> {
  const index = request.query.get("index") ?? "";
  if (!/^\d{1,9}$/.test(index)) throw new MesarchError("invalid", "the index must be a whole number", { remedy: "Add a parameter such as index=0." });
  return { index: Number(index), requestId: changeOptions(request).requestId ?? randomUUID() };
}

/** An empty value is refused, because an unset variable must not turn a recovery into a new service into one in place. */
function textOf({ query }: ApiRequest, name: string): string | undefined {
  const text = query.get(name) ?? undefined;
  if (text === undefined || (text.length > 0 && text.length <= 256)) return text;
  throw new MesarchError("invalid", `the parameter ${name} must have 1 to 256 characters`);
}

function readNewId(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const field = new Field(documentOf(text), "as");
  const id = readId(field, ROOT);
  return id === ROOT ? field.refuse("names no service", "Use an id such as /staging/db.") : id;
}
