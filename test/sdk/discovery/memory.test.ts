import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { LeaderTracker } from "../../../src/sdk/discovery/leader.ts";
import { OperatorClient } from "../../../src/sdk/operator/operator.ts";
import { Masters } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { masterPair } from "../../support/fakes/fake-master.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

function folder(t: ExecutionContext): string {
  const path = mkdtempSync(join(tmpdir(), "memory-"));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
}

test("2.21 a client that was told of one master finds the others without it at its next start", async (t) => {
  const { told, other } = await masterPair();
  await using _first = told;
  await using _second = other;
  const options = { masters: told.address, mastersFile: join(folder(t), "masters.json") };
  {
    using tracker = new LeaderTracker(options);
    await tracker.next();
  }
  told.kill();
  using tracker = new LeaderTracker(options);
  t.deepEqual(tracker.addresses, [told.address], "who was told goes first");
  t.is((await tracker.next()).name, "m2");
});

test("2.21 a master that is remembered is not used for another cluster", async (t) => {
  const { told, other } = await masterPair();
  await using _first = told;
  await using _second = other;
  const options = { masters: told.address, mastersFile: join(folder(t), "masters.json") };
  {
    using tracker = new LeaderTracker(options);
    await tracker.next();
  }
  told.kill();
  other.join("another");
  other.onOperator = () => ({ $case: "masters", value: Masters.fromPartial({}) });
  using operator = new OperatorClient({ ...options, timeoutMs: 1_000 });
  const belongs = new RegExp(`${other.address} now belongs to another cluster`);
  await t.throwsAsync(operator.nextLeader(), { code: "no_leader", message: belongs });
  await t.throwsAsync(operator.masters({ allowStale: true }), { code: "no_leader" });
  t.deepEqual(other.operatorRequests, []);
  // The one that was told is of a new cluster, too, and that one counts.
  told.join("new");
  told.lead(1);
  await told.restart();
  t.is((await operator.nextLeader(undefined, { timeoutMs: WAIT_TIMEOUT_MS })).name, "m1");
});

test("2.21 a master that is remembered counts again once one that was told names it, whatever cluster both are of now", async (t) => {
  const { told, other } = await masterPair();
  await using _first = told;
  await using _second = other;
  const options = { masters: told.address, mastersFile: join(folder(t), "masters.json") };
  {
    using tracker = new LeaderTracker(options);
    await tracker.next();
  }
  told.kill();
  for (const master of [told, other]) master.join("made anew");
  const refused = Promise.withResolvers<void>();
  using tracker = new LeaderTracker({ ...options, onNoLeader: (said) => void (said.includes("another cluster") && refused.resolve()) });
  await refused.promise;
  await told.restart();
  const { epoch } = await tracker.next();
  t.deepEqual(tracker.addresses, [told.address, other.address]);
  told.kill();
  other.lead(6);
  t.is((await tracker.next(epoch, AbortSignal.timeout(WAIT_TIMEOUT_MS))).epoch.revision, 6);
});
