import test from "ava";
import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mountLine } from "../../../../src/agent/containers/oci/mount-line.ts";

/** Imitates mount(8) from util-linux v2.39: an option's value is limited to 255 bytes, unless mount(2) is forced, which allows one page for all options. */
const MOUNT = `#!/bin/sh
options=$4
if [ "$LIBMOUNT_FORCE_MOUNT2" = always ]; then [ \${#options} -lt 4096 ]; else
  IFS=,; for option in $options; do value=\${option#*=}; [ \${#value} -lt 256 ] || exit 32; done
fi && echo "$6"`;

test("an image with the maximum number of layers can be mounted with mount(8) from util-linux v2.39", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-mount-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const snapshots = join(directory, "io.containerd.snapshotter.v1.overlayfs/snapshots");
  await mkdir(snapshots, { recursive: true });
  await writeFile(join(directory, "mount"), MOUNT, { mode: 0o755 });
  const layers = Array.from({ length: 127 }, (_, n) => join(snapshots, String(20_000 + n), "fs"));
  const options = ["index=off", `workdir=${snapshots}/9/work`, `upperdir=${snapshots}/9/fs`, `lowerdir=${layers.join(":")}`];
  const line = mountLine({ type: "overlay", source: "overlay", options }, "/run/root");
  t.is(execFileSync("/bin/sh", ["-c", line], { env: { PATH: directory }, encoding: "utf8" }), "/run/root\n");
});
