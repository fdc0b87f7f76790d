/** The commands that the manual gives for lost stores and hosts, as they are written there, each where it is needed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { loseData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { shared } from "./cluster.ts";
import { services } from "../traffic.ts";

const pages = ["recover/cluster-state", "cluster/hosts", "cluster/maintenance", "recover/troubleshooting", "cluster/manual-setup"];
const read = (name: string): string => readFileSync(join(import.meta.dirname, `../../../docs/${name}.md`), "utf8");
// The earlier sections of the manual setup, and the later ones on maintenance, are not about recovery.
const OTHER_SECTIONS = /^# Set up a cluster manually[^]*?^## Replace an etcd member|^## Drain an agent[^]*/m;
const text = pages.map((name) => read(name).replace(OTHER_SECTIONS, "")).join("\n");
// test/e2e/hosts/setup.test.ts runs `host`, `setup`, `snapshot` and the commands that add a host. `doctor` and both `accept` commands have their own tests.
const unused = new Set(
  [...text.matchAll(/^mesarch (?!master --|agent --|host |setup |snapshot |token |join |agent list|doctor|data accept)([^#\n]*[^#\s])/gm)].map(
    ([, command]) => command!,
  ),
);

/** Runs a command of these pages with these words in the place of its capital ones. */
async function run(cluster: ProcessCluster, command: string, words: Readonly<Record<string, string>> = {}) {
  if (!text.includes(`\nmesarch ${command}`)) throw new Error(`no page has "mesarch ${command}"`);
  unused.delete(command);
  const store = command.startsWith("registry") ? [`--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`] : [];
  const { code, out, err } = await cluster.command(...command.split(" ").map((word) => words[word] ?? word), ...store);
  return { code, text: `${out}${err}` };
}

const succeeds = (cluster: ProcessCluster, command: string, words?: Readonly<Record<string, string>>): Promise<true> =>
  eventually(command, async () => (await run(cluster, command, words)).code === 0 || undefined);

test.serial("the store lost, a master moved, an agent retired: each documented command does what it says (13.2, 9.5, I9)", async (t) => {
  const cluster = shared();
  const [agent] = cluster.agents;
  await using scheduler = await cluster.scheduler();
  const running = await services(cluster, scheduler, 2);
  const { clusterId } = await cluster.operator.status();
  await succeeds(cluster, "leader step-down");
  await cluster.whole();
  t.regex((await run(cluster, "master list")).text, /m1[^]*m2/);

  // A supervised master starts again, and founds another cluster on what is empty now.
  await loseData(cluster.etcd);
  const remedy = `mesarch registry restore --empty --cluster ${clusterId} --yes`;
  for (const master of cluster.masters) {
    t.is((await master.exited).code, 4);
    t.true(master.stderr.items.join("\n").includes(remedy));
  }
  const [master] = cluster.masters;
  master!.start();
  await eventually("a warning that names the remedy", async () => {
    const { code, text } = await run(cluster, "status");
    return code === 5 && text.replace(/\s+/g, " ").includes(remedy);
  });
  await cluster.kill(master!);
  for (const _ of ["once", "again"]) await succeeds(cluster, "registry restore --empty --cluster ID --yes", { ID: clusterId });
  await succeeds(cluster, "registry restore --yes");
  master!.start();
  await cluster.whole();
  await succeeds(cluster, "status");
  const { tasks } = await cluster.operator.tasks();
  t.deepEqual(tasks.map(({ record }) => record!.info!.taskId!.value!).sort(), running.toSorted());
  t.deepEqual(await cluster.witnesses.disturbed(running), []);

  const HOST = agent!.name;
  const drained = run(cluster, "agent drain HOST", { HOST });
  await scheduler.untilEvent("inverseOffers");
  for (const id of running) await scheduler.kill(id);
  t.is((await drained).code, 0);
  await succeeds(cluster, "agent activate HOST", { HOST });
  t.regex((await run(cluster, "agent gone HOST", { HOST })).text, /not confirmed/);
  await succeeds(cluster, "agent gone HOST --yes", { HOST });
  // What units pass to RestartPreventExitStatus=.
  t.is((await agent!.exited).code, 0);
  t.deepEqual([...unused], []);
});
