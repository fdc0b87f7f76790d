/** One cluster for the tests of a file, which then run one after the other. */
import test from "ava";
import { ProcessCluster, type ProcessClusterOptions } from "../support/clusters/process-cluster.ts";

/** To be called once in a file, before its tests. What the processes logged is shown when a test fails. */
export function sharedCluster(options: ProcessClusterOptions = {}): () => ProcessCluster {
  let cluster: ProcessCluster | undefined;
  test.before("a cluster", async () => {
    cluster = await ProcessCluster.start(options);
  });
  // What one test broke, or left when it failed, is no matter of the next.
  test.beforeEach("the cluster is whole and empty", async () => {
    await cluster!.heal();
  });
  test.afterEach.always(async (t) => {
    if (!t.passed && cluster !== undefined) console.error(`--- ${t.title}\n${await cluster.story()}`);
  });
  // Before a file's own hooks, which may end what it uses.
  test.serial.after.always("its end", async () => cluster?.[Symbol.asyncDispose]());
  return () => cluster!;
}
