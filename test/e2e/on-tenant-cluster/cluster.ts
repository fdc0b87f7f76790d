/** The secured cluster that the tests in this folder use one after the other. */
import { readdirSync, rmSync } from "node:fs";
import test from "ava";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";

let starting: ReturnType<typeof tenantCluster> | undefined;

test.after.always(async () => (await starting)?.[Symbol.asyncDispose]());

/** Disposing of the result removes the test's processes, frameworks, tasks, stores and files. A revocation stays. */
export async function borrowCluster() {
  const secured = await (starting ??= tenantCluster());
  const { cluster, operator, file } = secured;
  const [processes, files] = [new Set(cluster.processes), new Set(readdirSync(file(".")))];
  const clients = [];
  const operatorOf = (name: string) => {
    clients.push(secured.operatorOf(name));
    return clients.at(-1);
  };
  const giveBack = async (): Promise<void> => {
    for (const client of clients) client.close();
    await cluster.kill(...cluster.processes.difference(processes));
    for (const { id, record } of await operator.frameworks()) {
      if (record.standing.$case !== "removedAt") await operator.teardownFramework(id);
    }
    await eventually("the end of all tasks", async () => (await operator.tasks({ limit: 1 })).tasks.length === 0);
    for (const { id } of await operator.stores()) await eventually("the deletion of a store", () => operator.deleteStore(id));
    for (const name of new Set(readdirSync(file("."))).difference(files)) rmSync(file(name), { recursive: true });
  };
  return { ...secured, operatorOf, [Symbol.asyncDispose]: giveBack };
}
