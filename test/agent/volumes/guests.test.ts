/** Guests, filled directories and image volumes, in real containers under an agent process. */
import { existsSync } from "node:fs";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { COPY_IMAGE_ANNOTATION } from "../../../src/core/model/containers/docker-annotations.ts";
import { FILL_FROM_PARAMETER, IMAGE_PATH_PARAMETER, mountParameter } from "../../../src/core/model/images/image-mounts.ts";
import { labelOf, REQUIRES_VOLUMES_LABEL, INSTANCE_LABEL } from "../../../src/core/model/labels.ts";
import { GUEST_LABEL, GUEST_PARAMETER, HOLDER_GONE_LABEL } from "../../../src/core/model/volumes/shared-volumes.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { RunGrant } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import {
  ContainerInfo,
  ContainerInfo_Type,
  HealthCheck,
  HealthCheck_Type,
  Image_Type,
  type Parameter,
  Volume_Mode,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Btrfs } from "../../support/hosts/btrfs.ts";
import { eventually } from "../../support/time/eventually.ts";
import type { LaunchedTask } from "../copies/copy-leader.ts";
import { RealHost } from "../copies/real-host.ts";
import { buildImage, makeLayer, missingPrerequisite, shellLayer, TestRegistry } from "../images/image-world.ts";

const Containers = { missing: missingPrerequisite ?? Btrfs.missing };
const WAIT = "exec sleep 600";
const NOBODY = RunGrant.fromPartial({ users: ["nobody"] });

let registry: TestRegistry | undefined;
const images = { app: "", files: "" };

test.before(async () => {
  if (missingPrerequisite !== undefined) return;
  registry = await TestRegistry.start();
  const app = `mkdir bin srv; for name in $($BUSYBOX --list | grep -vx -e busybox -e sh); do ln -s busybox bin/$name; done
    for n in $(seq 200); do echo $n > srv/$n; done; chown -R 70:71 srv; chmod 750 srv
    mkdir -p -m 777 usr/share; echo page > usr/share/page`;
  images.app = await registry.push("app", buildImage([await shellLayer(), await makeLayer(app)], { Volumes: { "/srv": {} } }));
  const files = "mkdir sub; echo one > a; echo two > sub/b; chmod 400 a; ln -s /sub/b link";
  images.files = await registry.push("files", buildImage([await makeLayer(files)]));
});
test.after.always(() => registry?.[Symbol.asyncDispose]());

interface Options {
  /** Sources by target. One that ends with ":ro" is read-only. */
  readonly mounts: Readonly<Record<string, string>>;
  readonly parameters?: Parameter[];
  readonly user?: string;
  readonly grant?: RunGrant;
  readonly healthCheck?: HealthCheck;
}

function containerWith(parameters: Parameter[], volumes: ContainerInfo["volumes"] = []): ContainerInfo {
  return ContainerInfo.fromPartial({ type: ContainerInfo_Type.DOCKER, docker: { image: images.app, parameters }, volumes });
}

function launchGuest(
  host: RealHost,
  holder: LaunchedTask,
  command: string,
  { mounts, parameters = [], user, grant, healthCheck }: Options,
): LaunchedTask {
  const list = Object.entries(mounts).map(([target, source]) => ({ target, source: source.split(":")[0], isReadOnly: source.endsWith(":ro") }));
  const labels = [
    // The image declares this volume, and the task is refused unless its mount counts.
    ...("/srv" in mounts ? [INSTANCE_LABEL, REQUIRES_VOLUMES_LABEL].map((key) => ({ key, value: "/web #0" })) : []),
    { key: OWNER_LABEL, value: "alice" },
    { key: GUEST_LABEL, value: JSON.stringify({ holder: holder.launchId, mounts: list }) },
  ];
  const task = {
    resources: [],
    healthCheck,
    discovery: { visibility: 0 },
    labels: { labels },
    container: containerWith([GUEST_PARAMETER, ...parameters]),
  };
  return host.launch(undefined, { grant, task: { ...task, command: { value: command, user, uris: [], arguments: [] } } });
}

async function outputOf(host: RealHost, task: LaunchedTask): Promise<string> {
  return host.output(await host.until(task, "TASK_FINISHED"));
}

/** Resolves when it handles TERM, and a command that enters its container has seen its mount. */
async function startWriter(host: RealHost, holder: LaunchedTask): Promise<LaunchedTask> {
  const command = "trap 'sleep 1.5; echo stopped > /files/last; exit' TERM; touch /files/ready; while :; do sleep 0.1; done";
  const timing = { delaySeconds: 0, intervalSeconds: 0.5, gracePeriodSeconds: 600, consecutiveFailures: 1_000 };
  const healthCheck = HealthCheck.fromPartial({ type: HealthCheck_Type.COMMAND, command: { value: "test -f /files/ready" }, ...timing });
  const writer = await host.until(launchGuest(host, holder, command, { mounts: { "/files": "data/files" }, healthCheck }), "TASK_RUNNING");
  await eventually("its health", () => writer.statuses.at(-1)!.healthy === true);
  return writer;
}

const pidOf = ({ statuses }: LaunchedTask): number => statuses.find((each) => each.containerStatus?.executorPid)!.containerStatus!.executorPid!;
const isHolderGone = ({ statuses }: LaunchedTask): boolean => labelOf(statuses.at(-1), HOLDER_GONE_LABEL) !== undefined;

for (const kind of ["plain volume", "loop device", "set"]) {
  test.serial.skipIf(Containers.missing)(`guests share directories of a ${kind}, and stop in order before their holder (24.2, 24.3)`, async (t) => {
    await using host = await RealHost.open("a", { diskLimits: kind === "loop device" ? "loop" : "auto" });
    host.createVolumes();
    const action = kind === "set" ? ({ action: "write" } as const) : undefined;
    const holder = await host.until(host.launch(action, { command: WAIT }), "TASK_RUNNING");
    const run = (command: string, options: Options): Promise<string> => outputOf(host, launchGuest(host, holder, command, options));

    await run("echo hello > /files/a; ln -s /etc /files/out", { mounts: { "/files": "data/files" }, user: "1000:1000" });
    const mounts = { "/in": "data/files:ro", "/one": "data/files/a", "/all": "data" };
    t.is(await run("cat /in/a /one; stat -c %u /in /all; ! touch /in/b", { mounts }), "hello\nhello\n1000\n0\n");
    t.is(await run("cat /files/a; ! touch /files/b", { mounts: { "/files": "data/files" }, user: "nobody", grant: NOBODY }), "hello\n");
    const linked = await host.until(launchGuest(host, holder, "true", { mounts: { "/out": "data/files/out" } }), "TASK_ERROR");
    t.regex(linked.statuses.at(-1)!.message!, /out is a symbolic link/);

    const writer = await startWriter(host, holder);
    host.kill(holder, 60_000);
    await host.until(holder, "TASK_KILLED");
    t.deepEqual([writer.state, isHolderGone(writer)], ["TASK_KILLED", true]);
    t.is(await outputOf(host, host.launch(action, { command: "cat data/files/last" })), "stopped\n");
  });
}

for (const cause of ["process", "lease"]) {
  test.serial.skipIf(Containers.missing)(`a guest is killed without the agent when its holder's ${cause} ends (24.4)`, async (t) => {
    await using host = await RealHost.open("a");
    host.createVolumes();
    const action = cause === "lease" ? ({ action: "write", leaseSeconds: 12 } as const) : undefined;
    const holder = await host.until(host.launch(action, { command: WAIT }), "TASK_RUNNING");
    const writer = await startWriter(host, holder);
    await host.killAgent();
    t.true(existsSync(`/proc/${pidOf(writer)}`));
    if (cause === "process") process.kill(pidOf(holder), "SIGKILL");
    await eventually("the guest's end", () => !existsSync(`/proc/${pidOf(writer)}`));
    await host.startAgent();
    await Promise.all([host.until(holder, "TASK_FAILED"), host.until(writer, "TASK_KILLED")]);
    t.true(isHolderGone(writer));
  });
}

test.serial.skipIf(Containers.missing)(
  "guests that start together copy their image's files once, after one whose image has none (24.2)",
  async (t) => {
    await using host = await RealHost.open("a");
    host.createVolumes();
    const holder = await host.until(host.launch(undefined, { command: WAIT }), "TASK_RUNNING");
    const list = (target: string, source: string, more: Partial<Options> = {}): Promise<string> => {
      const parameters = [{ key: "annotation", value: `${COPY_IMAGE_ANNOTATION}=${target}` }];
      const command = `ls -A ${target} | wc -l; stat -c %u:%a ${target}; ! grep nosymfollow /proc/mounts`;
      return outputOf(host, launchGuest(host, holder, command, { mounts: { [target]: source }, parameters, ...more }));
    };
    for (const source of ["data/a", "data/b"]) t.is(await list("/absent", source), "0\n0:755\n");
    t.deepEqual(await Promise.all([1, 2, 3].map(() => list("/srv", "data/a"))), Array(3).fill("200\n70:750\n"));
    t.is(await list("/srv", "data/b", { user: "nobody", grant: NOBODY }), "200\n65534:755\n");
  },
);

test.serial.skipIf(Containers.missing)("a directory is filled once, for the container's user, and then needs no image (24.5)", async (t) => {
  await using host = await RealHost.open("a");
  host.createVolumes();
  const holder = await host.until(host.launch({ action: "write" }, { command: WAIT }), "TASK_RUNNING");
  const run = (command: string, source: string, more: Partial<Options> = {}, image = images.files): Promise<string> => {
    const options = { mounts: { "/srv": source }, parameters: [mountParameter(FILL_FROM_PARAMETER, "/srv", image)], ...more };
    return outputOf(host, launchGuest(host, holder, `cd /srv; ${command}`, options));
  };
  const show = "echo $(ls -A) $(stat -c %u:%a . a sub/b); echo more >> a";
  t.deepEqual(await Promise.all([run(show, "data/a"), run(show, "data/a")]), Array(2).fill("a link sub 70:755 70:600 70:644\n"));
  t.is(await run(show, "data/b", { user: "1000:1000" }), "a link sub 1000:755 1000:600 1000:644\n");
  t.is(await run(show, "data/c", { user: "nobody", grant: NOBODY }), "a link sub 65534:755 65534:600 65534:644\n");
  await run("rm -r *", "data/a");
  t.is(await run("ls -A", "data/a", {}, `${registry!.address}/missing`), "");
});

test.serial.skipIf(Containers.missing)("a task fills its own volume, and shows parts of an image read-only (24.5)", async (t) => {
  await using host = await RealHost.open("a");
  host.createVolumes();
  const launch = (command: string, path: string): LaunchedTask => {
    const image = { type: Image_Type.DOCKER, docker: { name: images.files } };
    const shown = ["/whole", "/part", "/etc/one"].map((containerPath) => ({ containerPath, image, mode: Volume_Mode.RO }));
    const parameters = [
      mountParameter(IMAGE_PATH_PARAMETER, "/part", "sub"),
      mountParameter(IMAGE_PATH_PARAMETER, "/etc/one", path),
      mountParameter(FILL_FROM_PARAMETER, "/own", images.files),
      { key: "annotation", value: `${COPY_IMAGE_ANNOTATION}=/srv` },
    ];
    const own = ["/own", "/srv"].map((containerPath) => ({ containerPath, hostPath: `data${containerPath}`, mode: Volume_Mode.RW }));
    const container = containerWith(parameters, [...shown, ...own]);
    return host.launch(undefined, { command, task: { container } });
  };
  t.is(await outputOf(host, launch("cat /whole/a /part/b /etc/one /own/a /srv/200; ! touch /part/c /etc/one", "/link")), "one\ntwo\ntwo\none\n200\n");
  t.regex((await host.until(launch("true", "/absent"), "TASK_FAILED")).statuses.at(-1)!.message!, /its image has no file or directory \/absent/);
});

test.serial.skipIf(Containers.missing)("mounts are visible inside read-only ones, which have the owners and modes of annotations", async (t) => {
  await using host = await RealHost.open("a");
  host.createVolumes();
  const image = { type: Image_Type.DOCKER, docker: { name: images.files } };
  const volumes = [
    { containerPath: "/usr", image, mode: Volume_Mode.RO },
    { containerPath: "/usr/new/data", hostPath: "data/own", mode: Volume_Mode.RO },
    { containerPath: "/usr/new/data/in/file", image, mode: Volume_Mode.RO },
  ];
  const annotations = ["nested_volumes=/usr", "mount_access=2751:5:6:/usr", "mount_access=755:7:8:/conf", "mount_access=1777:9:9:/conf/empty"];
  const parameters = [
    ...["/usr/share", "/conf/hidden"].map((value) => ({ key: "volume", value })),
    { key: "tmpfs", value: "/conf" },
    mountParameter(IMAGE_PATH_PARAMETER, "/usr/new/data/in/file", "sub/b"),
    ...annotations.map((value) => ({ key: "annotation", value: `mesarch.${value}` })),
  ];
  const command = `cat /usr/share/page /usr/new/data/in/file /usr/a; ls /conf; stat -c %a:%u /usr /conf/empty
    touch /usr/share/new && ! touch /conf/empty/new && ! touch /usr/new/data/new`;
  const run = (user?: string, grant?: RunGrant): Promise<string> => {
    const task = { container: containerWith(parameters, volumes), command: { value: command, user, uris: [], arguments: [] } };
    return outputOf(host, host.launch(undefined, { grant, task }));
  };
  t.is(await run(), "page\ntwo\none\nempty\n2751:5\n1777:9\n");
  t.is(await run("nobody", NOBODY), "page\ntwo\none\nempty\n2751:65534\n1777:65534\n");
});

test.serial.skipIf(Containers.missing)("a link that replaces a checked directory of the sandbox is not mounted (24.2)", async (t) => {
  await using outside = await mkdtempDisposable(join(tmpdir(), "mesarch-outside-"));
  await writeFile(join(outside.path, "marker"), "");
  const layer = await makeLayer(`mkdir bin srv; ln -s busybox bin/ls; ln -s ${outside.path} srv/.mesarch-copy`);
  const image = await registry!.push("linked", buildImage([await shellLayer(), layer]));
  await using host = await RealHost.open("a");
  host.createVolumes();
  const launch = (hostPath: string): LaunchedTask => {
    const volumes = Object.entries({ "/srv": "a", "/x": hostPath }).map(([containerPath, path]) => ({
      containerPath,
      hostPath: `./${path}`,
      mode: Volume_Mode.RW,
    }));
    const parameters = [{ key: "annotation", value: `${COPY_IMAGE_ANNOTATION}=/srv` }];
    const container = ContainerInfo.fromPartial({ type: ContainerInfo_Type.DOCKER, docker: { image, parameters }, volumes });
    return host.launch(undefined, { command: "ls -A /x", task: { container } });
  };
  t.is(await outputOf(host, launch("a")), ".mesarch-copy\n");
  const replaced = launch("a/.mesarch-copy");
  await eventually("its end", () => ["TASK_FINISHED", "TASK_FAILED"].includes(replaced.state!));
  t.notRegex(await host.output(replaced), /marker/);
});
