/** Services that run images. The network `lab` exists only inside each container, so the host's firewall is not touched. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { buildImage, makeLayer, missingPrerequisite, TestRegistry } from "../../agent/images/image-world.ts";
import { definitions } from "../../frameworks/services/definitions.ts";
import { InstanceProcess } from "../../frameworks/services/instance-process.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const ROOT = `chmod 755 .; mkdir bin; cp $BUSYBOX bin/busybox; for name in sh cat httpd; do ln -s busybox bin/$name; done; echo up > index.html`;
const PLUGIN = `#!/bin/sh
  [ "$CNI_COMMAND" = ADD ] || exit 0
  nsenter --net="$CNI_NETNS" ip address add 10.55.0.7/32 dev lo && echo '{"ips": [{"address": "10.55.0.7/32"}]}'`;

test.skipIf(Host.missing)("an image of either container type has its network, checks, secret and persistent volume", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-services-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const [cni, reports] = [join(directory, "cni"), join(directory, "reports")];
  for (const each of [cni, reports]) mkdirSync(each);
  writeFileSync(join(cni, "lab"), PLUGIN, { mode: 0o755 });
  writeFileSync(join(cni, "lab.conf"), JSON.stringify({ name: "lab", type: "lab" }));
  await using registry = await TestRegistry.start();
  const image = await registry.push("app", buildImage([await makeLayer(ROOT)], { Env: ["PATH=/bin"] }));
  const agentFlags = [`--network-cni-config-dir=${cni}`, `--network-cni-plugins-dir=${cni}`];
  await using cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, workDirectory: directory, agentFlags });
  await using framework = new InstanceProcess(cluster.addresses);
  await eventually("the framework is active", () => framework.call("serviceIds"));
  await framework.call("putSecret", "", "token", Buffer.from("x"));

  const service = (type: string): object => ({
    id: type.toLowerCase(),
    cmd: `cat /token >> /state/starts && cat /state/starts > /reports/${type} && exec httpd -f -p $PORT_WEB -h /`,
    cpus: 0.1,
    secrets: { token: { source: "token" } },
    networks: [{ name: "lab" }],
    container: {
      type,
      docker: { image },
      portMappings: [{ name: "web", containerPort: 8080 }],
      volumes: [
        { containerPath: "data", persistent: { size: 16 } },
        { containerPath: "/state", hostPath: "data" },
        { containerPath: "/reports", hostPath: reports },
        { containerPath: "/token", secret: "token" },
      ],
    },
    healthChecks: [{ protocol: "TCP", intervalSeconds: 0.5 }],
    readinessChecks: [{ portName: "web", intervalSeconds: 0.5 }],
  });
  const deployed = async (): Promise<true> => {
    if ((await framework.call("deployments")).length === 0) return true;
    throw new Error(
      JSON.stringify([await framework.call("service", "/docker"), await framework.call("service", "/mesos")].map((each) => each?.lastFailure)),
    );
  };
  await framework.call("apply", definitions(["DOCKER", "MESOS"].map(service)), { owner: { principal: "" } });
  await eventually("both are ready", deployed);
  for (const id of ["/docker", "/mesos"]) await framework.call("restart", id);
  await eventually("both are restarted", deployed);

  for (const type of ["DOCKER", "MESOS"]) {
    t.is(readFileSync(join(reports, type), "utf8"), "xx");
    const expected = { isReady: true, addresses: ["10.55.0.7"], hostAddress: "127.0.0.1", ports: [{ containerPort: 8080, hostPort: undefined }] };
    t.like(await framework.call("instances", `/${type.toLowerCase()}`), [expected]);
  }
  await framework.call("remove", "/");
  await eventually("both are removed", deployed);
});
