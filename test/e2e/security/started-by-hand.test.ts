/** Daemons that are started without credentials, on two hosts. Each test continues from the previous one. */
import test from "ava";
import { isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

const COMMANDS = { master: "master --no-warm-up", agent: "agent --cgroups=off", services: "service serve", cron: "cron serve" };
const step = test.serial.skipIf(Isolation.missing);

let site, h1, h2;

/** The daemon's output is in NAME.log, and its exit code in NAME.code. */
const start = (host, name, flags = "", env = "") =>
  host.sh(`rm -f ${name}.code
    (set +e; ${env} mesarch ${COMMANDS[name]} ${flags} & echo $! > ${name}.pid; wait $!; echo $? > ${name}.code) > ${name}.log 2>&1 < /dev/null &`);
const ended = (host, name) => eventually(`the end of ${name}`, () => host.sh(`cat ${name}.code ${name}.log`));
const stop = async (host, name) => {
  await host.sh(`kill $(cat ${name}.pid)`);
  await ended(host, name);
};
const refusal = () => new RegExp(`^64\\n[^]*its cluster includes the host ${h2.address}\\n.*mesarch setup.*--no-require-security`);

test.before(async () => {
  if (Isolation.missing) return;
  site = await isolatedHosts(2);
  [h1, h2] = site.hosts;
  await h1.sh("etcd > etcd.log 2>&1 < /dev/null &");
});

test.after.always(() => site?.end());

step("all listeners are on loopback, including DNS and metrics, and the cluster works for its own host", async (t) => {
  const exporter = "OTEL_METRICS_EXPORTER=prometheus OTEL_EXPORTER_PROMETHEUS_HOST=0.0.0.0";
  for (const name of Object.keys(COMMANDS)) await start(h1, name, "", name === "master" ? exporter : "");
  await h1.sh("mesarch wait cluster --min-agents 1; mesarch wait framework services --for active; mesarch wait framework cron --for active");
  t.regex(await h1.sh("mesarch run -- echo hello"), /hello/);
  const listeners = (await h1.sh("ss -Hlntu")).split("\n").map((line) => line.split(/\s+/)[4]);
  for (const port of [6050, 5050, 6051, 5051, 8080, 8053, 4400, 9464]) t.true(listeners.includes(`127.0.0.1:${port}`), `${port} in ${listeners}`);
  t.deepEqual(
    listeners.filter((address) => !address.startsWith("127.")),
    [],
  );
});

step("with the opt-out another host joins, and then no daemon starts on loopback unless --ip says so", async (t) => {
  await Promise.all(Object.keys(COMMANDS).map((name) => stop(h1, name)));
  await start(h1, "master", "--no-require-security");
  await start(h2, "agent", `--masters=${h1.address} --no-require-security`);
  await h2.sh(`mesarch wait agent h2 --for ready --masters=${h1.address}`);
  for (const name of ["agent", "services", "cron"]) {
    await start(h1, name);
    t.regex(await ended(h1, name), refusal(), name);
  }
  await stop(h1, "master");
  await start(h1, "master");
  t.regex(await ended(h1, "master"), refusal());

  // This instance cannot read the cluster's state until a master runs.
  await start(h1, "cron");
  await eventually("cron's API", () => h1.sh("grep 'the API is listening' cron.log"));
  await start(h1, "master", "--ip=127.0.0.1");
  t.regex(await ended(h1, "cron"), refusal());
  t.like((await h1.json("master list")).items, [{ address: "127.0.0.1:6050" }]);
});

step("an agent that remembers a master on another host refuses without any master", async (t) => {
  await stop(h2, "agent");
  h2.write("/var/lib/mesarch/agent/masters", `${h1.address}:6050\n`);
  await start(h2, "agent");
  t.regex(await ended(h2, "agent"), new RegExp(`^64\\n.*its cluster includes the host ${h1.address}`));
});
