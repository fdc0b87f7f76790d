/** The list of revocations: the credentials that it rejects, its bounds, and its replication to agents (1.8, 1.9). */
import test from "ava";
import { RevocationFeed } from "../../../../src/api/master/revocation-feed.ts";
import type { Clock } from "../../../../src/util/async/clock.ts";
import { NONE_ISSUED, withIssued } from "../../../../src/core/model/access/issued-credentials.ts";
import {
  afterAllTokensRevoked,
  afterUpdate,
  NO_REVOCATIONS,
  type Revocations,
  revokedReason,
  updateFor,
  withRevocation,
} from "../../../../src/core/model/access/revocations.ts";
import { IssuedCredential, Revocation, type RevocationList, RevocationVersion } from "../../../../src/wire/gen/mesarch/v1/credentials.ts";
import { MetaRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";

const add = (list: RevocationList, entry: Partial<Revocation>, nowMs = 1_000): RevocationList =>
  withRevocation(list, Revocation.fromPartial({ expiresMs: 9_000_000, ...entry }), nowMs)!;

const state = ({ stamp, entries }: RevocationList, generation = 1): Revocations => ({
  version: { clusterId: "c", generation, tokenGeneration: 0, stamp },
  since: 0,
  entries,
});

function isRevoked({ entries }: RevocationList, id: string, parents: string[] = [], stamp = 0, kind: "admin" | "master" = "admin"): boolean {
  return revokedReason(0, entries, { kind, principal: "ann" }, { type: "certificate", id, parents, stamp, expiresMs: 0 }) !== undefined;
}

test("1.8: revoking a token revokes its certificates unless they are kept, and a later entry cannot undo that", (t) => {
  const kept = add(NO_REVOCATIONS, { id: "t", keepsCertificates: true });
  t.deepEqual([isRevoked(kept, "t"), isRevoked(kept, "c", ["t"])], [true, false]);
  const all = add(add(kept, { id: "t" }), { id: "t", keepsCertificates: true });
  t.deepEqual([isRevoked(all, "c", ["t"]), isRevoked(all, "d", ["u"]), all.entries.length], [true, false, 1]);
});

test("1.8: revoking a principal applies to what was issued before, even if the clock went back, and never to masters", (t) => {
  const before = add(NO_REVOCATIONS, { id: "other" }, 5_000);
  const list = add(before, { principal: "ann" }, 1_000);
  t.deepEqual(
    [isRevoked(list, "c", [], before.stamp), isRevoked(list, "c", [], list.stamp), isRevoked(list, "c", [], 0, "master")],
    [true, false, false],
  );
});

test("1.8: a full list refuses new entries until old ones expire", (t) => {
  const entries = Array.from({ length: 4_000 }, (_, i) => Revocation.fromPartial({ id: String(i).padStart(16, "0"), expiresMs: 2_000 }));
  t.is(add({ stamp: 1, entries }, { id: "new" }, 1_000), undefined!);
  t.is(add({ stamp: 1, entries }, { id: "new" }, 2_000).entries.length, 1);
});

test("1.8: one principal cannot push the others out of the list of issued credentials", (t) => {
  const entry = (id: string, name: string) => IssuedCredential.fromPartial({ id, grant: `mesarch:viewer/${name}`, expiresMs: 2e9 });
  const list = withIssued(NONE_ISSUED, [entry("a", "ann"), ...Array.from({ length: 3_000 }, (_, i) => entry(String(i), "bob"))], 0);
  t.deepEqual([list.entries[0]!.id, list.entries.length < 2_000, list.incompleteUntilMs], ["a", true, 2e9]);
  t.is(withIssued(list, [entry("a", "ann")], 0), list);
  t.deepEqual(withIssued(list, [], 2e9).entries, []);
});

test("1.9: an agent gets only what it lacks, ignores outdated updates, and follows a restored registry", (t) => {
  const first = add(NO_REVOCATIONS, { id: "a" });
  const second = add(first, { id: "b" });
  const update = updateFor(state(second), state(first).version!)!;
  t.deepEqual(
    update.entries.map(({ id }) => id),
    ["b"],
  );
  const known = afterUpdate(state(first), update);
  t.deepEqual(known, state(second));
  t.is(afterUpdate(known, update), known);
  t.is(afterUpdate(known, state(first)), known);
  t.deepEqual(afterUpdate(known, updateFor(state(first, 2), known.version!)!), state(first, 2));
});

test("1.9: revoking all tokens sends no entries, and the agent shortens its own like the leader", (t) => {
  const before = add(NO_REVOCATIONS, { principal: "ann", expiresMs: 1e12 });
  const after = state(afterAllTokensRevoked(before, 5_000));
  const current = { ...after, version: { ...after.version!, tokenGeneration: 1 } };
  const update = updateFor(current, state(before).version!)!;
  t.deepEqual(update.entries, []);
  t.deepEqual(afterUpdate(state(before), update), current);
  t.is(current.entries[0]!.expiresMs, 5_000 + 32 * 86_400_000);
});

test("1.9: the work of one turn does not grow with the number of agents", (t) => {
  const largestTurn = (agents: number): number => {
    const turns: (() => void)[] = [];
    const feed = new RevocationFeed({ after: (_ms: number, turn: () => void) => turns.push(turn) } as unknown as Clock);
    let [sent, largest] = [0, 0];
    for (let i = 0; i < agents; i++) feed.follow(RevocationVersion.fromPartial({}), () => (sent += 1));
    feed.update(MetaRecord.fromPartial({ clusterId: "c", revocations: add(NO_REVOCATIONS, { id: "a" }) }));
    for (const turn of turns) {
      const before = sent;
      turn();
      largest = Math.max(largest, sent - before);
    }
    t.is(sent, agents);
    return largest;
  };
  t.is(largestTurn(20_000), largestTurn(1_000));
});
