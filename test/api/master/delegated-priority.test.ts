/** The check that services and cron ask of the master before they store a user's definition. */
import test from "ava";
import { Delegation } from "../../../src/api/master/delegation.ts";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { readJob } from "../../../src/frameworks/cron/jobs/read-job.ts";
import { launchRequestOf as launchOfJob } from "../../../src/frameworks/cron/jobs/task-info.ts";
import { launchRequestOf as launchOfService } from "../../../src/frameworks/services/launch/task-info.ts";
import { type User, Users } from "../../../src/sdk/delegation/users.ts";
import { definitions } from "../../frameworks/services/definitions.ts";

const META = {
  priorities: {
    roles: [
      { role: "shop/prod", priority: "critical" },
      { role: "shop/reports", priority: "batch" },
    ],
  },
};

function tenant(): Promise<User> {
  const delegation = new Delegation({ trustedFrameworks: new Map([["services", "services"]]) }, { call: async () => {} }, () => META);
  const identify = async () => ({ kind: "framework", principal: "shop", users: ["shop"] });
  const authorize = (request) => delegation.authorize(request, { kind: "framework", principal: "services" }, identify);
  return new Users({ operator: { authorize } }).authenticate({ authorization: "Bearer shop" });
}

const launches = {
  service: (fields: object) => launchOfService(definitions({ id: "web", cmd: "serve", ...fields }).apps[0]),
  job: (fields: object) => launchOfJob(readJob(documentOf({ name: "report", command: "work", ...fields })).spec),
};

for (const [kind, launchOf] of Object.entries(launches)) {
  test(`20.1: a tenant may apply a ${kind} only with the priority of its role or a lower one`, async (t) => {
    const user = await tenant();
    const apply = (role: string, priority: string) => user.authorizeLaunch(launchOf({ role, priority }));
    t.like(await apply("shop", "batch"), { principal: "shop" });
    t.like(await apply("shop/prod", "critical"), { principal: "shop" });
    await t.throwsAsync(apply("shop", "critical"), { code: "refused", message: /mesarch role priority ROLE critical/ });
    await t.throwsAsync(apply("shop/reports", "normal"), { code: "refused", message: /mesarch role priority ROLE normal/ });
  });
}
