import test from "ava";
import { accept, switchVolumes, wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { destroyVolumeOperation } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, MINUTE, SECOND, VOLUME } from "../copies/copy-cluster.ts";

const PLAIN = { durability: undefined };

/** The backup is older than the service. Its instances have ended, so only the disks show its data. */
function restored(fields = {}, areHostsOff = false) {
  const cluster = new CopyCluster(3);
  const restore = cluster.backUp();
  cluster.define(fields);
  cluster.run(MINUTE);
  const written = cluster.dataOf();
  const ids = cluster.machine.queries.volumes("/web").map(({ persistenceId }) => persistenceId);
  cluster.define({ ...fields, instances: 0 });
  cluster.run(10 * SECOND);
  const hosts = cluster.volumeHosts.map((host) => cluster.agentOn(host));
  if (areHostsOff) for (const host of hosts) cluster.powerOff(host);
  restore();
  cluster.run(areHostsOff ? 2 * MINUTE : 15 * SECOND);
  return { cluster, written, ids, hosts };
}

const noticeOf = (cluster, code) => cluster.service().notices.find((notice) => notice.code === code);
const lateProblem = (cluster) => serviceProblems(cluster.service(), cluster.now).find(({ title }) => title.includes("without its earlier data"));

for (const release of ["this release", "release 0.6.0"]) {
  test(`21.14 an empty volume is held beside a set on agents of ${release}, and the advice returns to the data`, (t) => {
    const { cluster, written } = restored();
    if (release === "release 0.6.0") cluster.listVolumes = () => undefined;
    cluster.takeOver();
    cluster.define();
    cluster.run(10 * SECOND);
    t.is(cluster.service().counts.ready, 0);
    cluster.act(switchVolumes, /data restore kept \/web (\S+Z)/.exec(noticeOf(cluster, "volume_lost").message)[1]);
    t.is(cluster.service().counts.ready, 1);
    t.true(cluster.dataOf() > written);
  });
}

test("21.14 plain volumes hold each index until it is accepted, wherever the framework crashes", (t) => {
  const fields = { ...PLAIN, instances: 2 };
  for (let effects = 0; effects < 10; effects++) {
    const { cluster, ids } = restored(fields);
    cluster.define(fields);
    cluster.crashAfter(effects);
    cluster.run(10 * SECOND);
    const { message, indexes } = noticeOf(cluster, "volume_lost");
    t.deepEqual([cluster.service().counts.ready, indexes, ids.filter((id) => message.includes(id))], [0, [0, 1], ids]);
    cluster.act(accept, 1);
    cluster.takeOver();
    cluster.run(10 * SECOND);
    t.deepEqual([cluster.service().counts.ready, noticeOf(cluster, "volume_lost").indexes, lateProblem(cluster)], [1, [0], undefined]);
  }
});

test("21.14 a found volume holds no other service, and no service of another owner", (t) => {
  const { cluster } = restored(PLAIN);
  t.regex(cluster.apply(VOLUME, { dryRun: true }).warnings.join(), /\/web gets empty volumes/);
  cluster.apply(VOLUME, { owner: { principal: "bob" } });
  cluster.apply({ id: "other", ...VOLUME });
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.service().counts.ready, cluster.service("/other").counts.ready], [1, 1]);
});

test("21.14 a volume that an operator has destroyed holds nothing", (t) => {
  const { cluster, hosts } = restored(PLAIN);
  cluster.operate(hosts[0], destroyVolumeOperation(hosts[0].total.toMesos({ reservations: "refined" }).find(({ disk }) => disk?.persistence)));
  cluster.run(31 * SECOND);
  cluster.define(PLAIN);
  cluster.run(10 * SECOND);
  t.is(cluster.service().counts.ready, 1);
});

test("21.7 an index is held on the plain volume that the backup has, and a problem names the later one until that is destroyed", (t) => {
  const cluster = new CopyCluster(3);
  const volume = () => cluster.machine.queries.volumes("/web")[0];
  const problems = () => serviceProblems(cluster.service(), cluster.now).filter(({ title }) => title.includes("outdated data"));
  cluster.define(PLAIN);
  cluster.run(10 * SECOND);
  const [older, restore] = [volume(), cluster.backUp()];
  cluster.act(wipe, older.persistenceId, { keeps: true });
  cluster.run(10 * SECOND);
  const later = volume();
  restore();
  cluster.run(MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.is(cluster.service().counts.ready, 0);
  cluster.act(accept, 0);
  t.deepEqual([cluster.service().counts.ready, volume().persistenceId], [1, older.persistenceId]);
  t.regex(problems()[0].cause, new RegExp(`lacks the volume ${later.persistenceId} on ${later.host},.* data restore directory`));

  const host = cluster.agentOn(later.host);
  const disk = host.total.toMesos({ reservations: "refined" }).find((each) => each.disk?.persistence?.id === later.persistenceId);
  cluster.operate(host, destroyVolumeOperation(disk));
  cluster.run(31 * SECOND);
  t.deepEqual(problems(), []);
});

test("21.14 a new volume waits for the list of an agent in contact", (t) => {
  const { cluster } = restored(PLAIN);
  cluster.listSets = () => undefined;
  cluster.takeOver();
  cluster.define(PLAIN);
  cluster.run(6 * SECOND);
  delete cluster.listSets;
  cluster.run(15 * SECOND);
  t.deepEqual([cluster.service().counts.ready, noticeOf(cluster, "volume_lost").indexes], [0, [0]]);
});

for (const [kind, fields] of Object.entries({ "a plain volume": PLAIN, "a set": {} })) {
  test(`21.14 ${kind} that is found before the first traffic holds the index`, (t) => {
    const { cluster, hosts } = restored(fields, true);
    cluster.define(fields);
    cluster.runUntil(() => cluster.liveTasks("/web").length > 0);
    for (const host of hosts) cluster.setReachable(host, true);
    cluster.run(20 * SECOND);
    t.deepEqual([cluster.service().counts.ready, noticeOf(cluster, "volume_lost").indexes], [0, [0]]);
  });

  test(`21.14 ${kind} that is found later stops nothing, and a problem names both volumes until the owner accepts`, (t) => {
    const { cluster, hosts, ids } = restored(fields, true);
    cluster.define(fields);
    cluster.run(20 * SECOND);
    for (const host of hosts) cluster.setReachable(host, true);
    cluster.run(10 * SECOND);
    cluster.takeOver();
    cluster.run(10 * SECOND);
    t.is(cluster.service().counts.ready, 1);
    t.regex(lateProblem(cluster).cause, new RegExp(`${cluster.machine.queries.volumes("/web")[0].persistenceId} .* ${ids[0]} `));
    t.deepEqual(cluster.act(accept, undefined), [0]);
    cluster.takeOver();
    cluster.run(10 * SECOND);
    t.is(lateProblem(cluster), undefined);
  });
}
