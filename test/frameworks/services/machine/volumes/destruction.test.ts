/** Tests each row of the table that every DESTROY passes (21.12), and the check that no code bypasses it. */
import { readFileSync } from "node:fs";
import test from "ava";
import { uncheckedDestructions } from "../../../../../scripts/check/monopolies.ts";
import { asRetired, type Destruction, mayDestroy } from "../../../../../src/frameworks/services/machine/volumes/destruction.ts";

const VOLUMES = "src/frameworks/services/machine/volumes";
const read = (path: string): string => readFileSync(new URL(`../../../../../${path}`, import.meta.url), "utf8");

/** For each reason: its facts, and every combination of true facts that allows it. */
const ROWS: Record<Destruction["reason"], { title: string; facts: string[]; allowed: string[] }> = {
  requested: { title: "a request always destroys", facts: [], allowed: [""] },
  removalExpired: { title: "the volumes of a removed service always expire", facts: [], allowed: [""] },
  setAsideExpired: {
    title: "the earlier volumes of an index expire only on a working host and disk",
    facts: ["isHostInContact", "doesDiskWork"],
    allowed: ["isHostInContact doesDiskWork"],
  },
  firstLaunchEnded: { title: "the end of an instance destroys only unconfirmed volumes", facts: ["isConfirmed"], allowed: [""] },
  switchedOff: {
    title: "unwanted copies go only while the writer is sound and responds",
    facts: ["isWriterSound", "isWriterResponding"],
    allowed: ["isWriterSound isWriterResponding"],
  },
  dissolved: { title: "the copies of a dissolving set go only when the writer is plain", facts: ["isWriterPlain"], allowed: ["isWriterPlain"] },
  surplus: { title: "a surplus copy goes only if others contain it", facts: ["isContained"], allowed: ["isContained"] },
  copyNotCreated: {
    title: "an unconfirmed copy goes only beside a sound writer, and with proof that it is empty",
    facts: ["isWriterSound", "hasNeverRun", "isListedAsEmpty"],
    allowed: ["isWriterSound hasNeverRun", "isWriterSound isListedAsEmpty", "isWriterSound hasNeverRun isListedAsEmpty"],
  },
  writerGone: {
    title: "the copies of a gone writer go only if all were listed as empty",
    facts: ["areAllListedAsEmpty"],
    allowed: ["areAllListedAsEmpty"],
  },
};

for (const [reason, { title, facts, allowed }] of Object.entries(ROWS)) {
  test(`21.12: ${title}`, (t) => {
    for (let bits = 0; bits < 2 ** facts.length; bits++) {
      const holding = facts.filter((_, position) => (bits >> position) % 2 === 1);
      const destruction = { reason, ...Object.fromEntries(facts.map((fact) => [fact, holding.includes(fact)])) };
      const isAllowed = allowed.includes(holding.join(" "));
      t.is(mayDestroy(destruction), isAllowed, holding.join(" "));
      if (isAllowed) t.true(asRetired({ token: "volume" }, destruction).isRetired);
      else t.throws(() => asRetired({ token: "volume" }, destruction), { message: /must not be destroyed/ });
    }
  });
}

test("every reason of the table has a row in these tests", (t) => {
  const reasons = Array.from(read(`${VOLUMES}/destruction.ts`).matchAll(/case "(\w+)"/g), ([, reason]) => reason);
  t.deepEqual(reasons, Object.keys(ROWS));
});

test("the check finds code that retires a record or sends a DESTROY by itself", (t) => {
  const bypasses = [
    "save({ ...volume, isRetired: true });",
    "record.isRetired = true;",
    "operations.push(destroyVolumeOperation(volume));",
    "operations.push(...planDestroyVolume(offer, id));",
    "operations.push({ type: OperationType.DESTROY });",
  ];
  for (const line of bypasses) t.is(uncheckedDestructions(`${VOLUMES}/copies/upkeep.ts`, line).length, 1, line);
  t.deepEqual(uncheckedDestructions(`${VOLUMES}/copies/upkeep.ts`, "if (record.isRetired === true) return;"), []);
  t.deepEqual(uncheckedDestructions(`${VOLUMES}/destruction.ts`, bypasses[0]), []);
});
