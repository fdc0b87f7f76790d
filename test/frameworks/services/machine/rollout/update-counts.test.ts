/** Strategies in numbers of instances, as Compose files write them, and their effect on silent hosts. */
import test from "ava";
import { translateCompose } from "../../../../../src/cli/compose/translate.ts";
import { withImageVolumes } from "../../../../../src/frameworks/services/definitions/image-volumes.ts";
import { writeApp } from "../../../../../src/frameworks/services/definitions/write-app.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { app } from "../../definitions.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const S = 1_000;

/** The fields that these keys of a Compose service give for scaling and updates. */
function fromCompose(keys: string): object {
  const content = Buffer.from(`services:\n  web: { image: nginx, restart: always, ${keys} }\n`);
  const project = { files: [{ path: "/p/compose.yaml", content }], envFiles: [], environment: new Map(), read: () => undefined, profiles: [] };
  const { group } = translateCompose({ ...project, projectName: "p", directoryName: "p", publishes: false, isLocal: false });
  const { instances, everyHost, upgradeStrategy, unreachableStrategy } = group.apps[0];
  return { instances, everyHost, upgradeStrategy, unreachableStrategy };
}

function running(fields: object, agents: number = 3): SilentCluster {
  const cluster = new SilentCluster(agents);
  cluster.apply({ healthChecks: [{ protocol: "TCP" }], ...fields });
  cluster.run(5 * S);
  return cluster;
}

/** Returns the fewest ready instances and the most tasks during a restart. */
function extremesOfRestart(cluster: SilentCluster): [number, number] {
  let [fewest, most] = [Infinity, 0];
  cluster.onStep = (): void => {
    fewest = Math.min(fewest, cluster.listed().length);
    most = Math.max(most, cluster.liveTasks().length);
  };
  cluster.command((state) => commands.restart(state, "/web", {}));
  cluster.run(120 * S);
  return [fewest, most];
}

for (const [keys, extremes] of [
  ["deploy: { update_config: { order: stop-first, parallelism: 1 } }", [5, 6]],
  ["deploy: { update_config: { order: stop-first, parallelism: 2 } }", [4, 6]],
  ["deploy: { update_config: { order: stop-first, parallelism: 0 } }", [0, 6]],
  ["deploy: { update_config: { parallelism: 2 } }", [6, 8]],
  ["deploy: { update_config: { parallelism: 0 } }", [6, 12]],
  ["volumes: ['/var/log/app:/logs']", [5, 6]],
  ["volumes: ['/var/log/app:/logs'], x-mesarch: { upgradeStrategy: { minimumHealthCapacity: 0.5 } }", [3, 6]],
] as const) {
  test(`a service with ${keys} that was scaled to 6 restarts with ${extremes.join(" to ")} instances`, (t) => {
    const cluster = running(fromCompose(keys));
    cluster.command((state) => commands.scale(state, "/web", 6, {}));
    cluster.run(15 * S);
    t.deepEqual(extremesOfRestart(cluster), [...extremes]);
    t.is(cluster.service().status, "running");
  });
}

test("parallelism is the number of hosts that a global service updates at a time", (t) => {
  const cluster = running(fromCompose("deploy: { mode: global, update_config: { parallelism: 3 } }"), 5);
  t.deepEqual(extremesOfRestart(cluster), [2, 5]);
});

test("a Compose file sets the number of instances only if it has replicas", (t) => {
  const cluster = running(fromCompose("deploy: { replicas: 4 }"));
  cluster.apply({ cmd: "v2", ...fromCompose("deploy: {}") });
  t.is(cluster.service().app.instances, 4);
});

const NO_EXTRA = { upgradeStrategy: { maximumOverCapacity: 0 } };

for (const [name, fields, ready] of [
  ["stop-first", fromCompose("deploy: { update_config: { order: stop-first } }"), 3],
  ["a writable host path", fromCompose("volumes: ['/var/log/app:/logs']"), 3],
  ["Marathon's maximumOverCapacity of 0", NO_EXTRA, 2],
  ["replaceWhenSilent and no extra instances", { ...NO_EXTRA, unreachableStrategy: { replaceWhenSilent: true } }, 3],
  ["replaceWhenSilent: false", { unreachableStrategy: { replaceWhenSilent: false } }, 2],
] as const) {
  test(`with ${name}, ${ready} of 3 instances are ready 15 s after a host went silent`, (t) => {
    const cluster = running({ ...fields, instances: 3 });
    cluster.cutOff("agent0");
    cluster.run(15 * S);
    t.is(cluster.listed().length, ready);
  });
}

test("a service that gets a volume for its image loses its surge, so that its definition can be read again", (t) => {
  const surging = app({ container: { docker: { image: "mysql" } }, upgradeStrategy: { maxSurge: 1 } });
  t.is(app(writeApp(withImageVolumes(surging, ["/var/lib/mysql"]))).upgradeStrategy.maxSurge, 0);
});

test("a service with volumes cannot have a surge", (t) => {
  const container = { volumes: [{ containerPath: "data", persistent: { size: 8 } }] };
  t.throws(() => app({ container, upgradeStrategy: { maxSurge: 1 } }), { message: /maxSurge.*must be 0 with persistent volumes/ });
});
