import test from "ava";
import { labelOf } from "../../../src/core/model/labels.ts";
import { GUEST_LABEL, GUEST_PARAMETER, HOLDER_GONE_LABEL } from "../../../src/core/model/volumes/shared-volumes.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { stateName } from "../../../src/core/model/task-state.ts";
import { JournalRecord } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { OperationRecord } from "../../../src/wire/gen/mesarch/v1/operations.ts";
import { ContainerInfo, type Offer_Operation } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { create, destroy, reserve, reserved, volume } from "../master/operations/builders.ts";
import { AgentWorld, exited, type FakeLink, launchId, type LaunchOptions, RUNNING } from "./agent-world.ts";

const DISK = reserved("disk", 64, ["db"]);
const VOLUME = volume("data", 64, undefined, DISK);
const PATH = VOLUME.disk!.volume!.containerPath!;

function guest({ holder = "task-1", source = `${PATH}/files`, owner = "", graceSeconds = 7 } = {}): LaunchOptions {
  const value = JSON.stringify({ holder, mounts: [{ source, target: "/files", isReadOnly: false }] });
  const labels = [
    { key: GUEST_LABEL, value },
    { key: OWNER_LABEL, value: owner },
  ];
  return { task: { labels: { labels }, killPolicy: { gracePeriod: { nanoseconds: BigInt(graceSeconds * 1e9) } } } };
}

function operate(link: FakeLink, version: number, info: Offer_Operation): void {
  link.say({ $case: "operation", value: { ...OperationRecord.fromPartial({ uuid: `operation-${version}`, version }), info } });
}

/** Launch 1 is a running holder, and the given launches are its running guests. */
function withHolder(...guests: number[]): { world: AgentWorld; link: FakeLink } {
  const world = new AgentWorld();
  world.resources = "cpus:8;mem:1024;disk:1024";
  world.restart();
  const link = world.confirmed();
  operate(link, 1, reserve([DISK]));
  operate(link, 2, create([VOLUME]));
  world.step({ kind: "volumesChanged", uuid: "operation-2", warning: "" });
  for (const n of [1, ...guests]) {
    link.launch(n, n === 1 ? { task: { resources: [VOLUME] } } : guest({ graceSeconds: n * 10 }));
    world.run(n, RUNNING);
    link.acknowledge(world.update());
  }
  world.take();
  return { world, link };
}

function lastOf(world: AgentWorld, n: number): [state: string, isHolderGone: boolean] {
  const { status } = world.machine.state.tasks.get(launchId(n))!.updates.at(-1)!;
  return [stateName(status!.state!), labelOf(status, HOLDER_GONE_LABEL) !== undefined];
}

const hasEnded = (world: AgentWorld, n: number): boolean => world.machine.state.tasks.get(launchId(n))!.ended;

test("a guest needs a running holder of its framework and owner (24.1)", (t) => {
  const { world, link } = withHolder(2);
  link.launch(3);
  const strangers = [
    guest({ holder: "task-99" }),
    guest({ holder: "task-2" }),
    guest({ holder: "task-3" }),
    guest({ owner: "bob" }),
    { ...guest(), framework: { id: { value: "framework-2" } } },
  ];
  for (const [at, options] of strangers.entries()) {
    link.launch(10 + at, options);
    t.deepEqual(lastOf(world, 10 + at), ["TASK_DROPPED", true]);
  }
  world.take();
  link.launch(4, guest());
  t.deepEqual(world.take(), ["start 4"]);
  link.kill(1);
  link.launch(5, guest());
  t.deepEqual(lastOf(world, 5), ["TASK_DROPPED", true]);
});

test("a guest with a path outside the holder's volumes, or without its label, is invalid (24.1)", (t) => {
  const { world, link } = withHolder();
  const container = ContainerInfo.fromPartial({ type: 1, docker: { image: "app", parameters: [GUEST_PARAMETER] } });
  const invalid = [...["other", `${PATH}/../other`, `/${PATH}`].map((source) => guest({ source })), { task: { container } }];
  for (const [at, options] of invalid.entries()) {
    link.launch(10 + at, options);
    t.deepEqual(lastOf(world, 10 + at), ["TASK_ERROR", false]);
  }
});

test("a holder is killed after its guests, which get their own grace periods (24.3)", (t) => {
  const { world, link } = withHolder(2, 3);
  link.say({ $case: "kill", value: { launchId: launchId(1), graceMs: 1_000, ownGrace: true } });
  t.deepEqual(world.take(), ["kill 2 20000", "kill 3 30000"]);
  link.kill(1, 500);
  t.deepEqual(world.take(), ["kill 2 500", "kill 3 500"]);
  world.run(2, exited(0, true));
  t.deepEqual(world.take(), ["update 2.2 TASK_KILLED"]);
  world.run(3, exited(137, true));
  t.deepEqual(world.take(), ["update 3.2 TASK_KILLED", "kill 1 500"]);
  world.run(1, exited(143, true));
  t.deepEqual([lastOf(world, 1), lastOf(world, 2)].flat(), ["TASK_KILLED", false, "TASK_KILLED", true]);
});

test("a holder that exits keeps its volumes until its guests have ended, also after a restart (24.3)", (t) => {
  const { world, link } = withHolder(2);
  link.launch(3, guest());
  world.take();
  world.run(1, exited(1));
  t.deepEqual(world.take(), ["kill 2 0", "cancel 3"]);
  operate(link, 3, destroy([VOLUME]));
  const destroys = (): boolean => world.outputs.some(({ kind }) => kind === "changeVolumes");
  t.false(destroys());

  world.journal = world.machine.snapshot().map((record) => JournalRecord.encode(record).finish());
  world.restart({ 1: exited(1), 2: RUNNING });
  t.false(destroys());
  t.deepEqual(world.take(), ["kill 2 0", "cancel 3"]);
  world.confirmed().launch(3, guest());
  t.false(world.take().includes("start 3"));
  world.run(2, exited(137, true));
  t.false(hasEnded(world, 1) || destroys());
  world.run(3, { kind: "cancelled" });
  t.true(destroys());
  t.deepEqual([lastOf(world, 1), lastOf(world, 3)].flat(), ["TASK_FAILED", false, "TASK_KILLED", true]);
});

test("a restarted agent continues the kill of a holder with its guests (24.3)", (t) => {
  const { world, link } = withHolder(2);
  link.kill(1, 60_000);
  world.restart({ 1: RUNNING, 2: RUNNING });
  t.deepEqual(world.take(), ["kill 2 20000"]);
  world.restart({ 1: RUNNING, 2: exited(0, true) });
  t.true(world.take().includes("kill 1 60000"));
});

test("a guest that was killed without the agent has not crashed, unlike one that failed (24.4)", (t) => {
  const { world } = withHolder(2, 3);
  world.restart({ 1: exited(137), 2: { kind: "exited", status: 137, killed: false, endedAtMs: 0, orphaned: true }, 3: exited(1) });
  t.deepEqual([1, 2, 3].map((n) => lastOf(world, n)).flat(), ["TASK_FAILED", false, "TASK_KILLED", true, "TASK_FAILED", false]);
});

test("a reboot ends a holder after its guests (24.3)", (t) => {
  const { world } = withHolder(2);
  const ended: string[] = [];
  world.onWrite = (write) => {
    if (write.kind === "record" && write.record.record?.$case === "update") ended.push(write.record.record.value.launchId);
  };
  world.boot = "boot-2";
  world.restart();
  t.deepEqual(ended, [launchId(2), launchId(1)]);
});

test("a holder's exit kills its guests, and no other task (24.3)", (t) => {
  const { world, link } = withHolder(2);
  link.launch(3);
  world.run(3, RUNNING);
  world.run(1, exited(1));
  t.deepEqual(
    world.take().filter((output) => output.startsWith("kill")),
    ["kill 2 0"],
  );
});
