import test from "ava";
import { describeProblem, DocumentError, documentOf } from "../../../../src/frameworks/common/documents/document.ts";
import type { App } from "../../../../src/frameworks/services/definitions/app.ts";
import { needsRestart } from "../../../../src/frameworks/services/definitions/difference.ts";
import { needsSnapshots } from "../../../../src/frameworks/services/definitions/durability.ts";
import { withImageVolumes } from "../../../../src/frameworks/services/definitions/image-volumes.ts";
import { readDefinitions } from "../../../../src/frameworks/services/definitions/read-definitions.ts";
import { writeApp } from "../../../../src/frameworks/services/definitions/write-app.ts";
import { app } from "../definitions.ts";

function database(durability: unknown, types: readonly string[] = ["root"]): App {
  const volumes = types.map((type, index) => ({ containerPath: `data${index}`, persistent: { type, size: 100 } }));
  return app({ container: { volumes }, durability });
}

test("one line asks for a copy, and the stored definition reads back without warnings", (t) => {
  const read = database({ copies: 1 });
  t.like(read.durability, { copies: 1, everySeconds: 60, keep: { hourly: 24, daily: 7 }, onHostLoss: "wait", leaseSeconds: 60 });
  t.true(needsSnapshots(read));
  const { apps, warnings } = readDefinitions(documentOf(writeApp(read)));
  t.deepEqual([apps[0]!.durability, warnings], [read.durability, []]);
});

test("copies: 0 keeps plain volumes of any type", (t) => {
  t.false(needsSnapshots(database({ copies: 0 }, ["mount", "root"])));
});

test("a copy can be requested for the volumes of an image before they are known", (t) => {
  const read = app({ container: { docker: { image: "postgres" } }, imageVolumes: true, durability: { copies: 1 } });
  t.false(needsSnapshots(read));
  t.true(needsSnapshots(withImageVolumes(read, ["/var/lib/postgresql/data"])));
});

test("durability that cannot work is refused with a remedy", (t) => {
  const refusal = (read: () => App): string => describeProblem(t.throws(read, { instanceOf: DocumentError }).problem);
  const cases: [() => App, RegExp][] = [
    [() => app({ durability: { copies: 1 } }), /durability: needs persistent volumes/],
    [() => database(true), /durability: must be an object/],
    [() => database({ copies: 2 }), /durability.copies: must be 0 or 1/],
    [() => database({ copies: 1 }, ["mount"]), /type mount/],
    [() => database({ copies: 1 }, ["root", "path"]), /on one disk/],
    [() => database({ copies: 0, onHostLoss: "recover" }), /needs a copy/],
    [() => database({ everySeconds: 0 }), /everySeconds: must be between 1 and/],
    [() => database({ keep: { hourly: 1_000 } }), /keep.hourly: must be between 0 and 72/],
    [() => database({ onHostLoss: "recover", leaseSeconds: 5 }), /leaseSeconds: must be between 6 and/],
  ];
  for (const [read, expected] of cases) t.regex(refusal(read), expected);
});

test("only snapshots and the lease restart an instance", (t) => {
  const restarts = (from: unknown, to: unknown): boolean => needsRestart(database(from), database(to));
  const leased = { copies: 1, onHostLoss: "recover" };
  t.true(restarts(undefined, { copies: 1 }));
  t.true(restarts({ copies: 1 }, { copies: 0 }));
  t.true(restarts({ copies: 1 }, leased));
  t.true(restarts(leased, { ...leased, leaseSeconds: 30 }));
  t.false(restarts(undefined, { copies: 0 }));
  t.false(restarts({ copies: 1 }, { copies: 1, everySeconds: 10, keep: { hourly: 1 }, leaseSeconds: 30 }));
});
