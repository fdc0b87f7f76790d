import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { inspectMember } from "../../../src/master/etcd/inspect.ts";
import { storeContract } from "../../contracts/store-contract.ts";
import { eventually } from "../../support/time/eventually.ts";
import { EtcdWorld } from "./etcd-world.ts";

let cluster: EtcdCluster;

test.before(async (t) => {
  cluster = await EtcdCluster.start({ quotaBackendBytes: 20 * 1024 * 1024, hasDefaultLimits: true });
  t.log(`etcd ${cluster.version}`);
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

storeContract(test, () => EtcdWorld.open(cluster));

test.serial("3.19 an inspection finds that etcd's default limit is too low for large batches", async (t) => {
  const { endpoints } = cluster;
  const report = await eventually("etcd to respond", async () => {
    const result = await inspectMember(endpoints[0], { endpoints });
    return result.acceptsLargeBatches !== undefined && result;
  });
  t.false(report.acceptsLargeBatches);
});
