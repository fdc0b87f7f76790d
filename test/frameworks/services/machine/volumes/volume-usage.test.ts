/** From the agents' measurements of volumes to a service's status, and to the comparison before a change. */
import test from "ava";
import { volumeUsageLines } from "../../../../../src/cli/services/volume-usage.ts";
import { instructionOf } from "../../../../../src/core/model/volumes/copy-labels.ts";
import { compareSizes } from "../../../../../src/frameworks/services/api/volume-sizes.ts";
import { defaultSizedVolumes } from "../../../../../src/frameworks/services/definitions/default-sizes.ts";
import { Meter } from "../../../../../src/frameworks/services/features/usage/meter.ts";
import { readTaskUsageReport } from "../../../../../src/frameworks/services/features/usage/read-reports.ts";
import { CopyCluster, SECOND } from "./copies/copy-cluster.ts";

const MEBIBYTE = 1024 * 1024;

function withVolume(containerPath: string, size: number) {
  return { container: { volumes: [{ containerPath, mode: "RW", persistent: { type: "root", size } }] } };
}

function start(containerPath: string, size: number) {
  const cluster = new CopyCluster(2);
  cluster.apply(withVolume(containerPath, size), { isAdmin: true });
  cluster.run(5 * SECOND);
  const { queries } = cluster.machine;
  const [{ agentId, taskId, volumes }] = queries.instances("/web");
  return {
    cluster,
    report(mebibytes: number, { isLimited = false, from = agentId, id = volumes[0].persistenceId } = {}) {
      const body = JSON.stringify({ agentId: from, tasks: [{ taskId, volumes: [{ id, usedBytes: mebibytes * MEBIBYTE, isLimited }] }] });
      cluster.command((state) => new Meter().recordTasks(state, readTaskUsageReport({ method: "POST", body: Buffer.from(body) })));
    },
    lines: () => volumeUsageLines(queries.service("/web")),
    compare(fields: object) {
      const before = queries.definition("/web").app;
      return compareSizes(queries, [{ id: "/web", before, after: { ...before, ...fields } }]);
    },
  };
}

test("the status shows how full a volume is, and warns from nine tenths of a chosen size", (t) => {
  const { report, lines } = start("data", 100);
  report(50, { from: "another-agent" });
  report(50, { id: "another-volume" });
  t.deepEqual(lines(), []);
  report(89);
  t.deepEqual(lines(), ["volume data (instance 0): 89MiB of 100MiB (89 %)"]);
  report(90, { isLimited: true });
  t.regex(lines()[1], /^warning: the volume data of \/web .* holds 90MiB of 100MiB \(90 %\)\. Writes can fail .* such as 180 MiB\.$/);
});

test("a volume of the default size has no warning, unless its host limits it", (t) => {
  const { report, lines, compare } = start("volume-db", 1_024);
  report(3_072);
  t.deepEqual([lines(), compare({ durability: { copies: 1 } })], [["volume volume-db (instance 0): 3GiB, grows as needed"], []]);
  report(1_000, { isLimited: true });
  t.regex(lines()[1], /holds 1000MiB of 1GiB/);
});

test("a change is compared with the files by the size that it asks for", (t) => {
  const { report, compare } = start("data", 100);
  report(300);
  t.regex(compare({ durability: { copies: 1 } })[0], /holds 300MiB of 100MiB \(300 %\)\. No disk space is reserved/);
  t.regex(compare({ ...withVolume("data", 320), durability: { copies: 1 } })[0], /holds 300MiB of 320MiB \(93 %\)\. Writes can fail/);
  t.deepEqual(compare(withVolume("data", 600)), []);
});

test("only the writer of a volume with the default size gets the instruction to grow (21.11)", (t) => {
  const growsAt = (size: number) => instructionOf(CopyCluster.running(withVolume("volume-db", size)).tasksWith("write")[0].info).value.grows;
  t.deepEqual([growsAt(1_024), growsAt(100)], [true, false]);
});

test("the definitions that earlier releases stored show which sizes are defaults", (t) => {
  const isDefault = (name: string, size: number, parts: object[] = [], fields = {}) => {
    const labels = { "compose.volumes": JSON.stringify(Object.fromEntries(parts.map((part, index) => [`local/project/${index}`, part]))) };
    return defaultSizedVolumes({ ...withVolume(name, size), labels, ...fields }).has(name);
  };
  t.true(isDefault("volume-db", 1_024));
  t.true(isDefault("volume-db", 1_524, [{ size: 500 }]));
  t.true(isDefault("volumes", 2_048, [{ size: 1_024 }, { size: 1_024 }]));
  t.true(isDefault("volumes", 3_072, [{ size: 3_072, isEstimated: true }]));
  t.true(isDefault("image-volumes", 2_048, [], { imageVolumes: {} }));
  t.false(isDefault("image-volumes", 2_048, [], { imageVolumes: { size: 2_048 } }));
  t.false(isDefault("volume-db", 2_048));
  t.false(isDefault("volumes", 1_024, [{ size: 512 }, { size: 512 }]));
  t.false(isDefault("data", 1_024));
});
