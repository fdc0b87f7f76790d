import test from "ava";
import { Identity } from "../../src/telemetry/identity.ts";
import { createResource } from "../../src/telemetry/resource.ts";

test("the resource gains the cluster's id, also after logs have stopped waiting for it", async (t) => {
  const identity = new Identity({ service: "mesarch-master", version: "1", name: "m1" });
  const { resource, identified } = createResource(identity, AbortSignal.abort());
  identity.setCluster("");
  await resource.waitForAsyncAttributes();
  t.like(resource.attributes, { "mesarch.name": "m1", "service.namespace": undefined });
  identity.setCluster("c1");
  await identified;
  t.is(resource.attributes["service.namespace"], "c1");
});
