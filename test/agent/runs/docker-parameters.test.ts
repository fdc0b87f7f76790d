import test from "ava";
import { asContainer } from "../../../src/agent/runs/run-container.ts";
import { ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const spec = { runId: "0".repeat(32), command: { shell: true, value: "x" }, environment: { A: "task" }, sandbox: "/work/s", user: "alice" };
const root = { mounts: [], layers: [], config: { entrypoint: ["/entry"], command: ["serve"], environment: [], workingDirectory: "", user: "" } };

/** @param parameters as on the command line of `docker run`. */
function specWith(...parameters) {
  const given = parameters.map((text) => {
    const [, key, value] = /^(\S+) ?(.*)$/.exec(text);
    return { key, value };
  });
  const container = ContainerInfo.fromPartial({ type: 1, docker: { image: "app", parameters: given } });
  return asContainer(spec, { shell: false, uris: [], arguments: ["once"] }, container, { root }, new Set());
}

test("the stop signal comes from the image unless a parameter overrides it, and init runs on request", (t) => {
  const image = { ...root, config: { ...root.config, stopSignal: 2 } };
  const inImage = (info) => asContainer(spec, { uris: [], arguments: [] }, ContainerInfo.fromPartial(info), { root: image }, new Set()).container;
  t.like(inImage({ type: 1, docker: { image: "app" } }), { stopSignal: 2, stopsProgramOnly: true, init: undefined });
  t.like(inImage({ type: 1, docker: { image: "app", parameters: [{ key: "stop-signal", value: "SIGRTMIN+3" }] } }), { stopSignal: 37 });
  t.like(inImage({ type: 2 }), { stopSignal: undefined, stopsProgramOnly: undefined, init: "optional" });
  t.is(specWith("init true").container.init, "required");
  t.is(specWith("init", "init false").container.init, undefined);
  for (const text of ["init maybe", "stop-signal SIGNOPE", "stop-timeout 1s"]) t.throws(() => specWith(text), { message: /does not accept/ });
});

test("a network's label shortens the TCP timeouts, and the parameter sysctl overrides them", (t) => {
  const sysctlsWith = (labels, parameters = []) => {
    const container = ContainerInfo.fromPartial({
      type: 1,
      docker: { image: "app", parameters },
      networkInfos: [{ name: "cluster", labels: { labels } }],
    });
    const { sysctls } = asContainer(spec, { uris: [], arguments: [] }, container, { root, network: { namespace: "/ns" } }, new Set()).container;
    return Object.fromEntries(sysctls.map(({ name, value }) => [name, value]));
  };
  const label = { key: "mesarch.short_tcp_timeouts", value: "true" };
  t.is(sysctlsWith([])["net.ipv4.tcp_retries2"], undefined);
  t.is(sysctlsWith([label])["net.ipv4.tcp_retries2"], "6");
  t.is(sysctlsWith([label], [{ key: "sysctl", value: "net.ipv4.tcp_retries2=15" }])["net.ipv4.tcp_retries2"], "15");
});

test("`docker run` options are applied to the container", (t) => {
  const all = specWith(
    "env A=b=c",
    "-e EMPTY",
    "v /srv:/data:ro",
    "--user 7:8",
    "workdir /data",
    "cap-add net_admin",
    "cap-drop CAP_KILL",
    "ulimit nofile=10:-1",
    "shm-size 1MiB",
    "read-only true",
    "label a=b",
    "pid host",
  );
  t.like(all.environment, { A: "b=c", EMPTY: "" });
  t.is(all.user, "7:8");
  t.like(all.container, {
    volumes: [{ source: "/srv", target: "/data", isReadOnly: true, isMade: true }],
    workingDirectory: "/data",
    addedCapabilities: ["CAP_NET_ADMIN"],
    droppedCapabilities: ["CAP_KILL"],
    rlimits: [{ type: "RLIMIT_NOFILE", soft: 10, hard: Infinity }],
    shmBytes: 1024 * 1024,
    isReadOnly: true,
    sharesProcesses: true,
  });
});

test("the entrypoint parameter replaces the image's entry point and command", (t) => {
  t.deepEqual(specWith().command.arguments, ["/entry", "once"]);
  t.deepEqual(specWith("entrypoint /bin/tool").command.arguments, ["/bin/tool", "once"]);
});

test("an unsupported or malformed parameter is rejected with an error that names it", (t) => {
  for (const [parameter, message] of [
    ["storage-opt size=1G", /storage-opt of DockerInfo is not supported/],
    ["constructor x", /constructor of DockerInfo is not supported/],
    ["volume data:srv", /volume of DockerInfo does not accept the value "data:srv"/],
    ["ulimit nofile", /ulimit/],
    ["shm-size much", /shm-size/],
  ])
    t.throws(() => specWith(parameter), { code: "invalid", message });
});
