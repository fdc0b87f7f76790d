/** What becomes of tasks that take more memory than they asked for. */
import test from "ava";
import { commandTask, taskGroup } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { shared } from "./cluster.ts";

const GREEDY = "dd if=/dev/zero of=/dev/null bs=100M count=1";

test.serial.skipIf(Runc.missing)("a task or container fails for memory when its child is killed for it", async (t) => {
  await using scheduler = await shared().scheduler();
  const greedy = { command: `${GREEDY}; sleep 1000`, mem: 32, user: "root" };
  await scheduler.launch([commandTask({ id: "plain", ...greedy }), commandTask({ id: "contained", ...greedy, container: { hostname: "greedy" } })]);
  for (const id of ["plain", "contained"]) t.is((await scheduler.until(id, "TASK_FAILED")).reason, Reason.REASON_CONTAINER_LIMITATION_MEMORY, id);
  await scheduler.session.teardown();
});

test.serial.skipIf(Runc.missing)("Mesos 11.5: the tasks of a group share the sum of their limits, unless share_cgroups is false", async (t) => {
  await using scheduler = await shared().scheduler();
  const small = (id: string, more = {}) => commandTask({ id, command: GREEDY, mem: 32, user: "root", ...more });
  const large = (id: string) => commandTask({ id, command: "sleep 1000", mem: 256 });
  await scheduler.launchGroup(taskGroup({ tasks: [small("small"), small("contained", { container: { hostname: "small" } }), large("large")] }));
  await scheduler.untilAll(["small", "contained"], "TASK_FINISHED");

  const container = { type: 2, linuxInfo: { shareCgroups: false } };
  await scheduler.launchGroup(taskGroup({ tasks: [small("alone"), large("beside")].map((task) => ({ ...task, container })) }));
  const { reason, limitation } = await scheduler.until("alone", "TASK_FAILED");
  t.deepEqual([reason, limitation.resources[0].scalar.value], [Reason.REASON_CONTAINER_LIMITATION_MEMORY, 32]);
  await scheduler.session.teardown();
});
