/** Images on hosts with a strict umask, or with a work directory that cannot hold overlay mounts. */
import { mkdtemp, readdir, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { parse } from "smol-toml";
import { rejectsOverlay } from "../../../src/agent/images/overlay-probe.ts";
import { buildImage, ImageWorld, missingPrerequisite, run, shellLayer, randomRunId } from "./image-world.ts";
import { SmallRegistry } from "./small-registry.ts";
import { missingUnless } from "../../support/prerequisites.ts";

const Images = { missing: missingPrerequisite };
const Overlay = { missing: Images.missing ?? missingUnless(!(await rejectsOverlay(tmpdir(), ImageWorld.never)), "an overlay file system") };

test.serial.skipIf(Images.missing)("with umask 027, every user can enter the layers of an image", async (t) => {
  await using registry = await SmallRegistry.serve(buildImage([await shellLayer()]));
  const before = process.umask(0o027);
  t.teardown(() => process.umask(before));
  await using world = await ImageWorld.make();
  const { layers } = await world.rootFor(randomRunId(), `${registry.address}/app`);
  for (const layer of layers) t.is((await stat(layer)).mode & 0o777, 0o755);
});

test.serial.skipIf(Images.missing)("the agent's own containerd imports none of the host's settings", async (t) => {
  await using registry = await SmallRegistry.serve(buildImage([await shellLayer()]));
  await using world = await ImageWorld.make();
  await world.rootFor(randomRunId(), `${registry.address}/app`);
  t.deepEqual(parse(await readFile(join(world.options.directory, "config.toml"), "utf8")).imports, []);
});

test.serial.skipIf(Overlay.missing)("an image can be mounted when the work directory is itself on an overlay", async (t) => {
  await using registry = await SmallRegistry.serve(buildImage([await shellLayer()]));
  const directory = await mkdtemp(join(tmpdir(), "mesarch-ovl-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const program = `
    import { ImageWorld } from ${JSON.stringify(import.meta.resolve("./image-world.ts"))};
    await using world = await ImageWorld.make({}, process.cwd() + "/m");
    await world.rootFor("run", "${registry.address}/app");
    await world.reopen();
    console.log(await world.runIn(await world.rootFor("run", "${registry.address}/app"), "/bin/sh", "-c", "echo written > /file; busybox cat /file"));`;
  const script = 'mkdir l u w m; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w overlay m; exec "$@"';
  const { stdout } = await run("unshare", ["--mount", "sh", "-ec", script, "sh", process.execPath, "--input-type=module", "-e", program], {
    cwd: directory,
  });
  t.is(stdout.trim(), "written");
});

test.serial.skipIf(Overlay.missing)("the overlay probe leaves nothing behind, and other failures do not count as a rejection", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-ovl-"));
  t.teardown(() => rm(directory, { recursive: true }));
  t.false(await rejectsOverlay(directory, ImageWorld.never));
  t.false(await rejectsOverlay(join(directory, "missing"), ImageWorld.never));
  t.deepEqual(await readdir(directory), []);
});
