import test from "ava";
import { digestIn, imagePinOf } from "../../../../../src/core/model/images/image-pins.ts";
import { IMAGE_LABEL } from "../../../../../src/core/model/labels.ts";
import { restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import type { ChangeResult, ResolvedImage } from "../../../../../src/frameworks/services/views.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";

const [ONE, TWO] = ["1", "2"].map((digit) => `sha256:${digit.repeat(64)}`) as [string, string];
const FORCED = { container: { docker: { image: "web", forcePullImage: true } } };

class DigestCluster extends SimulatedCluster {
  /** The digest that the next launch finds under the tag. Undefined: agents report none, as those of release 0.3.0. */
  tag: () => string | undefined = () => ONE;
  readonly ran = new Map<SimulatedTask, string | undefined>();

  /** Without `image`, it is a request to Marathon's API. Returns the action. */
  deploy(fields: object = {}, image?: ResolvedImage): string {
    const images = new Map(image && [["/web", image]]);
    return this.finish(this.apply({ container: { docker: { image: "web" } }, minReadySeconds: 0, ...fields }, { images, force: true }));
  }

  finish({ changes }: ChangeResult): string {
    this.run(30_000);
    return changes[0]!.action;
  }

  override skip(ms: number): void {
    super.skip(ms);
    for (const task of this.live) {
      if (task.status.state !== TaskState.TASK_STAGING) continue;
      this.reportImage(task, digestIn(task.info.container!.docker!.image!) ?? this.tag());
    }
  }

  reportImage(task: SimulatedTask, digest: string | undefined): void {
    this.ran.set(task, digest);
    const value = JSON.stringify({ volumes: [], ports: [], digest, address: `${task.agent.id}:5051` });
    this.report(task, { state: TaskState.TASK_RUNNING, ...(digest && { labels: { labels: [{ key: IMAGE_LABEL, value }] } }) });
  }

  get images(): (string | undefined)[] {
    return this.liveTasks().map((task) => this.ran.get(task));
  }
}

test("a push followed by apply is a rollout with its release step, and a rollback returns to the old image", (t) => {
  const cluster = new DigestCluster();
  const fields = { instances: 2, releaseStep: "exit 0" };
  cluster.deploy(fields, { digest: ONE });
  t.is(cluster.deploy(fields, { digest: ONE }), "none");
  t.is(cluster.deploy(fields, {}), "none", "the registry is unreachable");
  t.is(cluster.deploy(fields, { digest: TWO }), "restart");
  t.deepEqual(cluster.images, [TWO, TWO]);
  const steps = [...cluster.ran].filter(([{ id }]) => id.includes(".release-")).map(([, digest]) => digest);
  t.deepEqual(steps, [ONE, TWO]);
  cluster.takeOver();
  cluster.tag = () => TWO;
  cluster.finish(cluster.command((state) => rollback(state, "/web", undefined, {})));
  t.deepEqual(cluster.images, [ONE, ONE]);
});

test("an open version keeps the image of its first launch through takeovers, scaling, crashes and identical requests", (t) => {
  const cluster = new DigestCluster();
  cluster.deploy(FORCED);
  cluster.tag = () => TWO;
  cluster.takeOver();
  t.is(cluster.deploy(FORCED), "none");
  t.is(cluster.deploy({ ...FORCED, instances: 2 }), "scale");
  cluster.crash(cluster.liveTasks()[0]!);
  cluster.finish(cluster.command((state) => scale(state, "/web", 3, {})));
  t.deepEqual(cluster.images, [ONE, ONE, ONE]);
  t.is(cluster.tasks.size, 4);
  t.like(cluster.liveTasks()[0]!.info.container, { docker: { image: `web@${ONE}`, forcePullImage: false } });
});

test("a first launch that finds another image than its siblings is replaced", (t) => {
  const cluster = new DigestCluster();
  const found = [ONE, TWO, ONE];
  cluster.tag = () => found.shift();
  cluster.deploy({ instances: 3 });
  t.deepEqual(cluster.images, [ONE, ONE, ONE]);
  t.is(cluster.tasks.size, 4);
  t.like(cluster.service(), { status: "running", lastFailure: undefined });
});

test("the instances of an open version run the image of its release step", (t) => {
  const cluster = new DigestCluster();
  const found = [ONE];
  cluster.tag = () => found.shift() ?? TWO;
  cluster.deploy({ releaseStep: "exit 0" });
  t.deepEqual(cluster.images, [ONE]);
});

for (const forcePullImage of [true, false]) {
  test(`a restart or a change gets the tag's current image only with forcePullImage (${forcePullImage})`, (t) => {
    const container = { docker: { image: "web", forcePullImage } };
    const changes = [
      (cluster: DigestCluster) => cluster.deploy({ container, env: { A: "1" } }),
      (cluster: DigestCluster) => cluster.finish(cluster.command((state) => restart(state, "/web", {}))),
    ];
    for (const change of changes) {
      const cluster = new DigestCluster();
      cluster.deploy({ container });
      cluster.tag = () => TWO;
      t.is(change(cluster), "restart");
      t.deepEqual(cluster.images, [forcePullImage ? TWO : ONE]);
    }
  });
}

test("a change keeps the image while the registry is unreachable, but another reference never does", (t) => {
  const cluster = new DigestCluster();
  cluster.deploy(FORCED, { digest: ONE });
  cluster.tag = () => TWO;
  cluster.deploy({ ...FORCED, env: { A: "1" } }, {});
  t.deepEqual(cluster.images, [ONE]);
  cluster.deploy({ container: { docker: { image: "web:2" } }, imageDigest: ONE }, {});
  t.deepEqual(cluster.images, [TWO]);
});

test("apply restarts the instances of an earlier release only if one has another image", (t) => {
  for (const [reported, action] of [
    [[], "none"],
    [[ONE, ONE], "none"],
    [[ONE, TWO], "restart"],
    [[TWO, TWO], "restart"],
  ] as const) {
    const cluster = new DigestCluster();
    cluster.tag = () => undefined;
    cluster.deploy({ instances: 2 });
    for (const [index, digest] of reported.entries()) cluster.reportImage(cluster.liveTasks()[index]!, digest);
    cluster.run(15_000);
    t.is(cluster.tasks.size, 2, "the upgrade of the agents restarts nothing");
    t.is(cluster.deploy({ instances: 2 }, { digest: ONE }), action);
    t.is(cluster.tasks.size, action === "none" ? 2 : 4);
    t.is(cluster.service().app.imageDigest, ONE);
  }
});

test("a task that lists backups does not pin the version to the image of restic", (t) => {
  const cluster = new DigestCluster();
  cluster.tag = () => undefined;
  cluster.deploy();
  const { app, version } = cluster.machine.queries.definition("/web");
  cluster.tag = () => TWO;
  cluster.command((state) => startOneOff(state, { app, version, timeLimitSeconds: 60, isForBackups: true }));
  cluster.run(10_000);
  t.deepEqual([...cluster.ran.values()], [undefined, TWO]);
  t.is(cluster.service().app.imageDigest, undefined);
});

test("a launch names the agents that have run its image, also after a takeover", (t) => {
  const cluster = new DigestCluster();
  cluster.deploy({ instances: 2 }, { digest: ONE });
  const hosts = cluster.liveTasks().map(({ agent }) => `${agent.id}:5051`);
  cluster.finish(cluster.command((state) => scale(state, "/web", 1, {})));
  cluster.crash(cluster.liveTasks()[0]!);
  cluster.run(15_000);
  cluster.takeOver();
  cluster.crash(cluster.liveTasks()[0]!);
  cluster.run(15_000);
  t.true(new Set(hosts).isSubsetOf(new Set(imagePinOf(cluster.liveTasks()[0]!.info).peers)));
});
