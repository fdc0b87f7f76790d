/** Tests that the room for snapshots is reserved once, although the masters may offer it apart from its volume (21.11). */
import test from "ava";
import { type SchedulerEvent, TaskState, unreserveOperation } from "../../../../../../src/sdk/index.ts";
import type { ScriptedAgent } from "../../../../kit/scripted-agent.ts";
import { CopyCluster, MINUTE, reservedOn, SECOND, VOLUME } from "./copy-cluster.ts";

const HEADROOM = 356;
const AGENT = { resources: "cpus:4;mem:4096;disk:2000;ports:[31000-32000]" };
const isHeadroom = ({ name, disk, reservations }) => name === "disk" && disk?.persistence === undefined && reservations.length > 0;

class SlowCluster extends CopyCluster {
  #delayedHost: string | undefined;
  #delayed: SchedulerEvent[] = [];

  constructor() {
    super([AGENT, AGENT]);
    this.define();
    this.run(20 * SECOND);
  }

  /** Leaves the headroom in an unanswered offer. The masters then offer the volume together with free disk. */
  restartWithSplitOffers(agent: ScriptedAgent): void {
    const [task] = this.liveTasks().filter((each) => each.agent === agent);
    const filler = { id: "filler", disk: 1_500, constraints: [["hostname", "IS", agent.hostname]] };
    this.apply(filler);
    this.run(5 * SECOND);
    this.#delayedHost = agent.hostname;
    this.requestOffers();
    this.apply({ ...filler, instances: 0 });
    this.run(20 * SECOND);
    this.report(task, { state: TaskState.TASK_FAILED });
  }

  /** Returns 1 if an offer was delayed. */
  deliver(): number {
    return this.connection.inbox.push(...this.#delayed.splice(0));
  }

  requestOffers(): void {
    this.apply({ id: "unplaceable", ...VOLUME, cpus: 100 });
    this.run(SECOND);
    this.apply({ id: "unplaceable", ...VOLUME, cpus: 100, instances: 0 }, { force: true });
  }

  protected override stepMachine(): boolean {
    const { inbox } = this.connection;
    const position = inbox.findIndex(({ offers }) => offers?.[0].hostname === this.#delayedHost && offers?.[0].resources.some(isHeadroom));
    if (position >= 0) {
      this.#delayed = inbox.splice(position, 1);
      this.#delayedHost = undefined;
    }
    return super.stepMachine();
  }
}

const tasksOn = (cluster, agent) => cluster.liveTasks().filter((task) => task.agent === agent).length;

for (const [holder, host] of Object.entries({ writer: "writerHost", copy: "copyHost" })) {
  test(`21.11 a ${holder} waits for its headroom while another offer has it`, (t) => {
    const cluster = new SlowCluster();
    const agent = cluster[host];
    cluster.restartWithSplitOffers(agent);
    cluster.run(3 * SECOND);
    t.is(cluster.deliver(), 1);
    cluster.run(SECOND);
    t.deepEqual([tasksOn(cluster, agent), reservedOn(agent)["disk"]], [1, HEADROOM]);
  });

  test(`21.11 a ${holder} starts although the other offer stays open, and a later offer releases the second headroom`, (t) => {
    const cluster = new SlowCluster();
    const agent = cluster[host];
    cluster.restartWithSplitOffers(agent);
    cluster.run(MINUTE);
    t.deepEqual([tasksOn(cluster, agent), reservedOn(agent)["disk"]], [1, 2 * HEADROOM]);
    const tasks = cluster.liveTasks().map(({ id }) => id);
    cluster.takeOver();
    cluster.requestOffers();
    cluster.run(MINUTE);
    t.deepEqual([cluster.liveTasks().map(({ id }) => id), reservedOn(agent)["disk"]], [tasks, HEADROOM]);
  });

  test(`21.11 a ${holder} gets new headroom if an operator has released it`, (t) => {
    const cluster = new SlowCluster();
    const agent = cluster[host];
    cluster.operate(agent, unreserveOperation(agent.total.toMesos({ reservations: "refined" }).filter(isHeadroom)));
    cluster.report(
      cluster.liveTasks().find((task) => task.agent === agent),
      { state: TaskState.TASK_FAILED },
    );
    cluster.run(30 * SECOND);
    t.deepEqual([tasksOn(cluster, agent), reservedOn(agent)["disk"]], [1, HEADROOM]);
  });
}

test("21.11 an offer releases neither the headroom of a running instance, nor the disk that it has stopped using", (t) => {
  const cluster = new SlowCluster();
  cluster.define({ id: "db", disk: 200 });
  cluster.run(MINUTE);
  const reserved = cluster.agents.map((agent) => reservedOn(agent)["disk"]);
  cluster.define({ id: "db", disk: 50 });
  cluster.run(MINUTE);
  cluster.requestOffers();
  t.deepEqual([cluster.service("/db").counts.ready, cluster.agents.map((agent) => reservedOn(agent)["disk"])], [1, reserved]);
});
