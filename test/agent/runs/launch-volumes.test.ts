import test from "ava";
import { LaunchVolumes, type LaunchVolumesOptions } from "../../../src/agent/runs/launch-volumes.ts";
import { commandTask, persistentVolume, reserved, scalarResource } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";

const volume = persistentVolume(reserved([scalarResource("disk", 1)], { role: "db" })[0]!, { id: "v" });
const info = { ...commandTask({ id: "task", command: "true" }), resources: [volume] };
const launch = (connection: number) => ({ kind: "toExecutor", connection, event: { launch: { task: info } } }) as const;
const kill = (connection: number) => ({ kind: "toExecutor", connection, event: { kill: { taskId: info.taskId } } }) as const;

/** An executor on connection 1, with one task whose volume is attached when the test decides. */
function setUp() {
  const run = { id: "run", members: new Map() };
  run.members.set("task", { run, ended: false, resources: { hasTraits: true }, accepted: { launchId: "launch", task: info } });
  const attached = Promise.withResolvers<void>();
  const [sent, inputs]: [unknown[], unknown[]] = [[], []];
  const options = {
    state: { connections: new Map([[1, run]]) },
    volumes: { attach: () => attached.promise },
    sandbox: () => "/sandbox",
    send: (output: unknown) => sent.push(output),
    deliver: (input: unknown) => inputs.push(input),
  };
  return { volumes: new LaunchVolumes(options as unknown as LaunchVolumesOptions), attached, sent, inputs };
}

test("a launch waits for its volume, and later events wait only on its own stream", async (t) => {
  const { volumes, attached, sent } = setUp();
  for (const output of [launch(1), kill(1), kill(2)]) volumes.send(output);
  t.deepEqual(sent, [kill(2)]);
  attached.resolve();
  await eventually("all events", () => sent.length === 3);
  t.deepEqual(sent, [kill(2), launch(1), kill(1)]);
});

test("a launch whose volume cannot be attached fails, and never reaches the executor", async (t) => {
  const { volumes, attached, sent, inputs } = setUp();
  for (const output of [launch(1), kill(1)]) volumes.send(output);
  attached.reject(new Error("the disk is missing"));
  await eventually("the next event", () => sent.length > 0);
  t.deepEqual([sent, inputs], [[kill(1)], [{ kind: "attachFailed", launchId: "launch", reason: "the disk is missing" }]]);
});

test("a launch with a volume is not sent on a stream that its executor has replaced", async (t) => {
  const { volumes, sent } = setUp();
  for (const output of [launch(2), kill(2)]) volumes.send(output);
  await eventually("the next event", () => sent.length > 0);
  t.deepEqual(sent, [kill(2)]);
});
