/** The endpoints from which standby instances answer DNS queries. */
import { MesarchError, type User } from "../../../../sdk/index.ts";
import { anySignal } from "../../../../util/async/abort.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { ANSWERS_PATH } from "./dns/answer-log.ts";
import type { ServiceNames } from "./dns/service-names.ts";
import type { ApiContext } from "../../api/access.ts";

export interface NamesContext extends ApiContext {
  readonly names: ServiceNames;
}

export const discoveryRoutes: Routes<NamesContext> = {
  [`GET ${ANSWERS_PATH}`]: async (context, { user, query, signal }) => {
    const { answers } = namesFor(context, user);
    const { services } = context;
    const cursor = query.get("after") ?? "";
    using ended = anySignal([signal, services.signal]);
    if (query.get("wait") === "true") await answers.untilChanged(cursor, services.machine.clock, ended.signal);
    return json(answers.after(cursor));
  },
  "GET /mesarch/v1/discovery/:name": (context, { user }, name) => json(namesFor(context, user).lookUp(name)),
};

function namesFor({ names, principal }: NamesContext, user: User): ServiceNames {
  if (user.principal !== principal) throw new MesarchError("refused", "only the framework's own instances may read this; use DNS instead");
  return names;
}
