import test from "ava";
import { privilegesRequestedBy } from "../../../../src/core/model/containers/container-requests.ts";
import { containerInGroup, sharesGroupIpc } from "../../../../src/core/model/containers/group-container.ts";
import { ContainerInfo, LinuxInfo_IpcMode as Ipc } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

const [RW, RO] = [1, 2];
const info = (fields) => ContainerInfo.fromPartial({ type: 2, ...fields });
const ipc = (ipcMode) => info({ linuxInfo: { ipcMode } });
const fromParent = (path, containerPath) => ({ containerPath, mode: RW, source: { type: 2, sandboxPath: { type: 2, path } } });
const mounts = ({ volumes }) =>
  volumes.map(({ containerPath, mode, source }) => [source.hostPath?.path ?? `parent:${source.sandboxPath.path}`, containerPath, mode]);

test("a task stays a plain process if its executor requests nothing that needs a container", (t) => {
  for (const executor of [undefined, info({}), ipc(Ipc.SHARE_PARENT), info({ linuxInfo: { shareCgroups: true } })]) {
    t.is(containerInGroup(undefined, executor), undefined);
  }
});

test("a task inherits the executor's host name, limits and capabilities unless it has its own", (t) => {
  const rlimits = [8, 9].map((type) => ({ type, soft: 1n, hard: 1n }));
  const executor = info({ hostname: "pod", rlimitInfo: { rlimits }, linuxInfo: { boundingCapabilities: { capabilities: [1000] } } });
  t.like(containerInGroup(undefined, executor), {
    hostname: "pod",
    rlimitInfo: { rlimits },
    linuxInfo: { boundingCapabilities: { capabilities: [1000] } },
  });
  const own = {
    hostname: "task",
    rlimitInfo: { rlimits: [{ type: 9, soft: 2n, hard: 2n }] },
    linuxInfo: { effectiveCapabilities: { capabilities: [] } },
  };
  const merged = containerInGroup(info(own), executor);
  t.like(merged, { hostname: "task", rlimitInfo: { rlimits: [{ hard: 1n }, { hard: 2n }] } });
  t.is(merged.linuxInfo.boundingCapabilities, undefined);
});

test("SHARE_PARENT leads to the host only if the executor shares with its parent, too", (t) => {
  const needs = (task, executor) => privilegesRequestedBy(containerInGroup(task, executor)).map(({ kind }) => kind);
  for (const executor of [undefined, ipc(Ipc.PRIVATE)]) {
    t.true(sharesGroupIpc(ipc(Ipc.SHARE_PARENT), executor));
    t.deepEqual(needs(ipc(Ipc.SHARE_PARENT), executor), []);
  }
  t.true(sharesGroupIpc(undefined, ipc(Ipc.PRIVATE)));
  t.false(sharesGroupIpc(ipc(Ipc.PRIVATE), ipc(Ipc.PRIVATE)));
  t.false(sharesGroupIpc(ipc(Ipc.SHARE_PARENT), ipc(Ipc.SHARE_PARENT)));
  t.deepEqual(needs(ipc(Ipc.SHARE_PARENT), ipc(Ipc.SHARE_PARENT)), ["host_ipc"]);
});

test("the executor's volumes are mounted in the task, and paths of the executor's sandbox lead into them", (t) => {
  const executor = info({
    volumes: [
      { hostPath: "/srv/data", containerPath: "data", mode: RO },
      { hostPath: "scratch", containerPath: "/scratch", mode: RW },
      { hostPath: "/srv/other", containerPath: "/own/", mode: RW },
    ],
  });
  const task = info({ volumes: [fromParent("./data/logs", "logs"), fromParent("database", "/own")] });
  t.deepEqual(mounts(containerInGroup(task, executor)), [
    ["/srv/data", "data", RO],
    ["parent:scratch", "/scratch", RW],
    ["/srv/data/logs", "logs", RO],
    ["parent:database", "/own", RW],
  ]);
});
