/** Fills directories from a plain directory that stands for an image. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { VolumeFiller } from "../../../src/agent/volumes/fill.ts";
import { Root } from "../../support/prerequisites.ts";
import { run } from "../images/image-world.ts";

const FILES = "find d -type f | sort | xargs -r grep -H .";
const COMPLETE = "d/a:one\nd/sub/b:two\n";

interface World {
  /** Runs in the volume, and returns the output. */
  readonly sh: (script: string) => Promise<string>;
  /** Returns whether the image was needed. */
  readonly fill: (path: string) => Promise<boolean>;
}

async function makeWorld(t: ExecutionContext): Promise<World> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-filled-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  await run("sh", ["-ec", "mkdir -p volume outside image/sub; echo one > image/a; echo two > image/sub/b"], { cwd: directory });
  const volume = join(directory, "volume");
  const fill = async (path: string): Promise<boolean> => {
    let wasNeeded = false;
    const image = async () => {
      wasNeeded = true;
      return [{ type: "none", source: join(directory, "image"), options: ["bind"] }];
    };
    await new VolumeFiller().fill({ volume, path: path.split("/"), owner: { uid: 70, gid: 70 }, image, signal: new AbortController().signal });
    return wasNeeded;
  };
  return { fill, sh: async (script) => (await run("sh", ["-ec", script], { cwd: volume })).stdout };
}

test.skipIf(Root.missing)("a fill that was interrupted while it unpacked starts again (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await fill("d");
  await sh("marker=$(echo .mesarch-fill/*); mv $marker $marker.draft; rm -r d/*; echo half > $marker.draft/partial");
  t.true(await fill("d"));
  t.is(await sh(FILES), COMPLETE);
});

test.skipIf(Root.missing)("a fill that was interrupted while it moved the files continues without the image (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await fill("d");
  await sh("marker=$(echo .mesarch-fill/*); mv $marker $marker.ready; mv d/sub $marker.ready");
  t.false(await fill("d"));
  t.is(await sh(FILES), COMPLETE);
});

test.skipIf(Root.missing)("a directory that has files is not filled, not even after it was emptied (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await sh("mkdir -p d/deep; echo mine > d/deep/own");
  t.false(await fill("d"));
  await sh("rm -r d/deep");
  t.false(await fill("d"));
  t.is(await sh(FILES), "");
});

test.skipIf(Root.missing)("a directory is still new after mounts below it were created or filled (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await fill("d/inner");
  await sh("mkdir d/sub");
  t.true(await fill("d"));
  t.is(await sh(FILES), "d/a:one\nd/inner/a:one\nd/inner/sub/b:two\nd/sub/b:two\n");
});

test.skipIf(Root.missing)("a fill follows no symbolic link in the volume (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await sh("ln -s ../outside link");
  await t.throwsAsync(fill("link/d"), { code: "ELOOP" });
  await sh("rm -r .mesarch-fill; ln -s ../outside .mesarch-fill");
  await t.throwsAsync(fill("d"), { code: "ELOOP" });
  t.is(await sh("ls -A ../outside"), "");
});

test.skipIf(Root.missing)("a fill that does not fit gives its space back to the other users of the volume (24.5)", async (t) => {
  const { sh, fill } = await makeWorld(t);
  await sh('head -c 2M /dev/zero > ../image/large; mount -t tmpfs -o size=1m small "$PWD"');
  t.teardown(() => sh('umount -l "$PWD"'));
  await t.throwsAsync(fill("d"), { code: "unavailable", message: /large/ });
  t.is(await sh("find . -type f"), "");
  await sh('mount -o remount,size=4m "$PWD"');
  t.true(await fill("d"));
  t.is(await sh("ls d"), "a\nlarge\nsub\n");
});
