/** A Compose service with both `image` and `build`, on one secured host. Each test continues from the previous one. */
import ava from "ava";
import { makeLayer } from "../../agent/images/image-world.ts";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { BASE_LAYER } from "../../support/clusters/app-cluster/layers.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

const missing = AppCluster.missing ?? missingProgram("buildah");
const test = ava.serial.skipIf(missing);
const common = { command: "sleep 3600", init: true, "x-mesarch": { minReadySeconds: 0 } };
const SERVICES = { built: { ...common, image: "unpublished:1", build: "." }, pulled: { ...common, image: "published:1", build: "." } };

let cluster: AppCluster;
const sh = (script: string): Promise<string> => cluster.hosts[0].sh(`export MESARCH_TIMEOUT=2m STORAGE_DRIVER=vfs; ${script}`);

/** Standard output must be one JSON document. */
async function apply(services: object, flags: string = ""): Promise<{ changed: string[]; notes: string }> {
  cluster.hosts[0].write("/root/shop/compose.yaml", JSON.stringify({ services }));
  const output = await sh(`mesarch service apply shop/compose.yaml -o json ${flags} 2> notes || { cat notes >&2; exit 1; }`);
  return { changed: JSON.parse(output).changes.flatMap(({ id, action }) => (action === "none" ? [] : id)), notes: await sh("cat notes") };
}

ava.before(async () => {
  if (missing) return;
  cluster = await AppCluster.start({ without: ["cron"] });
  const [host] = cluster.hosts;
  await cluster.pushImage("published:1", ["echo registry > origin"]);
  await host.provide("buildah");
  host.write("/etc/containers/policy.json", JSON.stringify({ default: [{ type: "insecureAcceptAnything" }] }));
  host.write("/root/shop/base.tar", (await makeLayer(`${BASE_LAYER}\necho laptop > origin`)).bytes);
  host.write("/root/shop/Dockerfile", "FROM scratch\nADD base.tar /\nENV PATH=/bin");
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("only the image that no registry has is built, also after an apply without a builder", async (t) => {
  t.regex((await apply(SERVICES, "--builder docker --detach")).notes, /warning: this machine cannot build images/);
  const { notes } = await apply(SERVICES, "--builder buildah");
  t.regex(notes, /^unpublished:1 cannot be pulled, so it is built here/m);
  t.regex(notes, /^published:1 is pulled from its registry/m);
  t.regex(await sh("mesarch service exec shop/built -- cat /origin"), /laptop/);
  t.regex(await sh("mesarch service exec shop/pulled -- cat /origin"), /registry/);
  t.deepEqual((await apply(SERVICES, "--builder buildah")).changed, []);
});

test("a second admin adds a service that shares the built image", async (t) => {
  await sh("mesarch token create admin bob | mesarch login --identity /root/bob.pem");
  const services = { ...SERVICES, worker: { ...common, image: "unpublished:1" } };
  t.deepEqual((await apply(services, "--builder buildah --identity /root/bob.pem")).changed, ["/shop/worker"]);
  t.regex(await sh("mesarch service exec shop/worker -- cat /origin"), /laptop/);
});
