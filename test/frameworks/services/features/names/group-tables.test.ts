import test from "ava";
import type { TablesRequest, TablesResponse } from "../../../../../src/core/model/network/group-table.ts";
import { searchDomain } from "../../../../../src/frameworks/common/search-domain.ts";
import { groupTables } from "../../../../../src/frameworks/services/features/names/agent-endpoint.ts";
import type { Services } from "../../../../../src/frameworks/services/services.ts";
import type { ApiRequest } from "../../../../../src/sdk/index.ts";
import { idle, startApi, userOf } from "../../api/in-process.ts";

const domain = searchDomain("/shop", "admin", "services.mesarch");

async function poll(services: Services | undefined, agentId: string, tables: TablesRequest["tables"]): Promise<TablesResponse["tables"]> {
  const request = {
    method: "POST",
    user: userOf("agent"),
    body: Buffer.from(JSON.stringify({ agentId, tables })),
    signal: new AbortController().signal,
  };
  const { body } = await groupTables(services, request as unknown as ApiRequest);
  return (JSON.parse(body as string) as TablesResponse).tables;
}

test("22.5 the polls of all followers end at a change of their table, and at no other", async (t) => {
  const { succeed, context } = await startApi(t);
  const [first] = await poll(context.services, "a0", [{ domain }]);
  t.deepEqual(first!.table, { names: [], targets: [] });
  const polls = Array.from({ length: 100 }, (_, i) => poll(context.services, `a${i}`, [{ domain, revision: first!.revision }]));
  await succeed("POST /v2/apps", idle("/blog/db"));
  await succeed("POST /v2/apps", idle("/shop/db"));
  const { stableAddress } = await succeed("GET /mesarch/v1/services/shop/db");
  for (const [update] of await Promise.all(polls)) t.deepEqual(update!.table.names[0], { name: "db", addresses: [stableAddress] });
});

test("22.5 an agent's poll ends its earlier one", async (t) => {
  const { services } = (await startApi(t)).context;
  const [first] = await poll(services, "a", [{ domain }]);
  const earlier = poll(services, "a", [{ domain, revision: first!.revision }]);
  t.deepEqual([await poll(services, "a", [{ domain }]), await earlier], [[first], []]);
});

test("22.5 only an active instance with a master sends tables", async (t) => {
  const { context, session } = await startApi(t);
  await t.throwsAsync(poll(undefined, "a", [{ domain }]), { code: "unavailable" });
  session.leader = undefined;
  await t.throwsAsync(poll(context.services, "a", [{ domain }]), { code: "unavailable" });
});
