/** containerd loads its overlay snapshotter without trying a mount, but the kernel refuses upper directories on some file systems. */
import { scaled } from "../../util/async/timeout.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";

/** `$1` is the directory to test. The mount exists only in the namespace of this script. */
const PROBE = `
probe=$(mktemp -d "$1/mesarch-probe-XXXXXX") && cd "$probe" || exit
mkdir lower upper work merged && unshare --mount mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay merged
cd / && rm -rf "$probe"`;
const TIMEOUT_MS = 10_000;
const UNSUPPORTED = /wrong fs type|unknown filesystem type|not supported|Invalid argument|No such device/;

/**
 * Returns true only if the kernel rejects an overlay mount in the directory, as it does on another overlay or on NFS. A full disk or a
 * timeout must not change the snapshotter, because the roots of running tasks belong to it.
 */
export function rejectsOverlay(directory: string, signal: AbortSignal): Promise<boolean> {
  const options = { timeoutMs: scaled(TIMEOUT_MS), cwd: "/", env: { PATH: searchPath(), LC_ALL: "C" }, signal, acceptsAnyStatus: true };
  return runProgram("/bin/sh", ["-c", PROBE, "sh", directory], options).then(
    ({ stderr }) => stderr.startsWith("mount:") && UNSUPPORTED.test(stderr),
    () => false,
  );
}
