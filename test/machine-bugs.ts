/** Known mistakes about restored, cloned and equally named machines, which unit tests must find: `npm run sim:machine-bugs [PART OF A NAME]`. */
import { huntBugs, type UnitBug } from "./support/unit-bugs.ts";

export const PLANTED_BUGS: readonly UnitBug[] = [
  {
    name: "two machines with one name are not listed",
    file: "src/core/model/problems/cluster.ts",
    find: "status.faults?.nameClashes?.clashes ?? []",
    replace: "[]",
    testFile: "test/core/views/name-clashes.test.ts",
    title: "both machines",
  },
  {
    name: "join is not told that its name is taken",
    file: "src/core/views/name-clashes.ts",
    find: "() => true",
    replace: "() => false",
    testFile: "test/core/views/name-clashes.test.ts",
    title: "both machines",
  },
  {
    name: "two agents on one machine count as two machines",
    file: "src/core/views/name-clashes.ts",
    find: "set(bootId,",
    replace: "set(id,",
    testFile: "test/core/views/name-clashes.test.ts",
    title: "a second agent on the machine",
  },
  {
    name: "a restored master's host gets no remedy",
    file: "src/cli/host/host.ts",
    find: 'daemon === "etcd" && (await logShowsOutdatedData(this.supervisor))',
    replace: "false",
    testFile: "test/cli/host/outdated-member.test.ts",
    title: "lacks confirmed writes",
  },
  {
    name: "an expired certificate is not named",
    file: "src/core/views/faults.ts",
    find: "hasExpiredCertificate: true",
    replace: "hasExpiredCertificate: false",
    testFile: "test/core/views/expired-certificates.test.ts",
    title: "is named as the cause",
  },
  {
    name: "a restored host without a twin is refused",
    file: "src/core/master/agents/succession.ts",
    find: '"succeeds" : "restart"',
    replace: '"succeeds" : "outdatedCopy"',
    testFile: "test/core/master/agents/duplicates.test.ts",
    title: "restored from an older snapshot",
  },
  {
    name: "the real host cannot reclaim its identity",
    file: "src/core/master/agents/succession.ts",
    find: " || facts.isReclaiming",
    replace: "",
    testFile: "test/core/master/agents/duplicates.test.ts",
    title: "a reclaim succeeds",
  },
  {
    name: "a master starts on a clone",
    file: "src/cli/daemons/clone-guard.ts",
    find: "return !signal.aborted;",
    replace: "return true;",
    testFile: "test/cli/daemons/clone-guard.test.ts",
    title: "waits on a clone",
  },
  {
    name: "a writer that is restored with its memory keeps running",
    file: "src/frameworks/services/machine/volumes/copies/rollbacks.ts",
    find: "if (isActive)",
    replace: "if (false)",
    testFile: "test/frameworks/services/machine/volumes/copies/rollbacks.test.ts",
    title: "with its memory is held",
  },
  {
    name: "accepting a restored writer deletes the copy's newer data",
    file: "src/core/copies/retention.ts",
    find: "generationOf(newest) <= rolledBackIn",
    replace: "false",
    testFile: "test/frameworks/services/machine/volumes/copies/rollbacks.test.ts",
    title: "has taken a later snapshot",
  },
];

if (import.meta.main) await huntBugs(PLANTED_BUGS, process.argv[2]);
