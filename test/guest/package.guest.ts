/** The life of the Debian package on a host with systemd and no network. Each test continues from the one before. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Guest } from "./guest.ts";
import { ADDRESS, IMAGE, NEXT_PACKAGE, NEXT_RELEASE, PACKAGE, UNITS, uploadPackages } from "./production.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory } = process.env;
const SERVICE = {
  id: "web",
  cmd: "exec busybox httpd -f -p $PORT_HTTP -h /etc",
  cpus: 0.1,
  mem: 32,
  container: { type: "MESOS", docker: { image: IMAGE } },
  portDefinitions: [{ name: "http" }],
  healthChecks: [{ path: "/passwd", protocol: "MESOS_HTTP" }],
};
/** Prints the pid and the arguments of the service's process. */
const SERVER = "pgrep --oldest --list-full --full '^busybox httpd'";
const RESPONDS = `port=$(${SERVER} | cut -d ' ' -f 6) && curl -fs http://${ADDRESS}:$port/passwd`;
const DAEMON_PIDS = `systemctl show --value -p MainPID ${UNITS} | grep .`;

let directory: string;
let guest: Guest;

/** Waits until the cluster has no warning and the service is healthy. Returns the status. */
async function healthy(): Promise<string> {
  await guest.until(`mesarch status | grep '1 confirmed' && mesarch service list | grep 'web.* 1/1' && ${RESPONDS}`);
  return guest.sh("mesarch status");
}

test.before(async () => {
  directory = keptDirectory ?? (await mkdtemp(join(tmpdir(), "mesarch-guest-")));
  guest = await Guest.open(image, directory);
  await uploadPackages(guest);
  await guest.sh("systemctl is-system-running --wait || :");
});

test.afterEach.always(async (t) => {
  if (!t.passed && guest !== undefined) t.log(await guest.sh("journalctl -n 40 -o cat -u 'mesarch-*' | cut -c 1-400"));
});

test.after.always(async () => {
  if (keptDirectory !== undefined) return guest?.disconnect();
  await guest?.powerOff();
  await rm(directory, { recursive: true });
});

test("the package installs without a network, and starts nothing", async (t) => {
  t.regex(await guest.sh(`dpkg -i ${PACKAGE}`), /mesarch setup/);
  t.regex(await guest.sh("mesarch --version"), /^\d+\.\d+\.\d+\+[0-9a-f]{8}/);
  t.is(await guest.sh(`systemctl show --value -p ActiveState -p UnitFileState ${UNITS} | grep . | sort -u`), "disabled\ninactive");
  t.is(await guest.sh("systemd-analyze verify /usr/lib/systemd/system/mesarch-*.service 2>&1 | grep -v DelegateSubgroup || :"), "");
});

test("mesarch setup starts the package's units, which report readiness and run on the package's Node", async (t) => {
  await guest.sh(`mesarch setup --address ${ADDRESS}`);
  t.is(await guest.sh(`systemctl show --value -p ActiveState -p Type -p NRestarts ${UNITS} | grep . | sort -u`), "0\nactive\nnotify");
  t.is(await guest.sh(`for pid in $(${DAEMON_PIDS}); do ps -o user:20= -p $pid; done`), "mesarch-master\nroot\nmesarch-services\nmesarch-cron");
  t.regex(await guest.sh(`for pid in $(${DAEMON_PIDS}); do readlink /proc/$pid/exe; done | sort -u`), /^\/usr\/lib\/mesarch\/builds\/[^/]+\/node$/);
});

test("a service runs, and a reload restarts nothing", async (t) => {
  await guest.write("/root/web.json", JSON.stringify(SERVICE));
  await guest.sh("mesarch service apply /root/web.json");
  const before = await guest.sh(`${DAEMON_PIDS}; ${SERVER}`);
  await guest.sh(`systemctl reload ${UNITS}`);
  await healthy();
  t.is(await guest.sh(`${DAEMON_PIDS}; ${SERVER}`), before);
});

test("HAProxy keeps serving while the ingress's unit is stopped, and is adopted again", async (t) => {
  const readyPid = `curl -fs http://${ADDRESS}:8089/readyz && cat /var/lib/mesarch/ingress/proxy/haproxy.pid`;
  await guest.until(readyPid);
  const before = await guest.sh(readyPid);
  for (const verb of ["stop", "start"]) t.is(await guest.sh(`systemctl ${verb} mesarch-ingress; ${readyPid}`), before);
});

test("an upgrade restarts nothing, the old daemons keep working, and the status shows each restart", async (t) => {
  const [daemons, server] = [await guest.sh(DAEMON_PIDS), await guest.sh(SERVER)];
  t.regex(await guest.sh(`dpkg -i ${NEXT_PACKAGE}`), /systemctl restart mesarch-master/);
  t.is(await guest.sh("mesarch run --quiet -- echo upgraded"), "upgraded");
  t.regex(await guest.sh(`curl -fsk https://${ADDRESS}:5050/ui/`), /<title>mesarch/);
  t.is(await guest.sh(DAEMON_PIDS), daemons);

  await guest.sh("systemctl restart mesarch-master");
  t.regex(await healthy(), new RegExp(`^Version +mixed: masters ${NEXT_RELEASE}\\+\\S+ \\(1\\); agents (?!${NEXT_RELEASE})\\d`, "m"));
  await guest.sh("systemctl restart mesarch-agent mesarch-services mesarch-cron");
  t.regex(await healthy(), new RegExp(`^Version +${NEXT_RELEASE}\\+\\S+$`, "m"));
  t.is(await guest.sh(SERVER), server);
});

test("after a reboot the cluster and the service are back", async (t) => {
  await guest.reboot();
  await healthy();
  t.is(await guest.sh(`systemctl is-active mesarch-etcd ${UNITS} | sort -u`), "active");
});

test("a restored snapshot undoes later changes, and the service keeps its process", async (t) => {
  const server = await guest.sh(SERVER);
  await guest.sh("mesarch cron add early -- true; mesarch snapshot save /root/backup.db; mesarch cron add late -- true");
  await guest.sh("mesarch host stop master; mesarch snapshot restore /root/backup.db --yes; mesarch host start master");
  await healthy();
  await guest.until("mesarch cron list > /root/jobs && ! grep late /root/jobs");
  t.regex(await guest.sh("cat /root/jobs"), /^early /m);
  t.is(await guest.sh(SERVER), server);
});

test("removing the package stops the daemons but no task, and a new installation adopts the task", async (t) => {
  const server = await guest.sh(SERVER);
  t.regex(await guest.sh("dpkg --remove mesarch"), /Tasks keep running/);
  t.is(await guest.sh(`${DAEMON_PIDS} | sort -u`), "0");
  t.false(await guest.has("/usr/lib/mesarch"));
  t.regex(await guest.sh(RESPONDS), /^root:/);

  await guest.sh(`dpkg -i ${PACKAGE}`);
  await healthy();
  t.is(await guest.sh(SERVER), server);
  await guest.sh("mesarch service remove web");
  await guest.until(`! ${SERVER}`);
});
