/** The shop of docs/start/tutorial.md on a stock host with AppArmor: without a firewall, with ufw, and with firewalld. Each test continues from the one before. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Guest } from "./guest.ts";
import { ADDRESS, PACKAGE, uploadPackages, uploadShop } from "./production.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory } = process.env;
const DEPLOY = `
  cd /root; [ -e shop-password ] || head -c 18 /dev/urandom | base64 > shop-password
  mesarch secret set shop-password < shop-password
  export IMAGE=file:/root/packages/shop.tar DB_IMAGE=file:/root/packages/postgres.tar
  mesarch service apply /root/packages/compose.yaml --publish 2>&1`;
/** Each order passes the ingress, a lookup of `db` in a container, and a new connection between two containers. */
const ORDER = "curl -fsS --max-time 30 -X POST http://localhost";
const UNBOUND = "$(cat /var/lib/mesarch/agent/dns/unbound/pid)";
const HAPROXY = "$(pgrep --newest --parent $(cat /var/lib/mesarch/ingress/proxy/haproxy.pid))";
/** It leaves out the package's own unbound.service, which asks for a capability that its profile denies. */
const DENIALS = `
  journalctl -b -o export _SYSTEMD_UNIT=unbound.service | sed -n 's/^_PID=\\(.*\\)/ pid=\\1 /p' > /run/other-pids
  journalctl -b -o cat _TRANSPORT=kernel _TRANSPORT=audit | grep 'apparmor="DENIED"' | grep -vFf /run/other-pids || :`;
const SETUP = `mesarch setup --address ${ADDRESS} 2>&1`;
const DOCTOR = "mesarch doctor 2>&1 || :";

let directory: string;
let guest: Guest;

/** Asserts that the shop takes an order, and that AppArmor confines the agent's Unbound and has denied nothing in this boot. */
async function assertShopWorks(t: ExecutionContext): Promise<void> {
  await guest.until(ORDER);
  t.regex(await guest.sh(ORDER), /placed_at/);
  t.is(await guest.sh(`cat /proc/${UNBOUND}/attr/current`), "unbound (enforce)");
  t.is(await guest.sh(DENIALS), "");
}

/** Returns the commands for a firewall that a command of mesarch has printed. */
function firewallCommands(output: string): string[] {
  return output.match(/(?<=^ +)(?:ufw|firewall-cmd) .*/gm) ?? [];
}

/** Asserts that the shop works after a reload of the firewall and after a reboot, and that doctor asks for no further rule. */
async function assertSurvives(t: ExecutionContext, reload: string, isActive: string): Promise<void> {
  await guest.sh(reload);
  await assertShopWorks(t);
  await guest.reboot();
  await assertShopWorks(t);
  await guest.sh(isActive);
  const report = await guest.sh(DOCTOR);
  t.log(report);
  t.deepEqual(firewallCommands(report), []);
}

test.before(async () => {
  directory = keptDirectory ?? (await mkdtemp(join(tmpdir(), "mesarch-guest-")));
  guest = await Guest.open(image, directory, "stock");
  await uploadPackages(guest);
  await uploadShop(guest);
  await guest.sh("systemctl is-system-running --wait || :");
});

test.afterEach.always(async (t) => {
  if (!t.passed && guest !== undefined) t.log(await guest.sh("journalctl -n 20 -o cat -u 'mesarch-*' | cut -c 1-400"));
});

test.after.always(async () => {
  if (keptDirectory !== undefined) return guest?.disconnect();
  await guest?.powerOff();
  await rm(directory, { recursive: true });
});

test("apt installs the package with its recommendations, and setup creates a cluster", async (t) => {
  await guest.sh(`apt install -y ${PACKAGE} etcd-server`);
  t.regex(await guest.sh(SETUP), /h1 runs etcd, master, agent, services, cron, ingress/);
  t.is(await guest.sh("stat -f -c %T /sys/fs/cgroup; cat /sys/module/apparmor/parameters/enabled"), "cgroup2fs\nY");
});

test("the shop is deployed, and its containers find the database by name", async (t) => {
  t.regex(await guest.sh(DEPLOY), /applied 001-orders\.sql/);
  await assertShopWorks(t);
});

test("the shop works without a firewall, after all rules were deleted and after a reboot", async (t) => {
  await guest.sh("for table in filter nat raw; do iptables -t $table -F; iptables -t $table -X; done");
  await assertShopWorks(t);
  await guest.reboot();
  await assertShopWorks(t);
});

test("reinstalled packages of Unbound and HAProxy replace the running programs", async (t) => {
  const before = (await guest.sh(`echo ${UNBOUND} ${HAPROXY}`)).split(" ");
  await guest.sh("apt install -y --reinstall unbound haproxy");
  await guest.until(`[ /proc/${UNBOUND}/exe -ef /usr/sbin/unbound ] && [ /proc/${HAPROXY}/exe -ef /usr/sbin/haproxy ]`);
  const after = (await guest.sh(`echo ${UNBOUND} ${HAPROXY}`)).split(" ");
  t.is(new Set([...before, ...after]).size, 4);
  await assertShopWorks(t);
});

test("the shop works with ufw and the rules that setup prints", async (t) => {
  await guest.sh("apt install -y ufw; ufw --force enable");
  const commands = firewallCommands(await guest.sh(SETUP));
  t.log(commands);
  t.not(commands.length, 0);
  await guest.sh(commands.join("\n"));
  await assertSurvives(t, "ufw reload", "ufw status | grep -x 'Status: active'");
});

test("the shop works with firewalld and the rules that doctor prints", async (t) => {
  await guest.sh("[ ! -e /usr/sbin/ufw ] || ufw disable; apt install -y firewalld; systemctl start firewalld");
  const commands = firewallCommands(await guest.sh(DOCTOR));
  t.log(commands);
  t.regex(commands.join("\n"), /^firewall-cmd .*trusted/m);
  await guest.sh(commands.join("\n"));
  await assertSurvives(t, "firewall-cmd --reload", "firewall-cmd --state");
});
