/** Measures the start latency of a task in a container image against `ctr run` of the same image, and the overhead of namespace isolation. */
import { execFile, execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { asContainer } from "../../src/agent/runs/run-container.ts";
import { ControlGroups } from "../../src/agent/containers/cgroups/control-groups.ts";
import { ContainerRuntime } from "../../src/agent/containers/oci/runtime.ts";
import { ProcessContainers } from "../../src/agent/containers/process-containers.ts";
import { openImages } from "../../src/agent/images/images.ts";
import type { RunSpec } from "../../src/core/interfaces/containers.ts";
import { CommandInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { spread, summarize } from "./kit/samples.ts";
import { StartPipe } from "./kit/start-pipe.ts";

const run = promisify(execFile);
const ROUNDS = 20;
const GOAL_TIMES = 1.3;
const BUSYBOX = "/bin/busybox";

export const images: Benchmark = async ({ rounds = ROUNDS, progress }) => {
  if (!existsSync(BUSYBOX)) throw new Error(`${BUSYBOX} is missing: install busybox-static, containerd and runc`);
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-images-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const controlGroups = await ControlGroups.open(`mesarch-bench-${process.pid}`);
  const runs = join(directory, "runs");
  const runtime = await ContainerRuntime.open({ runs: [runs], hidden: [] });
  if (runtime === undefined || controlGroups === undefined) throw new Error("containers cannot be run here: they require root, cgroups and runc");
  const containers = stack.use(await ProcessContainers.open({ directory: runs, controlGroups, runtime }));
  const ends = new Map<string, () => void>();
  containers.watch((runId, { kind }) => void (kind === "exited" && ends.get(runId)?.()));
  const store = join(directory, "images");
  const imageStore = stack.use(
    openImages({ directory: store, stallMs: 60_000, freeShare: 0, onPruneError: () => {}, hostSocket: join(directory, "none") }),
  );
  stack.defer(() => void execFileSync("sh", ["-c", 'kill -9 "$(cat "$0/pid")"', store]));

  const pipeDirectory = join(directory, "said");
  await mkdir(pipeDirectory);
  using startPipe = new StartPipe(join(pipeDirectory, "pipe"));
  const reference = `file:${await archive(directory)}`;
  const signalCommand = (pipeParent: string): string => `echo > ${pipeParent}/pipe`;

  const start = async (spec: RunSpec): Promise<void> => {
    const exited = new Promise<void>((resolve) => ends.set(spec.runId, resolve));
    await containers.start(spec);
    await exited;
    await containers.remove(spec.runId);
    await imageStore.release(spec.runId);
  };
  const plain = (round: number, kind: string): RunSpec => {
    const runId = `${kind}${(round + 1).toString(16)}`.padStart(32, "0");
    return {
      runId,
      command: { shell: true, value: signalCommand(pipeDirectory) },
      environment: {},
      sandbox: join(directory, runId),
      limits: { cpus: 0.1, memoryBytes: 2 ** 26 },
    };
  };
  const inImage = async (round: number): Promise<void> => {
    const spec = plain(round, "a");
    const root = await imageStore.rootFor(spec.runId, { reference, isCached: true }, new AbortController().signal);
    const made = asContainer(spec, CommandInfo.fromPartial({ value: signalCommand("/said") }), undefined, { root }, new Set());
    await start({ ...made, container: { ...made.container!, volumes: [{ source: pipeDirectory, target: "/said", isReadOnly: false }] } });
  };
  const isolated = (round: number): Promise<void> =>
    start(asContainer(plain(round, "b"), CommandInfo.fromPartial({}), undefined, {}, new Set(["namespaces/pid"])));

  const measure = async (name: string, begin: (round: number) => Promise<void>): Promise<number[]> => {
    const latency: number[] = [];
    // Round 0 is a warm-up.
    for (let round = 0; round <= rounds; round += 1) {
      const at = performance.now();
      const [startedAt] = await Promise.all([startPipe.next(), begin(round)]);
      if (round > 0) latency.push(startedAt - at);
      progress(`${name}: ${round} of ${rounds}`);
    }
    return latency;
  };
  const ours = summarize(await measure("image", inImage));
  const ctr = ["--address", join(store, "containerd.sock"), "--namespace", "mesarch"];
  const { stdout } = await run("ctr", [...ctr, "images", "list", "--quiet"]);
  const name = stdout.split("\n")[0]!;
  const mount = `type=bind,src=${pipeDirectory},dst=/said,options=rbind:rw`;
  const theirs = summarize(
    await measure(
      "ctr run",
      async (round) =>
        void (await run("ctr", [...ctr, "run", "--rm", "--mount", mount, name, `ctr-${round}`, "/bin/sh", "-c", signalCommand("/said")])),
    ),
  );
  const bare = summarize(await measure("process", (round) => start(plain(round, "c"))));
  const namespaced = summarize(await measure("isolated process", isolated));
  return {
    report: { image_start_ms: ours, image_start_ctr_ms: theirs, isolated_start_ms: namespaced, process_start_ms: bare },
    lines: [
      {
        name: "images: launch to the first instruction in a container",
        value: spread(ours),
        samples: rounds,
        goal: `p50 ≤ ${GOAL_TIMES} x ctr run`,
        met: ours.p50 <= GOAL_TIMES * theirs.p50,
      },
      { name: "  ctr run of the same image", value: spread(theirs) },
      {
        name: "  a process in its own namespaces",
        value: spread(namespaced),
        goal: `p50 ≤ ${GOAL_TIMES} x without`,
        met: namespaced.p50 <= GOAL_TIMES * bare.p50,
      },
      { name: "  a process without isolation", value: spread(bare) },
    ],
    conditions: ["images: BusyBox in one layer, warm, one at a time"],
  };
};

/** Builds a BusyBox image archive in the format of `docker save`. */
async function archive(directory: string): Promise<string> {
  const root = join(directory, "root");
  const [parts, file] = [join(directory, "parts"), join(directory, "busybox.tar")];
  for (const path of ["bin", "proc", "tmp"]) await mkdir(join(root, path), { recursive: true });
  await mkdir(parts);
  await copyFile(BUSYBOX, join(root, "bin/busybox"));
  await symlink("busybox", join(root, "bin/sh"));
  await run("tar", ["--numeric-owner", "-C", root, "-cf", join(parts, "layer.tar"), "."]);
  const { stdout } = await run("sha256sum", [join(parts, "layer.tar")]);
  const architecture = { x64: "amd64" }[process.arch as string] ?? process.arch;
  const config = {
    architecture,
    os: "linux",
    config: { Env: ["PATH=/bin"] },
    rootfs: { type: "layers", diff_ids: [`sha256:${stdout.slice(0, 64)}`] },
  };
  await writeFile(join(parts, "config.json"), JSON.stringify(config));
  await writeFile(
    join(parts, "manifest.json"),
    JSON.stringify([{ Config: "config.json", RepoTags: ["bench/busybox:latest"], Layers: ["layer.tar"] }]),
  );
  await run("tar", ["-C", parts, "-cf", file, "manifest.json", "config.json", "layer.tar"]);
  return file;
}
