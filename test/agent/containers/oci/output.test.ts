import test from "ava";
import { ContainerRig, Containers, removeControlGroups } from "./container-rig.ts";

test.after.always(removeControlGroups);

for (const init of [undefined, "optional"] as const) {
  for (const user of ["0", "1234"]) {
    test.skipIf(Containers.missing)(`opening a stream by name adds to a container's log (user ${user}, init ${init})`, async (t) => {
      const rig = await ContainerRig.open(t);
      const command = "echo 1; echo 2 > /dev/stdout; echo 3 > /proc/1/fd/1; echo 4 >&2; echo 5 > /dev/stderr; echo 6 > /proc/1/fd/2";
      const spec = await rig.start(command, { ...(await rig.image(["sh"])), ...(init && { init }) }, { user });
      t.is((await rig.exited(spec)).status, 0);
      t.deepEqual([await rig.host.output(spec.runId), await rig.host.output(spec.runId, "stderr")], ["1\n2\n3\n", "4\n5\n6\n"]);
    });
  }
}

for (const terminal of [undefined, { rows: 24, columns: 80 }]) {
  test.skipIf(Containers.missing)(`a container that discards its output logs nothing (terminal: ${terminal !== undefined})`, async (t) => {
    const rig = await ContainerRig.open(t);
    const command = "echo 1 && echo 2 >&2 && echo 3 > /dev/stdout && echo 4 > /dev/stderr && exit 7";
    const spec = await rig.start(command, { ...(await rig.image(["sh"])), discardsOutput: true }, { user: "1234", terminal });
    t.is((await rig.exited(spec)).status, 7);
    t.deepEqual([await rig.host.output(spec.runId), await rig.host.output(spec.runId, "stderr")], ["", ""]);
  });
}

for (const sharesProcesses of [false, true]) {
  test.skipIf(Containers.missing)(
    `a background process that holds the output does not delay the end (host's PIDs: ${sharesProcesses})`,
    async (t) => {
      const rig = await ContainerRig.open(t);
      const spec = await rig.start("sleep 1000 & setsid sleep 1000 & seq 20000; exit 3", { sharesProcesses });
      t.is((await rig.exited(spec)).status, 3);
      t.true((await rig.host.output(spec.runId)).endsWith("\n20000\n"));
    },
  );
}
