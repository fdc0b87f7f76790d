/** Reduced stories about a service whose data is in a directory of its host. */
import test from "ava";
import { remove } from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { DATABASE, HomeCluster, MINUTE } from "../../homes/home-cluster.ts";
import { play, type Step } from "./story.ts";

const SETUP = { hasDirectory: true, recoversAutomatically: false, hasBackups: false };

/** Returns the fault, and the hosts that the status names after the last step. */
function playSteps(...steps: Step[]): { fault: string | undefined; hosts: string[] } {
  let hosts: string[] = [];
  const fault = play({ ...SETUP, steps }, undefined, undefined, (world) => {
    hosts = (world.directory!.view.hostPaths ?? []).map(({ host }) => host);
    return true;
  });
  return { fault, hosts };
}

test("I90: a renamed service does not start beside the instance that a release is stopping", (t) => {
  const steps: Step[] = [
    ["release the directory", 18, 0],
    ["rename the directory's service", 6, 12],
  ];
  t.is(play({ ...SETUP, hasBackups: true, steps }), undefined);
});

test("I92: the status advises another release if the host is lost before the released instance has stopped", (t) => {
  t.deepEqual(playSteps(["release the directory", 0, 1], ["lose the writer's disk", 0, 45]), { fault: undefined, hosts: ["agent0"] });
});

test("I90: an instance that was given up before the backup of etcd does not take its index back to the old directory", (t) => {
  const released: Step[] = [
    ["lose the writer's disk", 0, 1],
    ["release the directory", 0, 45],
  ];
  const result = playSteps(...released, ["back up etcd", 0, 0], ["release the directory", 0, 3], ["restore etcd", 0, 45]);
  t.deepEqual(result, { fault: undefined, hosts: ["agent2"] });
});

test("after a restore of etcd, the status names the unreachable host of an instance that the backup lacks", (t) => {
  const moved: Step[] = [
    ["drain the writer", 0, 1],
    ["back up etcd", 0, 0],
    ["switch off the writer", 0, 1],
    ["release the directory", 0, 3],
  ];
  const result = playSteps(...moved, ["restore etcd", 0, 12], ["switch off", 1, 1], ["switch on", 0, 1]);
  t.deepEqual(result, { fault: undefined, hosts: ["agent1"] });
});

test("21.13 the room that was kept for a deleted service does not stop another from starting", (t) => {
  const cluster = HomeCluster.running(DATABASE, 1);
  cluster.setActive(cluster.home, false);
  cluster.crash(cluster.liveTasks("/web")[0]);
  cluster.settle();
  cluster.command((state) => remove(state, "/web", {}));
  cluster.setActive(cluster.home, true);
  cluster.apply({ id: "other" });
  cluster.settle();
  cluster.run(MINUTE);
  t.deepEqual(cluster.places("/other"), ["home"]);
});
