import test from "ava";
import { withRevocations } from "../../../../src/agent/revocation-links.ts";
import { RevocationFeed } from "../../../../src/api/master/revocation-feed.ts";
import { afterRestore, afterUpdateKeeping, withRecalled } from "../../../../src/core/model/access/recalled-revocations.ts";
import { NO_REVOCATIONS, revokedReason, withRevocation } from "../../../../src/core/model/access/revocations.ts";
import { revocationSigner } from "../../../../src/security/revocation-signer.ts";
import { Revocation } from "../../../../src/wire/gen/mesarch/v1/credentials.ts";

const BACKUP = { clusterId: "c", generation: 1, authorities: { issuers: [], tokenGeneration: 1 }, revocations: NO_REVOCATIONS };
const revoke = (list, entry, nowMs) => withRevocation(list, Revocation.fromPartial({ expiresMs: 1e6, ...entry }), nowMs);
const LATER = {
  ...BACKUP,
  authorities: { issuers: [], tokenGeneration: 2 },
  revocations: revoke(revoke(NO_REVOCATIONS, { id: "stolen" }, 1_000), { principal: "ann" }, 2_000),
};
const RESTORED = { ...BACKUP, ...afterRestore(BACKUP, undefined, 5_000), generation: 2 };

function masterWith(meta) {
  const feed = new RevocationFeed({ after: (_ms, turn) => turn() }, revocationSigner(new Uint8Array(32)));
  feed.update(meta);
  return feed;
}

function newAgent() {
  const store = {
    current: { version: { clusterId: "", generation: 0, tokenGeneration: 0, stamp: 0 }, since: 0, entries: [] },
    apply: (update) => void (store.current = afterUpdateKeeping(store.current, update)),
  };
  const connect = async (feed) => {
    const dial = async (_address, onBatch) => ({
      send({ body }) {
        if (body.$case === "recalledRevocations") return feed.recall(body.value);
        feed.follow(body.value.revocations, (value) => onBatch({ messages: [{ body: { $case: "revocations", value } }] }));
      },
    });
    (await withRevocations({ dial }, store, () => "c").dial("", () => {})).send({ body: { $case: "greeting", value: {} } });
  };
  return { store, connect };
}

/** Which of these are revoked: the stolen identity, ann's old one, her new one, and an old token. */
function revoked({ version, entries }): boolean[] {
  const credentials = [{ id: "stolen", stamp: 9_000 }, { stamp: 0 }, { stamp: RESTORED.revocations.stamp }, { stamp: 9_000, generation: 1 }];
  const info = { type: "certificate", id: "other", parents: [] };
  return credentials.map((each) => revokedReason(version.tokenGeneration, entries, { principal: "ann" }, { ...info, ...each }) !== undefined);
}

test("1.13 an agent brings lost revocations back, also if the first master dies, and the other agents get them", async (t) => {
  const [witness, absent] = [newAgent(), newAgent()];
  await witness.connect(masterWith(LATER));
  await witness.connect(masterWith(RESTORED));
  t.deepEqual(revoked(witness.store.current), [true, true, false, true]);
  const master = masterWith(RESTORED);
  await absent.connect(master);
  await witness.connect(master);
  t.deepEqual(revoked(absent.store.current), [false, false, false, false]);
  master.update({ ...RESTORED, ...withRecalled(RESTORED, master.recalled, 6_000) });
  for (const list of [master.current, witness.store.current, absent.store.current]) t.deepEqual(revoked(list), [true, true, false, true]);
  t.is(witness.store.current.isAhead, undefined);
});

test("1.13 a master accepts no revocation that no master of its cluster has sent", (t) => {
  const { entries, version } = masterWith(LATER).current;
  const master = masterWith(RESTORED);
  const altered = entries.flatMap((entry) => [
    { ...entry, principal: "admin" },
    { ...entry, stamp: 9_999 },
    { ...entry, proof: undefined },
  ]);
  master.recall({ entries: altered, tokenGeneration: 3, proof: version.proof });
  master.recall({ entries: masterWith({ ...LATER, clusterId: "other" }).current.entries, tokenGeneration: 0 });
  t.is(master.recalled, undefined);
});

test("1.13 a restore keeps the revocations of the registry that it replaces", (t) => {
  t.deepEqual(revoked(masterWith({ ...RESTORED, ...afterRestore(BACKUP, LATER, 5_000) }).current), [true, true, false, true]);
});

test("1.13 an agent that got its list without proofs gets it again", async (t) => {
  const agent = newAgent();
  agent.store.apply({ version: { clusterId: "c", generation: 1, tokenGeneration: 2, stamp: 2_000 }, since: 0, entries: LATER.revocations.entries });
  await agent.connect(masterWith(LATER));
  t.deepEqual(agent.store.current, masterWith(LATER).current);
});
