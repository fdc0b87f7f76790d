/** Containers of a real cluster resolve the names of services. */
import { existsSync } from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import test from "ava";
import type * as Host from "../../agent/names/cluster-host.ts";
import { onPrivateHost, PrivateHost } from "../../agent/names/private-host.ts";
import { missingPrerequisite } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram, Runc } from "../../support/hosts/host-programs.ts";
import { missingUnless } from "../../support/prerequisites.ts";

const [USR, MUSL] = [join(import.meta.dirname, "../../../.tools/usr"), `${machine()}-linux-musl`];
const Musl = { missing: missingProgram("gcc") ?? missingUnless(existsSync(join(USR, "lib", MUSL, "libc.a")), "musl") };
const Containers = { missing: PrivateHost.missing ?? Runc.missing ?? missingPrerequisite ?? Musl.missing };
const onHost = test.skipIf(Containers.missing);

/** Whenever its file is missing, it writes the names that it finds. */
const CLIENT = `cd "$MESOS_SANDBOX"; while sleep 0.3; do [ -e found ] && continue; all=
  for name in db late wiki db.shop.services.mesarch; do getent ahostsv4 $name > /dev/null && all="$all $name"; done
  echo $all > next; mv next found; done`;
const app = (id: string, more: object = {}) => ({ id, cmd: "sleep 3600", cpus: 0.1, mem: 64, ...more });

onHost("containers with glibc and musl find services and the host's names, after a takeover and without any daemon", async (t) => {
  await using running = onPrivateHost<typeof Host>(import.meta.resolve("../../agent/names/cluster-host.ts"));
  const { host } = running;
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => host.stop());
  const [image] = await Promise.all([host.pushMuslImage(USR, MUSL), host.start()]);
  await Promise.all([host.apply(app("/shop/db")), host.startCron(), host.mesarch("network", "enable")]);
  t.notRegex(await host.inWorkDirectory("ls"), /dns/);

  const networks = [{ mode: "container/bridge" }];
  const clients = [
    { networks },
    { networks: [{ name: "cluster" }] },
    { networks: [{ name: "cluster" }], container: { type: "DOCKER", docker: { image } } },
    { container: { type: "MESOS", volumes: [{ containerPath: "/mnt", hostPath: "/usr", mode: "RO" }] } },
    { networks, container: { type: "DOCKER", docker: { image } } },
    { container: { type: "MESOS", docker: { image } } },
  ];
  await host.apply(clients.map((more, index) => app(`/shop/client-${index}`, { cmd: CLIENT, ...more })));
  const untilFound = (names: string) =>
    eventually(names, async () => {
      await host.inWorkDirectory("rm -f sandboxes/*/found");
      const lines = await eventually("all clients", async () => {
        const written = (await host.inWorkDirectory("sed 's/^$/none/' sandboxes/*/found")).split("\n");
        return written.length === clients.length && written;
      });
      if (lines.some((line) => line !== names)) throw new Error(`the clients found: ${lines.join(", ")}`);
      return true;
    });
  await untilFound("db wiki db.shop.services.mesarch");

  const lookUp = "until getent ahostsv4 db.shop.services.mesarch; do sleep 1; done";
  t.regex(await host.mesarch("run", "--network=bridge", "--", lookUp), /^10\.77\.0\.1 /m);
  t.is(await host.mesarch("run", `--image=${image}`, "--", "true >> /etc/hosts || echo read-only"), "read-only");
  await host.mesarch("cron", "add", "job", "--schedule=0 0 29 2 *", `--image=${image}`, "--", `${lookUp}; echo yes > "$MESOS_SANDBOX/job"`);
  await host.mesarch("cron", "run", "job");
  await eventually("the cron job's lookup", () => host.inWorkDirectory("cat sandboxes/*/job"));

  await host.startStandby();
  await host.killFirstInstance();
  await host.apply(app("/shop/late"));
  await untilFound("db late wiki db.shop.services.mesarch");
  await host.killAllDaemons();
  await untilFound("db late wiki db.shop.services.mesarch");
  await cleanUp.disposeAsync();
  t.notRegex(await host.sh("cat /proc/[0-9]*/cmdline || true"), /unbound\.conf/);
  t.notRegex(await host.sh("ip address"), /169\.254/);
});
