/** Uploaded images on a secured cluster with two instances of the services framework. */
import { writeFileSync } from "node:fs";
import test from "ava";
import { IMAGE_BLOBS_PATH } from "../../../src/core/model/images/uploaded-images.ts";
import { blobOf } from "../../../src/frameworks/services/features/images/blobs.ts";
import { PEER_BLOBS_PATH } from "../../../src/frameworks/services/features/images/replica.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { buildImage, makeLayer, missingPrerequisite } from "../../agent/images/image-world.ts";
import { putManifest, referenceOf, type Send, upload } from "../../frameworks/services/features/images/upload.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { borrowCluster } from "./cluster.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const ROOT = "chmod 755 .; mkdir bin; cp $BUSYBOX bin/busybox; for name in sh cat sleep; do ln -s busybox bin/$name; done; echo private > text";

test.serial.skipIf(Host.missing)("23.6: an upload outlives its instance, and only its owner's tasks run it", async (t) => {
  await using secured = await borrowCluster();
  const { cluster, file } = secured;
  writeFileSync(file("token"), await secured.admin("token", "create", "framework", "services", "--role=%"));
  for (const name of ["bob", "eve"]) await secured.login("framework", name, "--user=daemon");
  await secured.login("agent", "idle");
  const active = await startServices(cluster, `--token=${file("token")}`, `--identity=${file("services")}`);
  const [bob, eve, idleAgent] = ["bob", "eve", "idle"].map((name): Send => {
    const client = new ApiClient({
      name: "services",
      operator: secured.operatorOf(name === "idle" ? "bob" : name),
      identity: file(name),
      timeoutMs: WAIT_TIMEOUT_MS,
    });
    return async (method, path, body) => (await client.call({ method, path, body })).body;
  });
  const image = buildImage([await makeLayer(ROOT), await makeLayer("head -c 9000000 /dev/urandom > large")], { Env: ["PATH=/bin"] });
  const reference = referenceOf(image);
  t.like(await upload(bob, "web", image), { hosts: 1, wantedHosts: 1 });

  const standby = await startServices(cluster, `--identity=${file("services")}`, "--ip=127.0.0.2");
  await eventually("the standby has a copy", async () => (await putManifest(bob, "web", image)).hosts === 2);
  for (const path of [IMAGE_BLOBS_PATH, PEER_BLOBS_PATH]) {
    await t.throwsAsync(eve("GET", `${path}/${blobOf(image.manifest).digest}?owner=bob&offset=0`), { code: "refused" });
  }
  await t.throwsAsync(idleAgent("GET", `${IMAGE_BLOBS_PATH}/${blobOf(image.manifest).digest}?owner=bob&offset=0`), { message: /no task that needs/ });
  await cluster.kill(active.process);

  const apply = (name, id) => {
    writeFileSync(file("app.json"), JSON.stringify({ id, cmd: "sleep 600", cpus: 0.1, mem: 32, container: { docker: { image: reference } } }));
    return secured.as(name, "service", "apply", file("app.json"));
  };
  const applied = await apply("bob", "web");
  t.is(applied.code, 0, applied.err);
  t.regex((await secured.as("bob", "service", "images")).out, /^app +[0-9a-f]{12} +\S+MiB +1 +\S+ +\/web$/m);
  t.deepEqual(JSON.parse((await secured.as("eve", "service", "images", "-o", "json")).out).items, []);
  t.regex((await apply("eve", "other")).err, /is on no host that is in contact, or belongs to another owner/);

  const run = (name) => cluster.command("run", `--identity=${file(name)}`, "--user=daemon", `--image=${reference}`, "--", "cat", "/text");
  t.like(await run("bob"), { code: 0, out: "private\n" });
  t.regex((await run("eve")).err, /it is not in the image store of 'eve'/);
  await standby.process.end("SIGTERM");
});
