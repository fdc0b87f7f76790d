import test from "ava";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gpuEnvironment } from "../../../../src/agent/containers/host/gpu-environment.ts";
import { createGpuDevices, findGpus, Gpus } from "../../../../src/agent/containers/host/gpus.ts";
import { ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const RUN = "a".repeat(32);

/** `/dev/null` and `/dev/zero` stand in for GPUs 0 and 2. */
function standIns(t) {
  const dev = mkdtempSync(join(tmpdir(), "mesarch-gpus-"));
  t.teardown(() => rmSync(dev, { recursive: true }));
  symlinkSync("/dev/null", join(dev, "nvidia0"));
  symlinkSync("/dev/zero", join(dev, "nvidia2"));
  return dev;
}

test("without device isolation, a plain task gets its GPU in CUDA_VISIBLE_DEVICES", async (t) => {
  const gpus = new Gpus(await findGpus(standIns(t)));
  await using host = await ProcessHost.make({ gpus });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  await gpus.assign(RUN, join(standIns(t), RUN), 1);
  const spec = host.shell("echo $CUDA_DEVICE_ORDER $CUDA_VISIBLE_DEVICES", { limits: { gpus: 1 } });
  await containers.start(spec);
  await runs.until(spec.runId, "exited");
  t.is(await host.output(spec.runId), "PCI_BUS_ID 1\n");
});

test("a GPU is identified by its driver's UUID, and no variable is set if the other GPUs are withheld", async (t) => {
  const dev = standIns(t);
  const uuid = "GPU-01234567-89ab-cdef-0123-456789abcdef";
  mkdirSync(join(dev, "driver/0000:00:04.0"), { recursive: true });
  writeFileSync(join(dev, "driver/0000:00:04.0/information"), `Model: \t\t X\nGPU UUID: \t ${uuid}\nDevice Minor: \t 3\n`);
  const devices = await new Gpus(await findGpus(dev, join(dev, "driver"))).assign(RUN, join(dev, RUN), 1);
  t.deepEqual(gpuEnvironment(devices, false), { CUDA_VISIBLE_DEVICES: uuid });
  t.deepEqual(gpuEnvironment(devices, true), {});
});

test("control devices that NVIDIA's programs create after the agent's start are given to later runs", async (t) => {
  const dev = standIns(t);
  const gpus = new Gpus(await findGpus(dev), undefined, () => findGpus(dev));
  writeFileSync(join(dev, "nvidia-modprobe"), `#!/bin/sh\n[ "$*" = "-u -c 0" ] && /bin/ln -s /dev/full ${dev}/nvidia-uvm\n`, { mode: 0o755 });
  await createGpuDevices(dev);
  const { own } = await gpus.assign(RUN, join(dev, RUN), 1);
  t.deepEqual(
    own.map(({ name }) => name),
    ["nvidia0", "nvidia-uvm"],
  );
});
