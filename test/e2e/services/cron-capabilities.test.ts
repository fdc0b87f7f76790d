/** Cron is offered GPUs, refined reservations and remote regions, and can launch on them. */
import test from "ava";
import { startCron } from "../../support/clusters/cron-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

test("a job runs on a GPU and a refined reservation in a remote region, but only if it asks for that region", async (t) => {
  await using cluster = await ProcessCluster.start({
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    masterFlags: ["--domain=eu/a"],
    agentFlags: ["--domain=us/a"],
    resources: "cpus(eng):1;mem:1024;gpus:1",
  });
  const items = async (...args: string[]) => JSON.parse((await cluster.command(...args, "-o", "json")).out).items;
  const [agent] = await items("agent", "list");
  t.like(await cluster.command("reserve", agent.id, "cpus:1", "--role=eng/batch"), { code: 0 });
  await startCron(cluster);
  const add = (...flags: string[]) =>
    cluster.command("cron", "add", "a", "--schedule=R1//P1D", "--role=eng/batch", "--gpus=1", ...flags, "--", "true");
  const latest = async () => (await items("cron", "history", "a"))[0];

  t.like(await add(), { code: 0 });
  await eventually("the refusal of the remote offer", async () => /remote region us/.test((await latest())?.message));
  t.like(await add("--replace", "--constraint=@region:IS:us"), { code: 0 });
  t.is(await eventually("the end of the run", async () => (await latest()).outcome), "succeeded");
});
