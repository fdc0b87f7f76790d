/** Follows examples/shop/README.md on a secured cluster, with PostgreSQL and images that are built here. */
import { join } from "node:path";
import test from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer, programLayer } from "../../support/clusters/app-cluster/layers.ts";
import { missingPostgres, postgresPrograms, pushPostgres } from "../../support/clusters/app-cluster/postgres-image.ts";
import { eventually } from "../../support/time/eventually.ts";

const Shop = { missing: AppCluster.missing ?? missingPostgres };
const EXAMPLE = "/run/tests/examples/shop";
const BACKUPS = "http://outside.example:8000";
/** Replaces all instances together, to save time. */
const QUICK = "services: { web: { deploy: { update_config: { parallelism: 3, monitor: 1s } } } }";

/** It waits for the test's permission, so that the daemons are killed while it runs. */
const SECOND_MIGRATION = `do $$ begin while not exists (select from migrations where name = 'go') loop perform pg_sleep(0.2); end loop; end $$;
  alter table orders add note text default 'none';`;

/** The real script skips what is applied, which would hide a second start. This one records each start first. */
const countingMigrate = (version) => `#!/bin/sh -e
  /app/sql -c "create table if not exists starts (version int)" -c "insert into starts values (${version})" 2>/dev/null
  exec /app/real-migrate`;

async function pushImages(cluster) {
  await pushPostgres(cluster, "postgres:17");
  const source = join(import.meta.dirname, "../../../examples/shop/app");
  const base = [
    programLayer(process.execPath, "curl"),
    postgresPrograms("psql", "pg_dump"),
    `cp -r '${source}' app; chmod -R a+rX app; mv app/migrate app/real-migrate`,
  ];
  const second = { "/app/migrations/002-notes.sql": SECOND_MIGRATION };
  const third = { ...second, "/app/server.mjs": 'console.error("the price list is missing"); process.exit(1);' };
  for (const [version, files] of Object.entries({ 1: {}, 2: second, 3: third })) {
    const own = fileLayer({ ...files, "/app/migrate": countingMigrate(version) });
    await cluster.pushImage(`shop:${version}`, [...base, own], { User: "nobody", Cmd: ["node", "/app/server.mjs"] });
  }
}

test.skipIf(Shop.missing)("the shop is deployed, migrated through failovers, rolled back and restored", async (t) => {
  t.timeout(900_000);
  await using cluster = await AppCluster.start();
  await pushImages(cluster);
  try {
    await followReadme(t, cluster);
  } catch (error) {
    t.log(await cluster.logs());
    throw error;
  }
});

async function followReadme(t, cluster) {
  const [host] = cluster.hosts;
  const { client, addresses } = cluster;
  const url = `http://${host.address}/`;
  host.write("/root/quick.yaml", QUICK);
  const command = `mesarch service apply ${EXAMPLE}/compose.yaml quick.yaml --publish --timeout 2m`;
  const apply = (version) => host.sh(`set +e; IMAGE=registry.example/shop:${version} ${command} 2>&1; echo "exit $?"`);
  const sql = async (query) => (await host.sh(`mesarch service exec --timeout 2m shop/web -- /app/sql -c "${query}"`)).trim();
  const starts = () => sql("select string_agg(version::text, ',' order by version) from starts");
  const webTasks = async () => (await cluster.admin.callServices("GET", "/mesarch/v1/services/shop/web")).instances.map(({ taskId }) => taskId);

  await host.sh("echo sesame | mesarch secret set shop-password");
  const deployed = await apply(1);
  t.regex(deployed, /applied 001-orders.sql[^]*3\/3 ready[^]*exit 0/);
  t.true(deployed.includes(`http://${host.address}`), deployed);
  t.is(await starts(), "1");
  await eventually("the route", async () => (await client.request(host.address, url)).status === 200);
  await client.start(addresses, url, "POST", 500);

  const first = await webTasks();
  const releasing = apply(2).catch(String);
  await eventually("the second migration", async () => (await starts()) === "1,2");
  for (const daemon of ["master", "services"]) await cluster.signal(host, daemon, "KILL");
  t.deepEqual(await eventually("the framework", webTasks), first);
  await eventually("the migration's permission", async () => (await sql("insert into migrations values ('go') on conflict do nothing")) === "");
  t.regex(await releasing, /release step succeeded[^]*exit 0/);
  const second = await webTasks();
  t.is(new Set([...first, ...second]).size, 6);

  t.regex(await apply(3), /the price list is missing[^]*was rolled back[^]*exit [1-9]/);
  t.deepEqual(await webTasks(), second);
  t.is(await starts(), "1,2,3");

  await client.progress(2);
  const orders = await client.stop();
  t.deepEqual(
    orders.filter(({ status }) => status !== 200),
    [],
  );
  t.is(JSON.parse(orders.at(-1).body).note, "none");

  const uploads = cluster.outside.load(import.meta.resolve("../../support/clusters/app-cluster/upload-server.ts"));
  await uploads.start(cluster.outside.address, 8000);
  await host.sh(`echo ${BACKUPS} | mesarch secret set shop-backup-url`);
  await host.sh(`mesarch cron apply ${EXAMPLE}/backup.yaml --timeout 2m && mesarch cron run shop-backup --wait`);
  await sql("drop table orders");
  await host.sh(`mesarch service run shop/web -- /app/restore ${BACKUPS}${(await uploads.paths()).at(-1)}`);
  t.is(await sql("select count(*) from orders"), String(orders.length));
  t.is((await client.request(host.address, url, "POST")).status, 200);
}
