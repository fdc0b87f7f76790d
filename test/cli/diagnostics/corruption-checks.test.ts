import test from "ava";
import { checkCorruption } from "../../../src/cli/diagnostics/corruption-checks.ts";
import { judgeCorruption } from "../../../src/master/etcd/corruption.ts";

/** One letter for the checksum of each member, h1 and so on, or "-" for a member that does not respond. */
function judge(checksums: string, accusedIds) {
  const voters = checksums.split("").map((letter, index) => {
    const n = index + 1;
    return { id: `${n}`, name: `h${n}`, clientUrl: `https://10.0.0.${n}:2379`, checksum: letter === "-" ? undefined : letter };
  });
  return judgeCorruption(voters, accusedIds);
}

for (const [title, checksums, accusedIds, expected] of [
  ["the member that the alarm names and that differs is replaced", "aab", ["3"], "h3"],
  ["a corrupt leader is replaced, although its alarm names the others", "baa", ["2", "3"], "h1"],
  ["the member that differs is replaced if the alarm names none", "aba", ["0"], "h2"],
  ["the member that the alarm names is replaced if no checksum differs", "aaa", ["3"], "h3"],
  ["the member that the alarm names is replaced if it is down", "aa-", ["3"], "h3"],
  ["two corrupt members of five are replaced", "abaca", ["2"], "h2 h4"],
  ["no member is replaced once the corrupt one is removed", "aa", ["3"], "alarmOnly"],
  ["no member is replaced if the alarm names most, and all have the same data", "aaa", ["2", "3"], "alarmOnly"],
  ["no member is replaced while a silent one would decide", "ab-", ["2"], "undecided"],
  ["a named member is not replaced while the quorum needs it", "aa-", ["2"], "undecided"],
  ["neither of two members that differ is replaced", "ab", ["2"], "noMajority"],
]) {
  test(`corrupt data: ${title}`, (t) => {
    const found = judge(checksums, accusedIds);
    t.is(found.corrupt?.map(({ name }) => name).join(" ") ?? found.kind, expected);
    const { status, commands = [] } = checkCorruption(found, { isManaged: true });
    t.is(status, "failure");
    t.is(commands.flatMap((line) => /host remove (\S+)/.exec(line)?.[1] ?? []).join(" ") || found.kind, expected);
  });
}

test("doctor lists the steps for a corrupt member in order, each with its host", (t) => {
  t.like(checkCorruption(judge("aba", ["2"]), { isManaged: true }), {
    message: "etcd refuses all writes because of corrupt data on h2 (https://10.0.0.2:2379)",
    commands: [
      "mesarch host remove h2 --yes  # on h1",
      "mesarch host restart master  # on each master's host",
      "mesarch host clear-etcd-alarm  # on h1",
      "mesarch token create master  # on h1; it prints TOKEN",
      "mesarch join 10.0.0.1 --master --token TOKEN  # on h2",
    ],
  });
});

test("a member that differs and has a later revision is saved before it is removed", (t) => {
  const { corrupt, sound } = judge("aba", ["2"]);
  const stepsAt = (revision: number) => {
    const found = { kind: "minority", corrupt: [{ ...corrupt[0], revision }], sound: sound.map((member) => ({ ...member, revision: 7 })) };
    return checkCorruption(found, { isManaged: true }).commands;
  };
  t.is(stepsAt(8)[0], "mesarch snapshot save h2.db --stale --etcd-endpoints https://10.0.0.2:2379 --config /etc/mesarch/master.yaml  # on h1");
  t.deepEqual(stepsAt(8).slice(1), stepsAt(7));
});
