/** The example in examples/patroni on three hosts, under a client that places orders. The stalls are only logged. */
import { loadavg } from "node:os";
import test, { type ExecutionContext } from "ava";
import { AppCluster } from "../support/clusters/app-cluster/cluster.ts";
import { missingPatroni, pushPatroni } from "../support/clusters/app-cluster/patroni-image.ts";
import { eventually } from "../support/time/eventually.ts";
import type { IsolatedHost } from "../support/hosts/isolated-hosts.ts";

const Patroni = { missing: AppCluster.missing ?? missingPatroni };
const onHosts = test.serial.skipIf(Patroni.missing);
const SHOP = "http://orders.example/";
const TIMEOUT_MS = 1_800_000;
/** A shorter pause between two acknowledged orders is not logged. */
const STALL_MS = 1_500;

let cluster: AppCluster;
let image: string;
let hasFailed = false;
const acknowledged: number[] = [];

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const apply = (variables = "") =>
  cluster.hosts[0].sh(
    `IMAGE=${image} ${variables} mesarch service apply /run/tests/examples/patroni/compose.yaml --publish --timeout 2m --wait 25m 2>&1`,
  );
const service = (id: string) => cluster.admin.callServices("GET", `/mesarch/v1/services/orders/${id}`);

/** Waits until all instances are ready, and returns the host of the primary. */
async function untilHealthy(): Promise<IsolatedHost> {
  for (const id of ["etcd", "db", "web"]) await eventually(`a healthy ${id}`, async () => (await service(id)).health.state === "healthy");
  return eventually("a primary", primaryHost);
}

async function primaryHost(): Promise<IsolatedHost | undefined> {
  const primary = (await service("db")).instances.find(({ isPrimary }) => isPrimary);
  return cluster.hosts.find(({ name }) => name === primary?.host);
}

/** Places orders through these hosts before, during and after `disturb`, and asserts that no acknowledged order has ever been lost. */
async function underOrders(t: ExecutionContext, hosts: readonly IsolatedHost[], disturb: () => Promise<unknown>): Promise<void> {
  const ingresses = hosts.map(({ address }) => address);
  const succeed = (method: string) =>
    eventually(`a successful ${method}`, async () => {
      const { status, body } = await cluster.client.request(ingresses[0], SHOP, method);
      return status === 200 && JSON.parse(body);
    });
  acknowledged.push(await succeed("POST"));
  await cluster.client.start(ingresses, SHOP, "POST", 400);
  await cluster.client.progress();
  await disturb();
  acknowledged.push(await succeed("POST"));
  await cluster.client.progress();
  const placed = (await cluster.client.stop()).filter(({ status }) => status === 200);
  acknowledged.push(...placed.map(({ body }) => Number(body)));

  const times = placed.map(({ sentAt, durationMs }) => sentAt + durationMs).sort((a, b) => a - b);
  const stalls = times.map((time, at) => time - (times[at - 1] ?? time)).filter((pause) => pause >= STALL_MS);
  t.log(`${placed.length} orders; stalls in ms: ${stalls.join(", ") || "none"}; load: ${loadavg()[0].toFixed(1)}`);
  t.is(new Set(acknowledged).size, acknowledged.length, "no id was given out twice");
  t.deepEqual([...new Set(acknowledged).difference(new Set(await succeed("GET")))], [], "no order is lost");
}

function scenario(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  onHosts(title, async (t) => {
    t.timeout(TIMEOUT_MS);
    if (hasFailed) return t.fail("an earlier scenario has failed");
    await run(t).catch(async (error) => {
      hasFailed = true;
      t.log(await cluster?.logs());
      throw error;
    });
  });
}

const untilMovedFrom = (host: IsolatedHost) => eventually("another primary", async () => ![undefined, host].includes(await primaryHost()));

scenario("the example deploys, and its names distinguish the primary from the standbys", async (t) => {
  cluster = await AppCluster.start({ hosts: 3, without: ["cron"] });
  const [h1] = cluster.hosts;
  image = await pushPatroni(cluster, "orders:1");
  for (const name of ["admin-password", "replication-password", "password"])
    await h1.sh(`echo the-${name} | mesarch secret set orders-${name} --timeout 2m`);
  await apply();
  const primary = await untilHealthy();
  t.regex(await h1.sh("mesarch service status orders/db --timeout 2m"), new RegExp(`ready, primary +${primary.name} `));
  const inWeb = (script: string) => eventually(script, () => h1.sh(`mesarch service exec orders/web -- sh -c '${script}'`));
  const isStandby = (host: string) => inWeb(`PGPASSWORD=the-password psql -U orders -h ${host} -Atc "select pg_is_in_recovery()"`);
  t.deepEqual([await isStandby("db"), await isStandby("standby.db")], ["f", "t"]);
  t.is(await inWeb("cat /proc/sys/net/ipv4/tcp_retries2"), "6");
});

scenario("no acknowledged order is lost when the primary's host loses power", async (t) => {
  const victim = await untilHealthy();
  await underOrders(t, cluster.without(victim), async () => {
    await victim.cutPower();
    await untilMovedFrom(victim);
  });
  await cluster.powerOn(victim);
});

scenario("no acknowledged order is lost when the primary's host is cut off, and returns", async (t) => {
  const victim = await untilHealthy();
  await underOrders(t, cluster.without(victim), async () => {
    await victim.setLink("down");
    await untilMovedFrom(victim);
    await victim.setLink("up");
    await cluster.untilComplete();
    t.not(await untilHealthy(), victim);
  });
});

scenario("an update changes the primary once, and loses no acknowledged order", async (t) => {
  const before = await untilHealthy();
  const promotions = async () => {
    const events = await cluster.admin.callServices("GET", "/mesarch/v1/events/orders/db");
    return events.reduce((sum, { kind, count = 1 }) => sum + (kind === "primary" ? count : 0), 0);
  };
  const earlier = await promotions();
  await underOrders(t, cluster.hosts, () => apply("LOG_LEVEL=WARNING"));
  t.not(await untilHealthy(), before);
  t.is((await promotions()) - earlier, 1);
});
