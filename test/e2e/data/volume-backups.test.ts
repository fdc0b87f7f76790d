/** Two databases are backed up to S3 on one host, and restored into a new cluster by a tenant. Each test continues from the previous one. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { programLayer } from "../../support/clusters/app-cluster/layers.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { acknowledgedOn, bankProject, DATABASES, missingDatabases, pushDatabases, readDatabase } from "./sum-databases.ts";

const missing = missingDatabases ?? missingProgram("restic", "rclone");
const test = ava.serial.skipIf(missing);
const SECRETS = { password: "a long password", accessKeyId: "test-access-key", secretAccessKey: "test-secret-key" };
const TENANT = "export MESARCH_IDENTITY=/root/bank.pem\n";

let cluster, host;
/** By database: the commits that were acknowledged before its last backup. */
const saved = new Map();

const pathOf = (program) => spawnSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).stdout.trim();
const backupsOf = async (name) => (await cluster.admin.callServices("GET", `/mesarch/v1/services/bank/${name}`)).volumeBackups[0];

/** Starts a cluster, and an S3 server on its outside host. Only the buckets survive from an earlier cluster. Either the host or the image registry has restic. */
async function startCluster(restic: "host" | "registry") {
  using buckets = mkdtempDisposableSync(join(tmpdir(), "buckets-"));
  if (cluster !== undefined) cpSync(join(cluster.outside.disk, "root/s3"), buckets.path, { recursive: true });
  await cluster?.[Symbol.asyncDispose]();
  cluster = undefined;
  cluster = await AppCluster.start({ without: ["cron", "ingress"] });
  [host] = cluster.hosts;
  const { outside } = cluster;
  cpSync(buckets.path, join(outside.disk, "root/s3"), { recursive: true });
  await host.provide("btrfs", "mkfs.btrfs");
  // The daemons search only the standard directories.
  await host.sh("cp /run/bin/*btrfs /usr/local/sbin || command -v btrfs");
  outside.write("/root/rclone", readFileSync(pathOf("rclone")));
  const options = `--config /dev/null --addr ${outside.address}:9000 --auth-key ${SECRETS.accessKeyId},${SECRETS.secretAccessKey}`;
  await outside.sh(`mkdir -p s3/backups; chmod +x rclone; setsid ./rclone serve s3 ${options} s3 >rclone.log 2>&1 &`);
  await pushDatabases(cluster);
  if (restic === "host") {
    host.write("/root/restic", readFileSync(pathOf("restic")));
    await host.sh("install restic /usr/local/sbin");
  } else {
    // restic needs the dynamic loader, which comes with the other program.
    await cluster.pushImage("restic/restic:0.18.1", [programLayer(pathOf("restic"), "/bin/true")], { Entrypoint: ["/usr/bin/restic"] });
  }
  await eventually("the S3 server", () => outside.sh("grep Starting rclone.log"));
}

async function storeSecrets(prefix = "") {
  for (const [name, value] of Object.entries(SECRETS)) await host.sh(`${prefix}echo '${value}' | mesarch secret set ${name}`);
}

function writeProject(bucket, top = {}, secrets = {}) {
  const names = { password: "password", accessKeyId: "accessKeyId", secretAccessKey: "secretAccessKey", ...secrets };
  const backup = { repository: `s3:http://${cluster.outside.address}:9000/${bucket}/bank`, secrets: names, schedule: "0 0 29 2 *" };
  host.write("/root/compose.yaml", JSON.stringify(bankProject({ durability: { copies: 0, backup } }, top)));
}

async function assertRestored(t, name, prefix = "") {
  const { transfers, ...totals } = await readDatabase({ sh: (script) => host.sh(prefix + script) }, `bank/${name}`);
  t.deepEqual(totals, { hasAllAccounts: true, sum: 0 }, name);
  t.deepEqual(
    saved.get(name).filter(({ id }) => !transfers.has(id)),
    [],
    `${name} has every commit from before its backup`,
  );
  return transfers;
}

ava.before(async () => {
  if (!missing) await startCluster("registry");
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("apply and the first backup report a wrong bucket", async (t) => {
  t.timeout(600_000);
  await storeSecrets();
  writeProject("bakcups");
  await t.throwsAsync(host.sh("mesarch service apply compose.yaml"), { message: /does not start: .*the bucket does not exist[^]*--start-empty/ });
  await t.throwsAsync(host.sh("mesarch service apply --detach compose.yaml"), { message: /does not start: .*the bucket does not exist/ });
  writeProject("backpus");
  await t.throwsAsync(host.sh("mesarch service apply compose.yaml --start-empty"), { message: /cannot be backed up: the bucket does not exist/ });
  t.regex(await eventually("the first backup", async () => (await backupsOf("sqlite")).problem), /the bucket does not exist/);
  t.regex((await host.run("mesarch status")).out, /backup +\/bank\/sqlite: .*the bucket does not exist/);
});

test("21.8 a corrected definition restarts nothing, and live databases are backed up", async (t) => {
  t.timeout(600_000);
  const tasks = () => Promise.all(DATABASES.map(async (name) => (await host.json(`service status bank/${name}`)).instances[0].taskId));
  const before = await tasks();
  writeProject("backups");
  await host.sh("mesarch service apply --detach compose.yaml");
  for (const name of DATABASES) {
    await eventually(`a backup of ${name}`, async () => (await backupsOf(name)).state === "current", 300_000);
    saved.set(name, acknowledgedOn([host], name));
    t.true(saved.get(name).length > 0);
    await host.sh(`mesarch data backup bank/${name}`);
  }
  t.deepEqual(await tasks(), before);
  t.regex(await host.sh("mesarch data backups bank/postgres"), /^INSTANCE .*(\n +0 +[0-9a-f]{8} .*){2}$/);
});

test("a running database returns to its backup, and its volumes are kept", async (t) => {
  t.timeout(600_000);
  const later = acknowledgedOn([host], "postgres").at(-1);
  await host.sh("mesarch data restore backup bank/postgres --yes");
  t.false((await assertRestored(t, "postgres")).has(later.id));
  t.regex(await host.sh("mesarch data kept"), /bank\/postgres/);
  await eventually("a backup of the restored data", async () => (await backupsOf("postgres")).state === "current", 300_000);
});

test("in a new cluster whose image registry lacks restic, a wrong password starts nothing", async (t) => {
  t.timeout(600_000);
  await startCluster("host");
  await host.sh("mesarch token create framework bank | MESARCH_IDENTITY=/root/bank.pem mesarch login");
  await storeSecrets(TENANT);
  writeProject("backups", { role: "bank" }, { password: "accessKeyId" });
  await t.throwsAsync(host.sh(`${TENANT}mesarch service apply compose.yaml --from-backup`), { message: /the password does not open the repository/ });
  for (const name of DATABASES) t.deepEqual(acknowledgedOn([host], name), []);
});

test("one command restores both databases for a tenant, who can back them up again", async (t) => {
  t.timeout(600_000);
  writeProject("backups", { role: "bank" });
  t.log(await host.sh(`${TENANT}mesarch service apply compose.yaml --from-backup 2>&1`));
  for (const name of DATABASES) await assertRestored(t, name, TENANT);
  t.regex(await host.sh(`${TENANT}mesarch data backup bank/postgres 2>&1`), /is backed up/);
});

test("a service without an image is backed up, and does not start empty beside its backups", async (t) => {
  t.timeout(600_000);
  const { durability } = JSON.parse(await host.sh("cat compose.yaml")).services.sqlite["x-mesarch"];
  const volumes = [{ containerPath: "data", persistent: { size: 64 } }];
  const cmd = "echo start >> data/starts; exec sleep 1d";
  host.write("/root/notes.json", JSON.stringify({ id: "notes", role: "bank", cmd, cpus: 0.1, mem: 64, container: { volumes }, durability }));
  const service = (command) => host.sh(`${TENANT}mesarch service ${command} 2>&1`);
  await service("apply notes.json");
  await host.sh(`${TENANT}mesarch data backup notes 2>&1`);
  await service("remove notes --yes");
  await host.sh(`${TENANT}mesarch data purge notes --yes`);
  await t.throwsAsync(service("apply notes.json"), {
    message: /would start empty, but its repository has backups[^]*--from-backup, or with --start-empty/,
  });
  await service("apply notes.json --from-backup");
  t.is(await service("exec notes -- cat data/starts"), "start\nstart");
});

for (const [project, prefix, top] of [
  ["shop", "", {}],
  ["branch", TENANT, { role: "bank" }],
] as const) {
  test(`shared volumes of ${prefix === "" ? "several users" : "a tenant"} return to their backup, and are not filled again`, async (t) => {
    t.timeout(600_000);
    await storeSecrets(prefix);
    const secrets = Object.fromEntries(Object.keys(SECRETS).map((name) => [name, name]));
    const backup = { repository: `s3:http://${cluster.outside.address}:9000/backups/${project}`, secrets, schedule: "0 0 29 2 *" };
    const common = { image: "registry.example/bank/sqlite:1", entrypoint: ["sleep", "1d"], init: true };
    const services = {
      web: { ...common, volumes: ["./seed:/seed", "files:/files"], "x-mesarch": { durability: { copies: 0, backup } } },
      worker: { ...common, ...(prefix === "" && { user: "1000:1000" }), volumes: ["./seed:/seed:ro", "own:/own"] },
    };
    const volume = { "x-mesarch": { size: "64m" } };
    host.write("/root/shared.yaml", JSON.stringify({ name: project, "x-mesarch": top, services, volumes: { files: volume, own: volume } }));
    await host.sh("mkdir -p seed; echo first > seed/first");
    const service = (command: string) => host.sh(`${prefix}mesarch service ${command} 2>&1`);
    const inside = (name: string, script: string) => service(`exec ${project}/${name} -- sh -c '${script}'`);
    const listings = async () => [await inside("web", "ls -lnA /seed /files"), await inside("worker", "stat -c %u:%g:%a /own /own/*; cat /own/*")];
    await service("apply shared.yaml");
    await inside("web", "umask 077; rm /seed/first && echo web > /files/web");
    await inside("worker", "umask 077; echo worker > /own/worker");
    const before = await listings();
    await host.sh(`${prefix}mesarch data backup ${project}/web 2>&1`);
    await inside("worker", "echo later > /own/later");
    await host.sh(`${prefix}mesarch data restore backup ${project}/volumes --yes 2>&1`);
    t.deepEqual(await eventually("the guests", listings, 60_000), before);
  });
}
