/** Masters that meet the registry or the masters of an older release (13.1). */
import test from "ava";
import { NEWEST_FORMAT } from "../../src/core/registry/formats.ts";
import { HeadRecord, MetaRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { confirmedAgent, Masters } from "./masters.ts";

const storedFormat = ({ server }: Masters): number => MetaRecord.decode(server.get("meta")!.value).format;

test("13.1 a master does not queue behind one of a release before 0.9.0, names the remedy, and leads once that has stopped", async (t) => {
  await using masters = new Masters();
  await masters.start(["old"], { version: "0.8.0+1a2b3c4d" });
  await masters.start(["new"]);
  await masters.run(3_000);
  const { views } = masters.node("new").master;
  t.regex(views.view.obstacle!, /^master old runs mesarch 0\.8\.0, .* Upgrade every host to 0\.9\.0 first/);
  t.false(masters.server.rows().some(({ key }) => key.startsWith("cand/new")));
  await Promise.all([masters.node("old").master.stop(), masters.run(12_000)]);
  t.deepEqual([masters.leaders(), views.view.obstacle], [["new"], undefined]);
});

test("3.5, 13.1 a master leads on a full store of format 1, and converts it when there is room", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  // The leader's meta row is replaced as a restore replaces it, so the standbys load the registry again.
  masters.kill("m1");
  const meta = MetaRecord.decode(masters.server.get("meta")!.value);
  masters.server.apply([{ key: "meta", value: MetaRecord.encode({ ...meta, format: 1 }).finish() }]);
  masters.server.full = true;
  await masters.run(12_000);
  t.true(masters.node("m2").master.leading);
  t.is(storedFormat(masters), 1);

  masters.server.full = false;
  await masters.run(10_000);
  const agent = await confirmedAgent(masters, "a", "cpus:1;mem:64", "m2");
  t.true(agent.said("confirm"));
  t.is(storedFormat(masters), NEWEST_FORMAT);

  // The remaining standby has followed the probe of the full store and the conversion.
  await Promise.all([masters.node("m2").master.stop(), masters.run(12_000)]);
  t.is(HeadRecord.decode(masters.server.get("head")!.value).master, "m3");
});
