import test from "ava";
import { needsScanBefore } from "../../../src/core/agent/checks.ts";
import { isLoopbackOnly } from "../../../src/frameworks/services/launch/loopback.ts";
import { AgentWorld, exited, launchId, RUNNING } from "./agent-world.ts";

const labels = { labels: [{ key: "mesarch.published_ports", value: "80,81" }] };
const check = { type: 2, http: { port: 90 }, delaySeconds: 1_000 };

function running(task = { labels, check }) {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task });
  world.run(1, RUNNING);
  link.acknowledge(world.update());
  world.take();
  return { world, link };
}

/** Each socket is an address and a port, separated by a space. Returns the label of each resulting update. */
function scan({ world, link }, ...lines) {
  world.take();
  const sockets = lines.map((line) => ({ address: line.split(" ")[0], port: Number(line.split(" ")[1]) }));
  world.step({ kind: "scanned", launchId: launchId(1), sockets });
  const updates = world.said("update");
  for (const update of updates) link.acknowledge(update);
  world.take();
  return updates.map(({ status }) => isLoopbackOnly(status));
}

test("7.7 a task is loopback-only if a published port, or else a checked port, is bound to loopback alone", (t) => {
  for (const [expected, ...sockets] of [
    [[true], "127.0.0.1 80", "::1 80"],
    [[true], "0.0.0.0 80", "127.0.1.1 81"],
    [[true], "127.0.0.1 90"],
    [[false], ":: 80", "127.0.0.1 90"],
    [[false], "127.0.0.1 80", "10.0.0.1 80"],
    [[], "127.0.0.1 22"],
  ]) {
    t.deepEqual(scan(running(), ...sockets), expected, sockets.join());
  }
});

test("7.7 only a change of the loopback label is reported, also after an agent restart", (t) => {
  const agent = running();
  t.deepEqual(scan(agent, "127.0.0.1 80"), [true]);
  t.deepEqual(scan(agent), []);
  agent.world.restart({ 1: RUNNING });
  agent.link = agent.world.confirmed(6);
  agent.world.pass(1_000);
  t.deepEqual(agent.world.take(), ["scan"]);
  t.deepEqual(scan(agent, "127.0.0.1 80"), []);
  t.deepEqual(scan(agent, "0.0.0.0 80"), [false]);
  agent.world.run(1, exited(0));
  agent.world.pass(10_000);
  t.false(agent.world.take().includes("scan"));
});

test("7.7 a scan precedes a new check result, but not a repeated one", (t) => {
  const { world } = running();
  const [task, finding] = [world.machine.state.tasks.get(launchId(1)), { kind: "answered", code: 200 }];
  for (const which of ["check", "health"]) t.true(needsScanBefore(task, which, finding));
  world.step({ kind: "checked", launchId: launchId(1), which: "check", finding });
  t.false(needsScanBefore(task, "check", finding));
});

test("7.7 a task that publishes no ports is never scanned", (t) => {
  const { world } = running({ check });
  world.pass(30_000);
  t.deepEqual(world.take(), []);
  t.false(needsScanBefore(world.machine.state.tasks.get(launchId(1)), "health", { kind: "connected" }));
});
