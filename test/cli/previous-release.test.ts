/** `service apply` during a rolling upgrade, while a services framework of release 0.9.0 is active. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { CURRENT_SERVICES_FEATURE } from "../../src/core/model/releases.ts";
import { SENT_FOR_PREVIOUS_RELEASE } from "../../src/core/model/rolling-upgrade.ts";
import { json } from "../../src/frameworks/common/routes.ts";
import { MesarchError, serveApi } from "../../src/sdk/index.ts";
import { FrameworkAddress, Status } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { userOf } from "../frameworks/services/api/in-process.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";

const PREVIOUS = SENT_FOR_PREVIOUS_RELEASE.servicesFeatures;
const CURRENT = [...PREVIOUS, CURRENT_SERVICES_FEATURE];
const ADVICE = /still runs release 0\.9\.0.*apply the file again after the upgrade/;
const warns = (...warnings: string[]) => json({ changes: [], warnings });

async function serve(t, features: readonly string[], handle, active?: string): Promise<string> {
  const users = { authenticate: async () => userOf("") };
  const server = await serveApi({ ip: "127.0.0.1", port: 0, users, forwardTo: () => active, features, handle });
  t.teardown(() => server[Symbol.asyncDispose]());
  return server.url;
}

async function apply(t, url: string) {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  const value = FrameworkAddress.fromPartial({ url, isConnected: true });
  master.onOperator = ({ call }) =>
    call.$case === "getStatus" ? { $case: "status", value: Status.fromPartial({}) } : { $case: "frameworkAddress", value };
  const directory = mkdtempSync(join(tmpdir(), "mesarch-previous-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "web.json");
  writeFileSync(file, JSON.stringify({ id: "web", cmd: "serve", listenPorts: [{ port: 80, public: true }] }));
  return await runCliInProcess([master.address], "service", "apply", "--dry-run", file);
}

test("a field that release 0.9.0 ignores is named with the advice to upgrade, also behind an upgraded standby", async (t) => {
  const old = await serve(t, PREVIOUS, () => warns("listenPorts: is unknown and has no effect. Remove it."));
  for (const url of [old, await serve(t, CURRENT, t.fail, old)]) {
    const { code, err } = await apply(t, url);
    t.is(code, 0, err);
    t.regex(err, /^warning: listenPorts: is unknown/m);
    t.regex(err, ADVICE);
  }
});

test("a refusal has that advice only if it comes from release 0.9.0", async (t) => {
  const refuse = () => Promise.reject(new MesarchError("invalid", "routes[0].open: is not a field of a route", { remedy: "Use host." }));
  const [old, current] = [await apply(t, await serve(t, PREVIOUS, refuse)), await apply(t, await serve(t, CURRENT, refuse))];
  for (const { err } of [old, current]) t.regex(err, /web\.json: routes\[0\]\.open: is not a field[^]*Use host\./);
  t.regex(old.err, ADVICE);
  t.notRegex(current.err, ADVICE);
});

test("there is no advice without a warning, or from an upgraded framework", async (t) => {
  for (const url of [await serve(t, PREVIOUS, () => warns()), await serve(t, CURRENT, () => warns("it runs outside its quota"))]) {
    const { code, err } = await apply(t, url);
    t.is(code, 0, err);
    t.notRegex(err, ADVICE);
  }
});
