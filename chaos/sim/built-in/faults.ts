/** The faults that only plans with services and cron have. An even target selects services, and an odd one cron. */
import type { SimCluster } from "../cluster.ts";
import type { Strike } from "../faults.ts";
import type { Fault } from "../plan.ts";
import type { Instance, Instances } from "./instances.ts";
import type { BuiltInFaultName } from "./plan.ts";

const LARGE_QUOTA_BYTES = 2 ** 31;
const TINY_QUOTA_BYTES = 100_000;

export const builtInStrikes: Readonly<Record<BuiltInFaultName, Strike>> = {
  killInstance: untilRestart((instance) => instance.kill()),
  killBeforeLaunch: untilRestart((instance) => (instance.crashPoint = "beforeLaunch")),
  killAfterLaunch: untilRestart((instance) => (instance.crashPoint = "afterLaunch")),
  stopInstance: untilRestart((instance) => instance.stop()),
  killAllInstances: (cluster, fault) => {
    const { all, name } = frameworkOf(cluster, fault);
    for (const instance of all) instance.kill();
    return { targets: [`framework/${name}`], undo: () => all.forEach((instance) => instance.start()) };
  },
  loseInstanceHost: (cluster, fault) => {
    const { newest, name } = frameworkOf(cluster, fault);
    cluster.network.darken(newest.host);
    newest.kill();
    const undo = (): void => {
      cluster.network.light(newest.host);
      newest.start();
    };
    return { targets: [`framework/${name}`], undo };
  },
  freezeInstance: (cluster, fault) => {
    const { newest, name } = frameworkOf(cluster, fault);
    const { process } = newest;
    process?.freeze();
    return { targets: [`framework/${name}`], undo: () => process?.thaw() };
  },
  cutInstance: (cluster, fault) => {
    const { network, masters } = cluster;
    const { host } = frameworkOf(cluster, fault).newest;
    const outgoing = masters.map(({ name }) => [host, name] as const);
    const incoming = masters.map(({ name }) => [name, host] as const);
    const paths = [outgoing, incoming, [...outgoing, ...incoming]][fault.forMs % 3]!;
    for (const path of paths) network.cut(...path);
    return { targets: paths.map((path) => path.join(">")), undo: () => paths.forEach((path) => network.heal(...path)) };
  },
  pauseIngress: ({ builtIn }) => ({ targets: ["ingress"], undo: builtIn!.ingress.pause() }),
  storeNearlyFull: ({ server }) => {
    server.quotaBytes = LARGE_QUOTA_BYTES;
    server.foreignBytes = 0.9 * LARGE_QUOTA_BYTES;
    return { targets: ["etcd"], undo: () => (server.foreignBytes = 0) };
  },
  // The frameworks' stores may take only a share of etcd's quota.
  frameworkStoreFull: ({ server }) => {
    server.quotaBytes = TINY_QUOTA_BYTES;
    return { targets: ["etcd"], undo: () => (server.quotaBytes = LARGE_QUOTA_BYTES) };
  },
};

function untilRestart(end: (instance: Instance) => void): Strike {
  return (cluster, fault) => {
    const { newest, name } = frameworkOf(cluster, fault);
    end(newest);
    return { targets: [`framework/${name}`], undo: () => newest.start() };
  };
}

function frameworkOf({ builtIn }: SimCluster, { target }: Fault): Instances {
  return builtIn!.frameworks[target % builtIn!.frameworks.length]!;
}
