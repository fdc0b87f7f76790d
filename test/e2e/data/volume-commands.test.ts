/** `mesarch reserve`, `unreserve`, `volume` and `run --persistent-volume` against a real master and agent. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { sharedCluster } from "../shared-cluster.ts";

const shared = sharedCluster({
  masters: 1,
  agents: 1,
  etcd: { members: 1 },
  resources: "cpus:4;cpus(eng):1;mem:4096;disk:100;disk[path path]:200;disk[mount mount]:300;ports:[31000-31999]",
});

async function succeed(t: ExecutionContext, line: string, ...more: string[]): Promise<string> {
  const { code, out, err } = await shared().command(...line.split(" "), ...more);
  t.is(code, 0, `${line}: ${err}`);
  return out;
}

async function fail(t: ExecutionContext, line: string, message: RegExp): Promise<void> {
  const { code, err } = await shared().command(...line.split(" "));
  t.not(code, 0, line);
  t.regex(err, message);
}

async function rows(t: ExecutionContext, line: string, ...fields: string[]): Promise<string[]> {
  const { items } = JSON.parse(await succeed(t, `${line} -o json`)) as { items: Record<string, unknown>[] };
  return items.map((item) => fields.map((field) => String(item[field])).join(" ")).sort();
}

const reservations = (t: ExecutionContext): Promise<string[]> => rows(t, "reserve list", "role", "refines", "resources");
const STATIC = ["eng  cpus:1"];

test.serial("reservations are made with labels, refined, and released in parts", async (t) => {
  await succeed(t, "reserve agent-1 cpus:2;ports:[31000-31009] --role eng/db --label for=test");
  t.deepEqual(await reservations(t), ["eng/db  cpus:1;ports:[31000-31009]", "eng/db eng cpus:1"]);
  await fail(t, "reserve agent-1 cpus:4 --role web", /too little unreserved and unused cpus: cpus:3/);
  await fail(t, "reserve agent-1 disk:10 --role web --root mount", /a MOUNT disk can only be taken whole: disk\[mount\]:300/);
  await fail(t, "reserve agent-1 cpus:1", /--role is required/);
  await fail(t, "reserve agent-1 cpus:-1 --role web", /cpus/);
  await fail(t, "reserve agent-1 cpus:1 --role a/../b", /role/i);
  await fail(t, "unreserve agent-1 --role eng/db", /no unused dynamic reservation of the role eng\/db with no labels/);
  await succeed(t, "unreserve agent-1 ports:[31005-31009] --role eng/db --label for=test");
  t.true((await reservations(t)).includes("eng/db  cpus:1;ports:[31000-31004]"));
  await succeed(t, "unreserve agent-1 --role eng/db --label for=test");
  t.deepEqual(await reservations(t), STATIC);
  t.deepEqual(await rows(t, "operation list --all", "type", "state"), ["reserve finished", "unreserve finished", "unreserve finished"]);
});

test.serial("a volume reserves and releases its own disk, and leaves the role's reservation", async (t) => {
  mkdirSync(join(shared().agents[0]!.workDirectory, "mount"), { recursive: true });
  await succeed(t, "reserve agent-1 disk:30 --role db");
  await succeed(t, "volume create small --role db --size 10");
  await succeed(t, "volume create large --role db --size 50 --root path");
  await succeed(t, "volume create whole --role db --size 1 --disk mount");
  await succeed(t, "volume grow large --size 80");
  await succeed(t, "volume shrink large --size 60");
  await succeed(t, "volume grow small --size 40");
  t.deepEqual(await rows(t, "volume list", "id", "mebibytes", "disk"), ["large 60 path", "small 40 root", "whole 300 mount"]);
  t.deepEqual(await reservations(t), ["db  disk:40", "db  disk[mount]:300", "db  disk[path]:60", ...STATIC]);

  await fail(t, "volume create small --role db --size 1", /already has the volume small/);
  await fail(t, "volume create huge --role db --size 1TiB", /no root disk with 1TiB|no root disk with 1024GiB/);
  await fail(t, "volume create bad --role db --size 1 --root path --path ../out", /container_path/);
  await fail(t, "volume create bad --role db --size -1", /--size/);
  await fail(t, "volume grow large --size 10", /--size is the new size/);
  await fail(t, "volume grow whole --size 400", /whole MOUNT disk/);
  await fail(t, "volume destroy small", /not confirmed/);
  await fail(t, "volume destroy missing --yes", /there is no volume "missing"/);
  for (const id of ["small", "large", "whole"]) await succeed(t, `volume destroy ${id} --yes`);
  t.deepEqual(await reservations(t), ["db  disk:40", ...STATIC]);
  await succeed(t, "unreserve agent-1 --role db");
});

test.serial("a volume in use is not destroyed, and a run reports that it waits for it", async (t) => {
  await succeed(t, "volume create busy --role db --size 10");
  const [, task] = /^task (\S+)$/m.exec(await succeed(t, "run --detach --role db --persistent-volume busy -- sleep 600"))!;
  await fail(t, "volume destroy busy --yes", /in use|uses/);
  await fail(t, "run --wait 1s --role db --persistent-volume busy -- true", /another task uses a volume on agent-1/);
  await fail(t, "run --wait 1s --role db --persistent-volume other -- true", /no agent has the volume other for the role db/);
  await fail(t, "run --persistent-volume busy -- true", /requires the volume's role/);
  await succeed(t, `task kill ${task}`);
  await eventually("a destroy", async () => (await shared().command("volume", "destroy", "busy", "--yes")).code === 0);
});

test.serial("the instances of a run share a shared volume", async (t) => {
  await succeed(t, "volume create common --role db --size 10 --shared --path common");
  const meet = 'touch common/$MESOS_TASK_ID; until [ "$(ls common/ | wc -l)" -eq 2 ]; do sleep 0.1; done';
  await succeed(t, "run --instances 2 --role db --persistent-volume common --", meet);
  t.deepEqual(await rows(t, "volume list", "id", "shared"), ["common true"]);
});
