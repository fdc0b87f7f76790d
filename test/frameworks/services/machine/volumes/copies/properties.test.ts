/** Tests random sequences of requests and faults. The cluster itself asserts that there are never two writers. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { MesarchError } from "../../../../../../src/sdk/index.ts";
import { runs } from "../../../../../support/property-runs.ts";
import { CopyCluster, MINUTE, reservedOn, SECOND } from "./copy-cluster.ts";

const ACTIONS: Record<string, (cluster: CopyCluster, choice: number) => unknown> = {
  move: (cluster) => cluster.move(),
  moveTo: (cluster, choice) => cluster.move({ to: `agent${choice % 3}` }),
  recover: (cluster) => cluster.writerHost.isReachable || cluster.recover({ isHostOff: true }),
  powerOff: (cluster, choice) => cluster.powerOff(cluster.agents[choice % 3]!),
  loseWriter: (cluster) => cluster.powerOff(cluster.writerHost),
  powerOn: (cluster) => cluster.agents.forEach((agent) => cluster.setReachable(agent, true)),
  takeOver: (cluster, choice) => cluster.crashAfter(choice),
  failOver: (cluster) => cluster.failOver(),
  crash: (cluster, choice) => cluster.liveTasks().forEach((task, position) => position === choice % 2 && cluster.crash(task)),
  restart: (cluster) => cluster.command((state) => commands.restart(state, "/web", { force: true })),
  breakHandovers: (cluster, choice) => (cluster.handoverFails = ([undefined, "before", "after"] as const)[choice % 3]),
};

const steps = fc.array(fc.tuple(fc.constantFrom(...Object.keys(ACTIONS)), fc.nat(20), fc.constantFrom(0, 250, 1_000, 3_000, 12_000)), {
  minLength: 6,
  maxLength: 14,
});

test("after any faults the instance runs with one current copy, and only a recovery has lost writes", async (t) => {
  const property = fc.property(steps, fc.constantFrom("wait", "recover"), (sequence, onHostLoss) => {
    const cluster = CopyCluster.running({ durability: { everySeconds: 10, onHostLoss, ...(onHostLoss === "recover" && { leaseSeconds: 6 }) } });
    for (const [name, choice, ms] of sequence) {
      try {
        ACTIONS[name]!(cluster, choice);
      } catch (error) {
        if (!(error instanceof MesarchError)) throw error;
      }
      cluster.run(ms);
    }
    ACTIONS["powerOn"]!(cluster, 0);
    cluster.run(MINUTE + 30 * SECOND);
    const replaced = cluster.machine.queries.removals().length;
    const { copies, divergedOn } = cluster.view();
    const found = {
      ready: cluster.service().counts.ready,
      copies: copies.map(({ state }) => state),
      hasAllWrites: replaced > 0 || cluster.dataOf() === cluster.writes,
      volumes: cluster.volumeHosts.length - replaced,
      memory: cluster.agents.reduce((sum, agent) => sum + (reservedOn(agent)["mem"] ?? 0), 0),
      unsealed: replaced - divergedOn!.length,
    };
    assert.deepEqual(found, { ready: 1, copies: ["current"], hasAllWrites: true, volumes: 2, memory: 512 + 32, unsealed: 0 });
  });
  await t.notThrowsAsync(fc.assert(property, runs(30)));
});
