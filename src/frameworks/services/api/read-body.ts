/** Reads the definitions of a request, together with the stored definitions that they refer to. */
import { type ApiRequest, MesarchError, type User } from "../../../sdk/index.ts";
import type { DocumentNode, Problem } from "../../common/documents/document.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { inTurns } from "../../common/turns.ts";
import type { App } from "../definitions/app.ts";
import { type Definitions, readDefinitionsInSteps, type ReadOptions } from "../definitions/read-definitions.ts";
import { type History, NO_HISTORY } from "../definitions/saved-app.ts";
import type { ApiContext } from "./access.ts";

export interface BodyOptions extends Pick<ReadOptions, "id" | "kind" | "base" | "isStrict"> {
  /** Each app keeps the top-level fields that the body leaves out. Default false. */
  readonly isPartial?: boolean | undefined;
  /** An app without `instances` keeps its number, as in a partial update. Default false, which gives Marathon's 1. */
  readonly keepsCounts?: boolean | undefined;
  /** The body, if it has been parsed already. */
  readonly document?: DocumentNode | undefined;
}

/** Only a caller that may change a stored definition may start from it, because errors can quote it. */
export async function readBody(
  { services: { queries } }: ApiContext,
  { user, body }: ApiRequest,
  { isPartial = false, keepsCounts = false, document, ...options }: BodyOptions = {},
): Promise<Definitions & { readonly warnings: readonly Problem[] }> {
  if (user.project === undefined) await requireAuthor(user);
  const [mayChange, mayRead] = await Promise.all([permissionByOwner(user, "change"), permissionByOwner(user, "readSecrets")]);
  const current = (id: string): App | undefined => {
    const found = queries.service(id);
    // A new service must not inherit the fields of one that is still being removed.
    if (found?.status === "removing") return undefined;
    if (found === undefined || mayChange(found.owner.principal)) return found?.app;
    throw new MesarchError("refused", `principal '${user.principal}' may not change ${id}`);
  };
  const history = (id: string): History => {
    const owner = queries.definition(id)?.owner.principal;
    if (owner === undefined || !mayChange(owner)) return NO_HISTORY;
    return { versions: queries.versions(id).map((version) => queries.definition(id, version)!), isRedacted: !mayRead(owner) };
  };
  const parsed = document ?? (await inTurns(parseDocumentInSteps(body)));
  const definitions = await inTurns(readDefinitionsInSteps(parsed, { ...options, history, current: isPartial ? current : undefined }));
  return isPartial || keepsCounts ? definitions : { ...definitions, uncounted: undefined };
}

/** Refuses a caller that may not define services, before its body is parsed. */
export function requireAuthor(user: User): Promise<void> {
  return user.require("change", { owner: { principal: user.principal } });
}

/** The ids are not known before the body is read, so this asks about the caller's own services and about those of all owners. */
async function permissionByOwner(user: User, action: "change" | "readSecrets"): Promise<(owner: string) => boolean> {
  const [own, all] = await user.may(action, [{ owner: { principal: user.principal } }, { owner: { principal: "" } }]);
  return (owner) => (owner === user.principal ? own : all) === true;
}
