import test from "ava";
import { STABLE_ADDRESSES_LABEL } from "../../../../src/core/model/network/group-table.ts";
import { labelOf } from "../../../../src/core/model/labels.ts";
import { SERVICE_ACCESS_PATH } from "../../../../src/frameworks/common/service-access.ts";
import type { JobSpec } from "../../../../src/frameworks/cron/jobs/job.ts";
import { taskInfoOf } from "../../../../src/frameworks/cron/jobs/task-info.ts";
import { accessReader } from "../../../../src/frameworks/cron/services-client.ts";
import { handleRequest } from "../../../../src/frameworks/services/assembly/endpoints.ts";
import { secretsAndDomainOf } from "../../../../src/frameworks/services/features/names/machine/job-access.ts";
import { serveApi } from "../../../../src/sdk/index.ts";
import { idle, startApi, userOf } from "../api/in-process.ts";

const REQUEST = { owner: "", secrets: ["key"] };
const readAt = (url: string) => accessReader({ findFramework: async () => ({ url, principal: "" }) } as never, undefined)(REQUEST);

/** Returns the URLs of the active instance and of a standby. Every caller has this principal. */
async function serve(t, principal: string): Promise<string[]> {
  const { context } = await startApi(t);
  await context.services.putSecret("", "key", Buffer.from("s3"));
  const handle = (request) => handleRequest({ ...context, cronPrincipal: async () => "scheduler" } as never, request);
  const options = { ip: "127.0.0.1", port: 0, users: { authenticate: async () => userOf(principal) }, handle };
  const active = await serveApi(options);
  const standby = await serveApi({ ...options, forwardTo: () => active.url });
  for (const server of [active, standby]) t.teardown(() => server[Symbol.asyncDispose]());
  return [active.url, standby.url];
}

test("without authentication, cron reads a secret, but a web page of the same origin does not", async (t) => {
  for (const url of await serve(t, "")) {
    t.deepEqual(await readAt(url), { secrets: { key: btoa("s3") } });
    const response = await fetch(url + SERVICE_ACCESS_PATH, { method: "POST", headers: { origin: url }, body: JSON.stringify(REQUEST) });
    t.like(await response.json(), { code: "refused" });
  }
});

test("with authentication, only the principal that is bound to cron reads a secret", async (t) => {
  const readAs = async (principal: string) => readAt((await serve(t, principal))[0]);
  t.deepEqual(await readAs("scheduler"), { secrets: { key: btoa("s3") } });
  for (const principal of ["admin", "cron", "eve"]) t.like(await readAs(principal), { code: "refused" });
});

test("a job gets stable addresses only in a group whose services have them", async (t) => {
  const { succeed, context } = await startApi(t, { settings: { dnsDomain: "services.mesarch" } });
  await succeed("PUT /mesarch/v1/services", idle("/shop/db", { stableAddresses: true }));
  await succeed("PUT /mesarch/v1/services", idle("/blog/db"));
  const spec = { name: "dump", command: "true", cpus: 0.1, mem: 32, disk: 0, gpus: 0 } as JobSpec;
  const labelIn = (group: string): string | undefined => {
    const access = context.services.machine.read((state) => secretsAndDomainOf(state, { owner: "admin", secrets: [], group }));
    return labelOf(taskInfoOf(spec, { taskId: "t", host: "h", dueAt: 0, attempt: 1, hostPorts: [], access }), STABLE_ADDRESSES_LABEL);
  };
  t.deepEqual([labelIn("/shop"), labelIn("/blog")], ["", undefined]);
});
