/** The endpoint from which the services framework learns which jobs need a secret, before it removes that secret. */
import { type ApiRequest, MesarchError, systemClock, type User } from "../../../sdk/index.ts";
import { pacer } from "../../common/machine-runner.ts";
import { json, type Routes } from "../../common/routes.ts";
import { SECRET_USERS_PATH } from "../../common/service-access.ts";
import { secretsOf } from "../jobs/job.ts";
import type { ApiContext } from "./access.ts";

export const secretUserRoutes: Routes<ApiContext> = {
  [`GET ${SECRET_USERS_PATH}`]: async (context, { user, query }: ApiRequest) => {
    const [owner, secret] = [query.get("owner") ?? "", query.get("secret") ?? ""];
    if (!(await mayAsk(context, user, owner))) {
      throw new MesarchError("refused", "only its owner and the services framework may list the jobs that use a secret", {
        remedy: "Run the services framework as the principal that --trusted-frameworks binds to it.",
      });
    }
    const names: string[] = [];
    const pace = pacer(systemClock);
    for (const name of context.cron.names().toSorted()) {
      const job = context.cron.view(name);
      const sources = job?.owner.principal === owner ? secretsOf(job.spec) : [];
      if (sources.includes(secret) || sources.includes(`/${secret}`)) names.push(name);
      await pace();
    }
    return json(names);
  },
};

async function mayAsk({ servicesPrincipal }: ApiContext, user: User, owner: string): Promise<boolean> {
  const targets = [owner, user.principal].map((principal) => ({ owner: { principal } }));
  // A viewer or an operator with the framework's name may not read even its own secrets.
  const [mayRead, mayReadOwn] = await user.may("readSecrets", targets);
  return mayRead === true || (mayReadOwn === true && user.principal === (await servicesPrincipal()));
}
