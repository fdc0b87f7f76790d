/** From a failed request's id to its cause, with a real ingress and no collector. */
import test from "ava";
import { startFailingServices } from "../../support/clusters/failing-services.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { Root } from "../../support/prerequisites.ts";
import { eventually } from "../../support/time/eventually.ts";
import { borrowCluster } from "./cluster.ts";

const Prerequisites = { missing: Root.missing ?? IngressTools.missing };

test.serial.skipIf(Prerequisites.missing)("a failed request is explained to its owner, also after a takeover", async (t) => {
  await using secured = await borrowCluster();
  await using scene = await startFailingServices(secured);
  const { cluster, file, as } = secured;
  await Promise.all([scene.deploy("bob", "web", 1), scene.deploy("eve", "idle", 0), secured.login("viewer", "watcher")]);
  const [failed, refused] = [await scene.request("web", "/fail?secret"), await scene.request("idle", "/", { "x-request-id": "order 7" })];
  const trace = (name, id) => as(name, "trace", "request", id);

  const explained = await eventually("the instance's output", async () => {
    const { out, err } = await trace("bob", failed.id);
    if (out.includes(`no database for ${failed.id}`)) return out;
    throw new Error(out + err);
  });
  t.log(explained);
  t.regex(explained, /^Cause +the instance responded with 500\nService +\/web\nRoute +GET web.test\/\nStatus +500$/m);
  t.regex(explained, /^Instance +web\.\S+ on \S+ at 127.0.0.1:\d+ with version \d{4}-/m);
  t.false(explained.includes("secret") || explained.includes("\x1b"));
  const [ofViewer, ofStranger, byOwnId, listed, hidden] = await Promise.all([
    trace("watcher", failed.id),
    trace("eve", failed.id),
    trace("eve", "order 7"),
    as("bob", "service", "errors", "web"),
    as("eve", "service", "errors", "web"),
  ]);
  t.regex(ofViewer.out, /responded with 500[^]*output cannot be shown/);
  t.regex(ofStranger.err, /no failed request with the id/);
  t.regex(byOwnId.out, new RegExp(`^Request +${refused.id}\nClient's id +order 7\nCause +the service had no ready instance`));
  t.regex(listed.out, new RegExp(`^TIME .*\n\\S+ +${failed.id} +500 .* the instance responded with 500\n$`));
  t.regex(hidden.err, /does not exist/);

  await startServices(cluster, `--identity=${file("services")}`);
  await cluster.kill(scene.active.process);
  await eventually("the record in the next term", async () => (await as("bob", "service", "errors", "web")).out.includes(failed.id));

  await cluster.kill(scene.ingress);
  const [unknown, incomplete] = await Promise.all([trace("bob", failed.id), as("bob", "service", "errors", "web")]);
  t.not(unknown.code, 0);
  for (const { err } of [unknown, incomplete]) t.regex(err, /the ingress on 127.0.0.1 did not answer/);
});
