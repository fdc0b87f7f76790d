/** Tests the volumes that were made on an open cluster, after that has been secured (15.2). */
import test from "ava";
import { isSameOwnership, ownershipOf } from "../../../../../../src/core/copies/ownership.ts";
import { wipe } from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { CopyCluster, MINUTE, reservedOn, SECOND } from "./copy-cluster.ts";

class SecuredLater extends CopyCluster {
  declare isSecured: true | undefined;

  constructor() {
    super(4);
    const { tables } = this.scenario;
    tables.apply({ table: "frameworks", id: "services", record: { ...tables.frameworks.get("services"), principal: "" } });
    const step = this.scenario.step.bind(this.scenario);
    this.scenario.step = (input) => {
      if (input.caller?.principal !== "services") return step(input);
      if (this.isSecured) return step({ ...input, caller: { principal: "services", kind: "framework", users: ["nobody"] } });
      const call = structuredClone(input.call);
      delete (call.subscribe ?? call.updateFramework)?.frameworkInfo.principal;
      return step({ ...input, call, caller: { principal: "" } });
    };
    this.takeOver();
    this.define();
    this.run(MINUTE);
    this.isSecured = true;
    Object.assign(this.scenario.state.policy, { trustedFrameworks: new Map([["services", "services"]]) });
    this.takeOver();
    this.run(20 * SECOND);
  }

  protected override startMachine(): void {
    super.startMachine();
    if (!this.isSecured) this.machine.command(this.now, ({ settings }) => Object.assign(settings, { principal: undefined }));
  }

  /** An agent gives snapshots only to a volume with the same ownership (21.1). */
  get hasOneOwnership(): boolean {
    const all = this.agents.flatMap(({ total }) => total.toMesos({ reservations: "refined" }).filter(({ disk }) => disk?.persistence));
    return all.map(ownershipOf).every((each) => isSameOwnership(each, ownershipOf(all[0])));
  }

  get readyHosts(): string[] {
    return this.instances().flatMap(({ host, isReady }) => (isReady ? [host] : []));
  }
}

test("a copy from before the cluster was secured is recovered, and gets a copy of its own", (t) => {
  const cluster = new SecuredLater();
  const [writer, copy] = [cluster.writerHost, cluster.copyHost];
  cluster.powerOff(writer);
  cluster.markGone(writer);
  cluster.run(20 * SECOND);
  cluster.recover();
  cluster.run(MINUTE);
  t.deepEqual([cluster.readyHosts, cluster.view().copies[0].state, cluster.hasOneOwnership], [[copy.id], "current", true]);
});

test("a volume from before the cluster was secured moves to a new host, and a wipe releases it", (t) => {
  const cluster = new SecuredLater();
  const target = cluster.agents.find(({ id }) => !cluster.volumeHosts.includes(id));
  cluster.move({ to: target.id });
  cluster.run(MINUTE);
  t.deepEqual([cluster.readyHosts, cluster.hasOneOwnership], [[target.id], true]);
  cluster.define({ instances: 0 });
  cluster.run(20 * SECOND);
  cluster.act(wipe, cluster.machine.queries.volumes("/web")[0].persistenceId);
  t.deepEqual([cluster.volumeHosts, cluster.agents.map(reservedOn)], [[], [{}, {}, {}, {}]]);
});

test("a new service from such a copy has the ownership that the copy's agent requires", (t) => {
  const cluster = new SecuredLater();
  cluster.recover({ as: "/staging" });
  cluster.run(MINUTE);
  t.deepEqual([cluster.service("/staging").counts.ready, cluster.hasOneOwnership], [1, true]);
});

test("after a restore of etcd, an index returns from such a volume to a later one that has a principal", (t) => {
  const cluster = new SecuredLater();
  const restore = cluster.backUp();
  cluster.act(wipe, cluster.machine.queries.volumes("/web")[0].persistenceId, { keeps: true });
  const later = cluster.machine.queries.volumes("/web")[0].persistenceId;
  restore();
  cluster.run(3 * MINUTE);
  t.deepEqual([cluster.readyHosts.length, cluster.machine.queries.volumes("/web")[0].persistenceId], [1, later]);
});
