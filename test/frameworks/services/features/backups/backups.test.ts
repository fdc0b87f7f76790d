/** The decisions about backups and restores. The tests end the tasks of restic themselves; e2e/data/backup-script.test.ts runs the real ones. */
import test from "ava";
import { EXIT_STATUS_LABEL, labelOf } from "../../../../../src/core/model/labels.ts";
import { HOST_RESTIC_LABEL } from "../../../../../src/core/model/images/restic.ts";
import { ownerOfTask } from "../../../../../src/core/model/access/task-owner.ts";
import { copyLabel } from "../../../../../src/core/model/volumes/copy-labels.ts";
import { UploadIndex } from "../../../../../src/core/registry/tables/upload-index.ts";
import { runToEnd } from "../../../../../src/frameworks/common/steps.ts";
import { surveyUses } from "../../../../../src/frameworks/services/features/images/uses.ts";
import { BACKUP_SCRIPTS, EXIT } from "../../../../../src/frameworks/services/features/backups/backup-script.ts";
import {
  applyFromBackup,
  cancelRestore,
  requestBackup,
  restoreBackup,
} from "../../../../../src/frameworks/services/features/backups/machine/backup-commands.ts";
import { applyEmpty } from "../../../../../src/frameworks/services/features/backups/machine/first-starts.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { apply } from "../../../../../src/frameworks/services/machine/commands/apply.ts";
import { remove, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { restore, switchVolumes, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { protectionOf } from "../../../../../src/frameworks/services/protection.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { ContainerInfo_Type } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { CopyCluster, instructionIn, MINUTE, SECOND, VOLUME } from "../../machine/volumes/copies/copy-cluster.ts";
import { guest } from "../../machine/volumes/copies/guest-cluster.ts";
import { definitions } from "../../definitions.ts";

const BACKUP = {
  repository: "s3:https://s3.example/bucket",
  secrets: { password: "password", accessKeyId: "key", secretAccessKey: "secret" },
  schedule: "*/10 * * * *",
};
const definition = (backup = {}, fields = {}) => ({
  ...{ id: "web", cmd: "serve", cpus: 1, mem: 512, ...VOLUME },
  durability: { copies: 0, backup: { ...BACKUP, ...backup } },
  ...fields,
});

class BackupCluster extends CopyCluster {
  constructor(agents = 2) {
    super(agents);
    for (const name of ["password", "key", "secret", "other"]) this.command((state) => putSecret(state, "", name, Buffer.from(name)));
  }

  static backedUp(fields = {}) {
    const cluster = new BackupCluster();
    cluster.apply(definition({}, fields));
    cluster.finish("backup");
    return cluster;
  }

  get backups() {
    return this.service().volumeBackups![0]!;
  }

  restic(action: "backup" | "restore" | "probe") {
    return [...this.live].filter(({ info }) => info.command?.value === BACKUP_SCRIPTS[action]);
  }

  /** Waits for a task, and ends it with this exit status. */
  finish(action: "backup" | "restore" | "probe", status = 0) {
    const find = () => this.restic(action).find((task) => task.status.state === TaskState.TASK_RUNNING);
    this.runUntil(() => find() !== undefined, 15 * MINUTE);
    const task = find()!;
    const labels = { labels: [{ key: EXIT_STATUS_LABEL, value: String(status) }] };
    this.report(task, { state: status === 0 ? TaskState.TASK_FINISHED : TaskState.TASK_FAILED, labels });
    this.run(0);
    return task;
  }

  applyFromBackup(json = definition(), from = "latest", requestId = "first") {
    return this.tryCommand((state) => applyFromBackup(state, definitions(json), from, { owner: { principal: "" }, requestId, force: true }));
  }

  applyWith(run, json = definition(), more = {}) {
    const options = { owner: { principal: "" }, force: true, hasDataDefaults: true, usesKeptVolumes: () => true, ...more };
    return this.tryCommand((state) => run(state, definitions(json), options));
  }

  launches(command: string) {
    return [...this.tasks.values()].filter(({ info }) => info.command?.value === command);
  }
}

const volumeOf = (task) => task.resources.volumes()[0].traits.volume.id;

test("21.8 the first backup follows the first readiness, and reads the writer with only the secrets of the backup", (t) => {
  const cluster = new BackupCluster();
  const fields = {
    env: { TOKEN: { secret: "token" } },
    secrets: { token: { source: "other" } },
    healthChecks: [{ protocol: "COMMAND", command: { value: "true" } }],
  };
  cluster.apply(definition({}, { ...fields, cmd: "sick", healthChecks: [{ ...fields.healthChecks[0], maxConsecutiveFailures: 0 }] }));
  cluster.run(MINUTE);
  t.deepEqual(cluster.restic("backup"), []);
  t.like(cluster.backups, { state: "missing", problem: undefined });

  cluster.apply(definition({}, fields), { force: true });
  const task = cluster.finish("backup");
  const [writer] = cluster.tasksWith("write");
  const { lineage, generation } = instructionIn(writer);
  t.is(task.agent, writer.agent);
  t.deepEqual(instructionIn(task), {
    action: "read",
    lineage,
    generation,
    reached: `${generation}-0`,
    volumeId: volumeOf(writer),
    paths: ["/volumes/data"],
  });
  const secrets = task.info.command.environment.variables.filter(({ secret }) => secret !== undefined);
  t.deepEqual(secrets.map(({ name }) => name).sort(), ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "RESTIC_PASSWORD"]);
  t.like(cluster.backups, { state: "current", problem: undefined });
});

test("a definition is refused if its backup cannot work", (t) => {
  const cluster = new BackupCluster();
  const cases = [
    [{ repository: "/srv/backups" }, /must be an S3 repository/],
    [{ repository: "s3:https://key:secret@s3.example/bucket" }, /must not contain credentials/],
    [{ repository: "s3:https://s3.example" }, /bucket/],
    [{ schedule: "0 0 30 2 *" }, /matches no date/],
    [{ timeZone: "Mars/Olympus" }, /time zone/],
    [{ keep: { daily: 0 } }, /keeps no backup/],
    [{ secrets: { ...BACKUP.secrets, password: "absent" } }, /no secret named "absent"/],
  ] as const;
  for (const [backup, message] of cases) t.throws(() => cluster.apply(definition(backup)), { message });
});

test("only the first backup in a definition restarts the instance, and another repository gets a backup immediately", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition({}, { durability: undefined }));
  cluster.run(10 * SECOND);
  t.is(cluster.apply(definition()).changes[0].action, "restart");
  cluster.finish("backup");
  t.is(cluster.apply(definition({ repository: "s3:s3.example/second" }), { force: true }).changes[0].action, "update");
  t.is(cluster.backups.state, "missing");
  cluster.run(5 * SECOND);
  t.is(cluster.restic("backup")[0].env.RESTIC_REPOSITORY, "s3:s3.example/second");
});

test("one backup makes up for all that were missed, and the last one is old meanwhile", (t) => {
  const cluster = BackupCluster.backedUp();
  cluster.skip(60 * MINUTE);
  cluster.takeOver();
  cluster.run(0);
  t.is(cluster.backups.state, "old");
  cluster.finish("backup");
  cluster.run(MINUTE);
  t.is(cluster.launches(BACKUP_SCRIPTS.backup).length, 2);
  t.is(cluster.backups.state, "current");
  const { nextAt } = cluster.backups;
  t.is(nextAt % (10 * MINUTE), 0);
  cluster.finish("backup");
  t.true(cluster.backups.lastSuccessAt >= nextAt);
});

test("a failure is explained and retried with a backoff, and a request does not wait for that", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition());
  const delays = [1, 2, 3].map(() => {
    cluster.finish("backup", EXIT.password);
    return cluster.backups.nextAt - cluster.now;
  });
  t.deepEqual(delays, [15 * SECOND, 30 * SECOND, 60 * SECOND]);
  t.regex(cluster.backups.problem, /the password does not open the repository/);
  const requestedAt = cluster.command((state) => requestBackup(state, "/web", 0));
  cluster.finish("backup");
  t.true(cluster.now - requestedAt < 10 * SECOND);
  t.like(cluster.backups, { state: "current", problem: undefined, activity: undefined });
});

test("an unrelated change of the definition does not hide a failed backup, which is repeated immediately", (t) => {
  const cluster = BackupCluster.backedUp();
  cluster.finish("backup", 1);
  const { problem } = cluster.backups;
  cluster.apply(definition({}, { labels: { unrelated: "change" } }), { force: true });
  t.deepEqual([cluster.backups.problem, protectionOf(cluster.service())[0].warnings[0].code], [problem, "backup_failed"]);
  cluster.run(2 * SECOND);
  t.is(cluster.restic("backup").length, 1);
  cluster.finish("backup");
  t.is(cluster.backups.problem, undefined);
});

test("a backup whose retention has failed counts, is reported, and is not repeated", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition());
  cluster.finish("backup", EXIT.retention);
  cluster.run(2 * MINUTE);
  t.like(cluster.backups, { state: "current", activity: undefined });
  t.regex(cluster.backups.problem, /old backups could not be deleted/);
});

const checkIn = ({ env }) => env.BACKUP_CHECK_PARTS && `${env.BACKUP_CHECK_ROUND} of ${env.BACKUP_CHECK_PARTS}`;

test("one scheduled backup a day and each requested one check the next part of the repository", (t) => {
  const cluster = new BackupCluster();
  const next = (status = 0) => checkIn(cluster.finish("backup", status));
  cluster.apply(definition());
  t.deepEqual([next(EXIT.unchecked), next(EXIT.retention), next()], ["0 of 32", "0 of 32", undefined]);
  cluster.command((state) => requestBackup(state, "/web", 0));
  t.is(next(), "1 of 32");
  cluster.takeOver();
  cluster.skip(24 * 60 * MINUTE);
  t.is(next(), "2 of 32");
  cluster.skip(7 * 24 * 60 * MINUTE);
  t.is(next(), "3 of 4");
  cluster.skip(7 * 24 * 60 * MINUTE);
  t.deepEqual([next(EXIT.unchecked), next()], ["4 of 4", "4 of 32"], "a check that did not finish is followed by the smallest one");
});

test("damage that one instance has found stops the retention of the others", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition({}, { instances: 2 }));
  t.not(cluster.finish("backup", EXIT.damaged).env.BACKUP_KEEP, "");
  t.like(cluster.finish("backup").env, { BACKUP_KEEP: "", BACKUP_CHECK_PARTS: "32" });
});

test("damage is a warning and stops the retention, until all data has been read again or the repository is another", (t) => {
  const cluster = new BackupCluster();
  const request = () => cluster.command((state) => requestBackup(state, "/web", 0));
  const warnings = () => protectionOf(cluster.service())[0].warnings.map(({ message }) => message);
  cluster.apply(definition());
  cluster.finish("backup", EXIT.damaged);
  cluster.takeOver();
  t.like(cluster.finish("backup").env, { BACKUP_KEEP: "", BACKUP_CHECK_PARTS: undefined });
  t.is(cluster.backups.state, "current");
  t.regex(warnings().join(), /^its backups are at risk: the repository is damaged/);
  request();
  t.is(checkIn(cluster.finish("backup", EXIT.unchecked)), "1 of 1");
  t.regex(cluster.backups.damage, /damaged/);
  request();
  cluster.finish("backup");
  t.deepEqual(warnings(), []);
  request();
  t.not(cluster.finish("backup", EXIT.damaged).env.BACKUP_KEEP, "");
  cluster.apply(definition({ repository: "s3:s3.example/second" }), { force: true });
  t.deepEqual(warnings(), []);
  t.is(checkIn(cluster.finish("backup")), "0 of 32");
});

test("the host's restic is asked for only if the definition names no image, and older agents still get an image", (t) => {
  for (const [image, expected] of [
    [undefined, ["true", "restic/restic:0.18.1"]],
    ["own/restic:1", [undefined, "own/restic:1"]],
  ]) {
    const cluster = new BackupCluster();
    cluster.apply(definition({ image }));
    const { info } = cluster.finish("backup");
    t.deepEqual([labelOf(info, HOST_RESTIC_LABEL), info.container.mesos.image.docker.name], expected);
  }
});

test("23.4, 23.6: an uploaded image of restic is in use, and the agent of a backup may fetch it for the service's owner", (t) => {
  const digest = `sha256:${"1".repeat(64)}`;
  for (const fields of [{}, { container: { ...VOLUME.container, docker: { image: "postgres@sha256:" + "2".repeat(64) } } }]) {
    const cluster = new BackupCluster();
    for (const name of ["password", "key", "secret"]) cluster.command((state) => putSecret(state, "bob", name, Buffer.from(name)));
    cluster.apply(definition({ image: `uploads.mesarch/restic@${digest}` }, fields), { owner: { principal: "bob" } });
    t.like(runToEnd(cluster.machine.command(cluster.now, (state) => surveyUses(state, []))).uses.get(`${digest} bob`), [
      { id: "/web", kind: "current" },
    ]);
    const { info } = cluster.finish("backup");
    const index = new UploadIndex();
    index.change("launch", undefined, { info, agentId: "a", latestState: TaskState.TASK_STARTING } as never);
    t.deepEqual([[...index.launchesOf(digest, new Set(["a"]))], ownerOfTask(info)], [["launch"], "bob"]);
  }
});

test("an event reports backups of other data", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition());
  cluster.finish("backup", EXIT.otherData);
  t.like(cluster.backups, { state: "current", problem: undefined });
  t.true(cluster.machine.queries.events("/web").some(({ message }) => message.includes("backups of other data")));
});

test("an owner has two backups at a time, and a repository one, and all get their turn", (t) => {
  const cluster = new BackupCluster(4);
  const apps = ["a", "a", "b", "c"].map((bucket, n) =>
    definition({ repository: `s3:s3.example/bucket-${bucket}` }, { id: `db${n}`, cpus: 0.1, mem: 64 }),
  );
  cluster.apply({ id: "/", apps: [...apps, definition({}, { instances: 2, cpus: 0.1, mem: 64 })] });
  const done = [1, 2, 3, 4, 5, 6].map(() => {
    cluster.run(8 * SECOND);
    const repositories = cluster.restic("backup").map(({ env }) => env.RESTIC_REPOSITORY);
    t.true(repositories.length > 0 && repositories.length <= 2 && new Set(repositories).size === repositories.length, repositories.join());
    return cluster.finish("backup").env.BACKUP_HOST;
  });
  t.deepEqual(done.sort(), ["/db0#0", "/db1#0", "/db2#0", "/db3#0", "/web#0", "/web#1"]);
});

test("a crash of the framework at any point neither loses a backup nor runs two", (t) => {
  for (let effects = 0, hasCrashed = true; hasCrashed; effects++) {
    const cluster = BackupCluster.backedUp();
    const { machine } = cluster;
    cluster.command((state) => requestBackup(state, "/web", 0));
    cluster.crashAfter(effects);
    cluster.run(MINUTE);
    t.is(cluster.restic("backup").length, 1, `after ${effects} effects`);
    hasCrashed = cluster.machine !== machine;
    cluster.takeOver();
    cluster.run(MINUTE);
    t.is(cluster.restic("backup").length, 1);
    const before = cluster.backups.lastSuccessAt;
    cluster.finish("backup");
    t.true(cluster.backups.lastSuccessAt > before);
  }
});

test("a backup continues through an update, and follows a move to the new host", (t) => {
  const cluster = new BackupCluster();
  const fields = { durability: { everySeconds: 10, backup: BACKUP } };
  cluster.apply(definition({}, fields));
  cluster.run(20 * SECOND);
  const [first] = cluster.restic("backup");
  cluster.apply(definition({}, { ...fields, cmd: "serve again" }));
  cluster.run(20 * SECOND);
  t.is(cluster.service().status, "running");
  t.deepEqual(cluster.restic("backup"), [first]);
  cluster.move();
  cluster.runUntil(() => cluster.view().transfer.stage === "done");
  const second = cluster.finish("backup");
  t.not(second.agent, first.agent);
  t.is(second.env.BACKUP_LINEAGE, first.env.BACKUP_LINEAGE);
  t.deepEqual(cluster.restic("backup"), []);
});

test("a wiped volume has no backup, and gets its own lineage", (t) => {
  const cluster = BackupCluster.backedUp();
  cluster.act(wipe, cluster.machine.queries.volumes("/web")[0].persistenceId);
  t.is(cluster.backups.state, "missing");
  cluster.finish("backup");
  const [first, second] = cluster.launches(BACKUP_SCRIPTS.backup).map(({ env }) => env.BACKUP_TAGS);
  t.not(first, second);
  t.notRegex(second, /restored/);
});

test("a host without snapshots, and one that is lost, are reported", (t) => {
  const unsupported = new BackupCluster(1);
  unsupported.defects.set(unsupported.agents[0].id, "unsupported");
  unsupported.apply(definition());
  unsupported.run(MINUTE);
  t.like(unsupported.backups, { state: "missing", problem: "it lacks Btrfs" });
  t.throws(() => unsupported.command((state) => requestBackup(state, "/web", 0)), { message: /it lacks Btrfs/ });

  const lost = BackupCluster.backedUp();
  lost.powerOff(lost.writerHost);
  lost.run(11 * MINUTE);
  t.regex(lost.backups.problem, /out of contact/);
});

test("a removal kills the backup, and leaves no record", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition());
  cluster.runUntil(() => cluster.restic("backup").length > 0);
  cluster.command((state) => remove(state, "/web", { force: true }));
  cluster.run(MINUTE);
  t.deepEqual([...cluster.live], []);
  t.false([...cluster.store.keys()].some((key) => key.startsWith("backup/")));
});

test("a new service starts only after its volume is filled, however long that fails", (t) => {
  const cluster = new BackupCluster();
  cluster.applyFromBackup(definition(), "2027-01-31T09:00:00.000Z");
  cluster.finish("restore", EXIT.bucket);
  t.regex(cluster.service().waiting[0].message, /the restore failed: the bucket does not exist/);
  cluster.run(15 * MINUTE);
  t.deepEqual(cluster.launches("serve"), []);
  t.is(cluster.service().rollout.failure, undefined);
  const task = cluster.finish("restore");
  t.is(task.env.BACKUP_UNTIL, "2027-01-31T09:00:00");
  t.regex(cluster.finish("backup").env.BACKUP_TAGS, /,restored$/);
  t.deepEqual(cluster.launches("serve").map(volumeOf), [volumeOf(task)]);
  t.is(cluster.service().status, "running");
});

test("a restored volume counts as data before its first start", (t) => {
  const cluster = new BackupCluster();
  cluster.applyFromBackup();
  cluster.finish("restore");
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.is(cluster.launches("serve")[0].env.MESARCH_VOLUME_STATE, "kept");
});

test("a crash of the framework at any point of a restore never starts the instance on other data", (t) => {
  const scenarios = [
    [() => new BackupCluster(), (cluster) => cluster.applyFromBackup()],
    [() => BackupCluster.backedUp(), (cluster) => cluster.tryCommand((state) => restoreBackup(state, "/web", 0, "latest", { requestId: "first" }))],
  ];
  for (const [start, request] of scenarios) {
    for (let effects = 0, hasCrashed = true; hasCrashed; effects++) {
      const cluster = start();
      const { machine } = cluster;
      const earlier = cluster.launches("serve");
      const filled = new Set();
      cluster.crashAfter(effects);
      request(cluster);
      if (cluster.machine !== machine) request(cluster);
      const started = () => cluster.launches("serve").slice(earlier.length);
      cluster.runUntil(() => {
        if (cluster.restic("restore").length > 0) filled.add(volumeOf(cluster.finish("restore")));
        t.true(
          started().every((task) => filled.has(volumeOf(task))),
          `after ${effects} effects`,
        );
        return started().length > 0 && cluster.service().counts.ready === 1;
      });
      const kept = cluster.machine.queries.removals().flatMap(({ version }) => cluster.machine.queries.removal("/web", version).volumes);
      t.deepEqual(
        kept.map(({ persistenceId }) => persistenceId),
        earlier.map(volumeOf),
      );
      hasCrashed = cluster.machine !== machine;
    }
  }
});

test("applying from a backup again leaves the data of an existing service alone", (t) => {
  const cluster = BackupCluster.backedUp();
  t.regex(cluster.applyFromBackup().warnings.join(), /\/web exists already, and keeps its data/);
  cluster.run(MINUTE);
  t.deepEqual(cluster.launches(BACKUP_SCRIPTS.restore), []);
  t.throws(() => cluster.applyFromBackup(definition({}, { id: "two", instances: 2 }), "0123abcd"), { message: /fits only one instance/ });
  t.throws(() => cluster.applyFromBackup(definition({}, { id: "none", durability: undefined })), { message: /no service has durability.backup/ });
});

test("an instance whose host is lost is restored on another", (t) => {
  const cluster = BackupCluster.backedUp();
  const lost = cluster.writerHost;
  cluster.powerOff(lost);
  cluster.act(restoreBackup, 0, "0123abcd");
  const task = cluster.finish("restore");
  t.is(task.env.BACKUP_ID, "0123abcd");
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.not(cluster.writerHost, lost);
  t.is(cluster.machine.queries.removals().length, 1);
});

test("a restore ends with a switch back to the earlier volume, or with a cancellation that drops its files", (t) => {
  const cluster = BackupCluster.backedUp();
  const [original] = cluster.launches("serve").map(volumeOf);
  cluster.act(restoreBackup, 0, "latest");
  cluster.finish("restore", EXIT.noBackup);
  cluster.act(switchVolumes, cluster.machine.queries.removals()[0].version);
  t.deepEqual(cluster.tasksWith("write").map(volumeOf), [original]);

  cluster.act(restoreBackup, 0, "latest");
  const partial = volumeOf(cluster.restic("restore")[0]);
  cluster.act(cancelRestore, 0);
  t.deepEqual(cluster.restic("restore"), []);
  t.false([original, partial].includes(volumeOf(cluster.tasksWith("write")[0])));
});

test("a service that is removed during its restore, and brought back, does not start on a part of the files", (t) => {
  const cluster = new BackupCluster();
  cluster.applyFromBackup();
  cluster.runUntil(() => cluster.restic("restore").length > 0);
  cluster.command((state) => remove(state, "/web", { force: true }));
  cluster.run(20 * SECOND);
  cluster.act(restore, cluster.machine.queries.removals()[0].version);
  t.deepEqual(cluster.launches("serve"), []);
  cluster.finish("restore");
  cluster.runUntil(() => cluster.service().counts.ready === 1);
});

test("a drain ends a backup that it would otherwise wait for", (t) => {
  const cluster = new BackupCluster();
  cluster.apply(definition());
  cluster.runUntil(() => cluster.restic("backup").length > 0);
  cluster.drain(cluster.writerHost, "safe_stop_immovable");
  cluster.run(20 * SECOND);
  t.deepEqual([...cluster.live], []);
  t.regex(cluster.backups.problem, /is being drained/);
});

test("a restore of etcd does not repeat a restore of volumes that are in use by now", (t) => {
  const cluster = new BackupCluster();
  cluster.applyFromBackup();
  cluster.finish("restore", EXIT.address);
  const restoreEtcd = cluster.backUp();
  const volume = volumeOf(cluster.finish("restore"));
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  restoreEtcd();
  cluster.crash(cluster.tasksWith("write")[0]);
  cluster.run(10 * MINUTE);
  t.is(cluster.launches(BACKUP_SCRIPTS.restore).length, 2);
  t.regex(cluster.backups.problem, /etcd was restored/);
  cluster.act(cancelRestore, 0);
  cluster.runUntil(() => cluster.service().counts.ready === 1);
  t.deepEqual(cluster.tasksWith("write").map(volumeOf), [volume]);
});

test("the files of guests may have any owner, so restic restores and saves them as for an image, and guests wait for the restore", (t) => {
  t.is(BackupCluster.backedUp().launches(BACKUP_SCRIPTS.backup)[0]!.info.container!.type, ContainerInfo_Type.MESOS);
  const cluster = new BackupCluster();
  cluster.applyFromBackup({ id: "/", apps: [definition(), guest("app")] });
  cluster.run(15 * MINUTE);
  t.like(cluster.service("/app"), { counts: { running: 0 }, rollout: { failure: undefined } });
  t.regex(cluster.service("/app").health.reason, /being restored from a backup/);
  t.is(cluster.finish("restore").info.container!.type, ContainerInfo_Type.DOCKER);
  t.is(cluster.finish("backup").info.container!.type, ContainerInfo_Type.DOCKER);
  t.is(cluster.service("/app").counts.running, 1);
});

test("21.15 a volume that returns to the time before its last backup is neither started nor backed up, until that backup is restored", (t) => {
  const cluster = BackupCluster.backedUp();
  const { writerHost } = cluster;
  const restoreDisk = cluster.saveDisk(writerHost);
  cluster.command((state) => requestBackup(state, "/web", 0));
  cluster.run(5 * SECOND);
  const [task] = cluster.restic("backup");
  const report = { address: "host:5051", snapshots: [], lastRead: `${instructionIn(task).generation}-${Math.floor(cluster.now)}` };
  cluster.report(task, { state: TaskState.TASK_FINISHED, labels: { labels: [copyLabel(report)] } });
  cluster.run(0);
  cluster.powerOff(writerHost);
  restoreDisk();
  cluster.setReachable(writerHost, true);
  cluster.run(11 * MINUTE);
  t.deepEqual([cluster.dataOf(), cluster.restic("backup")], [undefined, []]);
  t.regex(cluster.service().health.reason, /earlier state.* mesarch data backups/);
  cluster.command((state) => restoreBackup(state, "/web", 0, "latest", {}));
  cluster.finish("restore");
  cluster.run(10 * SECOND);
  t.deepEqual([cluster.service().counts.ready, cluster.machine.queries.removals().length], [1, 1]);
});

test("21.16 a new service starts when its repository has no backup of it, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 8; effects++) {
    const cluster = new BackupCluster();
    cluster.crashAfter(effects);
    while (cluster.service() === undefined) cluster.applyWith(apply);
    cluster.run(MINUTE);
    t.deepEqual(cluster.launches("serve"), []);
    cluster.finish("probe");
    t.notRegex(cluster.finish("backup").env.BACKUP_TAGS, /restored/);
    t.is(cluster.service().counts.ready, 1);
  }
});

const CHOICES = {
  "--from-backup": (cluster) => (cluster.applyFromBackup(), cluster.finish("restore")),
  "data restore backup": (cluster) => (cluster.command((state) => restoreBackup(state, "/web", 0, "latest", {})), cluster.finish("restore")),
  "--start-empty": (cluster) => cluster.applyWith(applyEmpty),
  "--cancel": (cluster) => cluster.command((state) => cancelRestore(state, "/web", 0, {})),
  "a definition without backups": (cluster) => cluster.applyWith(apply, definition({}, { durability: undefined })),
};

for (const [name, choose] of Object.entries(CHOICES)) {
  test(`21.16 a new service whose repository has its backups waits for ${name}`, (t) => {
    const cluster = new BackupCluster();
    cluster.applyWith(apply);
    cluster.finish("probe", EXIT.hasBackups);
    cluster.takeOver();
    cluster.applyWith(apply);
    cluster.run(5 * SECOND);
    t.deepEqual([cluster.launches("serve"), cluster.backups.probe], [[], "found"]);
    t.regex(cluster.service().health.reason, /run mesarch data restore backup \/web 0\. To start empty, run .* --cancel/);
    choose(cluster);
    cluster.run(MINUTE);
    t.deepEqual([cluster.service().counts.ready, cluster.machine.queries.removals()], [1, []]);
  });
}

test("21.16 a repository that cannot be read does not count as empty", (t) => {
  const cluster = new BackupCluster();
  cluster.applyWith(apply);
  for (const probe of ["pending", "pending", "failed"]) {
    cluster.finish("probe", EXIT.address);
    t.is(cluster.backups.probe, probe);
    t.regex(cluster.backups.problem, /unknown whether it has earlier backups: the S3 server cannot be reached.*--cancel/);
  }
  t.deepEqual(cluster.launches("serve"), []);
});

test("21.16 a service that continues with its kept volumes needs no probe, and --from-backup leaves them kept", (t) => {
  for (const isFromBackup of [false, true]) {
    const cluster = BackupCluster.backedUp();
    cluster.command((state) => remove(state, "/web", {}));
    cluster.run(MINUTE);
    cluster.applyWith(isFromBackup ? (state, all, options) => applyFromBackup(state, all, "latest", options) : apply);
    if (isFromBackup) cluster.finish("restore");
    cluster.run(MINUTE);
    t.deepEqual([cluster.service().counts.ready, cluster.machine.queries.removals().length], [1, Number(isFromBackup)]);
  }
});

const TWO = definition({}, { instances: 2 });
const removeAndSettle = (cluster) => (cluster.command((state) => remove(state, "/web", { force: true })), cluster.run(MINUTE));
const ADDITIONS = {
  scale: (cluster) => cluster.tryCommand((state) => scale(state, "/web", 2, { force: true })),
  apply: (cluster) => cluster.applyWith(apply, TWO),
};

for (const [name, add] of Object.entries(ADDITIONS)) {
  test(`21.16 an index that ${name} adds does not start beside its backups, wherever the framework crashes`, (t) => {
    for (let effects = 0; effects < 5; effects++) {
      const cluster = BackupCluster.backedUp();
      cluster.crashAfter(effects);
      while (cluster.service().desired < 2) add(cluster);
      cluster.run(MINUTE);
      cluster.finish("probe", EXIT.hasBackups);
      cluster.run(MINUTE);
      t.deepEqual([cluster.launches("serve").length, cluster.service().volumeBackups.map(({ probe }) => probe)], [1, [undefined, "found"]]);
    }
  });
}

test("21.16 an index that returns to its volume needs no probe, and --from-backup fills an added one", (t) => {
  const cluster = BackupCluster.backedUp();
  for (const count of [0, 1]) cluster.act(scale, count);
  t.deepEqual([cluster.service().counts.ready, cluster.launches(BACKUP_SCRIPTS.probe)], [1, []]);
  cluster.applyFromBackup(TWO);
  cluster.finish("restore");
  cluster.run(MINUTE);
  t.deepEqual([cluster.service().counts.ready, cluster.launches(BACKUP_SCRIPTS.restore).length], [2, 1]);
});

test("21.16 kept volumes spare only the indexes with data their probe", (t) => {
  const grown = BackupCluster.backedUp();
  removeAndSettle(grown);
  grown.applyWith(apply, TWO);
  grown.run(MINUTE);
  t.like(grown.service(), { counts: { ready: 1 }, volumeBackups: [{ probe: undefined }, { probe: "pending" }] });

  const unused = new BackupCluster();
  unused.applyWith(apply);
  unused.finish("probe", EXIT.hasBackups);
  removeAndSettle(unused);
  unused.applyWith(apply);
  unused.finish("probe", EXIT.hasBackups);
  for (const instances of [0, 1]) (unused.applyWith(apply, definition({}, { instances })), unused.run(MINUTE));
  unused.finish("probe", EXIT.hasBackups);
  t.deepEqual(unused.launches("serve"), []);
});

test("21.16 a deploy token's --start-empty neither skips nor cancels a probe", (t) => {
  const cluster = new BackupCluster();
  const startEmpty = () => cluster.applyWith(applyEmpty, definition({}, { id: "shop/db" }), { project: { id: "/shop", owner: "" } });
  startEmpty();
  startEmpty();
  cluster.finish("probe", EXIT.hasBackups);
  t.throws(startEmpty, { code: "refused", message: "a deploy token may not start /shop/db without its backups" });
  cluster.run(MINUTE);
  t.deepEqual(cluster.launches("serve"), []);
});
