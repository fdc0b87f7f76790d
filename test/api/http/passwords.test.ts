/** Unmodified Mesos frameworks and operators that use HTTP Basic authentication (Mesos 20.1). */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { accessWatch } from "../../../src/api/access-watch.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { loadExternalAuth } from "../../../src/cli/security/external-auth.ts";
import { openMasterHttp } from "../../../src/api/http/master-server.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { connectScheduler } from "../../../src/sdk/index.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Rig } from "../../hostile/rig.ts";
import { Collector } from "../../support/collector.ts";
import { overHttp } from "../../support/scheduler-transports.ts";

const password = (principal: string, secret: string) => ({ authorization: `Basic ${Buffer.from(`${principal}:${secret}`).toString("base64")}` });

test("Mesos 20.1: a framework authenticates as its principal with a password, and other callers are rejected", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "passwords-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "credentials");
  writeFileSync(file, "ads secret\nweb hidden\n");
  const keys = join(folder, "keys.json");
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  writeFileSync(keys, JSON.stringify({ keys: [await exportJWK(publicKey)] }));
  const token = await new SignJWT({ iss: "sso", aud: "mesarch", sub: "ads", exp: Date.now() / 1000 + 600 })
    .setProtectedHeader({ alg: "ES256" })
    .sign(privateKey);
  await using rig = await Rig.start();
  const { log } = rig.telemetry;
  using guests = (await loadExternalAuth(
    { credentials: `file://${file}`, jwtKeys: keys, jwtIssuer: ["sso"], jwtPrincipalPrefix: "none" },
    { log, onHangup: () => {} },
  ))!;
  const security = { callerOf: authentication({ isRequired: true, ...guests }) };
  const server = await openMasterHttp({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    relay: false,
    log,
    security,
    services: () => rig.master,
  });
  t.teardown(() => server.close());
  const way = (headers: Readonly<Record<string, string>>) => overHttp(server.port, "application/json", headers);
  using ads = way(password("ads", "secret"));
  using web = way(password("web", "hidden"));
  const wrongOne = password("ads", "hidden");
  using wrong = way(wrongOne);
  using anonymous = way({});
  using byToken = way({ authorization: `Bearer ${token}` });

  const sdk = (credentials: typeof wrongOne) =>
    connectScheduler({ masters: `http://127.0.0.1:${server.port}`, framework: { name: "sdk", user: "ads" }, ...credentials });
  t.like(await t.throwsAsync(sdk(wrongOne)), { code: "unauthenticated" });
  await using session = await sdk(password("ads", "secret"));
  await session.reconcile();

  const info = { user: "ads", name: "demo", capabilities: [], roles: [], offerFilters: {} };
  const subscribe = { type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo: info, suppressedRoles: [] } };
  for (const unauthenticated of [wrong, anonymous]) {
    const refused = unauthenticated.subscribe(subscribe as never);
    await refused.events.until("an end", () => refused.ended);
    t.is(refused.refusal?.code, 401);
  }
  const stream = ads.subscribe(subscribe as never);
  await stream.events.until("SUBSCRIBED", (events) => events.length > 0);
  const frameworkId = stream.events.items[0]!.subscribed!.frameworkId!;
  const reconcile = { type: Call_Type.RECONCILE, frameworkId, reconcile: { tasks: [] } };
  t.is((await ads.call(reconcile as never, stream.id)).code, 202);
  t.is((await byToken.call(reconcile as never, stream.id)).code, 202, "the same principal");
  const foreign = await web.call(reconcile as never, stream.id);
  t.is(foreign.code, 400);
  t.regex(foreign.message, /principal 'web' does not match/);
  t.is((await anonymous.call(reconcile as never, stream.id)).code, 401);
  stream.leave();
});

test("1.7: a stream ends if its principal is removed and added with a new password, but not if only the password changes", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "passwords-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "credentials");
  writeFileSync(file, "ads secret\nweb hidden\n");
  await using rig = await Rig.start();
  const { log } = rig.telemetry;
  const [clock, logLines] = [new ManualClock(), new Collector<string>()];
  let hangUp = (): void => {};
  const reader = { log: { info: logLines.add, warn: logLines.add }, onHangup: (act: () => void) => void (hangUp = act), clock };
  using guests = (await loadExternalAuth({ credentials: file }, reader))!;
  const security = { callerOf: authentication({ isRequired: true, ...guests }) };
  const server = await openMasterHttp({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    relay: false,
    log,
    security,
    services: () => rig.master,
  });
  t.teardown(() => server.close());
  const subscribed = async (principal: string, secret: string) => {
    const way = overHttp(server.port, "application/json", password(principal, secret));
    t.teardown(() => way[Symbol.dispose]());
    const info = { user: principal, name: principal, capabilities: [], roles: [], offerFilters: {} };
    const stream = way.subscribe({ type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo: info, suppressedRoles: [] } } as never);
    await stream.events.until("SUBSCRIBED", (events) => events.length > 0);
    return stream;
  };
  const [ads, web] = [await subscribed("ads", "secret"), await subscribed("web", "hidden")];
  writeFileSync(file, "web new\n");
  hangUp();
  await logLines.until("the reload message", ({ length }) => length === 1);
  t.false(ads.ended, "the file may be only partly written");
  // The watch has to see the principal missing once; this check runs after that of the stream.
  await new Promise((resolve) => accessWatch.watch(() => ({ code: "refused", message: "" }), resolve));
  writeFileSync(file, "ads other\nweb new\n");
  hangUp();
  await ads.events.until("an end", () => ads.ended);
  t.false(web.ended);
  web.leave();
});
