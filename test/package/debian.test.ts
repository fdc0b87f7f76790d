/** The package's scripts, run by dpkg on a throwaway overlay of this host. A shell stands in for Node; test/guest installs the real package. */
import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { addIntegration, debianVersion, pack } from "../../scripts/package/debian.ts";
import { Tree } from "../../scripts/package/tree.ts";
import { missingUnless } from "../support/prerequisites.ts";

/** Every change goes to a tmpfs, and every process ends with the namespace. The overlay's /run is empty, so the scripts find no systemd. */
const ENTER = `mount -t tmpfs none "$0/scratch"; cd "$0/scratch"; mkdir upper work root
  mount -t overlay none -o lowerdir=/,upperdir=upper,workdir=work root
  mount -t proc none root/proc; mount --rbind /dev root/dev; mount -t tmpfs none root/run; mount --bind "$0/packages" root/mnt
  exec chroot root sh -ec "$1"`;
const UNSHARE = ["--mount", "--pid", "--net", "--fork", "--kill-child", "sh", "-ec", ENTER];
/** With an empty database, dpkg runs no triggers of this host's packages. */
const PRELUDE = `export PATH=/usr/sbin:/usr/bin:/sbin:/bin; rm -rf /etc/mesarch /usr/lib/mesarch /var/lib/mesarch; mkdir /run/dpkg; cd /run
  dpkg() { command dpkg --admindir=/run/dpkg --force-depends "$@" > /run/log 2>&1 || { cat /run/log >&2; false; }; }
  builds() { echo builds $(cat /usr/lib/mesarch/builds/*/VERSION); }\n`;
/** Prints its version. As a daemon, it does that only when asked through a pipe. */
const PROGRAM = '[ "$1" != daemon ] || { echo > /run/started; read _ < /run/ask; }; cat "${0%/dist/*}/VERSION"';

const directory = mkdtempSync(join(tmpdir(), "mesarch-dpkg-"));
for (const name of ["scratch", "packages"]) mkdirSync(join(directory, name));
const Overlay = {
  missing: missingUnless(
    spawnSync("unshare", [...UNSHARE, directory, "dpkg-deb --version"], { stdio: "ignore" }).status === 0,
    "dpkg-deb on an overlay file system",
  ),
};
const Dpkg = { missing: missingUnless(spawnSync("dpkg", ["--version"]).status === 0, "dpkg") };

test.before(() => {
  for (const number of Overlay.missing ? [] : [1, 2, 3, 4]) {
    const [tree, build] = [new Tree(join(directory, `tree${number}`)), { version: `0.2.${number}`, time: number }];
    tree.copyFile(realpathSync("/bin/sh"), "usr/lib/mesarch/files/node");
    tree.write("usr/lib/mesarch/files/dist/src/cli/main.js", PROGRAM);
    addIntegration(tree, build);
    pack(tree, build, join(directory, `packages/${number}.deb`));
  }
});

test.after.always(() => rmSync(directory, { recursive: true }));

async function expectOutput(t: ExecutionContext, script: string, lines: readonly string[]): Promise<void> {
  const { stdout } = await promisify(execFile)("unshare", [...UNSHARE, directory, PRELUDE + script]);
  t.deepEqual(stdout.trim().split("\n"), lines);
}

test.skipIf(Overlay.missing)("a running daemon keeps its files through upgrades, and they are removed after it has exited", (t) =>
  expectOutput(
    t,
    `dpkg -i /mnt/1.deb; mkfifo started ask; mesarch daemon & read _ < started
     dpkg --unpack /mnt/2.deb; echo unpacked $(mesarch)
     dpkg --configure mesarch; echo configured $(mesarch)
     dpkg -i /mnt/3.deb; dpkg -i /mnt/4.deb; builds
     echo > ask; wait
     dpkg -i /mnt/2.deb; builds; echo downgraded $(mesarch)`,
    ["unpacked 0.2.1", "configured 0.2.2", "builds 0.2.1 0.2.3 0.2.4", "0.2.1", "builds 0.2.2 0.2.4", "downgraded 0.2.2"],
  ),
);

test.skipIf(Overlay.missing)("a daemon's user can run the command, whatever the umask of the installation was", (t) =>
  expectOutput(t, "umask 077; dpkg -i /mnt/1.deb; chroot --userspec=mesarch-master / mesarch", ["0.2.1"]),
);

test.skipIf(Overlay.missing)("the drill's timer is installed but not enabled, and purging disables it", (t) =>
  expectOutput(
    t,
    `units() { echo units $(find /usr/lib/systemd /etc/systemd -name 'mesarch-drill*' 2> /dev/null | sort); }
     dpkg -i /mnt/1.deb; units
     mkdir -p /etc/systemd/system/timers.target.wants; ln -s /usr/lib/systemd/system/mesarch-drill.timer /etc/systemd/system/timers.target.wants
     dpkg --purge mesarch; units`,
    ["units /usr/lib/systemd/system/mesarch-drill.service /usr/lib/systemd/system/mesarch-drill.timer", "units"],
  ),
);

test.skipIf(Overlay.missing)("purging removes the program, and keeps keys and data", (t) =>
  expectOutput(
    t,
    `dpkg -i /mnt/1.deb; dpkg -i /mnt/2.deb; touch /etc/mesarch/authority.key /var/lib/mesarch/data
     dpkg --purge mesarch; find /etc/mesarch /var/lib/mesarch /usr/lib/mesarch /usr/bin/mesarch 2> /dev/null || :`,
    ["/etc/mesarch", "/etc/mesarch/authority.key", "/var/lib/mesarch", "/var/lib/mesarch/data"],
  ),
);

test.skipIf(Dpkg.missing)("dpkg orders builds by release and then by the time of the commit", (t) => {
  const versions = [
    { version: "0.2.0-rc.1+ffffffff", time: 2_000_000_000 },
    { version: "0.2.0+ffffffff", time: 1_800_000_000 },
    { version: "0.2.0+00000000.dirty", time: 1_800_000_001 },
    { version: "0.10.0", time: 1_700_000_000 },
  ].map(debianVersion);
  for (const [index, version] of versions.slice(1).entries()) {
    t.like(spawnSync("dpkg", ["--compare-versions", versions[index], "lt", version], { encoding: "utf8" }), { status: 0, stderr: "" }, version);
  }
});
