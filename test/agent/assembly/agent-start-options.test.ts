import test from "ava";
import { tmpdir } from "node:os";
import { compileAgentOptions } from "../../../src/agent/assembly/agent-start-options.ts";

const compile = (more) => compileAgentOptions({ masters: ["127.0.0.1:6050"], workDirectory: tmpdir(), ...more }, async () => {});

test("GPUs declared without devices are only accounted for; a named device must exist", async (t) => {
  t.is((await compile({})).gpus, undefined);
  const { gpus, resources } = await compile({ resources: "gpus:500" });
  t.deepEqual([gpus?.hasDevices, resources.scalar("gpus")], [false, 500_000]);
  await t.throwsAsync(compile({ gpuDevices: [999] }), { code: "invalid", message: /no GPU 999/ });
  await t.throwsAsync(compile({ resources: "gpus:1", gpuDevices: [] }), { code: "invalid", message: /has 1 gpus, but --nvidia-gpu-devices lists 0/ });
});
