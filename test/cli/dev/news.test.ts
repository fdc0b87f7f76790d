import test from "ava";
import { parseTaskPorts, share } from "../../../src/cli/dev/agent-share.ts";
import { ClusterNews } from "../../../src/cli/dev/news.ts";
import { parseEntries } from "../../../src/core/model/resources/parse-resources.ts";
import { LeaderTracker } from "../../../src/sdk/discovery/leader.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

test("a new leader is told with the time since the death of the last one", async (t) => {
  await using old = await FakeMaster.start("m0");
  await using next = await FakeMaster.start("m1");
  old.lead(5);
  using tracker = new LeaderTracker({ masters: [old.address, next.address] });
  const lines: string[] = [];
  const deaths = new Map([["m0", 1_000]]);
  using _news = new ClusterNews({ tracker, deaths, now: () => 1_042, note: (line) => lines.push(line) });
  await tracker.next();
  next.lead(9);
  await tracker.next({ generation: 1, revision: 5 });
  t.deepEqual(lines, ["m0 leads (epoch 1-5)", "m1 leads (epoch 1-9), 42 ms after m0 died"]);
});

test("an agent does not offer the ports on which the cluster itself listens", (t) => {
  const resources = share(0, 2, [31_610, 6_050, 31_000, 31_511, 31_510, 35_999, 36_000]);
  t.regex(resources, /;ports:\[31001-31509,31512-31609,31611-35998\]$/);
  t.true(parseEntries(resources).ok);
});

test("agents of one machine do not promise the same ports", (t) => {
  const ports = [0, 1, 2].map((index) => /ports:(\[.*\])/.exec(share(index, 3))![1]);
  t.is(new Set(ports).size, 3);
  t.true(parseEntries(share(0, 3)).ok);
});

test("the agents divide the given ports for tasks", (t) => {
  t.regex(share(1, 2, [], "41000-41099"), /;ports:\[41050-41099\]$/);
  for (const range of ["41000", "0-99", "41099-41000", "65500-65536", "41000-41048"]) t.is(parseTaskPorts(range, 50), undefined, range);
});
