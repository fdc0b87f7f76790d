/** `mesarch network isolate` on a real cluster with one host. */
import test from "ava";
import type * as Host from "../../agent/names/cluster-host.ts";
import { onPrivateHost, PrivateHost } from "../../agent/names/private-host.ts";
import { missingPrerequisite } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram, Runc } from "../../support/hosts/host-programs.ts";

const Containers = { missing: PrivateHost.missing ?? Runc.missing ?? missingPrerequisite ?? missingProgram("ss") };
const onHost = test.skipIf(Containers.missing);

const SERVER = `${process.execPath} -e 'net.createServer((socket) => socket.on("error", () => {})).listen(5432)'`;
/** It keeps one connection open. Whenever the file of its name is missing, it writes whether a new connection succeeds. */
const CLIENT = `cd "$MESOS_SANDBOX"; until exec 3<> /dev/tcp/$DB/5432; do sleep 0.3; done
  while sleep 0.3; do [ -e $NAME ] && continue; (exec 4<> /dev/tcp/$DB/5432) && echo open > next || echo blocked > next; mv next $NAME; done`;
const app = (id: string, more: object) => ({ id, cpus: 0.1, mem: 128, networks: [{ name: "cluster" }], ...more });
const client = (NAME: string, DB: string, more: object = {}) => app(`/${NAME}/web`, { args: ["bash", "-c", CLIENT], env: { NAME, DB }, ...more });

onHost("network isolate lists the clients that it then blocks, with the entry that permits them", async (t) => {
  await using running = onPrivateHost<typeof Host>(import.meta.resolve("../../agent/names/cluster-host.ts"));
  const { host } = running;
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => host.stop());
  await host.start();
  await t.throwsAsync(host.mesarch("network", "isolate"), { message: /not enabled/ });
  await host.mesarch("network", "enable");
  const db = app("/shop/db", { cmd: SERVER });
  await host.apply([db, client("shop", "db"), client("blog", "db.shop.services.mesarch")]);
  const until = (name: string, state: string) =>
    eventually(`${name} to be ${state}`, async () => {
      await host.inWorkDirectory(`rm -f sandboxes/*/${name}`);
      return (await eventually(`an attempt of ${name}`, () => host.inWorkDirectory(`cat sandboxes/*/${name}`))) === state;
    });
  await Promise.all([until("shop", "open"), until("blog", "open")]);
  const preview = async () => JSON.parse(await host.mesarch("network", "isolate", "--dry-run", "-o", "json"));

  const { blocked, unexamined } = await preview();
  const allowFrom = { group: "/blog" };
  t.deepEqual(blocked, [{ client: "/blog/web", server: "/shop/db", ports: ["5432/tcp"], reasons: ["connected", "named"], allowFrom }]);
  t.deepEqual(unexamined, []);
  t.regex(await host.mesarch("status"), /Network .*, not isolated, not encrypted/);

  t.regex(await host.mesarch("network", "isolate"), /\/blog\/web +\/shop\/db +connected to 5432\/tcp +allowFrom: \[\/blog\]/);
  await until("blog", "blocked");
  await until("shop", "open");
  await host.mesarch("network", "enable", "--mtu=1300");
  t.regex(await host.mesarch("status"), /Network .*, isolated, not encrypted/);
  t.deepEqual(JSON.parse(await host.readAgentPage("/network/services")).map(Object.keys), [["url"]]);

  await host.apply({ ...db, allowFrom: [allowFrom] });
  await until("blog", "open");
  t.deepEqual((await preview()).blocked, []);
  await host.apply(db);
  await until("blog", "blocked");
  await host.mesarch("network", "isolate", "--off");
  await until("blog", "open");
});
