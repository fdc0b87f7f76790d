import test from "ava";
import { MemoryVolumes } from "../../chaos/twins/memory-volumes.ts";
import { changeVolumes, type VolumeChangeOptions } from "../../src/agent/volume-changes.ts";
import type { VolumeSpec } from "../../src/core/model/volumes/volume-spec.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { MesarchError } from "../../src/util/base/errors.ts";

const DATA: VolumeSpec = { role: "db", id: "data", disk: { type: "ROOT" }, bytes: 1024, isShared: false };
const NOTHING = { create: [], resize: [], destroy: [] };

function optionsFor(volumes: MemoryVolumes, errors: string[], signal = new AbortController().signal): VolumeChangeOptions {
  const log = { error: (message: string) => errors.push(message), info: () => {} };
  return { volumes, log, signal, clock: systemClock, random: { uniform: () => 0 } };
}

test("15.4 removing a volume's data is retried until it succeeds, and its failure is logged once", async (t) => {
  const [volumes, errors] = [new MemoryVolumes(), []];
  await volumes.create(DATA);
  let failures = 2;
  volumes.beforeChange = () => {
    if (failures-- > 0) throw new Error("busy");
  };
  t.is(await changeVolumes({ ...NOTHING, destroy: [DATA] }, optionsFor(volumes, errors)), "");
  t.deepEqual([volumes.stored.size, errors.length], [0, 1]);
});

test("15.4 a DESTROY that the agent's stop interrupts is not reported as finished", async (t) => {
  const [volumes, stop] = [new MemoryVolumes(), new AbortController()];
  volumes.beforeChange = () => {
    stop.abort(new Error("stopped"));
    throw new Error("busy");
  };
  await t.throwsAsync(changeVolumes({ ...NOTHING, destroy: [DATA] }, optionsFor(volumes, [], stop.signal)), { message: "stopped" });
});

test("15.4 a volume that cannot be created yields a warning, and the others are created", async (t) => {
  const volumes = new MemoryVolumes();
  volumes.beforeChange = (_, { id }) => {
    if (id === "data") throw new MesarchError("exhausted", "the disk is full");
  };
  const warning = await changeVolumes({ ...NOTHING, create: [DATA, { ...DATA, id: "logs" }] }, optionsFor(volumes, []));
  t.is(warning, "The agent could not create volume 'data' on disk: the disk is full");
  t.like([...volumes.stored.values()], [{ spec: { id: "logs" } }]);
});
