/** Cron jobs and one-off commands reach their owner's application on a secured cluster, and no other tenant's. */
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";

const onCluster = test.serial.skipIf(AppCluster.missing);
const DUMP = "echo $PASSWORD $(wget -qO- http://db:8000/hello)";
const JOB = {
  serviceGroup: "shop",
  retries: 0,
  container: { image: "tools:1", networkName: "cluster", volumes: [{ containerPath: "/run/password", secret: "password" }] },
  environmentVariables: [{ name: "PASSWORD", secret: "password" }],
  command: `${DUMP} $(cat /run/password)`,
};
let cluster: AppCluster;

const as = (name, script) => cluster.hosts[0].run(`export MESARCH_IDENTITY=/root/${name}.pem MESARCH_TIMEOUT=2m; ${script}`);
function apply(name, framework, definition) {
  cluster.hosts[0].write("/root/definition.json", JSON.stringify(definition));
  return as(name, `mesarch ${framework} apply /root/definition.json`);
}
async function succeeds(t, pending) {
  const { code, out, err } = await pending;
  t.is(code, 0, err);
  return { out: out.trim(), err };
}

test.before(async (t) => {
  if (AppCluster.missing) return;
  cluster = await AppCluster.start({ without: ["ingress"] });
  await cluster.pushImage("tools:1");
  for (const [kind, name] of [
    ["framework", "bob"],
    ["framework", "eve"],
    ["operator", "otto"],
  ]) {
    await cluster.hosts[0].sh(`mesarch login --identity /root/${name}.pem "$(mesarch token create ${kind} ${name})"`);
  }
  await succeeds(t, as("bob", "echo swordfish | mesarch secret set password"));
  const database = {
    id: "shop/db",
    cpus: 0.1,
    cmd: "cd $MESOS_SANDBOX && echo rows >hello && exec httpd -f -p 8000",
    container: { docker: { image: "tools:1" } },
    networks: [{ name: "cluster" }],
    healthChecks: [{ protocol: "TCP", port: 8000, delaySeconds: 0, intervalSeconds: 1 }],
    secrets: { p: { source: "password" } },
    env: { PASSWORD: { secret: "p" } },
  };
  await succeeds(t, apply("bob", "service", database));
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

onCluster("a job gets the secret and the short names of its own owner", async (t) => {
  const output = async (name) => (await succeeds(t, as(name, `mesarch cron run ${name} --wait >&2 && mesarch cron logs ${name}`))).out;
  await succeeds(t, apply("bob", "cron", { ...JOB, name: "bob" }));
  t.is(await output("bob"), "swordfish rows swordfish");

  t.regex((await apply("eve", "cron", { ...JOB, name: "eve" })).err, /principal 'eve' has no secret named "password"/);
  await succeeds(t, as("eve", "echo other | mesarch secret set password"));
  t.regex((await succeeds(t, apply("eve", "cron", { ...JOB, name: "eve" }))).err, /has no service in the group \/shop/);
  t.is(await output("eve"), "other other");
});

onCluster("only cron may read secrets for jobs", async (t) => {
  const request = cluster.admin.callServices("POST", "/mesarch/v1/job-access", { owner: "bob", secrets: ["password"] });
  await t.throwsAsync(request, { message: /only the cron framework/ });
});

onCluster("service run has the service's secret, names and user, and is only for its owner and admins", async (t) => {
  const { code, out, err } = await as("bob", `mesarch service run shop/db -- '${DUMP}; id -u; exit 7'`);
  t.is(code, 7, err);
  const [dump, user] = out.split("\n");
  t.is(dump, "swordfish rows");
  t.not(user, "0");
  t.is((await cluster.hosts[0].sh("mesarch service run --timeout 2m shop/db -- id -u")).trim(), user);
  t.regex((await as("eve", "mesarch service run shop/db -- env")).err, /does not exist/);
  t.regex((await as("otto", "mesarch service run shop/db -- env")).err, /'otto' may not/);
});

onCluster("a leaver's project continues, a reader reads its logs, and another team takes it over with its data", async (t) => {
  const [host] = cluster.hosts;
  const members = {
    ann: "framework books --role books",
    rita: "reader books",
    sue: "framework sales --role books",
    sam: "framework sales --role books",
  };
  for (const [name, grant] of Object.entries(members))
    await host.sh(`mesarch login --identity /root/${name}.pem "$(mesarch token create ${grant} --holder ${name})"`);
  await succeeds(t, as("ann", "echo ledger | mesarch secret set key"));
  const volumes = [
    { containerPath: "/data", hostPath: "data", mode: "RW" },
    { containerPath: "data", mode: "RW", persistent: { size: 16 } },
  ];
  const service = { id: "books/db", role: "books", cpus: 0.1, secrets: { k: { source: "key" } }, env: { KEY: { secret: "k" } } };
  const cmd = "echo $(id -un) >>/data/starts; echo $KEY $(cat /data/starts); exec sleep 600";
  await succeeds(t, apply("ann", "service", { ...service, cmd, container: { docker: { image: "tools:1" }, volumes } }));
  await succeeds(t, apply("ann", "cron", { name: "close", role: "books", serviceGroup: "books", retries: 0, command: "id -un" }));
  t.regex((await succeeds(t, as("rita", "mesarch service logs books/db"))).out, /ledger mesarch-t-books/);
  t.regex((await as("rita", "mesarch service exec books/db -- true")).err, /reader 'books' \(held by rita\) may not/);

  t.regex(
    (await succeeds(t, host.run("mesarch identity revoke --holder ann"))).err,
    /ann changed these last.*\n  service \/books\/db\n  job close\n/,
  );
  t.regex((await as("ann", "mesarch service list")).err, /revoked with all others of 'ann'/);
  await succeeds(t, host.run("mesarch cron run close --wait --timeout 2m"));
  t.regex((await succeeds(t, host.run("mesarch identity revoke --principal books"))).err, /start no new ones:\n  service \/books\/db\n  job close\n/);
  const { out: status } = await host.run("mesarch status --workloads");
  for (const name of ["/books/db", "close"]) t.regex(status, new RegExp(`revoked.*${name}`));

  await succeeds(t, host.run("mesarch service transfer books --to sales"));
  await eventually("the new owner's instance", async () =>
    /ledger mesarch-t-books mesarch-t-sales/.test((await as("sue", "mesarch service logs books/db")).out),
  );
  t.is((await succeeds(t, as("sue", "mesarch cron run close --wait >&2 && mesarch cron logs close | tail -n 1"))).out, "mesarch-t-sales");
  await succeeds(t, as("sue", "mesarch service restart books/db"));
  await succeeds(t, apply("sam", "service", { id: "sales/tool", role: "books", cpus: 0.1, instances: 0, cmd: "true" }));
  const { out: taskId } = await succeeds(t, as("sue", "mesarch service run -d sales/tool -- sleep 600"));
  t.true((await succeeds(t, host.run("mesarch identity revoke --holder sue --stop-workloads"))).err.includes(`are being killed:\n  ${taskId}\n`));
  await eventually("the end of Sue's command", async () => (await host.sh(`mesarch task inspect ${taskId}`)).includes("KILLED"));
  t.is(JSON.parse(await host.sh("mesarch service status books/db -o json")).desired, 0);
});

onCluster("neither starts once its owner is revoked", async (t) => {
  await cluster.hosts[0].sh("mesarch identity revoke --principal bob");
  for (const command of ["cron run bob --wait --timeout 2m", "service run --timeout 2m shop/db -- true"]) {
    const { code, err } = await cluster.hosts[0].run(`mesarch ${command}`);
    t.is(code, 1);
    // The leader deletes the record of a revoked credential within a minute.
    t.regex(err, /revoked|'bob' has no rights, because the masters have no valid credential/);
  }
});
