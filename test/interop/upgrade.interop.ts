/**
 * Follows docs/upgrade/README.md on three secured hosts that run the built checkout in EARLIER_RELEASE, while clients send requests.
 * Each test continues from the previous one.
 */
import { join, resolve } from "node:path";
import test from "ava";
import { AppCluster } from "../support/clusters/app-cluster/cluster.ts";
import { missingPostgres } from "../support/clusters/app-cluster/postgres-image.ts";
import type { IsolatedHost, Outcome } from "../support/hosts/isolated-hosts.ts";
import { missingUnless } from "../support/prerequisites.ts";
import { eventually } from "../support/time/eventually.ts";
import { EDGE_PORT, FILES, JOB_PERIOD_MS, pushImages, startClients, writeFiles } from "./upgrade-workload.ts";

const checkout = process.env["EARLIER_RELEASE"];
const Hosts = {
  missing:
    missingUnless(checkout !== undefined, "a built checkout of an earlier release in EARLIER_RELEASE") ?? AppCluster.missing ?? missingPostgres,
};
const [EARLIER, CURRENT] = ["/run/earlier", "/run/checkout"];
const TIMEOUT_MS = 1_800_000;
/** A command's default timeout is too short for a busy machine. */
const PATIENT = "export MESARCH_TIMEOUT=2m";

let cluster: AppCluster;
let clients: Awaited<ReturnType<typeof startClients>>;
let before: Awaited<ReturnType<typeof tasks>>;

const step = test.serial.skipIf(Hosts.missing);
const attempt = (script: string): Promise<Outcome> => cluster.hosts[0]!.run(`${PATIENT}\n${script}`);
const asAdmin = (script: string): Promise<string> => cluster.hosts[0]!.sh(`${PATIENT}\n${script}`);
const asTenant = (script: string): Promise<string> => asAdmin(`cd ads; export HOME=$PWD\n${script}`);
const items = async (command: string) => JSON.parse(await asAdmin(`mesarch ${command} -o json`)).items;
const sql = (query: string): Promise<string> => asAdmin(`mesarch service exec shop/edge -- psql -qAtc '${query}'`);
const column = async (query: string): Promise<number[]> => (await sql(query)).split("\n").map(Number);

/** Like the Debian package, it replaces only the command, so running daemons keep their release. */
async function install(host: IsolatedHost, release: string): Promise<void> {
  const command = `#!/bin/sh\nexport MESARCH_PACKAGED_PROGRAM=/run/bin/mesarch\nexec /run/bin/node -- ${release}/dist/src/cli/main.js "$@"`;
  await host.sh(`cd /run/bin; echo '${command}' > new; chmod 755 new; mv new mesarch`);
}

async function installEarlier(host: IsolatedHost): Promise<void> {
  // A host has its own /root and /var, so it may see this checkout only at /run/tests.
  const source = resolve(checkout).replace(join(import.meta.dirname, "../../"), "/run/tests/");
  await host.sh(`mkdir ${EARLIER}; mount --bind -o ro '${source}' ${EARLIER}`);
  await install(host, EARLIER);
}

/** Returns the ids of the services' tasks, and the processes of their programs on each host. */
async function tasks(): Promise<{ ids: string[]; processes: string[][] }> {
  const listed = (await cluster.admin.callServices("GET", "/v2/tasks")).tasks;
  const programs = "^(postgres -h|httpd -f|/run/bin/node /server.cjs)";
  const processesOn = async (host: IsolatedHost): Promise<string[]> => {
    const rows = (await host.sh("ps -eo pid=,ppid=,args=")).split("\n").map((line) => /(\d+) +(\d+) (.*)/.exec(line)!);
    const matching = rows.filter(([, , , args]) => new RegExp(programs).test(args));
    // A server's child for one connection has the same command line at first.
    return matching.filter(([, , parent]) => !matching.some(([, pid]) => pid === parent)).map(([, pid, , args]) => `${pid} ${args}`);
  };
  return { ids: listed.map(({ id }) => id).toSorted(), processes: await Promise.all(cluster.hosts.map(processesOn)) };
}

test.before(async (t) => {
  if (Hosts.missing) return;
  t.timeout(TIMEOUT_MS);
  cluster = await AppCluster.start({ hosts: 3, install: installEarlier });
  await pushImages(cluster);
  writeFiles(cluster);
  await asAdmin("mesarch token create framework ads > ads/token; mesarch route grant add ads.example ads");
  await Promise.all([
    asAdmin("mesarch service apply shop/compose.yaml"),
    asAdmin("mesarch service apply archive.yaml; mesarch service remove archive"),
    asTenant(`mesarch login --masters ${cluster.addresses[0]} < token; mesarch service apply site.yaml; mesarch cron apply report.yaml`),
  ]);
  await asAdmin("mesarch service apply edge.yaml");
  await sql("create table orders (id serial primary key); create table ticks (due bigint)");
  await asAdmin("mesarch cron apply tick.yaml");
  await eventually("the job's first run", async () => (await sql("select due from ticks")) !== "");
  before = await tasks();
  clients = await startClients(cluster);
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

step("the new doctor names the work that needs a step, before any daemon restarts", async (t) => {
  t.timeout(TIMEOUT_MS);
  await asAdmin("mesarch snapshot save before-upgrade.db");
  await install(cluster.hosts[0]!, CURRENT);
  // A busy machine causes warnings about disks, so the exit code is ignored.
  const { out } = await attempt("mesarch doctor");
  t.regex(out, /all daemons run 0\.9\.0/);
  t.regex(out, /writes to a local host path .* This affects \/shop\/db$/m);
  t.regex(out, /which of their unallocated ports are public: \/shop\/edge$/m);
  t.regex(out, /metadata service\. This affects \/ads\/site, the job report$/m);
});

step("the masters and then the other daemons restart with the new release, and every task keeps its id and process", async (t) => {
  t.timeout(TIMEOUT_MS);
  const version = await asAdmin("mesarch --version");
  for (const host of cluster.hosts) {
    await install(host, CURRENT);
    await host.sh("mesarch host restart master");
    await eventually(`the new master on ${host.name}`, async () =>
      (await asAdmin("mesarch master list")).split("\n").some((line) => line.startsWith(host.name) && line.endsWith(version)),
    );
  }
  for (const host of cluster.hosts) await host.sh("mesarch host restart agent services cron ingress");
  await cluster.untilComplete();
  t.is(/^Version +(.*)/m.exec((await attempt("mesarch status")).out)?.[1], version);
  t.deepEqual([before.ids.length, before.processes.flat().length], [6, 6]);
  t.deepEqual(await tasks(), before);
});

step("unchanged files restart nothing, and that of the service on the host's network is refused", async (t) => {
  t.timeout(TIMEOUT_MS);
  const [shop, job, tenant, edge] = await Promise.all([
    asAdmin("mesarch service apply shop/compose.yaml 2>&1"),
    asAdmin("mesarch cron apply tick.yaml 2>&1"),
    asTenant("exec 2>&1; mesarch cron run report --wait; mesarch service apply site.yaml; mesarch cron apply report.yaml"),
    attempt("mesarch service apply edge.yaml"),
  ]);
  t.regex(shop, /\/shop\/db: update without a restart\n(.*\n)? +hostPathPolicy: \(none\) -> "auto"/);
  t.regex(job, /job tick unchanged/);
  t.regex(tenant, /succeeded[^]*\/ads\/site: unchanged[^]*job report unchanged/);
  t.is(edge.code, 4);
  t.regex(edge.err, new RegExp(`every source reaches /shop/edge on port ${EDGE_PORT}/tcp`));
  t.deepEqual(await tasks(), before);
});

step("no request has failed, and the database has exactly the acknowledged writes", async (t) => {
  t.timeout(TIMEOUT_MS);
  const written: number[] = [];
  const streams = await Promise.all(Object.entries(clients).map(async ([name, client]) => ({ name, exchanges: await client.stop() })));
  for (const { name, exchanges } of streams) {
    t.log(`${name}: ${exchanges.length} requests`);
    t.deepEqual(
      exchanges.filter(({ status }) => status !== 200),
      [],
      name,
    );
    t.not(exchanges.length, 0, name);
    if (name.endsWith("writes")) written.push(...exchanges.map(({ body }) => Number(body)));
  }
  t.deepEqual(
    await column("select id from orders order by id"),
    written.toSorted((a, b) => a - b),
  );
});

step("the job has run once in each period", async (t) => {
  t.timeout(TIMEOUT_MS);
  const now = Date.now();
  const first = (await column("select min(due) from ticks"))[0]!;
  const expected = Array.from({ length: Math.ceil((now - first) / JOB_PERIOD_MS) }, (_, index) => first + index * JOB_PERIOD_MS);
  const runs = (): Promise<number[]> => column(`select due from ticks where due < ${now} order by due`);
  await eventually("the latest runs", async () => (await runs()).length >= expected.length);
  t.deepEqual(await runs(), expected);
});

step("the removed service's volume no longer expires, and its file continues with the data", async (t) => {
  t.timeout(TIMEOUT_MS);
  t.deepEqual(
    (await items("data kept")).map(({ id, keptUntil }) => [id, keptUntil]),
    [["/archive", undefined]],
  );
  await asAdmin("mesarch service apply archive.yaml");
  t.is(await asAdmin("mesarch service exec archive -- cat data/starts"), "started\nstarted");
});

step("the service on the host's network stays public after the changelog's step", async (t) => {
  t.timeout(TIMEOUT_MS);
  const added = { listenPorts: [{ port: EDGE_PORT, public: true }], upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } };
  t.regex(await cluster.apply({ ...FILES["edge.yaml"], ...added }), /\/shop\/edge: replace all instances/);
  const read = () => cluster.client.request(cluster.addresses[1]!, `http://edge.example:${EDGE_PORT}/`);
  await eventually("the new instance", async () => (await read()).status === 200);
});
