/** The files of the arm64 package, on the files of a minimal Debian for arm64. qemu-user runs every program but the shell. */
import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { root } from "../../scripts/install/tools.ts";
import { missingPrerequisites } from "./host.ts";

const run = promisify(execFile);
const TIMEOUT_MS = 900_000;
const DEBIAN = join(root, ".tools/arm64");
const QEMU = join(root, ".tools/usr/bin/qemu-aarch64-static");
/** The first bytes of a program for arm64, and the bits of them that count. */
const ELF_HEADER = String.raw`\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00`;
const ELF_MASK = String.raw`\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff`;
/** The emulator's registration, the ports and the processes all end with these namespaces. */
const UNSHARE = ["--user", "--map-root-user", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec"];
const MOUNT_FORMATS = "mount -t binfmt_misc none /proc/sys/fs/binfmt_misc";
const ENTER = `${MOUNT_FORMATS}; printf %s "$1" > /proc/sys/fs/binfmt_misc/register; ip link set lo up
  mount -t proc none "$0/proc"; mount --rbind /dev "$0/dev"
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/tmp chroot "$0" /bin/sh -ec "$2"`;
/** qemu-user gives a process a wrong start time in its own /proc/PID/stat. A task's monitor is a shell, and is identified by that time. */
const COPY_SHELL = `cp -L /bin/sh "$0/bin/dash"; ldd /bin/sh | grep -o '/[^ ]*' | xargs cp -L --parents -t "$0"`;
/** Emulation is about ten times slower, so the drill gets more time. It still fails if a task is harmed. */
const DRILL = `uname -m
  mesarch dev --masters 2 --agents 1 --etcd 1 --no-frameworks >&2 &
  until mesarch status --timeout 60s >&2; do kill -0 $!; done
  mesarch drill run --kind crash --canaries 2 --objective 2m --timeout 2m --recovery-timeout 4m --output json`;

class Host {
  static readonly missing = missingPrerequisites("the arm64 package", {
    "run scripts/install/interop-arm64.sh": existsSync(DEBIAN) && existsSync(QEMU),
    "use Linux 6.7 or newer, with user namespaces": spawnSync("unshare", [...UNSHARE, MOUNT_FORMATS]).status === 0,
  });
}

test.skipIf(Host.missing)("a cluster from the arm64 package keeps its tasks through a crash of the leader", async (t) => {
  t.timeout(TIMEOUT_MS);
  using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-arm64-"));
  const built = await run(process.execPath, [join(root, "scripts/package/main.ts"), "--arch=arm64", "--no-build", `--output=${directory.path}`]);
  const file = built.stdout.trim();
  t.is((await run("dpkg-deb", ["--field", file, "Architecture"])).stdout, "arm64\n");

  const system = join(directory.path, "system");
  await run("cp", ["-R", DEBIAN, system]);
  await run("sh", ["-ec", COPY_SHELL, system]);
  await run("dpkg-deb", ["--extract", file, system]);
  for (const name of ["proc", "dev", "tmp"]) mkdirSync(join(system, name), { recursive: true });
  const format = `:arm64:M::${ELF_HEADER}:${ELF_MASK}:${QEMU}:F`;
  const { stdout } = await run("unshare", [...UNSHARE, ENTER, system, format, DRILL], { timeout: TIMEOUT_MS, killSignal: "SIGKILL" });
  const [machine, ...report] = stdout.split("\n");
  t.is(machine, "aarch64");
  const { verdict, tasks, results } = JSON.parse(report.join("\n"));
  t.like({ verdict, tasks }, { verdict: "held", tasks: { running_before: 2, lost: 0, killed: 0, restarted: 0, duplicated: 0 } });
  t.not(results[0].to, results[0].from);
});
