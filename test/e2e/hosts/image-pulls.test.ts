/** The agent's registry options and a task's fetched credentials, from the command line to the running container. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { buildImage, missingPrerequisite, makeLayer, run, shellLayer } from "../../agent/images/image-world.ts";
import { dockerConfig, requiringToken, respond } from "../../agent/images/registry-fixtures.ts";
import { SmallRegistry } from "../../agent/images/small-registry.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { TestAuthority } from "../../support/test-authority.ts";

const Containers = { missing: missingPrerequisite ?? Runc.missing };
const version = async (name: string) => buildImage([await shellLayer(), await makeLayer(`echo ${name} > version`)]);

test.skipIf(Containers.missing)("a private image comes from a mirror with its own CA, by credentials among the task's URIs", async (t) => {
  await using ca = await TestAuthority.create();
  await using mirror = await SmallRegistry.serve(await version("old"), await ca.issue("localhost"));
  await using registry = await SmallRegistry.serve(await version("unused"));
  mirror.intercept = requiringToken(`https://${mirror.address}`, "ann:secret");
  registry.intercept = (_, response) => respond(response, 404);
  for (const directory of [mirror.address, ".docker"]) await mkdir(join(ca.directory, directory));
  await writeFile(join(ca.directory, mirror.address, "ca.crt"), ca.pem);
  await writeFile(join(ca.directory, ".docker/config.json"), dockerConfig({ [`${mirror.address}/team`]: "ann:secret" }));
  await run("tar", ["-czf", "docker.tar.gz", ".docker"], { cwd: ca.directory });
  await using cluster = await ProcessCluster.start({
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    agentFlags: ["--containerd=own", `--registry-mirrors=${registry.address}=https://${mirror.address}`, `--registry-config-dirs=${ca.directory}`],
  });
  const runWith = (...flags: string[]) =>
    cluster.command("run", "--image", `${registry.address}/team/app`, ...flags, "--", "/bin/busybox", "cat", "/version");
  const credentials = ["--uri", `file://${ca.directory}/docker.tar.gz`];

  t.regex((await runWith()).err, /denied access to team\/app without credentials/);
  t.like(await runWith(...credentials), { code: 0, out: "old\n" });
  mirror.publish(await version("new"));
  t.like(await runWith(...credentials), { code: 0, out: "old\n" });
  t.like(await runWith(...credentials, "--pull"), { code: 0, out: "new\n" });
});
