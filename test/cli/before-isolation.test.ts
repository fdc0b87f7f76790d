/** `service apply` against the real API of a cluster whose network is not isolated. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { handleRequest } from "../../src/frameworks/services/assembly/endpoints.ts";
import { serveApi } from "../../src/sdk/index.ts";
import { FrameworkAddress, Status } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { idle, startApi, userOf } from "../frameworks/services/api/in-process.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";

test("apply stores an allowFrom that has no effect yet only with --before-isolation", async (t) => {
  const { context, queries } = await startApi(t);
  const handle = (request) => handleRequest({ ...context, isIsolated: async () => false, lacksIsolation: async () => true }, request);
  await using server = await serveApi({ ip: "127.0.0.1", port: 0, users: { authenticate: async () => userOf("admin") }, handle });
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  const value = FrameworkAddress.fromPartial({ url: server.url, isConnected: true });
  master.onOperator = ({ call }) =>
    call.$case === "getStatus" ? { $case: "status", value: Status.fromPartial({}) } : { $case: "frameworkAddress", value };
  const directory = mkdtempSync(join(tmpdir(), "mesarch-isolation-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "db.json");
  writeFileSync(file, JSON.stringify(idle("/db", { networks: [{ name: "cluster" }], allowFrom: ["/reports"] })));
  const apply = (...flags: string[]) => runCliInProcess([master.address], "service", "apply", "--detach", ...flags, file);

  const refused = await apply();
  t.is(refused.code, 4, refused.err);
  t.regex(refused.err, /allowFrom would have no effect[^]*--before-isolation/);
  t.is(queries.definition("/db"), undefined);

  const stored = await apply("--before-isolation");
  t.is(stored.code, 0, stored.err);
  t.regex(stored.err, /allowFrom has no effect until the cluster network is isolated/);
  t.is(queries.definition("/db").app.allowFrom.length, 1);
});
