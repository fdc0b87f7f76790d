/** Tests which images the host of a copy is asked to keep, and that only a move waits for them (21.10). */
import test from "ava";
import { runSpecOf } from "../../../../../../src/agent/runs/run-spec.ts";
import { putSecret, removeSecret } from "../../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { CopyCluster, instructionIn, MINUTE, SECOND, VOLUME } from "./copy-cluster.ts";
import { guest, GuestCluster, holder } from "./guest-cluster.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const FAILED = { state: "failed", message: "image db:1: the registry is down" } as const;

const withImage = (image: string, more: object = {}) => ({ container: { ...VOLUME.container, type: "MESOS", docker: { image, ...more } } });
const follower = (cluster: CopyCluster) => cluster.tasksWith("follow")[0]!;
const wanted = (cluster: CopyCluster) => instructionIn(follower(cluster)).images?.map(({ reference }) => reference);
const setSecret = (cluster: CopyCluster, value: string) => cluster.command((state) => putSecret(state, "", "login", Buffer.from(value)));

function withCredentials(): CopyCluster {
  const fields = { ...withImage("db:1", { pullConfig: { secret: "pull" } }), secrets: { pull: { source: "login" } } };
  return CopyCluster.running(fields, 2, (cluster) => setSecret(cluster, "first"));
}

test("21.10: the copy's host gets the image of each version, and a change that keeps the image keeps the task", (t) => {
  const cluster = CopyCluster.running(withImage("db:1"), 2);
  t.deepEqual([wanted(cluster), cluster.view().copies[0]!.image], [["db:1"], { state: "present" }]);
  const first = follower(cluster);
  cluster.define({ ...withImage("db:1"), env: { A: "1" } });
  cluster.takeOver();
  cluster.run(10 * SECOND);
  t.is(follower(cluster), first);

  cluster.imageReports.set("agent1", { state: "fetching" });
  cluster.define(withImage(`uploads.mesarch/db@${DIGEST}`));
  cluster.run(5 * SECOND);
  t.deepEqual(wanted(cluster), [`uploads.mesarch/db@${DIGEST}`]);
  t.like(cluster.view().copies[0]!.image, { state: "fetching" });
  cluster.define();
  cluster.run(5 * SECOND);
  t.deepEqual([wanted(cluster), cluster.view().copies[0]!.image], [undefined, undefined]);
});

test("21.10: a new guest adds its image to the copy without waiting for a round", (t) => {
  const slow = holder({ durability: { everySeconds: 3_600 } });
  const cluster = GuestCluster.with([slow, guest("app")], 2);
  t.deepEqual(wanted(cluster), ["app"]);
  const { container } = guest("worker");
  const volumes = [...container.volumes, { containerPath: "/site", image: "site:2" }];
  cluster.deploy([slow, guest("app"), guest("worker", { container: { docker: { image: "worker:2" }, volumes } })]);
  t.deepEqual(wanted(cluster), ["app", "worker:2", "site:2"]);
});

test("21.10: the task has the owner's current credentials, and its process does not see them", (t) => {
  const cluster = withCredentials();
  const credentials = () =>
    follower(cluster).info.command.environment.variables.flatMap(({ secret }) => (secret ? String(Buffer.from(secret.value.data)) : []));
  t.deepEqual([credentials(), instructionIn(follower(cluster)).images[0].credentials], [["first"], 0]);
  t.notRegex(JSON.stringify(runSpecOf({ task: follower(cluster).info, role: "", launchId: "1" }, "", "", undefined)), /first/);
  setSecret(cluster, "second\0");
  cluster.run(15 * SECOND);
  t.deepEqual(credentials(), ["second"]);
});

test("21.10: a move leaves the instance running while the target pulls, also after a takeover, and shows the reason", (t) => {
  const cluster = CopyCluster.running(withImage("db:1"), 2);
  cluster.imageReports.set("agent1", { state: "fetching" });
  cluster.move();
  cluster.run(10 * SECOND);
  cluster.takeOver();
  cluster.run(2.5 * MINUTE);
  t.like(cluster.view().transfer, { stage: "copying", message: "the instance keeps running while agent1 is fetching db:1" });
  t.is(cluster.downMs, 0);
  cluster.imageReports.clear();
  cluster.run(15 * SECOND);
  t.deepEqual([cluster.view().host, cluster.view().transfer!.stage, cluster.dataOf()], ["agent1", "done", cluster.writes]);
});

test("21.10: a failed pull ends the move with the instance untouched, and does not fail the next move", (t) => {
  const cluster = CopyCluster.running(withImage("db:1"), 2);
  const [instance] = cluster.liveTasks("/web");
  cluster.imageReports.set("agent1", FAILED);
  cluster.move();
  cluster.run(10 * SECOND);
  const message = "agent1 cannot fetch an image: image db:1: the registry is down";
  t.like(cluster.view(), {
    host: "agent0",
    transfer: { stage: "failed", message },
    copies: [{ state: "current", image: { state: "failed", message } }],
  });
  t.deepEqual([cluster.liveTasks("/web")[0] === instance, cluster.downMs], [true, 0]);
  cluster.imageReports.clear();
  cluster.move();
  cluster.run(10 * SECOND);
  t.like(cluster.view(), { host: "agent1", transfer: { stage: "done" } });
});

test("21.10: after a failed pull, only a drain that stops the instance anyway moves it", (t) => {
  for (const [mode, host] of Object.entries({ safe: "agent0", safe_stop_immovable: "agent1", deadline: "agent1" })) {
    const cluster = CopyCluster.running(withImage("db:1"), 2, ({ imageReports }) => imageReports.set("agent1", FAILED));
    cluster.drain(cluster.writerHost, mode);
    cluster.run(20 * SECOND);
    t.deepEqual([cluster.view().host, cluster.liveTasks("/web").length > 0], [host, true], mode);
  }
});

test("21.10: a move does not stop an instance whose secret was removed, and the copy continues", (t) => {
  const cluster = withCredentials();
  cluster.command((state) => removeSecret(state, "", "login", { force: true }));
  cluster.move();
  cluster.run(40 * SECOND);
  t.regex(cluster.view().transfer!.message!, /^\/web could not start again: there is no secret named "login"/);
  t.deepEqual([cluster.downMs, cluster.view().copies[0]!.state], [0, "current"]);
});

test("21.10: a move does not wait for an agent that reports no images, or for credentials that only the instance has", (t) => {
  const cluster = CopyCluster.running({ ...withImage("db:1"), fetch: [{ uri: "file:///etc/docker.tar.gz" }] }, 2, ({ imageReports }) => {
    imageReports.set("agent0", { state: "unknown", message: "denied" }).set("agent1", undefined);
  });
  t.true(instructionIn(follower(cluster)).images[0].mayLackAccess);
  for (const [host, cause] of [
    ["agent1", /has not reported/],
    ["agent0", /only the instance may have access: denied/],
  ]) {
    t.is(cluster.view().copies[0]!.image!.state, "unknown");
    t.regex(cluster.view().copies[0]!.image!.message!, cause);
    cluster.move();
    cluster.run(10 * SECOND);
    t.like(cluster.view(), { host, transfer: { stage: "done" } });
  }
});

test("21.10: a recovery waits for no image", (t) => {
  for (const report of [FAILED, { state: "fetching" }]) {
    const cluster = CopyCluster.running(withImage("db:1"), 2, ({ imageReports }) => imageReports.set("agent1", report));
    cluster.powerOff(cluster.writerHost);
    cluster.runUntil(() => cluster.view().hostState !== "up");
    cluster.recover({ isHostOff: true });
    cluster.run(3 * SECOND);
    t.like(cluster.view(), { host: "agent1", transfer: { kind: "recovery", cause: "declared", stage: "done" } });
  }
});
