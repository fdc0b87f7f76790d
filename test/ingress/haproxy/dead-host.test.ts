/** The packets of an instance's host vanish, and the routing table stays as it is, as while the services framework is down. */
import ava, { type ExecutionContext } from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import type * as Rig from "./remote-rig.ts";

const test = ava.serial.skipIf(Isolation.missing ?? IngressTools.missing);
const TCP_PORT = 5432;
const ROUTES = ["a.test", TCP_PORT];
const KINDS = [{ method: "GET" }, { method: "POST" }, { port: TCP_PORT }];

async function openHosts(t: ExecutionContext) {
  const { hosts, end } = await isolatedHosts(2);
  const [near, far] = hosts.map((host) => host.load<typeof Rig>(import.meta.resolve("./remote-rig.ts")));
  t.teardown(() => near.close().finally(end));
  await near.open({ connectTimeoutMs: 500, ...(process.env["MESARCH_HAPROXY"] && { program: process.env["MESARCH_HAPROXY"] }) });
  const instances = { near: await near.serve("near", hosts[0].address, false), far: await far.serve("far", hosts[1].address, true) };
  return { near, far, farHost: hosts[1], instances };
}

for (const when of ["at a start", "at run time"]) {
  test(`no request fails when a host dies, and HAProxy avoids it until it returns, with instances added ${when}`, async (t) => {
    const { near, farHost, instances } = await openHosts(t);
    if (when === "at run time") await near.route(ROUTES, []);
    await near.route(ROUTES, [instances.near, instances.far]);
    async function respondents(options: object): Promise<string> {
      const names = await Promise.all(Array.from({ length: 6 }, () => near.get("a.test", options)));
      return [...new Set(names)].sort().join();
    }
    const untilBoth = (options: object) => eventually("both instances", async () => (await respondents(options)) === "far,near");
    for (const options of KINDS) await untilBoth(options);

    await farHost.setLink("down");
    const results = new Set<string>();
    await eventually("requests without a failed attempt", async () => {
      const before = await near.retries();
      for (const result of await Promise.all(KINDS.map(respondents))) results.add(result);
      return (await near.retries()) === before;
    });
    t.deepEqual([...results], ["near"]);
    t.true((await near.retries()) > 0);

    await farHost.setLink("up");
    for (const options of KINDS) await untilBoth(options);
  });
}

test("a GET is repeated and a POST fails if the host dies after receiving them", async (t) => {
  const { near, far, farHost, instances } = await openHosts(t);
  await near.route(ROUTES, [instances.far]);
  const responses = Promise.all(["GET", "POST"].map((method) => near.get("a.test/hold", { method })));
  const received: string[] = [];
  await eventually("both requests", async () => received.push(...(await far.takeRequests())) === 2);
  await near.route(ROUTES, [instances.near, instances.far]);
  await farHost.setLink("down");
  t.deepEqual(await responses, ["near", 502]);
  t.deepEqual(await near.takeRequests(), ["GET /hold"]);
});
