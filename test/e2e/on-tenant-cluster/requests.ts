/** A framework checks a caller's permission before it spends time on the caller's document. */
import { writeFileSync } from "node:fs";
import test from "ava";
import { ApiClient } from "../../../src/sdk/index.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { borrowCluster } from "./cluster.ts";

test.serial("a viewer's body is refused before any route sees it, and a tenant's is parsed", async (t) => {
  await using secured = await borrowCluster();
  writeFileSync(secured.file("token"), await secured.admin("token", "create", "framework", "cron", "--role=%"));
  await startCron(secured.cluster, `--token=${secured.file("token")}`, `--identity=${secured.file("cron")}`);
  const clientOf = async (kind: string): Promise<ApiClient> => {
    const identity = await secured.login(kind, `a-${kind}`);
    return new ApiClient({ name: "cron", identity, operator: secured.operatorOf(`a-${kind}`) });
  };
  const [viewer, tenant] = [await clientOf("viewer"), await clientOf("framework")];
  const malformed = { method: "PUT", path: "/mesarch/v1/jobs", body: Buffer.from("{") };

  await t.throwsAsync(tenant.call(malformed), { code: "invalid" });
  await t.throwsAsync(viewer.call(malformed), { code: "refused" });
  await t.throwsAsync(viewer.call({ ...malformed, path: "/unknown" }), { code: "refused" });
});
