/** Installs release 0.3.0 on isolated hosts, from the repository's history. It runs from its sources, with this checkout's packages. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import type { IsolatedHost } from "../../hosts/isolated-hosts.ts";
import { missingUnless } from "../../prerequisites.ts";

const COMMIT = "e9621c43";
const cwd = join(import.meta.dirname, "../../../..");

/** For `test.skipIf`. */
export const OldRelease = { missing: missingUnless(spawnSync("git", ["cat-file", "-e", COMMIT], { cwd }).status === 0, "the repository's history") };

/** It lasts until `installCurrentRelease`, or until the host is powered off. */
export async function installOldRelease(host: IsolatedHost): Promise<void> {
  host.write("/var/tmp/old.tar", execFileSync("git", ["archive", COMMIT, "src", "proto", "package.json"], { cwd, maxBuffer: Infinity }));
  await host.sh(`mkdir /run/old; tar -x -f /var/tmp/old.tar -C /run/old; ln -s ../checkout/node_modules /run/old
    cp /run/bin/mesarch /run/current
    printf '#!/bin/sh\\nexec node --disable-warning=ExperimentalWarning /run/old/src/cli/main.ts "$@"\\n' > /run/bin/mesarch`);
}

/** Like the installation of a package, it restarts nothing. */
export async function installCurrentRelease(host: IsolatedHost): Promise<void> {
  await host.sh("mv /run/current /run/bin/mesarch");
}
