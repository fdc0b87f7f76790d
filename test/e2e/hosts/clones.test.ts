/** Isolated hosts whose disks are cloned and restored (8.22). h1 has the master. Each test continues from the previous one. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

const WORK = "/var/lib/mesarch/agent";

let h1: IsolatedHost, h2: IsolatedHost, h3: IsolatedHost, h4: IsolatedHost;
let end: (() => Promise<void>) | undefined;
let joinCommand: string;

const step = test.serial.skipIf(Isolation.missing);
const status = async (): Promise<string> => (await h1.run("mesarch status -o json")).out;
const keyOf = (host: IsolatedHost): string => loadIdentity(join(host.disk, WORK, "identity.pem"))!.key;

/** The copy fails if a daemon removes a file meanwhile. */
function copyDisk(from: IsolatedHost, to: IsolatedHost) {
  const paths = ["etc/mesarch", "etc/passwd", "etc/group", "var/lib/mesarch"];
  return eventually("a complete copy", () => execFileSync("cp", ["-af", "--parents", ...paths, to.disk], { cwd: from.disk }));
}

async function startUntilRefused(host: IsolatedHost): Promise<void> {
  await host.run("mesarch host start");
  await eventually("the stored refusal", () => host.sh(`cat ${WORK}/duplicate`));
}

function untilConfirmed(name: string, host: IsolatedHost): Promise<boolean> {
  return eventually(`${name} on ${host.name}`, async () => {
    const rows = (await h1.sh("mesarch agent list -o wide")).split("\n");
    return rows.some((row) => [` ${name} `, " confirmed ", `${host.address}:`].every((part) => row.includes(part)));
  });
}

test.before(async () => {
  if (Isolation.missing) return;
  const site = await isolatedHosts(4);
  [h1, h2, h3, h4] = site.hosts;
  end = site.end;
  h1.write("/etc/mesarch/master.yaml", "warm-up: false\n");
  for (const host of [h1, h2]) host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:4;mem:1024\n");
  joinCommand = (await h1.sh("mesarch setup --without cron,services,ingress")).split("\n").at(-1)!;
  await h2.sh(`${joinCommand}; mkdir -p ${WORK}/volumes/db; echo old > ${WORK}/volumes/db/data`);
});

test.after.always(() => end?.());

step("a clone is refused and listed, and stays refused while its original is off", async (t) => {
  await copyDisk(h2, h3);
  await startUntilRefused(h3);
  t.regex(await status(), new RegExp(`${h3.address}:6051 \\(h3\\) is refused as a duplicate of h2`));
  t.regex((await h3.run("mesarch host reclaim --yes")).err, /another agent has this identity: .* is running at/);

  await h2.sh("mesarch host stop");
  await h1.sh("mesarch agent forget-duplicates h2");
  t.regex((await h3.run("mesarch host start")).err, /another agent has this identity[^]*--new-host/);
  await eventually("the supervisor's end", async () => /agent +stopped/.test((await h3.run("mesarch host status")).out));
  t.notRegex(await status(), /duplicate/);
});

step("an original that has lost its identity to a clone reclaims it", async (t) => {
  await h3.sh("mesarch host reclaim --yes");
  await untilConfirmed("h2", h3);
  await h3.sh("mesarch host stop");
  await startUntilRefused(h2);

  t.regex((await h2.run("mesarch host reclaim")).err, /not confirmed/);
  await h2.sh("mesarch host reclaim --yes");
  await untilConfirmed("h2", h2);
  t.is(await h2.sh(`cat ${WORK}/volumes/db/data`), "old");
});

step("join --new-host gives a clone its own identity, keeps its data aside, and refuses to run on the original", async (t) => {
  await startUntilRefused(h3);
  t.regex((await h2.run(`${joinCommand} --new-host --name other`)).err, /this machine is h2 .* not a clone/);
  t.regex((await h3.run(`${joinCommand} --new-host --name h2`)).err, /needs another name/);

  await h3.sh(`${joinCommand} --new-host`);
  await untilConfirmed("h3", h3);
  await untilConfirmed("h2", h2);
  t.not(keyOf(h3), keyOf(h2));
  t.is(await h3.sh(`test ! -e ${WORK}/volumes/db && cat ${WORK}/before-new-host-*/volumes/db/data`), "old");
  t.notRegex(await status(), /duplicate/);
});

step("a restored host without a twin registers again by itself", async (t) => {
  await h2.sh(`mesarch host stop; cp -a ${WORK} /var/tmp/snapshot; mesarch host start`);
  await untilConfirmed("h2", h2);
  await h2.sh(`mesarch host stop; rm -r ${WORK}; mv /var/tmp/snapshot ${WORK}; mesarch host start`);
  await untilConfirmed("h2", h2);
  t.regex(await h2.sh("cat /var/log/mesarch/agent.log"), /has returned to an earlier state/);
});

step("the master on a clone of a master's host does not start, and that clone becomes a new host too", async (t) => {
  await copyDisk(h1, h4);
  t.regex((await h4.run("mesarch host start")).err, /a clone of the master's host h1/);
  await eventually("the master's message", () => h4.sh("grep 'a clone of' /var/log/mesarch/master.log"));
  await eventually("the stored refusal", () => h4.sh(`cat ${WORK}/duplicate`));
  t.true((await status()).includes(`${h4.address}:6051 (h4) is refused as a duplicate of h1`));
  t.is((await h1.sh("mesarch master list")).split("\n").length, 2);

  await h4.sh(`${joinCommand} --new-host; test ! -e /etc/mesarch/authority.key`);
  await untilConfirmed("h4", h4);
  await untilConfirmed("h1", h1);
  t.notRegex(await status(), /duplicate/);
});
