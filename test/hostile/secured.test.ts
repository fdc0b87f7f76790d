/** Runs the hostile programs against a secured master. No caller exceeds its permissions or blocks other callers. */
import test from "ava";
import { status as Status } from "@grpc/grpc-js";
import { Authority } from "../../src/security/authority.ts";
import type { Grant } from "../../src/core/model/access/caller.ts";
import { SecuredCluster } from "../support/clusters/secured.ts";
import { emptyCalls, garbledCalls, garbledReports, greetingFlood, nestedGroups } from "./programs.ts";
import { RawAgent, RawScheduler, until, type Way } from "./rig.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
const admin: Grant = { kind: "admin", principal: "admin" };

let cluster: SecuredCluster;
test.before(async () => {
  cluster = await SecuredCluster.start();
  // A new leader writes its leadership record shortly after it is elected.
  await until(() => [...cluster.leader.rows().keys()].some((key) => key.startsWith("l/")), "the record of the leadership");
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

/** Connects to the leader without TLS, and reuses one connection. */
const plaintext = (): Way => {
  const client = cluster.leader.client();
  return { client: () => client };
};
const as = (kind: "anybody" | "agent" | "framework") => (): Way => cluster.caller(kind).at(cluster.leader);

/** `own` is the key prefix that the caller may add to the registry. */
for (const { who, open, own } of [
  { who: "a plaintext client", open: plaintext },
  { who: "a client without a certificate", open: as("anybody") },
  { who: "an agent", open: as("agent"), own: "a/" },
  { who: "a framework", open: as("framework"), own: "f/" },
]) {
  test.serial(`${who} cannot change the state of other callers, which are still served`, async (t) => {
    const { leader } = cluster;
    const before = leader.rows();
    const way = open();
    let isDone = false;
    const programs = [garbledCalls, nestedGroups, emptyCalls, garbledReports, greetingFlood].map((program) => program(way));
    void Promise.allSettled(programs).then(() => (isDone = true));
    let responses = 0;
    // Assert afterwards, so that a failure does not leave the programs running when the cluster is closed.
    const codes = new Set<number>();
    while (!isDone) {
      codes.add((await cluster.caller("viewer").operatorCall(leader, { $case: "getStatus", value: {} })).code);
      if (!isDone) responses += 1;
    }
    await Promise.all(programs);
    t.deepEqual([...codes], [200]);
    t.true(responses > 0);
    const after = leader.rows();
    t.deepEqual(
      [...after.keys()].filter((key) => !before.has(key) && (own === undefined || !key.startsWith(own))),
      [],
    );
    for (const [key, row] of before) if (key.startsWith("t/")) t.deepEqual(after.get(key), row, key);
    t.is(await leader.trouble(cluster.caller("framework").at(leader)), undefined);
  });
}

test.serial("every endpoint rejects a missing or invalid certificate and gives the reason", async (t) => {
  const other = await Authority.open(await Authority.next(undefined, "another key file", Date.now()), "another key file");
  const expired = await cluster.enrolled(admin, cluster.authority, Date.now() - 20 * YEAR_MS);
  const foreign = await cluster.enrolled(admin, other);
  const endpoints = [(way: Way) => new RawScheduler(way, "f-framework"), (way: Way) => new RawAgent(way, "agent")];
  for (const [way, reason] of [
    [plaintext(), /takes TLS only/],
    [cluster.caller("anybody").at(cluster.leader), /requires authentication/],
    [expired.at(cluster.leader), /has expired/],
    [foreign.at(cluster.leader), /not issued by a CA of this cluster/],
  ] as const) {
    for (const open of endpoints) {
      const stream = open(way);
      await until(() => stream.ended, "a refusal");
      t.is(stream.code, Status.UNAUTHENTICATED);
      t.regex(stream.details, reason);
    }
  }
  for (const person of [cluster.caller("anybody"), expired, foreign]) t.is((await person.http(cluster.leader, "GET", "/state")).code, 401);
});
