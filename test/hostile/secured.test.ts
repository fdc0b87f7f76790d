/** The same programs at the doors of a master that requires security: nobody gets more than the rules grant, or keeps others waiting. */
import test from "ava";
import { status as Status } from "@grpc/grpc-js";
import { Authority } from "../../src/identity/authority.ts";
import type { Grant } from "../../src/model/caller.ts";
import { Secured } from "../support/secured.ts";
import { emptyCalls, garbledCalls, garbledReports, greetings, nestedGroups } from "./programs.ts";
import { RawAgent, RawScheduler, until, type Way } from "./rig.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
const admin: Grant = { kind: "admin", principal: "admin" };

let cluster: Secured;
test.before(async () => {
  cluster = await Secured.start();
  // A moment after its beginning a leadership writes of itself.
  await until(() => [...cluster.leader.rows().keys()].some((key) => key.startsWith("l/")), "the record of the leadership");
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

/** To the leader, always over the same connection. */
const plainly = (): Way => {
  const client = cluster.leader.client();
  return { client: () => client };
};
const as = (kind: "anybody" | "agent" | "framework") => (): Way => cluster.person(kind).at(cluster.leader);

/** `own`: what it may add to the registry. */
for (const { who, open, own } of [
  { who: "somebody over a plain connection", open: plainly },
  { who: "somebody without a certificate", open: as("anybody") },
  { who: "an agent", open: as("agent"), own: "a/" },
  { who: "a framework", open: as("framework"), own: "f/" },
]) {
  test.serial(`${who} changes nothing of others, who are served meanwhile`, async (t) => {
    const { leader } = cluster;
    const before = leader.rows();
    const way = open();
    let isOver = false;
    const programs = [garbledCalls, nestedGroups, emptyCalls, garbledReports, greetings].map((program) => program(way));
    void Promise.allSettled(programs).then(() => (isOver = true));
    let answers = 0;
    // Judged afterwards: a failure must not leave the programs running when the cluster is closed.
    const codes = new Set<number>();
    while (!isOver) {
      codes.add((await cluster.person("viewer").order(leader, { $case: "getStatus", value: {} })).code);
      if (!isOver) answers += 1;
    }
    await Promise.all(programs);
    t.deepEqual([...codes], [200]);
    t.true(answers > 0);
    const after = leader.rows();
    t.deepEqual(
      [...after.keys()].filter((key) => !before.has(key) && (own === undefined || !key.startsWith(own))),
      [],
    );
    for (const [key, row] of before) if (key.startsWith("t/")) t.deepEqual(after.get(key), row, key);
    t.is(await leader.trouble(cluster.person("framework").at(leader)), undefined);
  });
}

test.serial("who cannot show who it is hears why, at each door", async (t) => {
  const other = await Authority.open(await Authority.next(undefined, "another key file", Date.now()), "another key file");
  const expired = await cluster.enrolled(admin, cluster.authority, Date.now() - 20 * YEAR_MS);
  const foreign = await cluster.enrolled(admin, other);
  const doors = [(way: Way) => new RawScheduler(way, "f-framework"), (way: Way) => new RawAgent(way, "agent")];
  for (const [way, why] of [
    [plainly(), /takes TLS only/],
    [cluster.person("anybody").at(cluster.leader), /requires authentication/],
    [expired.at(cluster.leader), /has expired/],
    [foreign.at(cluster.leader), /not issued by a CA of this cluster/],
  ] as const) {
    for (const open of doors) {
      const stream = open(way);
      await until(() => stream.ended, "a refusal");
      t.is(stream.code, Status.UNAUTHENTICATED);
      t.regex(stream.details, why);
    }
  }
  for (const person of [cluster.person("anybody"), expired, foreign]) t.is((await person.http(cluster.leader, "GET", "/state")).code, 401);
});
