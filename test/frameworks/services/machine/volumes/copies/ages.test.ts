/** Tests the age of a copy when the writer's clock is wrong, and what an old or impossible copy leads to. */
import test from "ava";
import { CopyCluster, MINUTE, SECOND } from "./copy-cluster.ts";

const HOUR = 60 * MINUTE;
const AUTOMATIC = { durability: { everySeconds: 10, onHostLoss: "recover", leaseSeconds: 60 } };
const FULL = { code: "full", message: "the copy is full" } as const;

const stateOf = (cluster: CopyCluster) => cluster.view().copies[0]!.state;

for (const skewMs of [HOUR, -HOUR]) {
  test(`a clock that is wrong by ${skewMs} ms changes neither the age of a copy nor the lost interval`, (t) => {
    const cluster = CopyCluster.running({}, 2, (each) => (each.skewMs = skewMs));
    t.is(stateOf(cluster), "current");
    cluster.powerOff(cluster.writerHost);
    const lostAt = cluster.now;
    cluster.takeOver();
    cluster.run(MINUTE);
    t.is(stateOf(cluster), "old");
    cluster.recover({ isHostOff: true });
    cluster.run(5 * SECOND);
    const { from } = cluster.view().transfer!.lost!;
    t.true(from <= lostAt && from >= lostAt - 12 * SECOND);
  });

  test(`a working copy is current after the clock has jumped by ${skewMs} ms, and old when its rounds fail`, (t) => {
    const cluster = CopyCluster.running({}, 2);
    cluster.skewMs = skewMs;
    cluster.run(30 * SECOND);
    t.is(stateOf(cluster), "current");
    cluster.roundProblem = FULL;
    cluster.run(40 * SECOND);
    t.is(stateOf(cluster), "old");
  });
}

test("a working copy stays current while a clock that was set back catches up with the ids of its snapshots", (t) => {
  const cluster = CopyCluster.running({}, 2);
  cluster.skewMs = -5 * MINUTE;
  const states = new Set<string>();
  for (const end = cluster.now + 7 * MINUTE; cluster.now < end; cluster.run(SECOND)) states.add(stateOf(cluster));
  t.deepEqual([...states], ["current"]);
});

for (const jumpMs of [HOUR, -HOUR, -MINUTE]) {
  test(`a working copy becomes current again after a wrong clock has jumped by ${jumpMs} ms while its rounds failed`, (t) => {
    const cluster = CopyCluster.running({}, 2, (each) => (each.skewMs = 3 * HOUR));
    cluster.roundProblem = FULL;
    cluster.run(90 * SECOND);
    cluster.skewMs += jumpMs;
    cluster.roundProblem = undefined;
    cluster.run(40 * SECOND);
    t.is(stateOf(cluster), "current");
  });
}

for (const skewMs of [0, HOUR, -HOUR]) {
  test(`a late report does not make a copy look newer, with a clock that is wrong by ${skewMs} ms`, (t) => {
    const cluster = CopyCluster.running({}, 2, (each) => (each.skewMs = skewMs));
    const report = cluster.report.bind(cluster);
    cluster.report = () => {};
    cluster.run(20 * SECOND);
    cluster.roundProblem = FULL;
    const failedAt = cluster.now;
    const before = cluster.view().copies[0]!.takenAt!;
    cluster.run(3 * MINUTE);
    cluster.report = report;
    cluster.run(10 * SECOND);
    const { takenAt, state } = cluster.view().copies[0]!;
    t.deepEqual([state, takenAt! > before, takenAt! <= failedAt], ["old", true, true]);
  });
}

test("a copy that was old before the loss is used only on request, unless it has caught up", (t) => {
  for (const catchesUp of [false, true]) {
    const cluster = CopyCluster.running(AUTOMATIC, 2);
    cluster.roundProblem = FULL;
    cluster.run(2 * MINUTE);
    if (catchesUp) cluster.roundProblem = undefined;
    cluster.run(15 * SECOND);
    cluster.powerOff(cluster.writerHost);
    cluster.takeOver();
    cluster.run(3 * MINUTE);
    if (!catchesUp) {
      t.is(cluster.view().host, "agent0");
      t.regex(cluster.service().waiting[0]!.message, /because the copy was already old.*mesarch data restore copy/);
      cluster.recover({ isHostOff: true });
      cluster.run(5 * SECOND);
    }
    t.is(cluster.view().host, "agent1");
  }
});

test("the warning about a host without Btrfs names the restart", (t) => {
  const cluster = CopyCluster.running({}, 2, ({ defects }) => defects.set("agent0", "unsupported"));
  t.regex(cluster.view().copies[0]!.problem!, /agent0 takes no snapshots: it lacks Btrfs.*mesarch service restart \/web$/);
});

test("a host that lacked Btrfs gets a copy within ten minutes of its repair", (t) => {
  const cluster = CopyCluster.running({}, 2, ({ defects }) => defects.set("agent1", "unsupported"));
  cluster.defects.clear();
  cluster.run(11 * MINUTE);
  t.is(stateOf(cluster), "current");
});
