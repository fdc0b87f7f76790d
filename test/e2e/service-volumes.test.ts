/** The data of a service through removal, growth and the loss of its volume or agent, on a real cluster. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runCliOnTerminal } from "../support/cli-in-process.ts";
import { eventually } from "../support/eventually.ts";
import { ProcessCluster } from "../support/process-cluster.ts";
import { startServices } from "../support/web-service.ts";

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

test.serial("a removal asks on a terminal, a new service starts empty, and the old one is restored after a takeover", async (t) => {
  for (const args of [
    ["remove", "shop"],
    ["apply", file(), "--prune"],
  ]) {
    const { code, err } = await runCliOnTerminal(cluster.addresses, "n\n", "service", ...args);
    t.regex(err, /instance 0: volume data \(48[^]*kept for 5h.*\[y\/N\]/);
    t.deepEqual([code, (await read("services/shop/db")).status], [4, "running"]);
  }
  t.like(await runCliOnTerminal(cluster.addresses, "y\n", "service", "remove", "shop"), { code: 0 });
  t.regex((await service("apply", database("c", 16))).err, /starts without the data/);
  await rowsAre("c");
  t.regex((await service("apply", file(), "--prune")).err, /mesarch service restore \/shop\/db/);
  const [older, newer] = await read("removed");
  await services.process.kill();
  services = await startServices(cluster);
  await services.process.logged("this instance is active");

  t.regex((await service("restore", "shop/db")).err, /2 removals/);
  t.like(await service("restore", "shop/db", older.version), { code: 0 });
  await rowsAre("abbb");
  t.regex((await service("purge", "shop/db")).err, /add --yes/);
  t.like(await service("purge", "shop/db", "--yes"), { code: 0 });
  await eventually("the volume is destroyed", async () => !(await cluster.command("volume", "list")).out.includes(newer.volumes[0].persistenceId));
});

test.serial("the status names the command that replaces a destroyed volume", async (t) => {
  await service("scale", "shop/db", "0");
  await cluster.command("volume", "destroy", (await read("volumes/shop/db"))[0].persistenceId, "--yes");
  await service("scale", "shop/db", "1", "--detach");
  await eventually("the remedy", async () => (await service("status", "shop/db")).out.includes("mesarch service wipe /shop/db 0"));
  t.like(await service("wipe", "/shop/db", "0", "--yes"), { code: 0 });
  await rowsAre("b");
});

test.serial("an instance whose agent was marked gone while it was suspended starts empty elsewhere", async (t) => {
  const [{ agentId }] = (await read("services/shop/db")).instances;
  await service("scale", "shop/db", "0");
  t.like(await cluster.command("agent", "gone", agentId, "--yes"), { code: 0 });
  t.like(await service("apply", database("d", 32)), { code: 0 });
  await rowsAre("d");
});
