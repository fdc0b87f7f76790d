import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Provisioner, type ProvisionerOptions } from "../../../src/agent/runs/provisioner.ts";
import { TaskRunner } from "../../../src/agent/runs/task-runner.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import type { Input } from "../../../src/core/agent/input.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { Containers, RunSpec } from "../../../src/core/interfaces/containers.ts";
import type { Images } from "../../../src/core/interfaces/images.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { ContainerInfo, ContainerInfo_Type as ContainerType, Image_Type as ImageType } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { launchId } from "../../core/agent/agent-world.ts";

/** A runner over a host whose starts end when the test says so. */
function world(provided: Partial<ProvisionerOptions> = {}, limitDisk?: (runId: string) => Promise<void>) {
  const under = new Map<string, PromiseWithResolvers<void>>();
  const heard: string[] = [];
  const asked: string[] = [];
  const containers: Partial<Containers> = {
    start: ({ runId }) => {
      const start = Promise.withResolvers<void>();
      under.set(runId, start);
      return start.promise;
    },
    remove: async () => {},
    cancel: async (id) => {
      asked.push(`cancel ${parseInt(id, 16)}`);
      return true;
    },
  };
  const fetches = new Map<string, PromiseWithResolvers<void>>();
  const stop = new AbortController();
  const runner = new TaskRunner({
    containers: containers as Containers,
    fetcher: {
      fetch: ({ runId }, signal) => {
        const fetch = Promise.withResolvers<void>();
        fetches.set(runId, fetch);
        return abortable(fetch.promise, signal);
      },
    },
    provisioner: new Provisioner({ isolation: new Set(), ...provided }),
    limitDisk,
    deliver: (input: Input) =>
      void heard.push(`${input.kind} ${"runId" in input ? parseInt(input.runId, 16) : ""}${"lacksImages" in input ? " without images" : ""}`),
    onProblem: () => {},
    clock: new ManualClock(),
    random: seededRandom(1),
    signal: stop.signal,
  });
  const start = (n: number): void =>
    runner.start(launchId(n), { runId: launchId(n) } as RunSpec, { command: { uris: [], arguments: [] }, container: undefined });
  const startWith = (n: number, value: string): void =>
    runner.start(launchId(n), { runId: launchId(n) } as RunSpec, { command: { uris: [{ value }], arguments: [] }, container: undefined });
  return { runner, under, fetches, heard, asked, start, startWith, stop };
}

test("the sandbox of a run is free when the run is gone, though what it had of others cannot be given up yet", async (t) => {
  const w = world({ images: { release: () => Promise.reject(new Error("no containerd")) } as unknown as Images });
  const gone: string[] = [];
  w.runner.remove(launchId(1), () => gone.push("1"));
  await settled();
  t.deepEqual(gone, ["1"]);
  w.stop.abort();
  await w.runner.idle();
});

async function settled(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve();
}

test("a run is started once its sandbox is held to its disk, and fails if that cannot be", async (t) => {
  const limited = new Map([1, 2].map((n) => [launchId(n), Promise.withResolvers<void>()] as const));
  const w = world({}, (runId) => limited.get(runId)!.promise);
  for (const n of [1, 2]) w.start(n);
  await settled();
  t.is(w.under.size, 0);
  limited.get(launchId(1))!.resolve();
  limited.get(launchId(2))!.reject(new MesarchError("exhausted", "no room"));
  await settled();
  t.deepEqual([...w.under.keys()], [launchId(1)]);
  t.deepEqual(w.heard, ["provisionFailed 2"]);
});

test("6.3: a start is told as spawned when it was carried out, not when it was asked for", async (t) => {
  const w = world();
  for (let n = 1; n <= 34; n++) w.start(n);
  await settled();
  t.is(w.under.size, 32, "the others wait for their turn");
  t.deepEqual(w.heard, []);
  w.under.get(launchId(7))!.resolve();
  w.under.get(launchId(9))!.reject(new Error("no such user"));
  await settled();
  t.deepEqual(w.heard, ["spawned 7", "startFailed 9"]);
  t.is(w.under.size, 34);
});

test("a cancel waits for the start before it, which it could otherwise not undo", async (t) => {
  const w = world();
  w.start(1);
  await settled();
  w.runner.cancel(launchId(1));
  await settled();
  t.deepEqual(w.asked, []);
  w.under.get(launchId(1))!.resolve();
  await w.runner.idle();
  t.deepEqual(w.asked, ["cancel 1"]);
  t.deepEqual(w.heard, ["spawned 1", "cancelled 1"]);
});

test("a cancel directly after the launch prevents the start", async (t) => {
  const w = world();
  w.start(1);
  w.runner.cancel(launchId(1));
  await w.runner.idle();
  t.deepEqual(w.heard, ["cancelled 1"]);
  t.is(w.under.size, 0);
});

test("a cancel during one preparation step skips the later steps", async (t) => {
  const limited = Promise.withResolvers<void>();
  const w = world({}, () => limited.promise);
  w.startWith(1, "http://slow/file");
  await settled();
  w.runner.cancel(launchId(1));
  limited.resolve();
  await w.runner.idle();
  t.deepEqual(w.heard, ["cancelled 1"]);
  t.is(w.fetches.size + w.under.size, 0);
});

test("a run that is cancelled while it waits for other starts is not started", async (t) => {
  const w = world();
  for (let n = 1; n <= 34; n++) w.start(n);
  await settled();
  w.runner.cancel(launchId(33));
  w.under.get(launchId(1))!.resolve();
  await settled();
  await settled();
  t.deepEqual(w.heard, ["spawned 1", "cancelled 33"]);
  t.deepEqual([w.under.has(launchId(33)), w.under.has(launchId(34))], [false, true]);
});

test("a run starts once its URIs are there, and takes no start from others until then", async (t) => {
  const w = world();
  for (let n = 1; n <= 40; n++) w.startWith(n, "http://slow/file");
  w.start(41);
  await settled();
  t.deepEqual([...w.under.keys()], [launchId(41)]);
  t.is(w.fetches.size, 40);
  w.fetches.get(launchId(7))!.resolve();
  await settled();
  t.deepEqual([...w.under.keys()], [launchId(41), launchId(7)]);
});

test("a fetch that fails is told with its cause, and nothing is started", async (t) => {
  const w = world();
  w.startWith(1, "http://gone/file");
  await settled();
  w.fetches.get(launchId(1))!.reject(new MesarchError("unavailable", "no route", { remedy: "Look at the network." }));
  await w.runner.idle();
  t.deepEqual(w.heard, ["fetchFailed 1"]);
  t.is(w.under.size, 0);
});

test("what cannot be provided is told apart from what cannot be fetched", async (t) => {
  const w = world();
  const container = { type: ContainerType.MESOS, mesos: { image: { type: ImageType.DOCKER, docker: { name: "app" } } } };
  w.runner.start(launchId(1), { runId: launchId(1) } as RunSpec, {
    command: { uris: [], arguments: [] },
    container: ContainerInfo.fromPartial(container),
  });
  await w.runner.idle();
  t.deepEqual(w.heard, ["provisionFailed 1 without images"]);
});

test("a cancel ends the fetch and does not wait for it", async (t) => {
  const w = world();
  w.startWith(1, "http://slow/file");
  await settled();
  t.true(w.fetches.has(launchId(1)));
  w.runner.cancel(launchId(1));
  await w.runner.idle();
  t.deepEqual(w.heard, ["cancelled 1"]);
  t.is(w.under.size, 0);
});

test("an agent that stops leaves what it was fetching to the next one", async (t) => {
  const w = world();
  w.startWith(1, "http://slow/file");
  w.startWith(2, "http://slow/file");
  await settled();
  w.fetches.get(launchId(2))!.resolve();
  w.stop.abort();
  await w.runner.idle();
  t.deepEqual(w.heard, []);
  t.is(w.under.size, 0);
});
