/** The endpoints from which cron and `mesarch run` read the search domain and the network groups of a task. Cron also reads secrets. */
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { Field, type Fields } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { readGroupNames } from "../../common/network-groups.ts";
import { json } from "../../common/routes.ts";
import { type AccessRequest, CLIENT_HEADER, MAX_JOB_SECRETS, type ServiceAccess } from "../../common/service-access.ts";
import { inTurns } from "../../common/turns.ts";
import { readId, ROOT } from "../definitions/ids.ts";
import { secretsAndDomainOf } from "../features/names/machine/job-access.ts";
import { groupsFor, isRemembered, omittedGroupsWarning, rememberGroups } from "../features/isolation/machine/joined-groups.ts";
import { type ApiContext, isCron } from "../api/access.ts";

export async function jobAccess(context: ApiContext, { user, headers, body }: ApiRequest): Promise<ApiResponse> {
  if (headers[CLIENT_HEADER] === undefined || !(await isCron(context, user))) {
    throw new MesarchError("refused", "only the cron framework may read secrets for its jobs", {
      remedy: "Run cron as the principal that --trusted-frameworks binds to it.",
    });
  }
  const request = new Field(await inTurns(parseDocumentInSteps(body))).object(readRequest);
  return json(await accessFor(context, request), 200, { "cache-control": "no-store" });
}

export async function networkAccess(context: ApiContext, { user, body }: ApiRequest): Promise<ApiResponse> {
  await user.require("change", { owner: { principal: user.principal } });
  const request = new Field(await inTurns(parseDocumentInSteps(body))).object(readRequest);
  return json(await accessFor(context, { ...request, owner: user.principal, secrets: [] }));
}

async function accessFor({ services }: ApiContext, request: AccessRequest): Promise<ServiceAccess> {
  const { read, command } = services.machine;
  const access = read((state) => secretsAndDomainOf(state, request));
  const networkGroups = read((state) => groupsFor(state, request));
  if (networkGroups !== undefined && !read((state) => isRemembered(state, request.owner, networkGroups))) {
    await command((state) => rememberGroups(state, request.owner, networkGroups), true);
  }
  return { ...access, networkGroups, groupsWarning: read((state) => omittedGroupsWarning(state, request)) };
}

function readRequest(fields: Fields): AccessRequest {
  const group = fields.get("group");
  const secrets = fields.get("secrets")?.list(MAX_JOB_SECRETS) ?? [];
  return {
    owner: fields.get("owner")?.string() ?? "",
    secrets: secrets.map((name) => name.string(255)),
    group: group && readId(group, ROOT),
    networkGroups: readGroupNames(fields.get("networkGroups")),
  };
}
