/** Tests services that share the volumes of another (24.6 to 24.8). */
import test from "ava";
import { HOLDER_GONE_LABEL } from "../../../../../../src/core/model/volumes/shared-volumes.ts";
import { oneOffAppOf } from "../../../../../../src/frameworks/services/launch/one-off.ts";
import { remove, restart, rollback, scale } from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { renewOneOff, startOneOff } from "../../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { accept, restore } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import { definitions } from "../../../definitions.ts";
import { MINUTE, SECOND, VOLUME, withEachCrash } from "./copy-cluster.ts";
import { guest, GuestCluster, guestInstructionOf, holder } from "./guest-cluster.ts";

const AUTOMATIC = { durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 10 } };
const SMALL = { resources: "cpus:8;mem:1024;disk:8192;ports:[31000-31999]" };
const mounting = (sharedPath: string, containerPath: string = "/files") => ({
  container: { docker: { image: "app" }, volumes: [{ containerPath, sharedPath }] },
});
const taskIds = (cluster: GuestCluster, id: string) => cluster.liveTasks(id).map((task) => task.id);
const hostsOfGuests = (cluster: GuestCluster) => cluster.listedOn("/app", "/worker");

test("a definition names its holder by a relative id, and its paths are normalized", (t) => {
  const [app] = definitions(guest("/shop/app", { volumesFrom: "../other/files", ...mounting("./data//x/") })).apps;
  t.like(app, { volumesFrom: "/other/files", container: { volumes: [{ sharedPath: "data/x", mode: "RW" }] } });
});

for (const [fields, message] of [
  [{ volumesFrom: "app" }, /names the service itself/],
  [{ volumesFrom: undefined }, /sharedPath without volumesFrom/],
  [mounting("/data"), /must begin with the name of a persistent volume/],
  [mounting("data/../other"), /must not contain "\.\."/],
  [mounting("data", "files"), /relative path/],
  [{ container: undefined }, /type DOCKER/],
  [{ container: { docker: { image: "app" }, ...VOLUME.container } }, /cannot be combined with persistent volumes/],
  [{ everyHost: true }, /cannot be combined with everyHost/],
  [{ durability: {} }, /cannot be combined with volumesFrom/],
] as const) {
  test(`a guest's definition is refused: ${message.source}`, (t) => {
    t.throws(() => definitions(JSON.parse(JSON.stringify(guest("app", fields)))), { code: "invalid", message });
  });
}

test("24.8: a guest needs a holder of its owner, with one instance and the named volume", (t) => {
  const cluster = GuestCluster.with([holder()]);
  const missing = /\/app shares the volumes of \/\w+, but its owner has no such service/;
  t.throws(() => cluster.deploy([guest("app", { volumesFrom: "other" })]), { message: missing });
  t.throws(() => cluster.deploy([guest("app")], { owner: { principal: "mallory" } }), { message: missing });
  t.throws(() => cluster.deploy([guest("app", mounting("logs/x"))]), { message: /logs\/x of \/app is in no persistent volume of \/web/ });
  t.throws(() => cluster.deploy([{ id: "plain", cmd: "serve" }, guest("app", { volumesFrom: "plain" })]), { message: /has no persistent volume/ });
  t.throws(() => cluster.deploy([holder({ instances: 2 }), guest("app")]), { message: /only one instance/ });

  const running = taskIds(cluster, "/web");
  cluster.deploy([guest("app")]);
  t.deepEqual(taskIds(cluster, "/web"), running);
  t.throws(() => cluster.act(scale, 2), { message: /\/web can have only one instance, because \/app/ });
  t.throws(() => cluster.act(remove), { code: "conflict", message: /shared by \/app/ });
  t.throws(() => cluster.deploy([guest("app")], { prune: true }), { message: missing });
});

test("guests run beside their holder with its task in their label, and are updated alone", (t) => {
  const cluster = GuestCluster.usual();
  const host = cluster.writerHost.id;
  const [[holderId], worker] = [taskIds(cluster, "/web"), taskIds(cluster, "/worker")];
  t.deepEqual(hostsOfGuests(cluster), [host, host, host]);
  t.deepEqual(guestInstructionOf(cluster.guests[0]!), { holder: holderId, mounts: [{ source: "data/files", target: "/files", isReadOnly: false }] });
  t.deepEqual(cluster.service("/app").sharing, { holder: "/web", host, guests: ["/app", "/worker"] });
  t.deepEqual(cluster.service().sharing, cluster.service("/app").sharing);

  const old = taskIds(cluster, "/app");
  cluster.takeOver();
  cluster.onStep = () => t.true(cluster.liveTasks("/app").length >= 2);
  cluster.deploy([guest("app", { instances: 2, cmd: "serve 2" })]);
  t.like(cluster.service("/app"), { status: "running", counts: { updated: 2 } });
  t.false(taskIds(cluster, "/app").some((id) => old.includes(id)));
  t.deepEqual([taskIds(cluster, "/web"), taskIds(cluster, "/worker")], [[holderId], worker]);
  t.is(cluster.refusals, 0);
});

test("release steps and one-off commands wait for the holder, and run beside it", (t) => {
  const cluster = GuestCluster.with([
    holder({ instances: 0 }),
    guest("app", { releaseStep: "exit 0" }),
    guest("step", { cmd: "exit 0", releaseStep: true }),
  ]);
  const { app, version } = cluster.service("/app");
  const command = { cmd: "look", tty: false, timeLimitSeconds: 60 };
  const { taskId } = cluster.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(app, command), version }));
  cluster.run(SECOND);
  const reason = /waiting for the volumes of \/web: it is scaled to 0 instances/;
  t.regex(cluster.command((state) => renewOneOff(state, taskId)).message!, reason);
  for (const id of ["/app", "/step"]) t.regex(cluster.service(id).health.reason, reason);
  t.is(cluster.tasks.size, 0);

  cluster.command((state) => scale(state, "/web", 1, {}));
  cluster.run(10 * SECOND);
  const host = cluster.writerHost.id;
  for (const id of ["/app", "/step"]) t.like(cluster.service(id), { releaseStep: { state: "succeeded", host }, health: { state: "healthy" } });
  t.like(
    cluster.command((state) => renewOneOff(state, taskId)),
    { state: "running", host },
  );
});

test("a holder need not be ready, and may depend on its guests", (t) => {
  const sick = GuestCluster.with([holder({ cmd: "sick", healthChecks: [{ protocol: "COMMAND", command: { value: "x" } }] }), guest("app")]);
  t.deepEqual([sick.listedOn("/web").length, sick.listedOn("/app").length], [0, 1]);
  const cyclic = GuestCluster.with([holder({ dependencies: ["proxy"] }), { id: "proxy", cmd: "serve", dependencies: ["app"] }, guest("app")]);
  t.is(cyclic.listedOn("/web", "/proxy", "/app").length, 3);
});

test("guests that end with their holder have not failed, and return without a backoff", (t) => {
  const cluster = GuestCluster.with([holder({ backoffSeconds: 0 }), guest("app", { backoffSeconds: 300 })]);
  for (let round = 0; round < 4; round++) {
    cluster.crash(cluster.liveTasks("/web")[0]!);
    cluster.run(8 * SECOND);
    t.is(cluster.listedOn("/app").length, 1);
  }
  t.like(cluster.service("/app"), { restarts: 0, lastFailure: undefined });
  t.regex(cluster.machine.queries.events("/app").at(-1)!.message, /stopped with \/web|ready/);
});

test("a guest is not launched in a loop while its holder is ending", (t) => {
  const cluster = GuestCluster.with([holder(), guest("app")]);
  cluster.liveTasks("/web")[0]!.killedAt = cluster.now;
  cluster.report(cluster.guests[0]!, { state: TaskState.TASK_KILLED, labels: { labels: [{ key: HOLDER_GONE_LABEL, value: "true" }] } });
  cluster.run(5 * SECOND);
  t.true(cluster.refusals >= 2 && cluster.refusals <= 5, `${cluster.refusals}`);
  t.like(cluster.service("/app"), { restarts: 0, lastFailure: undefined });
});

test("a restart of the holder takes its guests out of discovery before it is killed", (t) => {
  const cluster = GuestCluster.usual();
  const tasks = [...cluster.guests, ...cluster.liveTasks("/web")];
  cluster.command((state) => restart(state, "/web", {}));
  const stoppedAt = cluster.now;
  t.deepEqual(hostsOfGuests(cluster), []);
  cluster.run(20 * SECOND);
  t.true(tasks.every(({ killedAt }) => killedAt! > stoppedAt));
  t.is(hostsOfGuests(cluster).length, 3);
  t.is(cluster.service("/app").restarts, 0);
});

test("a stop-first guest never overlaps its predecessor, even across a silent host", (t) => {
  const fields = { upgradeStrategy: { maximumOverCapacity: 0 }, unreachableStrategy: { replaceWhenSilent: true } };
  const cluster = GuestCluster.with([holder(), guest("app", fields)]);
  cluster.onStep = () => t.true(cluster.liveTasks("/app").length <= 1);
  cluster.deploy([guest("app", { ...fields, cmd: "serve 2" })]);
  t.like(cluster.service("/app"), { status: "running", counts: { updated: 1 } });
  const running = taskIds(cluster, "/app");
  cluster.setReachable(cluster.writerHost, false);
  cluster.run(5 * MINUTE);
  cluster.setReachable(cluster.writerHost, true);
  cluster.run(20 * SECOND);
  t.deepEqual(taskIds(cluster, "/app"), running);
  t.is(cluster.listedOn("/app").length, 1);
});

test("a stop-first guest does not overlap an instance whose record a restore of etcd has lost", (t) => {
  const fields = { instances: 2, upgradeStrategy: { maximumOverCapacity: 0 } };
  const cluster = GuestCluster.with([holder({ durability: undefined }), guest("app", fields)]);
  const restoreBackup = cluster.backUp();
  cluster.deploy([guest("app", { ...fields, cmd: "serve 2" })]);
  cluster.onStep = () => t.true(cluster.liveTasks("/app").length <= 2);
  restoreBackup();
  cluster.run(MINUTE);
  t.like(cluster.service("/app"), { counts: { ready: 2 } });
  t.deepEqual(cluster.machine.queries.orphans("/app"), []);
});

test("guests return after a restore of etcd that has lost the record of their holder's instance", (t) => {
  const cluster = GuestCluster.usual({ durability: undefined });
  const restoreBackup = cluster.backUp();
  cluster.act(restart);
  restoreBackup();
  cluster.run(2 * MINUTE);
  t.is(hostsOfGuests(cluster).length, 3);
  t.is(cluster.guests.length, 3);
});

test("guests follow a move, whichever write the framework crashes after", (t) => {
  const request = { requestId: "once" };
  const crashes = withEachCrash(
    () => GuestCluster.with([holder(), guest("app"), guest("worker")], 2),
    (cluster) => void cluster.move(request),
    15 * SECOND,
    (cluster) => {
      const { host, transfer } = cluster.view();
      // A takeover that drops the launch of the handover fails the move.
      t.is(transfer!.stage, host === transfer!.toHost ? "done" : "failed");
      t.deepEqual(hostsOfGuests(cluster as GuestCluster), [host, host]);
      t.is(cluster.service("/app").restarts, 0);
    },
  );
  t.true(crashes > 20);
});

test("24.6: guests follow a recovery immediately, and the old ones are killed and never listed again", (t) => {
  const patient = { unreachableStrategy: { inactiveAfterSeconds: 3_600 } };
  const cluster = GuestCluster.with([holder(), guest("app", patient), guest("worker")]);
  const [lost, copy, old] = [cluster.writerHost, cluster.copyHost.id, cluster.guests];
  cluster.setReachable(lost, false);
  cluster.halted.add(cluster.liveTasks("/web")[0]!);
  cluster.run(10 * SECOND);
  t.regex(cluster.service("/worker").health.reason, /volumes of \/web: agent\d is out of contact.*mesarch data restore copy \/web 0/);
  cluster.recover({ isHostOff: true });
  t.true(cluster.runUntil(() => hostsOfGuests(cluster).join() === [copy, copy].join()) < 15 * SECOND);
  cluster.onStep = () => t.false(hostsOfGuests(cluster).includes(lost.id));
  cluster.setReachable(lost, true);
  cluster.run(MINUTE);
  t.true(old.every((task) => !cluster.live.has(task)));
  t.deepEqual(hostsOfGuests(cluster), [copy, copy]);
});

test("guests follow an automatic recovery", (t) => {
  const cluster = GuestCluster.usual(AUTOMATIC);
  const copy = cluster.copyHost.id;
  cluster.powerOff(cluster.writerHost);
  cluster.run(45 * SECOND);
  t.deepEqual(hostsOfGuests(cluster), [copy, copy, copy]);
});

test("guests of an unreachable host name the recovery", (t) => {
  const cluster = GuestCluster.usual();
  cluster.powerOff(cluster.writerHost);
  cluster.run(5 * MINUTE);
  t.like(cluster.service("/app").health, { state: "down" });
  t.regex(cluster.service("/app").health.reason, /volumes of \/web: agent\d is out of contact.*mesarch data restore copy \/web 0/);
});

test("guests do not start on the replacement of a lost volume before it is accepted", (t) => {
  const cluster = GuestCluster.usual({ durability: undefined });
  const lost = cluster.writerHost;
  cluster.powerOff(lost);
  cluster.markGone(lost);
  cluster.run(MINUTE);
  t.like(cluster.instances(), [{ hold: "ready" }]);
  t.deepEqual(cluster.guests, []);
  t.regex(cluster.service("/app").health.reason, /its data was lost/);
  cluster.act(accept, 0);
  t.is(hostsOfGuests(cluster).length, 3);
});

test("a safe drain moves the holder with its guests", (t) => {
  const cluster = GuestCluster.usual();
  const [host, copy] = [cluster.writerHost, cluster.copyHost.id];
  t.like(cluster.machine.queries.drainImpact("/app", new Set([host.id])), { id: "/app", cause: "copies" });
  cluster.drain(host, "safe");
  cluster.runUntil(() => cluster.scenario.tables.agents.get(host.id)!.drain!.drained);
  cluster.run(10 * SECOND);
  t.deepEqual(hostsOfGuests(cluster), [copy, copy, copy]);
});

test("without a copy, a safe drain waits and stops no guest", (t) => {
  const spare = { instances: 2, upgradeStrategy: { minimumHealthCapacity: 0.5 } };
  const cluster = GuestCluster.with([holder({ durability: undefined }), guest("app", spare)]);
  const running = taskIds(cluster, "/app");
  t.like(cluster.machine.queries.drainImpact("/app", new Set([cluster.writerHost.id])), { cause: "volumes" });
  cluster.drain(cluster.writerHost, "safe", MINUTE);
  cluster.run(5 * MINUTE);
  t.deepEqual(taskIds(cluster, "/app"), running);
  t.like(cluster.service("/app"), { health: { state: "healthy" } });
});

test("24.7: the holder and its copy get hosts that have room for the guests and meet their constraints", (t) => {
  const ssd = { attributes: { disk: "ssd" } };
  const agents = [{ ...SMALL, ...ssd }, {}, { ...SMALL, ...ssd }, ssd, {}, ssd];
  const cluster = GuestCluster.with(
    [holder(), guest("app", { instances: 3, mem: 400 }), guest("worker", { constraints: [["disk", "IS", "ssd"]] })],
    agents,
  );
  t.deepEqual([cluster.writerHost.id, cluster.copyHost.id].sort(), ["agent3", "agent5"]);
  t.is(hostsOfGuests(cluster).length, 4);
});

test("a holder waits with the reason if its guests fit nowhere", (t) => {
  const cluster = GuestCluster.with([holder(), guest("app", { mem: 2_000 })], [SMALL]);
  t.regex(cluster.service().health.reason, /lacks mem for the services that share the volumes \(\/app\)/);
  t.deepEqual(cluster.volumeHosts, []);
  cluster.deploy([guest("app")]);
  t.deepEqual(cluster.listedOn("/app"), ["agent0"]);
});

test("a running service can become a guest on a host whose port and room it occupies", (t) => {
  const fields = { mem: 800, requirePorts: true, portDefinitions: [{ port: 31_080 }], upgradeStrategy: { maximumOverCapacity: 0 } };
  const cluster = GuestCluster.with([{ id: "app", cmd: "serve", ...fields }], [SMALL]);
  cluster.deploy([holder({ durability: undefined }), guest("app", fields)]);
  t.like(cluster.service("/app"), { status: "running", counts: { updated: 1 } });
});

test("a move is refused if the guests do not fit, and a recovery is not", (t) => {
  const cluster = GuestCluster.with([holder(), guest("app", { mem: 2_000 }), guest("worker")], [{}, SMALL]);
  const running = cluster.guests;
  cluster.move();
  cluster.run(20 * SECOND);
  t.like(cluster.view(), { host: "agent0", transfer: { stage: "failed" } });
  t.regex(cluster.view().transfer!.message!, /agent1 cannot take the instance: it lacks mem for the services that share the volumes/);
  t.deepEqual(cluster.guests, running);

  cluster.powerOff(cluster.writerHost);
  cluster.recover({ isHostOff: true });
  cluster.run(20 * SECOND);
  t.deepEqual(hostsOfGuests(cluster), ["agent1"]);
  t.regex(cluster.service("/app").health.reason, /on agent1: not enough mem/);
});

test("a guest keeps its image's volumes in the holder's, through updates and rollbacks", (t) => {
  const cluster = new GuestCluster();
  cluster.imageVolumes = ["/cache"];
  const sources = () => cluster.guests.map((task) => guestInstructionOf(task)!.mounts.find(({ target }) => target === "/cache")?.source);
  const expected = ["data/guests/app/image/%2Fcache/0"];
  cluster.deploy([holder(), guest("app", { imageVolumes: true })]);
  t.deepEqual(sources(), expected);
  t.deepEqual(cluster.machine.queries.volumes("/app"), []);
  t.like(cluster.deploy([guest("app", { imageVolumes: true })]).changes, [{ action: "none" }]);

  cluster.onStep = () => t.true(cluster.guests.length <= 1);
  cluster.deploy([guest("app", { imageVolumes: true, cmd: "serve 2" })]);
  t.deepEqual(sources(), expected);
  cluster.command((state) => rollback(state, "/app", undefined, {}));
  cluster.run(20 * SECOND);
  t.deepEqual(sources(), expected);
  const alone = { id: "app", imageVolumes: true, container: { docker: { image: "app" } } };
  t.throws(() => cluster.deploy([alone]), { message: /would leave that data behind/ });
});

test("one change can end the sharing and remove the holder", (t) => {
  const stopFirst = { upgradeStrategy: { maximumOverCapacity: 0 } };
  const cluster = GuestCluster.with([holder(), guest("app", { instances: 2, ...stopFirst })]);
  cluster.deploy([holder({ id: "other" }), guest("app", { instances: 2, ...stopFirst, volumesFrom: "other" })], { prune: true });
  t.deepEqual(cluster.machine.queries.serviceIds(), ["/app", "/other"]);
  t.like(cluster.service("/app"), { status: "running", counts: { updated: 2 } });
});

test("a project is removed as a whole, and continues with its data after a restore", (t) => {
  const cluster = GuestCluster.usual();
  const volumes = cluster.machine.queries.volumes("/web");
  const { version } = cluster.command((state) => remove(state, "/", {}));
  cluster.run(20 * SECOND);
  t.deepEqual([cluster.machine.queries.serviceIds(), cluster.liveTasks()], [[], []]);
  cluster.act(restore, version);
  cluster.deploy([holder(), guest("app")]);
  t.deepEqual(cluster.machine.queries.volumes("/web"), volumes);
  t.deepEqual(cluster.listedOn("/app"), [volumes[0]!.host]);
});

test("21.7: a guest starts again beside a holder that waits for a silent host after a restore of etcd", (t) => {
  const cluster = GuestCluster.usual();
  const restore = cluster.backUp();
  cluster.powerOff(cluster.copyHost);
  restore();
  cluster.run(2 * MINUTE);
  cluster.crash(cluster.liveTasks("/worker")[0]);
  cluster.run(20 * SECOND);
  t.regex(cluster.view().doubt, /has not reported its volumes/);
  t.deepEqual(cluster.listedOn("/worker"), [cluster.view().host]);
});
