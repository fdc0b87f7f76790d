/** Which connected clients a master asks to renew, and which it counts as depending on an old CA. */
import test from "ava";
import { forgetRefusal } from "../../../src/core/model/access/renewals.ts";
import { CertificateHolders } from "../../../src/security/replacement/certificate-holders.ts";
import { withCaStates } from "../../../src/security/replacement/credential-states.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const [OLD, NEW] = ["old CA", "new CA"];

function master() {
  const clock = new ManualClock();
  const holders = new CertificateHolders(clock);
  const asked = [];
  holders.setAuthorities([OLD]);
  clock.advance(60_000);
  const connect = (kind, principal, { host = "10.0.0.1", issuer = OLD, reports = true } = {}) => {
    const stream = holders.follow({ kind, principal, credential: { type: "certificate", id: `id of ${principal}`, issuer } }, host);
    const report = (held, trustsOthers = false) => stream.report({ issuer: held, trustsOthers }, () => asked.push(principal));
    if (reports) report(issuer);
    return { report, close: stream.close };
  };
  return { clock, holders, asked, connect };
}

test("1.10: a master asks 20 clients a second to renew, and repeats that only for those that have not", (t) => {
  const { clock, holders, asked, connect } = master();
  const agents = Array.from({ length: 100 }, (_, index) => connect("agent", `a${index}`));
  t.deepEqual(asked, []);
  holders.setAuthorities([OLD, NEW]);
  clock.advance(999);
  t.is(asked.length, 20);
  clock.advance(4_000);
  t.is(new Set(asked.splice(0)).size, 100);

  for (const agent of agents.slice(2)) agent.report(NEW, true);
  agents[0].close();
  t.like(holders.renewals(), { connected: 99, pending: 1, renewing: 1, examples: [{ kind: "agent", principal: "a1" }] });
  clock.advance(10_000);
  t.deepEqual(asked.splice(0), ["a1"]);
  agents[1].report(NEW, true);
  clock.advance(60_000);
  t.deepEqual(asked, []);
  t.is(forgetRefusal(holders.renewals()), undefined);
});

test("1.10: a client that still trusts a forgotten CA is asked to renew, and one that is ahead of the master is not", (t) => {
  const { clock, holders, asked, connect } = master();
  connect("agent", "a", { issuer: NEW }).report(NEW, true);
  holders.setAuthorities([OLD, NEW]);
  clock.advance(60_000);
  t.deepEqual(asked, []);
  holders.setAuthorities([NEW]);
  t.deepEqual(asked, ["a"]);
});

test("1.10: a stream that reports nothing is pending until the same identity on the same host is seen with the new CA", (t) => {
  const { holders, connect } = master();
  for (const host of ["10.0.0.1", "10.0.0.2"]) connect("framework", "ads", { host, reports: false });
  holders.setAuthorities([OLD, NEW]);
  connect("framework", "ads", { host: "10.0.0.1", issuer: NEW }).close();
  const refusal = forgetRefusal(holders.renewals());
  t.is(refusal.code, "conflict");
  t.regex(refusal.message, /locked out: framework ads at 10\.0\.0\.2 \(cannot renew on request\)$/);
  t.regex(refusal.remedy, /^Upgrade .* --force/);
});

test("1.10: a master that has just started or been elected refuses to forget, because its clients have not connected yet", (t) => {
  const clock = new ManualClock();
  const holders = new CertificateHolders(clock);
  holders.setAuthorities([OLD, NEW]);
  t.regex(forgetRefusal(holders.renewals()).message, /only just started/);
  clock.advance(10_000);
  t.is(forgetRefusal(holders.renewals()), undefined);
  holders.expectClients();
  t.regex(forgetRefusal(holders.renewals()).message, /only just started/);
});

test("1.10: after a reset of the CA, a master asks no holder of the previous one to renew", (t) => {
  const { clock, holders, asked, connect } = master();
  connect("agent", "before");
  holders.setAuthorities([NEW]);
  connect("agent", "after").report(OLD, true);
  clock.advance(60_000);
  t.deepEqual(asked, []);
});

test("1.10: the list shows each identity's CA, from its holder if that is connected, and otherwise from its record", (t) => {
  const { holders, connect } = master();
  connect("agent", "off").close();
  connect("framework", "unsaved");
  holders.setAuthorities([OLD, NEW]);
  const authorities = [
    { name: OLD, fingerprint: "aaaa", createdMs: 0 },
    { name: NEW, fingerprint: "bbbb", createdMs: 50_000 },
  ];
  const issued = Object.entries({ "id of unsaved": "bb", laptop: "aa", renewed: "bb", ancient: "cc" }).map(([id, authority]) => ({ id, authority }));
  const credentials = [
    ...issued.map(({ id }) => ({ id })),
    ...[10_000, 90_000].map((issuedMs) => ({ id: "of an older master", issuedMs })),
    ...["off", "never seen"].map((principal) => ({ id: "", agentId: "a", principal })),
  ];
  t.deepEqual(
    withCaStates({ credentials, next: "" }, issued, authorities, holders).credentials.map(({ ca }) => ca),
    ["old", "old", "current", "forgotten", "old", "current", "old", "unknown"],
  );
});

test("1.10: a token whose CA an older master did not record has ended if it is older than every trusted CA", (t) => {
  const { holders } = master();
  holders.setAuthorities([NEW]);
  const createdMs = 86_400_000;
  const issued = [
    { id: "token from before", isToken: true, issuedMs: 0 },
    { id: "token from a slow clock", isToken: true, issuedMs: createdMs - 5_000 },
    { id: "identity that may have been renewed", isToken: false, issuedMs: 0 },
  ];
  const { credentials } = withCaStates({ credentials: issued }, issued, [{ name: NEW, fingerprint: "bbbb", createdMs }], holders);
  t.deepEqual(
    credentials.map(({ ca }) => ca),
    ["forgotten", undefined, undefined],
  );
});
