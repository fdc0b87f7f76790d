/** The endpoints from which standby instances answer DNS queries. */
import { MesarchError, type User } from "../../../../sdk/index.ts";
import { json, type Routes } from "../../../common/routes.ts";
import type { ServiceNames } from "./dns/service-names.ts";
import type { ApiContext } from "../../api/access.ts";

export interface NamesContext extends ApiContext {
  readonly names: ServiceNames;
}

export const discoveryRoutes: Routes<NamesContext> = {
  "GET /mesarch/v1/discovery": (context, { user, query }) => json(namesFor(context, user).answers.after(query.get("after") ?? "")),
  "GET /mesarch/v1/discovery/:name": (context, { user }, name) => json(namesFor(context, user).lookUp(name)),
};

function namesFor({ names, principal }: NamesContext, user: User): ServiceNames {
  if (user.principal !== principal) throw new MesarchError("refused", "only the framework's own instances may read this; use DNS instead");
  return names;
}
