import test from "ava";
import { asContainer, imageOf, isContainer } from "../../../src/agent/runs/run-container.ts";
import { ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const none = new Set();
const spec = {
  runId: "0".repeat(32),
  command: { shell: true, value: "x" },
  environment: { MESOS_SANDBOX: "/work/s", WORD: "task" },
  sandbox: "/work/s",
  user: "alice",
};
const image = {
  mounts: [],
  layers: ["/layers/1"],
  config: {
    entrypoint: ["/entry", "-v"],
    command: ["serve"],
    environment: ["WORD=image", "EMPTY=", "A=b=c", "BARE"],
    workingDirectory: "/app",
    user: "1000:50",
  },
};
const container = (info) => ContainerInfo.fromPartial({ type: 2, ...info });
const docker = (info) => ContainerInfo.fromPartial({ type: 1, docker: { image: "app", ...info } });

test("a task runs in a container if it requests a container feature or an isolator requires one", (t) => {
  t.false(isContainer(undefined, none));
  t.false(isContainer(container({ ttyInfo: {}, linuxInfo: { shareCgroups: true } }), none));
  t.false(isContainer(undefined, new Set(["cgroups/cpu", "posix/mem"])));
  t.true(isContainer(undefined, new Set(["namespaces/pid"])));
  t.true(isContainer(undefined, new Set(["cgroups/devices", "gpu/nvidia"])));
  t.false(isContainer(undefined, new Set(["gpu/nvidia"])));
  for (const info of [
    { hostname: "h" },
    { volumes: [{ containerPath: "a" }] },
    { linuxInfo: { sharePidNamespace: false } },
    { rlimitInfo: {} },
    { networkInfos: [{ name: "n" }] },
  ]) {
    t.true(isContainer(container(info), none), JSON.stringify(info));
  }
});

test("the commands of the task and the image are combined as in Mesos and Docker", (t) => {
  const commandFor = (command, info = container({}), root = image) =>
    asContainer(spec, { uris: [], arguments: [], ...command }, info, { root }, none).command;
  const program = (...all) => ({ shell: false, value: all[0], arguments: all });
  t.deepEqual(commandFor({ value: "echo $WORD" }), { shell: true, value: "echo $WORD" });
  t.deepEqual(commandFor({ shell: false }), program("/entry", "-v", "serve"));
  t.deepEqual(commandFor({ shell: false, arguments: ["once"] }), program("/entry", "-v", "once"));
  t.deepEqual(commandFor({ shell: false, value: "/bin/ls", arguments: ["ls", "-l"] }), program("/bin/ls", "-l"));
  t.deepEqual(commandFor({ shell: false, value: "ls", arguments: ["-l"] }, docker({})), program("/entry", "-v", "ls", "-l"));
  const plain = { ...image, config: { ...image.config, entrypoint: [], command: ["python3", "-i"] } };
  t.deepEqual(commandFor({ shell: false }, container({}), plain), program("python3", "-i"));
  t.deepEqual(commandFor({ shell: false, arguments: ["-V"] }, container({}), plain), program("python3", "-V"));
  t.deepEqual(commandFor({ shell: false, arguments: ["-V"] }, docker({}), plain), program("-V"));
  const bare = { ...image, config: { ...image.config, entrypoint: [], command: [] } };
  t.throws(() => asContainer(spec, { shell: false, uris: [], arguments: [] }, container({}), { root: bare }, none), { code: "invalid" });
});

test("the environment, user and working directory default to the image's", (t) => {
  const of = (command, info) => asContainer(spec, { value: "x", uris: [], arguments: [], ...command }, info, { root: image }, none);
  const { environment, user, container: result } = of({}, container({}));
  t.like(environment, { WORD: "task", EMPTY: "", A: "b=c", MESOS_SANDBOX: "/mnt/mesos/sandbox" });
  t.false("BARE" in environment);
  t.is(user, "1000:50");
  t.is(result.workingDirectory, "/app");
  t.is(of({ user: "bob" }, container({})).user, "bob");
  const nobody = { ...image, config: { ...image.config, user: "", workingDirectory: "" } };
  const plain = (info) => asContainer(spec, { value: "x", uris: [], arguments: [] }, info, { root: nobody }, none);
  t.is(plain(container({})).user, "alice");
  t.is(plain(docker({})).user, undefined, "the image's default user, which is root");
  t.is(plain(container({})).container.workingDirectory, "/mnt/mesos/sandbox");
  t.is(plain(docker({})).container.workingDirectory, "/", "as with `docker run`");
});

test("a missing host path is created for a DOCKER container, as with `docker run`", (t) => {
  const volumes = [{ hostPath: "/srv/data", containerPath: "/data", mode: 1 }];
  const result = (info) => asContainer(spec, { value: "x", uris: [], arguments: [] }, info, { root: image }, none).container.volumes;
  t.deepEqual(result(container({ volumes })), [{ source: "/srv/data", target: "/data", isReadOnly: false }]);
  t.deepEqual(result({ ...container({ volumes }), type: 1, docker: { image: "app", parameters: [] } }), [
    { source: "/srv/data", target: "/data", isReadOnly: false, isMade: true },
  ]);
});

test("the image is read from DockerInfo or from MesosInfo", (t) => {
  t.deepEqual(imageOf(docker({ forcePullImage: true })), { reference: "app", isCached: false });
  const secret = container({ mesos: { image: { type: 2, cached: false, docker: { name: "a/b", config: { value: { data: Buffer.from("{}") } } } } } });
  t.deepEqual(imageOf(secret), { reference: "a/b", isCached: false, credentials: "{}" });
});

test("a volume from a secret is a file with its content", (t) => {
  const secret = { type: 2, value: { data: Buffer.from("hunter2") } };
  const volumes = [{ containerPath: "/keys/token", mode: 2, source: { type: 3, secret } }];
  const result = asContainer(spec, { value: "x", uris: [], arguments: [] }, container({ volumes }), { root: image }, none).container;
  t.like(result, { volumes: [], secrets: [{ target: "/keys/token", isReadOnly: true, data: Buffer.from("hunter2") }] });
});

test("a DockerInfo has no effect on a container of type MESOS without an image", (t) => {
  const specWith = (docker) => {
    const container = ContainerInfo.fromPartial({ type: 2, volumes: [{ containerPath: "data", hostPath: "/srv" }], docker });
    return asContainer({ sandbox: "/sandbox" }, { value: "./run" }, container, {}, new Set());
  };
  t.deepEqual(specWith({ image: "app", privileged: true }), specWith(undefined));
});
