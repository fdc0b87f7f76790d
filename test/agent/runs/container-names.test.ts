/** Which containers on the host's network could rename their host. */
import test from "ava";
import { namespaces } from "../../../src/agent/containers/oci/namespaces.ts";
import { nameRequestOf, withNames } from "../../../src/agent/runs/container-names.ts";
import { ContainerInfo, ContainerInfo_Type as ContainerType } from "../../../src/wire/gen/mesos/v1/mesos.ts";

async function hasOwnUtsNamespace(type, settings = {}) {
  const request = nameRequestOf("run", { container: ContainerInfo.fromPartial({ type, docker: { image: "a" } }) }, undefined);
  const { container } = await withNames({ environment: {}, container: settings }, request, async () => ({ hostname: "host\n" }));
  const configuration = { linux: { namespaces: [] } };
  namespaces(configuration, { container });
  return configuration.linux.namespaces.some((namespace) => namespace.type === "uts");
}

test("a Docker container shares the host's UTS namespace only if it asks for that", async (t) => {
  t.true(await hasOwnUtsNamespace(ContainerType.DOCKER));
  t.false(await hasOwnUtsNamespace(ContainerType.DOCKER, { sharesHostname: true }));
});

test("a Mesos container shares the host's UTS namespace", async (t) => {
  t.false(await hasOwnUtsNamespace(ContainerType.MESOS));
});
