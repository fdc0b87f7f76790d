/** The endpoint from which cron reads the secrets and the search domain of a run. */
import { type ApiRequest, type ApiResponse, MesarchError, type User } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { json } from "../../common/routes.ts";
import { type AccessRequest, CLIENT_HEADER, MAX_JOB_SECRETS } from "../../common/service-access.ts";
import { inTurns } from "../../common/turns.ts";
import { readId, ROOT } from "../definitions/ids.ts";
import { type ApiContext, isAdmin } from "./access.ts";

export async function jobAccess(context: ApiContext, { user, headers, body }: ApiRequest): Promise<ApiResponse> {
  if (headers[CLIENT_HEADER] === undefined || !(await isCron(context, user))) {
    throw new MesarchError("refused", "only the cron framework may read secrets for its jobs", {
      remedy: "Run cron as the principal that --trusted-frameworks binds to it.",
    });
  }
  const request = new Field(await inTurns(parseDocumentInSteps(body))).object(readRequest);
  return json(context.services.queries.jobAccess(request), 200, { "cache-control": "no-store" });
}

/** On a cluster without authentication, cron cannot be distinguished from other callers. */
export async function isCron({ cronPrincipal }: ApiContext, user: User): Promise<boolean> {
  const { principal } = user;
  if (principal === "") return isAdmin(user);
  // A viewer or an operator of the same name may not read even its own secrets.
  const [mayReadOwn] = await user.may("readSecrets", [{ owner: { principal } }]);
  return mayReadOwn === true && principal === (await cronPrincipal());
}

function readRequest(fields: Fields): AccessRequest {
  const group = fields.get("group");
  const secrets = fields.get("secrets")?.list(MAX_JOB_SECRETS) ?? [];
  return { owner: fields.get("owner")?.string() ?? "", secrets: secrets.map((name) => name.string(255)), group: group && readId(group, ROOT) };
}
