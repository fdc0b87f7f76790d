import test from "ava";
import { MasterOrigins, MesarchError, serveApi } from "../../../src/sdk/index.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

function originsOf(...addresses: string[]) {
  const cluster = { addresses, queries: 0, isDown: false };
  const clock = new ManualClock();
  const masters = async (): Promise<any> => {
    cluster.queries++;
    if (cluster.isDown) throw new MesarchError("unavailable", "no master");
    return cluster.addresses.map((httpAddress) => ({ httpAddress }));
  };
  return { cluster, clock, origins: new MasterOrigins({ operator: { masters }, isSecure: true, clock }) };
}

test("exactly the masters' origins are allowed, and unknown origins cause few queries", async (t) => {
  const { origins, cluster, clock } = originsOf("m1.example:5050");
  using _ = origins;
  t.true(await origins.has("https://m1.example:5050"));
  for (const other of ["http://m1.example:5050", "https://m1.example:31000", "https://m1.example:5050.example", "null", "https://m2.example:5050"])
    t.false(await origins.has(other), other);
  t.is(cluster.queries, 1);
  cluster.addresses = ["m2.example:5050"];
  clock.advance(1_000);
  t.true(await origins.has("https://m2.example:5050"), "a new master");
  t.true(await origins.has("https://m1.example:5050"), "a dead master's pages are still open");
  cluster.isDown = true;
  clock.advance(60_000);
  t.true(await origins.has("https://m2.example:5050"), "while no master responds");
  cluster.addresses = ["m3.example:5050"];
  cluster.isDown = false;
  clock.advance(1_000);
  cluster.isDown = true;
  t.true(await origins.has("https://m3.example:5050"), "a failed query is repeated soon");
});

test("an API lets pages of allowed origins call it with a token, and no other page", async (t) => {
  const MASTER = "https://m1.example:5050";
  const authenticate = async ({ authorization }): Promise<any> => {
    if (authorization !== "Bearer good") throw new MesarchError("unauthenticated", "no token");
    return { principal: "bob" };
  };
  let handled = 0;
  const handle = async () => (handled++, { status: 200, body: "{}" });
  await using server = await serveApi({ ip: "127.0.0.1", port: 0, users: { authenticate }, origins: new Set([MASTER]), handle });
  const call = async (method: string, origin: string, token?: string) => {
    const { status, headers } = await fetch(server.url, { method, headers: { origin, ...(token && { authorization: `Bearer ${token}` }) } });
    t.is(headers.get("access-control-allow-credentials"), null);
    return [status, headers.get("access-control-allow-origin")];
  };
  t.deepEqual(await call("OPTIONS", MASTER), [204, MASTER]);
  t.deepEqual(await call("POST", MASTER), [401, MASTER]);
  t.deepEqual(await call("OPTIONS", "https://m1.example:31000"), [401, null]);
  t.deepEqual(await call("POST", "https://m1.example:31000", "good"), [403, null]);
  t.is(handled, 0);
  t.deepEqual(await call("POST", MASTER, "good"), [200, MASTER]);
  t.deepEqual(await call("GET", "https://m1.example:31000", "good"), [200, null]);
});
