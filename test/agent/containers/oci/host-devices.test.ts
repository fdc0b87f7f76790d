import test from "ava";
import { findDeviceNodes } from "../../../../src/agent/containers/oci/host-devices.ts";
import { Linux } from "../../../support/prerequisites.ts";

/** `/dev/zero` stands in for a GPU of another task. */
const requester = { user: { uid: 0, gid: 0, groups: [] }, grant: undefined, withheld: [{ name: "nvidia0", major: 1, minor: 5 }] };

test.skipIf(Linux.missing)("a privileged container gets the host's devices, but no withheld GPU and no terminal of the host", async (t) => {
  const paths = (await findDeviceNodes({ isPrivileged: true }, requester)).map(({ path }) => path);
  t.true(paths.includes("/dev/null"));
  t.deepEqual(
    paths.filter((path) => /^\/dev\/(?:zero|console|ptmx|pts\/.*)$/.test(path)),
    [],
  );
});

test.skipIf(Linux.missing)("no parameter gives a container a withheld GPU", async (t) => {
  const device = (source) => ({ devices: [{ source, target: "/dev/mine", access: "rwm" }] });
  for (const container of [device("/dev/zero"), device("/dev"), { deviceRules: [{ type: "c", major: 1, access: "rw" }] }]) {
    await t.throwsAsync(findDeviceNodes(container, requester), { code: "refused", message: /not allocated to this task/ });
  }
  t.like(await findDeviceNodes(device("/dev/null"), requester), [{ path: "/dev/mine", type: "c", major: 1, minor: 3 }]);
});
