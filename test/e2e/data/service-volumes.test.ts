/** The data of a service through removal, growth and the loss of its volume or agent, on a real cluster. */
import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runCliOnTerminal } from "../../support/cli-in-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";

let cluster, services;

test.before(async () => {
  // Only a framework that declares GPU_RESOURCES is offered these agents.
  cluster = await ProcessCluster.start({ masters: 1, agents: 2, etcd: { members: 1 }, resources: "cpus:4;mem:4096;disk:4096;gpus:1" });
  services = await startServices(cluster, "--volume-retention=5h");
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const service = (...args) => cluster.command("service", ...args);
const read = async (path) => (await fetch(`${services.url}/mesarch/v1/${path}`)).json();
const report = () => join(cluster.directory, "report");
const rowsAre = (rows) => eventually(`the rows ${rows}`, () => readFileSync(report(), "utf8") === rows);

function file(...apps) {
  const path = join(cluster.directory, "definition.json");
  writeFileSync(path, JSON.stringify({ id: "shop", apps }));
  return path;
}

/** Each start appends `row` to the volume, and reports all rows. */
function database(row, size) {
  const cmd = `printf ${row} >> data/rows && cp data/rows ${report()} && exec sleep 600`;
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size } }] };
  return file({ id: "db", cmd, cpus: 0.1, mem: 32, portDefinitions: [], minReadySeconds: 0, container });
}

test.serial("a volume grows by its definition and by volume grow, and keeps its data", async (t) => {
  t.like(await service("apply", database("a", 16)), { code: 0 });
  await rowsAre("a");
  t.like(await service("apply", database("b", 32)), { code: 0 });
  await rowsAre("ab");
  t.regex((await cluster.command("volume", "list")).out, /\b32(\.0)? ?MiB/);
  await service("scale", "shop/db", "0");
  const [{ persistenceId }] = await read("volumes/shop/db");
  t.like(await cluster.command("volume", "grow", persistenceId, "--size=48MiB"), { code: 0 });
  t.like(await service("scale", "shop/db", "1"), { code: 0 });
  await rowsAre("abb");
});

test.serial("a removal asks on a terminal, a new service starts empty only on request, and the old one is restored after a takeover", async (t) => {
  for (const args of [
    ["remove", "shop"],
    ["apply", file(), "--prune"],
  ]) {
    const { code, err } = await runCliOnTerminal(cluster.addresses, "n\n", "service", ...args);
    t.regex(err, /instance 0: volume data \(48[^]*kept for 5h.*\[y\/N\]/);
    t.deepEqual([code, (await read("services/shop/db")).status], [4, "running"]);
  }
  t.like(await runCliOnTerminal(cluster.addresses, "y\n", "service", "remove", "shop"), { code: 0 });
  t.regex((await service("apply", database("c", 16))).err, /kept from the removal of \/shop\/db do not fit[^]*mesarch data purge/);
  t.regex((await service("apply", database("c", 16), "--start-empty")).err, /starts without the data/);
  await rowsAre("c");
  t.regex((await service("apply", file(), "--prune")).err, /mesarch service restore \/shop\/db/);
  const [older, newer] = await read("removed");
  await services.process.kill();
  services = await startServices(cluster);
  await services.process.logged("this instance is active");

  t.regex((await service("restore", "shop/db")).err, /2 removals/);
  t.like(await service("restore", "shop/db", older.version), { code: 0 });
  await rowsAre("abbb");
  t.regex((await cluster.command("data", "purge", "shop/db")).err, /add --yes/);
  t.like(await cluster.command("data", "purge", "shop/db", "--yes"), { code: 0 });
  await eventually("the volume is destroyed", async () => !(await cluster.command("volume", "list")).out.includes(newer.volumes[0].persistenceId));
});

test.serial("a service that is removed and applied again continues with its data", async (t) => {
  t.regex((await service("remove", "shop", "--yes")).err, /kept until mesarch data purge/);
  t.regex((await service("apply", database("b", 32))).out, /continues with the volumes that were kept/);
  await rowsAre("abbbb");
});

test.serial("the status names the command that replaces a destroyed volume", async (t) => {
  await service("scale", "shop/db", "0");
  await cluster.command("volume", "destroy", (await read("volumes/shop/db"))[0].persistenceId, "--yes");
  await service("scale", "shop/db", "1", "--detach");
  await eventually("the remedy", async () => (await service("status", "shop/db")).out.includes("mesarch data wipe /shop/db 0"));
  t.like(await cluster.command("data", "wipe", "/shop/db", "0", "--yes"), { code: 0 });
  await rowsAre("b");
});

test.serial("wipe --keep starts empty, and switch-back returns to the old volume and keeps the new one", async (t) => {
  t.like(await service("apply", database("e", 32)), { code: 0 });
  await rowsAre("be");
  t.regex(
    (await cluster.command("data", "wipe", "shop/db", "0", "--keep", "--yes")).err,
    /are kept until purged; mesarch data restore kept \/shop\/db/,
  );
  await rowsAre("e");
  await eventually("the old volume is available", async () => (await read("removed"))[0].awaitsHost === undefined);
  const [{ version }] = await read("removed");
  t.true((await cluster.command("data", "restore", "kept", "shop/db")).err.includes(`Run mesarch data restore kept /shop/db ${version}.`));
  t.regex((await cluster.command("data", "restore", "kept", "shop/db", version)).err, /are kept until purged/);
  await rowsAre("bee");
  t.like(await cluster.command("data", "purge", "shop/db", "--yes"), { code: 0 });
});

test.serial("apply fails for a new constraint that the volume cannot meet, and restarts nothing", async (t) => {
  const path = database("e", 32);
  const constrained = JSON.parse(readFileSync(path, "utf8"));
  constrained.apps[0].constraints = [["hostname", "IS", "elsewhere"]];
  await eventually("the instance is ready", async () => (await read("services/shop/db")).counts.ready === 1);
  const [{ taskId }] = (await read("services/shop/db")).instances;
  const { code, err } = await service("apply", file(...constrained.apps));
  t.regex(err, /is updated, but the constraint hostname:IS:elsewhere is not met/);
  t.not(code, 0);
  t.like((await read("services/shop/db")).instances, [{ taskId, isReady: true }]);
  t.like(await service("apply", database("e", 32)), { code: 0 });
  await rowsAre("beee");
});

test.serial("I65: after agent gone, the instance starts empty without traffic, until the old disk is imported", async (t) => {
  const [{ agentId, host, volumes }] = (await read("services/shop/db")).instances;
  t.regex((await cluster.command("volume", "list")).out, new RegExp(`${volumes[0].persistenceId} .* /shop/db`));
  await service("scale", "shop/db", "0");
  for (const args of [["gone"], ["drain", "--mark-gone"]]) {
    t.regex((await cluster.command("agent", ...args, agentId)).err, /service \/shop\/db: volume [^]*not confirmed/);
  }
  t.like(await cluster.command("agent", "gone", agentId, "--yes"), { code: 0 });
  t.regex((await service("apply", database("d", 32))).err, /waits for you: the data of instance 0 was lost/);
  await rowsAre("d");
  await eventually("its checks pass", async () => (await read("services/shop/db")).instances[0].hold === "ready");
  t.regex((await service("status", "shop/db")).out, /held without traffic/);
  t.regex((await cluster.command("status", "--workloads")).out, /shop\/db/);

  const [gone, other] = cluster.agents.toSorted((a, b) => Number(b.name === host) - Number(a.name === host));
  const [{ role }] = await read("volumes/shop/db");
  const disk = join(gone.workDirectory, "volumes/roles", role, volumes[0].persistenceId);
  const importOn = ({ workDirectory }) => cluster.command("data", "restore", "directory", "shop/db", "0", disk, `--work-dir=${workDirectory}`);
  t.regex((await importOn(gone)).err, new RegExp(`Run this command as root on ${other.name}`));
  chmodSync(disk, 0o755);
  const { code, err } = await importOn(other);
  t.is(code, 0, err);
  await rowsAre("beeed");
  await eventually("it is healthy", async () => (await read("services/shop/db")).health.state === "healthy");
  t.is(readFileSync(join(/are kept in (.*)/.exec(err)[1], "rows"), "utf8"), "d");
  t.is(readFileSync(join(disk, "rows"), "utf8"), "beee");
  const [{ persistenceId }] = await read("volumes/shop/db");
  t.is(statSync(join(other.workDirectory, "volumes/roles", role, persistenceId)).mode & 0o777, 0o700);
});
