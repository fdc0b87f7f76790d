/** The services framework through a restore of etcd from a backup. */
import { join } from "node:path";
import test from "ava";
import { isTerminal, type TaskState } from "../../../src/sdk/index.ts";
import { definitions } from "../../frameworks/services/definitions.ts";
import { InstanceProcess } from "../../frameworks/services/instance-process.ts";
import { restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

test("a service that the backup lacks keeps running, and is replaced when it is applied again", async (t) => {
  await using cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 } });
  await using framework = new InstanceProcess(cluster.addresses);
  const deploy = async (id: string): Promise<string> => {
    const service = definitions({ id, cmd: "sleep 600", cpus: 0.1, mem: 32 });
    await eventually("it is applied", () => framework.call("apply", service, { owner: { principal: "" } }));
    return eventually("it is ready", async () => (await framework.call("readyInstances", id))?.[0]?.taskId);
  };
  const awaitTasks = (...expected: string[]): Promise<true> => {
    const look = async (): Promise<boolean> => {
      const live = (await cluster.operator.tasks()).tasks.filter(({ record }) => !isTerminal(record!.state as TaskState));
      return String(live.map(({ record }) => record!.info!.taskId!.value!).sort()) === String(expected.sort());
    };
    return eventually(`exactly ${expected.join(" and ")} are running`, look);
  };
  const early = await deploy("/early");
  const backup = join(cluster.directory, "backup");
  await saveData(cluster.etcd, backup);
  const late = await deploy("/late");

  await cluster.kill(...cluster.masters);
  await restoreData(cluster.etcd, backup);
  const restore = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes"];
  await eventually("the registry is restored", async () => (await cluster.command(...restore)).code === 0);
  for (const master of cluster.masters) master.start();
  await eventually("the framework has loaded the backup", async () => String(await framework.call("serviceIds")) === "/early");
  const other = await deploy("/other");
  await awaitTasks(early, late, other);

  const replacement = await deploy("/late");
  t.not(replacement, late);
  await awaitTasks(early, replacement, other);
});
