/** Two restricted tenants with volumes on one agent of a secured cluster. */
import { chmodSync, readFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import test from "ava";
import { commandTask, type CommandTaskOptions, findVolume, OperationState, type TaskStatus, taskStateName } from "../../../src/sdk/index.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { buildImage, missingPrerequisite, shellLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { VolumeFramework } from "../../support/volume-framework.ts";
import { borrowCluster } from "./cluster.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };

test.serial.skipIf(Host.missing)("a tenant's volume is closed to the tasks, commands and file requests of another tenant", async (t) => {
  await using world = await borrowCluster();
  const { cluster, agent } = world;
  chmodSync(cluster.directory, 0o755);
  const tenant = async (name: string, role: string, user: string): Promise<VolumeFramework> =>
    VolumeFramework.start(
      cluster.addresses,
      { roles: [role], user },
      { identity: await world.login("framework", name, `--role=${role}`, `--user=${user}`) },
    );
  await using ads = await tenant("ads", "ads", "daemon");
  await using shop = await tenant("shop", "shop", "nobody");
  const sandboxOf = (status: TaskStatus): string => join(agent.workDirectory, "sandboxes", status.containerStatus?.containerId?.value ?? "none");
  const start = async (framework: VolumeFramework, id: string, options: CommandTaskOptions, volume: object): Promise<void> => {
    const [{ session }, task, use] = [framework, commandTask({ id, mem: 64, ...options }), { id: "data", ...volume }];
    await framework.withOffer((offer) =>
      "size" in use ? session.launchOnNewVolume(offer, task, { ...use, size: 8 }) : session.launchOnVolume(offer, task, use),
    );
  };
  const outputOf = async (framework: VolumeFramework, id: string): Promise<string> => {
    const status = await framework.until(id);
    t.is(taskStateName(status.state), "TASK_FINISHED", status.message);
    return readFileSync(join(sandboxOf(status), "stdout"), "utf8");
  };

  await start(ads, "server", { command: "echo secret > data/rows; sleep 600" }, { size: 8 });
  const sandbox = sandboxOf(await ads.until("server", "TASK_RUNNING"));
  const rows = join(agent.workDirectory, "volumes/roles/ads/data/rows");
  await eventually("the rows", () => readFileSync(rows, "utf8") === "secret\n");
  await start(shop, "curious", { command: `ls data/; cat ${rows} 2>&1; echo own > data/rows; ln -s ${rows} data/link` }, { size: 8 });
  t.regex(await outputOf(shop, "curious"), /^cat: .*Permission denied\n$/);
  await start(shop, "contained", { command: "cat data/rows; cat data/link 2>&1; touch data/new 2>&1; true" }, { readOnly: true });
  t.regex(await outputOf(shop, "contained"), /^own\n.*No such file.*\n.*Read-only/);

  await using registry = await TestRegistry.start();
  const container = { image: await registry.push("shell", buildImage([await shellLayer()], { Env: ["PATH=/bin"] })), volumes: ["data:/var/db"] };
  await start(shop, "imaged", { command: "echo more >> /var/db/rows; busybox cat data/rows", container }, {});
  t.is(await outputOf(shop, "imaged"), "own\nmore\n");

  const port = (await world.operator.agents())[0]!.record!.info!.port;
  const read = (name: string, path: string): Promise<number | undefined> => {
    const { key, chain: cert } = loadIdentity(world.file(name))!;
    const options = { host: "127.0.0.1", port, path: `/files/read?offset=0&path=${path}`, key, cert, rejectUnauthorized: false, agent: false };
    return new Promise((resolve, reject) =>
      request(options, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end(),
    );
  };
  await start(shop, "browsed", { command: "sleep 600" }, {});
  const own = sandboxOf(await shop.until("browsed", "TASK_RUNNING"));
  t.deepEqual(
    await Promise.all([
      read("ads", `${sandbox}/data/rows`),
      read("shop", `${sandbox}/data/rows`),
      read("shop", `${own}/data/rows`),
      read("shop", `${own}/data/link`),
    ]),
    [200, 403, 200, 400],
  );

  await ads.session.kill("server", { graceMs: 0 });
  await ads.until("server");
  const visible = JSON.parse((await world.as("shop", "volume", "list", "-o", "json")).out) as { items: object[] };
  t.is(visible.items.length, 1);
  t.like(visible.items[0], { role: "shop", principal: "shop", inUse: true });
  t.not((await world.as("shop", "volume", "destroy", "data", "--role=ads", "--yes")).code, 0);
  await using rival = await tenant("rival", "ads", "bin");
  await rival.withOffer((offer) => findVolume(offer, "data") !== undefined && rival.session.destroyVolume(offer, "data", { operationId: "theft" }));
  await rival.feedback.until("a refusal", (items) => items.length > 0);
  t.like(rival.feedback.items[0], { operationId: { value: "theft.destroy" }, state: OperationState.OPERATION_ERROR });
  t.is(readFileSync(rows, "utf8"), "secret\n");

  await world.admin("volume", "create", "admin", "--role=ads", "--size=8");
  await world.admin("volume", "grow", "admin", "--size=16");
  for (const id of ["admin", "data"]) await world.admin("volume", "destroy", id, "--role=ads", "--yes");
  t.notRegex(await world.admin("reserve", "list"), /ads/);
});
