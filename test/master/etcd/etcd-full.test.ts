/** A real etcd that is full: its quota is small, so that it is so again and again. */
import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { quotaContract } from "../../contracts/quota-contract.ts";
import { EtcdWorld } from "./etcd-world.ts";

let cluster: EtcdCluster;

test.before(async () => {
  cluster = await EtcdCluster.start({ members: 1, quotaBackendBytes: 4 * 1024 * 1024 });
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

quotaContract(test, () => EtcdWorld.open(cluster), 20);
