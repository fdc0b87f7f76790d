/** The endpoints with which users search the failed requests, and the one at which ingresses answer. */
import { shareKeyOf } from "../../../../core/model/bounds/share-key.ts";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../../sdk/index.ts";
import type { PeerEndpoint } from "../../../common/framework.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { takeTurn } from "../../../common/turns.ts";
import { type FailedRequest, INQUIRY_PATH, type InquiryResponse, MAX_CLIENT_ID_LENGTH, type Search } from "../../../routing/failed-requests.ts";
import { INGRESS_PRINCIPAL } from "../../../routing/table.ts";
import { type ApiContext, maySeeAll, visibleService, visibleServices } from "../../api/access.ts";
import { pollWhileActive } from "../../api/long-poll.ts";
import type { Services } from "../../services.ts";
import { inquire, pollInquiries } from "./inquiries.ts";
import { readPoll } from "./read-poll.ts";
import { failedRequestsView } from "./views.ts";

export const failedRequestRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/errors/*": async (context, request, name) => {
    const { id } = await visibleService(context, request.user, name);
    return search(context, request, { service: id, owner: ownerOf(context.services, id) ?? "" });
  },
  "GET /mesarch/v1/failed-requests": (context, request) => {
    const id = request.query.get("id");
    if (!id) throw new MesarchError("invalid", "the parameter id is missing", { remedy: "Set it to a response's X-Request-Id." });
    return search(context, request, { requestId: id.slice(0, MAX_CLIENT_ID_LENGTH) });
  },
};

/** `active` returns undefined unless this instance is the active one. */
export function inquiryEndpoint(active: () => Services | undefined): PeerEndpoint {
  return {
    path: INQUIRY_PATH,
    otherCaller: INGRESS_PRINCIPAL,
    async handle(request) {
      const poll = readPoll(request);
      const questions = await pollWhileActive(active(), request.signal, (machine, ended) => pollInquiries(machine, poll, ended));
      return json({ questions } satisfies InquiryResponse);
    },
  };
}

/** A record whose service is unknown, removed or has another owner now is shown only to a caller that may view all services. */
async function search(context: ApiContext, request: ApiRequest, wanted: Search): Promise<ApiResponse> {
  const { services } = context;
  const caller = request.user.principal === "" ? request.address : shareKeyOf(request.user);
  const result = await pollWhileActive(services, request.signal, (machine, ended) => inquire(machine, caller, wanted, ended));
  const ids = new Set(result.findings.flatMap(({ requests }) => requests.flatMap(({ service }) => service ?? [])));
  const seesAll = await maySeeAll(request.user);
  const visible = await visibleServices(context, request.user, [...ids]);
  const owners = new Map<string | undefined, string | undefined>(visible.map(({ id }) => [id, ownerOf(services, id)]));
  await takeTurn();
  const isVisible = ({ service, owner }: FailedRequest): boolean => seesAll || (owner !== undefined && owners.get(service) === owner);
  return json(failedRequestsView(result, wanted, isVisible), 200, { "cache-control": "no-store" });
}

function ownerOf({ queries }: Services, id: string): string | undefined {
  return queries.definition(id)?.owner.principal;
}
