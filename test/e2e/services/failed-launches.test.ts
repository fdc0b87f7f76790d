/** The commands show why an agent cannot start a task, here because a file has taken the place of its sandboxes. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { workPaths } from "../../../src/agent/checkpoint/paths.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import type { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { ownCluster } from "../own-cluster.ts";

const CAUSE = /ENOTDIR|EEXIST/;

function printsCause({ stderr }: MesarchProcess): Promise<unknown> {
  return stderr.until("the cause", (lines) => lines.some((line) => CAUSE.test(line)));
}

test("apply, status, events, run and cron show the cause of a failed launch, and the tasks start once it is gone", async (t) => {
  const cluster = await ownCluster(t, { masters: 1, agents: 1, etcd: { members: 1 } });
  await Promise.all([startServices(cluster), startCron(cluster)]);
  const { sandboxes } = workPaths(cluster.agents[0]!.workDirectory);
  rmSync(sandboxes, { recursive: true, force: true });
  writeFileSync(sandboxes, "");

  const definition = join(cluster.directory, "web.json");
  writeFileSync(definition, JSON.stringify({ id: "web", cmd: "sleep 600", cpus: 0.1, mem: 32 }));
  t.regex((await cluster.command("service", "apply", definition)).err, CAUSE);
  t.regex((await cluster.command("service", "status", "web")).out, CAUSE);
  t.regex((await cluster.command("service", "events", "web")).out, CAUSE);
  t.regex((await cluster.command("status")).out, CAUSE);

  await cluster.command("cron", "add", "job", "--schedule=0 3 1 1 *", "--", "true");
  const commands = [cluster.cli("cron", "run", "job", "--wait"), cluster.cli("run", "--quiet", "true")];
  await Promise.all(commands.map(printsCause));
  t.regex((await cluster.command("cron", "history", "job")).out, CAUSE);

  rmSync(sandboxes);
  for (const { exited } of commands) t.is((await exited).code, 0);
});
