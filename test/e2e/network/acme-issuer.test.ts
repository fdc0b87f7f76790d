/** The issuer against a real ACME server, with a clock that the test advances. */
import { once } from "node:events";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { followRoutingTable } from "../../../src/frameworks/routing/follower.ts";
import { INGRESS_PRINCIPAL } from "../../../src/frameworks/routing/table.ts";
import { startIssuer } from "../../../src/frameworks/services/features/routes/acme/issuer.ts";
import { systemClock } from "../../../src/sdk/index.ts";
import { idle, startApi } from "../../frameworks/services/api/in-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Pebble, startPebble } from "../../support/pebble.ts";

test.skipIf(Pebble.missing)("a failed order is explained and repeated, and the certificate is renewed unattended", async (t) => {
  let skippedMs = 0;
  const clock = { now: () => systemClock.now() + skippedMs, wall: Date.now, after: (ms, run) => systemClock.after(ms / 10, run) };
  const { call, succeed, context, queries } = await startApi(t, { clock });
  const { signal, services } = context;
  let table;
  await using ingress = createServer(({ url }, response) => response.end(table.challenges.get(url.split("/").at(-1))));
  await once(ingress.listen(0, "127.0.0.1"), "listening");
  const httpPort = ingress.address().port;
  void followRoutingTable({
    client: { call: async ({ path, headers }) => ({ body: await call(`GET ${path}`, undefined, INGRESS_PRINCIPAL, headers) }) },
    apply: async (received) => void (table = received),
    status: () => ({ host: "127.0.0.1", httpPort, httpsPort: 443 }),
    onError: (error) => t.log(error),
    signal,
  });
  using folder = mkdtempDisposableSync(join(tmpdir(), "mesarch-acme-"));
  const resolvable = new Set<string>();
  await using pebble = await startPebble((name) => join(folder.path, name), httpPort, resolvable);
  startIssuer(services.machine, { info: () => {}, warn: (_message, fields) => t.log(fields) }, signal);
  skippedMs += 10_000;
  const route = () => queries.routes("/web")[0];
  const failure = () => eventually("a failure", () => route().problem?.code === "certificate_failed" && route().problem.message);
  const key = () => table.certificates.get("shop.test")?.key;

  await succeed("PUT /mesarch/v1/services", idle("web", { routes: [{ host: "shop.test", tls: "auto" }] }));
  await succeed("PUT /mesarch/v1/acme", { directory: pebble.directory });
  t.regex(await failure(), /self-signed certificate/);
  await succeed("PUT /mesarch/v1/acme", { directory: pebble.directory, trustedRoots: readFileSync(pebble.trustFile, "utf8") });
  t.regex(await failure(), /Check that shop.test leads to port 80/);

  resolvable.add("shop.test");
  skippedMs += 3_600_000;
  const first = await eventually("the certificate", key);
  t.is(route().problem, undefined);
  skippedMs += 0.7 * (route().certificateExpiresAt - Date.now());
  await eventually("the renewal", () => key() !== first);
  t.truthy(key());
  await eventually("no challenge", () => table.challenges.size === 0);
});
