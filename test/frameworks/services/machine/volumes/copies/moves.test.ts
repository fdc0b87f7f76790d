/** Tests that an instance moves with every write, or stays where it is (21.4). */
import test from "ava";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { restore } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { CopyCluster, instructionIn, MINUTE, reservedOn, SECOND, withEachCrash } from "./copy-cluster.ts";

const outcome = (cluster: CopyCluster) => {
  const { host, transfer, copies } = cluster.view();
  return [host, transfer!.stage, copies.map((copy) => `${copy.host} ${copy.state}`), cluster.writes - cluster.dataOf()!];
};

test("21.4: a move loses no write, and the old host becomes the copy and releases the instance's room", (t) => {
  const cluster = CopyCluster.running({ portDefinitions: [{ port: 0 }] });
  const [before] = cluster.instances();
  const transfer = cluster.move({ requestId: "first" });
  t.like(transfer, { id: "first", kind: "move", fromHost: "agent0", toHost: "agent1" });
  cluster.runUntil(() => cluster.instances()[0]!.stopReason !== undefined);
  t.deepEqual(reservedOn(cluster.agents[1]!), { cpus: 1, mem: 512, disk: 356, ports: 1 });
  cluster.run(20 * SECOND);
  t.deepEqual(outcome(cluster), ["agent1", "done", ["agent0 current"], 0]);
  t.true(cluster.downMs <= 2 * SECOND, `down for ${cluster.downMs} ms`);
  t.deepEqual(reservedOn(cluster.agents[0]!), { cpus: 0.01, mem: 32, disk: 356 });
  t.deepEqual(cluster.instances()[0]!.ports, before!.ports);
  t.is(cluster.liveTasks("/web")[0]!.env["MESARCH_VOLUME_STATE"], "kept");
  cluster.move();
  cluster.run(20 * SECOND);
  t.like(cluster.move({ requestId: "first" }), { id: "first", stage: "done" });
  t.deepEqual(outcome(cluster), ["agent0", "done", ["agent1 current"], 0]);
});

test("21.4: a move survives a takeover after each of its writes and calls", (t) => {
  const crashes = withEachCrash(
    () => CopyCluster.running(),
    (cluster) => cluster.move({ requestId: "move" }),
    12 * SECOND,
    (cluster) => {
      const [host, stage, copies, lost] = outcome(cluster);
      // A takeover that drops the launch of the handover fails the move.
      t.deepEqual([stage, copies, lost], host === "agent1" ? ["done", ["agent0 current"], 0] : ["failed", ["agent1 current"], 0]);
      t.is([...cluster.store.keys()].filter((key) => key.startsWith("volume/")).length, 1);
    },
  );
  t.true(crashes > 30);
});

test("a move to a third host makes a second copy first, and keeps the copy with the longer history", (t) => {
  const cluster = CopyCluster.running();
  cluster.move({ to: "agent2" });
  cluster.run(MINUTE);
  t.deepEqual(outcome(cluster), ["agent2", "done", ["agent1 current"], 0]);
  t.deepEqual([cluster.volumeHosts, reservedOn(cluster.agents[0]!)], [["agent1", "agent2"], {}]);
  t.throws(() => cluster.move({ to: "agent2" }), { message: /on agent2 already/ });
  t.throws(() => cluster.move({ to: "nowhere" }), { message: /there is no agent/ });
});

test("without room on the target, the instance is not stopped, and what was reserved is released", (t) => {
  const cluster = CopyCluster.running({}, [{}, { resources: "cpus:4;mem:256;disk:8192;ports:[31000-31999]" }]);
  cluster.move();
  t.throws(() => cluster.move(), { message: /is being moved/ });
  cluster.run(30 * SECOND);
  t.deepEqual([outcome(cluster), cluster.downMs], [["agent0", "failed", ["agent1 current"], 0], 0]);
  t.regex(cluster.view().transfer!.message!, /agent1 cannot take the instance: it lacks mem/);
  t.deepEqual(reservedOn(cluster.copyHost), { cpus: 0.01, mem: 32, disk: 356 });
});

test("a move that has failed for lack of room does not make the next one fail", (t) => {
  const cluster = CopyCluster.running({}, [{}, { resources: "cpus:4;mem:256;disk:8192;ports:[31000-31999]" }]);
  cluster.move();
  cluster.run(30 * SECOND);
  cluster.move();
  cluster.run(SECOND);
  t.is(cluster.view().transfer!.stage, "copying");
});

for (const when of ["before", "after"] as const) {
  test(`a handover that fails ${when} the writer has become a copy returns the instance to its host`, (t) => {
    const cluster = CopyCluster.running();
    cluster.handoverFails = when;
    cluster.move();
    cluster.run(30 * SECOND);
    t.deepEqual(outcome(cluster), ["agent0", "failed", ["agent1 current"], 0]);
  });
}

test("no write is lost if a host loses power, or the service is removed, at any time during a move", (t) => {
  const faults: ((cluster: CopyCluster) => void)[] = [
    ...[0, 1].map((position) => (cluster: CopyCluster) => {
      cluster.powerOff(cluster.agents[position]!);
      cluster.run(20 * SECOND);
      cluster.setReachable(cluster.agents[position]!, true);
    }),
    (cluster) => {
      cluster.act(commands.remove);
      cluster.act(restore, cluster.machine.queries.removals()[0]!.version);
    },
  ];
  for (const fault of faults) {
    for (let ms = 0; ms <= 6 * SECOND; ms += 250) {
      const cluster = CopyCluster.running();
      cluster.move();
      cluster.run(ms);
      fault(cluster);
      cluster.run(30 * SECOND);
      t.deepEqual([cluster.dataOf(), cluster.view().copies.map(({ state }) => state)], [cluster.writes, ["current"]], `${fault} after ${ms} ms`);
    }
  }
});

test("a safe drain moves the instance, and finishes only when its last writes have left the host", (t) => {
  const cluster = CopyCluster.running();
  const host = cluster.writerHost;
  t.like(cluster.machine.queries.drainImpact("/web", new Set([host.id])), { cause: "copies" });
  t.like(cluster.machine.queries.drainImpact("/web", new Set([host.id, cluster.copyHost.id])), { cause: "volumes" });
  cluster.drain(host, "safe");
  cluster.runUntil(() => cluster.scenario.tables.agents.get(host.id)!.drain!.drained);
  t.is(cluster.view().host, "agent1");
  cluster.run(10 * SECOND);
  t.is(cluster.dataOf(), cluster.writes);
});

test("a safe drain moves one instance at a time", (t) => {
  const fields = { instances: 2, upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 } };
  const cluster = CopyCluster.running(fields, 1);
  cluster.addAgent();
  cluster.run(20 * SECOND);
  cluster.onStep = () => t.true(cluster.service().counts.ready >= 1);
  cluster.drain(cluster.agents[0]!, "safe");
  cluster.run(MINUTE);
  t.deepEqual(
    cluster.instances().map(({ host, isReady }) => [host, isReady]),
    Array(2).fill(["agent1", true]),
  );
  t.deepEqual(cluster.liveTasks().filter(({ agent }) => agent.id === "agent0").length, 0);
});

test("with a lease, the copy that stays after a move to a third host renews it", (t) => {
  const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss: "recover" } });
  const renewers = () => cluster.tasksWith("follow").filter((task) => instructionIn(task).leaseSerial !== undefined && task.killedAt === undefined);
  cluster.onStep = () => t.true(renewers().length <= 1);
  cluster.move({ to: "agent2" });
  cluster.run(MINUTE);
  t.deepEqual([outcome(cluster), renewers().length], [["agent2", "done", ["agent1 current"], 0], 1]);
});

test("a move that waits for the service's capacity ends with its drain", (t) => {
  const cluster = CopyCluster.running({
    instances: 2,
    cmd: "sick",
    healthChecks: [{ protocol: "COMMAND", command: { value: "true" }, maxConsecutiveFailures: 0 }],
  });
  const host = cluster.writerHost;
  cluster.drain(host, "safe");
  cluster.run(20 * SECOND);
  t.is(cluster.view().transfer!.stage, "copying");
  cluster.undrain(host);
  cluster.run(20 * SECOND);
  t.like(cluster.view(), { host: host.id, transfer: { stage: "failed", message: "the drain was cancelled" } });
});
