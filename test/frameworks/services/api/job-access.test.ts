import test from "ava";
import { SERVICE_ACCESS_PATH } from "../../../../src/frameworks/common/service-access.ts";
import { accessReader } from "../../../../src/frameworks/cron/services-client.ts";
import { handleRequest } from "../../../../src/frameworks/services/api/api.ts";
import { serveApi } from "../../../../src/sdk/index.ts";
import { startApi, userOf } from "./in-process.ts";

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
