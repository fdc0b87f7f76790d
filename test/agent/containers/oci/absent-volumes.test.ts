/** Real containers with the mounts of volumes that are absent. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { ABSENT_VOLUMES } from "../../../../src/core/model/volumes/absent-volumes.ts";
import { ContainerRig, Containers, removeControlGroups } from "./container-rig.ts";

const step = test.serial.skipIf(Containers.missing);
const absent = (...targets) => targets.map((target, at) => ({ source: `${ABSENT_VOLUMES}/${at}`, target, isReadOnly: true }));
const probe = (...paths) =>
  `for path in ${paths.join(" ")}; do
    ls $path > /dev/null 2>&1 && echo "listed $path"; tar cf /dev/null $path > /dev/null 2>&1 && echo "archived $path"
    touch $path/new 2> /dev/null && echo "wrote $path"
  done; true`;

test.after.always(removeControlGroups);

async function outputOf(rig, command, container) {
  const spec = await rig.start(command, container);
  const { status } = await rig.exited(spec);
  return [status, ...(await rig.host.output(spec.runId)).trim().split("\n")];
}

step("root cannot archive an absent volume, unless the image has files there", async (t) => {
  const rig = await ContainerRig.open(t);
  const image = await rig.image(["sh", "ls", "tar", "touch", "cat"]);
  const [layer] = image.root.layers;
  for (const name of ["empty", "filled"]) mkdirSync(join(layer, name));
  writeFileSync(join(layer, "filled/program"), "");
  const container = {
    ...image,
    volumes: absent("/data", "own", "/empty", "/filled", "/work", "/outer"),
    imageCopies: ["/empty", "/filled"],
    workingDirectory: "/work",
    secrets: [{ target: "/outer/config", data: Buffer.from("nested\n"), isReadOnly: true }],
  };
  const command = `cat /outer/config; ${probe("/data", "/sandbox/own", "/empty", "/filled", ".", "/outer")}`;
  const expected = [0, "nested", "listed /filled", "archived /filled", "listed .", "listed /outer"];
  t.deepEqual(await outputOf(rig, command, container), expected);
  t.deepEqual(await outputOf(rig, command, { ...container, isPrivileged: true }), expected);
});

step("root cannot read an absent volume in a container without an image", async (t) => {
  const rig = await ContainerRig.open(t);
  const volumes = [...absent("data"), { source: "ordinary", target: "empty", isReadOnly: true }];
  t.deepEqual(await outputOf(rig, probe("data", "empty"), { volumes }), [0, "listed empty", "archived empty"]);
});
