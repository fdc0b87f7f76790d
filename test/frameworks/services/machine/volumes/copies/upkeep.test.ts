/** Tests where copies are placed, and what keeps, replaces and destroys them. */
import test from "ava";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import {
  accept,
  beginImport,
  purge,
  restore,
  switchVolumes,
  wipe,
} from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { protectionOf } from "../../../../../../src/frameworks/services/protection.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import { CopyCluster, instructionIn, MINUTE, reservedOn, SECOND, withEachCrash } from "./copy-cluster.ts";

const volumeId = (cluster: CopyCluster) => cluster.machine.queries.volumes("/web")[0]!.persistenceId;
const removal = (cluster: CopyCluster) => cluster.machine.queries.removals()[0]!.version;

test("a copy is placed on another host, follows the writer, and reserves only disk and a tiny share", (t) => {
  const cluster = CopyCluster.running();
  t.like(cluster.service().copies, [{ index: 0, host: "agent0", hostState: "up", copies: [{ host: "agent1", state: "current" }] }]);
  t.like(reservedOn(cluster.writerHost), { cpus: 1, mem: 512, disk: 356 });
  t.deepEqual(reservedOn(cluster.copyHost), { cpus: 0.01, mem: 32, disk: 356 });
  t.deepEqual([cluster.instances().length, cluster.machine.queries.orphans("/web")], [1, []]);
  const [follower] = cluster.tasksWith("follow");
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual([cluster.tasksWith("follow").map(({ id }) => id), cluster.view().copies[0]!.state], [[follower!.id], "current"]);
});

test("a takeover at any step of the first copy leaves exactly one", (t) => {
  const crashes = withEachCrash(
    () => new CopyCluster(3),
    (cluster) => cluster.define(),
    9 * SECOND,
    (cluster) => t.deepEqual([cluster.view().copies.map(({ state }) => state), cluster.volumeHosts.length], [["current"], 2]),
  );
  t.true(crashes > 10);
});

test("a label of a definition cannot give the agent an instruction", (t) => {
  const labels = { "mesarch.copy": JSON.stringify({ action: "seal", lineage: "a", generation: 1 }) };
  t.throws(() => new CopyCluster(1).define({ labels }), { message: /are reserved/ });
});

test("a copy prefers another zone, and then a host with room for the instance", (t) => {
  const zoned = (zone: string, resources?: string) => ({ zone, ...(resources && { resources }) });
  t.is(CopyCluster.running({}, [zoned("a"), zoned("a"), zoned("b", "cpus:0.5;mem:256;disk:8192")]).copyHost.id, "agent2");
  const small = "cpus:0.5;mem:256;disk:8192;ports:[31000-31999]";
  t.is(CopyCluster.running({}, [{}, { resources: small }, {}]).copyHost.id, "agent2");
  t.is(CopyCluster.running({}, [{}, { resources: small }]).copyHost.id, "agent1");
});

test("with hostname UNIQUE, a copy avoids the hosts of other instances, and the view explains why there is none", (t) => {
  const cluster = CopyCluster.running({ instances: 2, constraints: [["hostname", "UNIQUE"]] }, 2);
  t.regex(cluster.view().copies[0]!.problem!, /no other host can take a copy/);
  cluster.addAgent();
  cluster.run(20 * SECOND);
  t.deepEqual([cluster.view(0).copies[0]!.host, cluster.view(1).copies[0]!.host], ["agent2", "agent2"]);
  cluster.move({ index: 0 });
  cluster.move({ index: 1 });
  cluster.run(MINUTE);
  t.deepEqual([0, 1].map((index) => cluster.view(index).transfer!.stage).sort(), ["done", "failed"]);
});

for (const defect of ["silent", "unsupported"] as const) {
  test(`a host whose agent is ${defect} is avoided and named`, (t) => {
    const cluster = CopyCluster.running({}, 2, ({ defects }) => defects.set("agent1", defect));
    cluster.run(MINUTE);
    t.regex(cluster.view().copies[0]!.problem!, /agent1 cannot store copies/);
    cluster.addAgent();
    cluster.run(20 * SECOND);
    t.deepEqual([cluster.volumeHosts, cluster.view().copies[0]!.state], [["agent0", "agent2"], "current"]);
  });

  test(`an instance whose agent is ${defect} runs without a copy, and the view names the host`, (t) => {
    const cluster = CopyCluster.running({}, 2, ({ defects }) => defects.set("agent0", defect));
    t.like(cluster.instances(), [{ isReady: true }]);
    t.regex(cluster.view().copies[0]!.problem!, /agent0/);
  });
}

test("a volume that grows takes its copy and its headroom along", (t) => {
  const cluster = CopyCluster.running();
  cluster.define({ container: { volumes: [{ containerPath: "data", persistent: { size: 300 } }] } });
  cluster.run(MINUTE);
  for (const agent of [cluster.writerHost, cluster.copyHost]) t.deepEqual([agent.total.volumes().length, reservedOn(agent)["disk"]], [1, 556]);
  t.deepEqual(
    cluster.liveTasks().map(({ info }) => info.resources.find(({ disk }) => disk?.persistence)!.scalar!.value),
    [300, 300],
  );
});

/** Withholds a part of the reservation from the next offer of the volume, as another outstanding offer does. */
class SplitCluster extends CopyCluster {
  withheld: readonly string[] = [];

  protected override stepMachine(): boolean {
    for (const offer of this.connection.inbox.flatMap((event) => (event.type === "offers" ? event.offers : []))) {
      if (offer.hostname !== "agent0" || !offer.resources.some(({ disk }) => disk?.persistence)) continue;
      offer.resources = offer.resources.filter(
        ({ name, disk, reservations }) => !this.withheld.includes(name) || disk?.persistence || reservations.length === 0,
      );
      this.withheld = [];
    }
    return super.stepMachine();
  }
}

test("headroom is not reserved twice if another offer holds it when the instance restarts", (t) => {
  const cluster = new SplitCluster(2);
  cluster.define();
  cluster.run(20 * SECOND);
  cluster.withheld = ["disk"];
  cluster.report(cluster.liveTasks("/web")[0]!, { state: TaskState.TASK_FAILED });
  cluster.run(20 * SECOND);
  t.like(cluster.instances(), [{ isReady: true }]);
  t.deepEqual([cluster.withheld, reservedOn(cluster.writerHost)["disk"]], [[], 356]);
});

for (const cpus of [0.5, 0.7]) {
  test(`processors and memory are not reserved twice when a service shrinks and grows to ${cpus} cpus`, (t) => {
    const cluster = new SplitCluster(2);
    const deploy = (fields: object): void => {
      cluster.define({ durability: undefined, ...fields });
      cluster.run(MINUTE);
    };
    deploy({ cpus: 0.5, mem: 256 });
    const reserved = reservedOn(cluster.writerHost);
    deploy({ cpus: 0.2, mem: 64 });
    cluster.withheld = ["cpus", "mem"];
    deploy({ cpus, mem: 256 });
    t.like(cluster.instances(), [{ isReady: true }]);
    // A launch may use the surplus. The next one then releases it.
    deploy({ cpus: 0.5, mem: 256, cmd: "other" });
    t.deepEqual([cluster.withheld, reservedOn(cluster.writerHost)], [[], reserved]);
  });
}

test("an existing volume gets a copy, and gives it up with its headroom when durability is removed", (t) => {
  const cluster = CopyCluster.running({ durability: undefined });
  const plain = reservedOn(cluster.writerHost);
  for (let round = 0; round < 2; round++) {
    cluster.define();
    cluster.run(MINUTE);
    t.deepEqual([cluster.view().copies[0]!.state, reservedOn(cluster.writerHost)["disk"]], ["current", 356]);
    cluster.define({ durability: undefined });
    cluster.run(MINUTE);
    t.deepEqual([cluster.volumeHosts, reservedOn(cluster.writerHost), cluster.dataOf()], [["agent0"], plain, cluster.writes]);
    t.is(cluster.setOf(cluster.liveTasks("/web")[0]!).state, undefined);
  }
});

test("a copy is replaced when its host is gone, and gets a stand-in when it has been away for ten minutes", (t) => {
  const cluster = CopyCluster.running({}, 4);
  const gone = cluster.copyHost;
  cluster.markGone(gone);
  cluster.run(30 * SECOND);
  const away = cluster.copyHost;
  const standIn = cluster.agents.find((agent) => ![cluster.writerHost, gone, away].includes(agent))!;
  const copies = () => cluster.view().copies.map(({ host, state }) => `${host} ${state}`);
  t.not(away, gone);
  t.deepEqual(copies(), [`${away.id} current`]);
  cluster.powerOff(away);
  cluster.run(9 * MINUTE);
  t.deepEqual(copies(), [`${away.id} old`]);
  cluster.run(2 * MINUTE);
  t.deepEqual(copies(), [`${standIn.id} current`, `${away.id} old`]);
  cluster.setReachable(away, true);
  cluster.run(20 * SECOND);
  t.deepEqual([copies(), standIn.total.volumes(), reservedOn(standIn)], [[`${away.id} current`], [], {}]);
});

test("a new copy whose agent is cut off before it reports a snapshot stays until its host returns to a better one", (t) => {
  const cluster = new CopyCluster(2);
  cluster.wait = { side: "source", cause: "share" };
  cluster.define();
  cluster.run(20 * SECOND);
  const away = cluster.copyHost;
  cluster.setReachable(away, false);
  cluster.run(11 * MINUTE);
  t.is(cluster.copyHost, away);
  cluster.wait = undefined;
  cluster.addAgent();
  cluster.run(MINUTE);
  t.deepEqual(cluster.volumeHosts, ["agent0", "agent1", "agent2"]);
  cluster.setReachable(away, true);
  cluster.run(MINUTE);
  t.deepEqual([cluster.volumeHosts, cluster.view().copies[0]!.state], [["agent0", "agent2"], "current"]);
});

for (const kind of ["with", "without"]) {
  test(`the replacement of a lost copy ${kind} snapshots stays if its agent is cut off before it reports one`, (t) => {
    const wait = { side: "source", cause: "share" };
    const cluster = CopyCluster.running({}, 2, (each) => (each.wait = kind === "with" ? undefined : wait));
    cluster.setReachable(cluster.copyHost, false);
    cluster.wait = wait;
    cluster.addAgent();
    cluster.run(11 * MINUTE);
    cluster.setReachable(cluster.agentOn("agent2"), false);
    cluster.run(11 * MINUTE);
    t.deepEqual(
      cluster.view().copies.flatMap(({ host }) => host ?? []),
      ["agent1", "agent2"],
    );
  });
}

test("a safe drain of the copy's host finishes, and only pauses the copy", (t) => {
  const cluster = CopyCluster.running();
  const host = cluster.copyHost;
  cluster.drain(host, "safe");
  cluster.run(MINUTE);
  t.deepEqual([cluster.tasksWith("follow"), cluster.volumeHosts, cluster.downMs], [[], ["agent0", "agent1"], 0]);
  cluster.operator("setAgentActive", { agentId: host.id, active: true });
  cluster.run(20 * SECOND);
  t.like(cluster.view().copies, [{ host: host.id, state: "current" }]);
});

test("the copy stays while its writer is away, even if the definition no longer asks for one", (t) => {
  const cluster = CopyCluster.running();
  const host = cluster.writerHost;
  cluster.powerOff(host);
  cluster.define({ durability: { copies: 0 } });
  cluster.run(11 * MINUTE);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual(cluster.volumeHosts, ["agent0", "agent1"]);
  cluster.setReachable(host, true);
  cluster.run(MINUTE);
  t.deepEqual([cluster.volumeHosts, cluster.dataOf()], [["agent0"], cluster.writes]);
});

for (const isLost of [true, false]) {
  test(`21.12: a copy that is switched off during an outage of the masters ${isLost ? "stays if its writer was lost" : "goes afterwards"}`, (t) => {
    const cluster = CopyCluster.running();
    const host = cluster.writerHost;
    cluster.connection.inbox.push({ type: "disconnected", reason: "failover" });
    cluster.run(SECOND);
    cluster.define({ durability: { copies: 0 } });
    if (isLost) cluster.powerOff(host);
    cluster.failOver();
    cluster.run(MINUTE);
    t.deepEqual(cluster.volumeHosts, isLost ? ["agent0", "agent1"] : ["agent0"]);
  });
}

test("a copy is kept and restored with its removed service, and purged with it", (t) => {
  const cluster = CopyCluster.running();
  cluster.act(commands.scale, 0);
  t.is(cluster.view().copies[0]!.state, "current");
  cluster.act(commands.scale, 1);
  cluster.act(commands.remove);
  cluster.takeOver();
  cluster.run(MINUTE);
  t.deepEqual([cluster.liveTasks(), cluster.agents.map(reservedOn)], [[], [{ disk: 356 }, { disk: 356 }, {}]]);
  cluster.act(restore, removal(cluster));
  t.like(cluster.view().copies, [{ host: "agent1", state: "current" }]);
  t.is(cluster.dataOf(), cluster.writes);
  cluster.act(commands.remove);
  cluster.act(purge, removal(cluster));
  cluster.run(2 * MINUTE);
  t.deepEqual([cluster.volumeHosts, cluster.agents.map(reservedOn), [...cluster.store.keys()]], [[], [{}, {}, {}], []]);
});

test("a wiped volume has a new lineage, and its copy is destroyed or kept with the old data", (t) => {
  const cluster = CopyCluster.running();
  const lineage = () => instructionIn(cluster.tasksWith("follow")[0]!).lineage;
  const first = lineage();
  cluster.act(wipe, volumeId(cluster));
  const second = lineage();
  t.deepEqual([second === first, cluster.volumeHosts.length], [false, 2]);
  cluster.act(wipe, volumeId(cluster), { keeps: true });
  t.deepEqual([lineage() === second, cluster.volumeHosts.length], [false, 4]);
  cluster.act(switchVolumes, removal(cluster));
  t.deepEqual([lineage(), cluster.volumeHosts.length, cluster.view().copies[0]!.state], [second, 4, "current"]);
});

test("a copy takes no snapshot during an import", (t) => {
  const cluster = CopyCluster.running();
  cluster.act(beginImport, volumeId(cluster));
  t.deepEqual(cluster.liveTasks(), []);
  t.throws(() => cluster.move(), { message: /stopped for an import/ });
  cluster.act(accept, 0);
  t.is(cluster.view().copies[0]!.state, "current");
});

test("after a rollback, a new copy is as large as the grown volume", (t) => {
  const cluster = CopyCluster.running();
  cluster.define({ container: { volumes: [{ containerPath: "data", persistent: { size: 300 } }] } });
  cluster.run(MINUTE);
  cluster.act(commands.rollback, undefined);
  cluster.markGone(cluster.copyHost);
  cluster.run(20 * SECOND);
  t.is(cluster.tasksWith("follow")[0]!.info.resources.find(({ disk }) => disk?.persistence)!.scalar!.value, 300);
});

test("21.3: the status shows why a copy and a move wait for a slot, also after a takeover", (t) => {
  const cluster = CopyCluster.running({}, 2, (each) => (each.wait = { side: "source", cause: "share" }));
  cluster.takeOver();
  const warnings = () => protectionOf(cluster.service())[0]!.warnings.map(({ message }) => message);
  t.deepEqual(warnings(), ["it has no copy: it waits for the owner's other transfers from agent0, which use the owner's share of that host"]);
  const ofProject = CopyCluster.running({}, 2, (each) => (each.wait = { side: "target", cause: "project" }));
  t.regex(protectionOf(ofProject.service())[0]!.warnings[0]!.message, /transfers to agent1, which use its project's share of that host/);
  cluster.wait = { side: "target", cause: "host" };
  cluster.move();
  cluster.run(3 * MINUTE);
  t.is(cluster.view().transfer!.message, "it waits for its turn, because other owners' transfers to agent1 use all slots of that host");
  cluster.wait = undefined;
  cluster.run(MINUTE);
  t.deepEqual([warnings(), cluster.view().transfer!.stage], [[], "done"]);
});

test("a copy that is created while its writer becomes a plain volume is destroyed, and the index gets another", (t) => {
  const cluster = CopyCluster.running();
  const { report } = cluster;
  const delayed = [];
  cluster.report = (task, changes) => {
    if (instructionIn(task)?.dissolve === true) delayed.push([task, changes]);
    else report.call(cluster, task, changes);
  };
  cluster.define({ durability: undefined });
  cluster.runUntil(() => delayed.length > 0 && cluster.volumeHosts.length === 1);
  cluster.define();
  cluster.runUntil(() => cluster.volumeHosts.length === 2);
  delete cluster.report;
  for (const [task, changes] of delayed) cluster.report(task, changes);
  cluster.run(3 * MINUTE);
  const volumes = cluster.agents.flatMap(({ total }) => total.volumes());
  t.deepEqual([volumes.length, cluster.liveTasks().length, cluster.view().copies[0].state], [2, 2, "current"]);
});
