import test from "ava";
import { AgentAccess } from "../../../src/api/agent/agent-access.ts";
import { checkEtcdMembers } from "../../../src/cli/diagnostics/etcd-checks.ts";
import { checkLinks } from "../../../src/cli/diagnostics/link-checks.ts";
import { LINKS_ENDPOINT, parseLinkResults } from "../../../src/core/model/network/links.ts";
import { FailedLinks } from "../../../src/wire/gen/mesarch/v1/links.ts";

/** `symptoms` has the result for the agent's port of each tested host. */
function agent(host, symptoms) {
  const results = Object.entries(symptoms).map(([to, symptom]) => ({ host: to, failures: [{ kind: "agent", port: 6051, symptom }] }));
  return { host, name: host, results: parseLinkResults(JSON.stringify(results)) };
}

test("doctor names a link to a host that another agent reaches, but no lost host or stopped daemon", (t) => {
  const agents = [agent("h1", { h2: "ok", h3: "silent", lost: "silent", stopped: "refused" }), agent("h2", { h1: "ok", h3: "ok", lost: "silent" })];
  const messages = checkLinks(agents, []).map(({ message }) => message);
  t.deepEqual(messages, ["the link between h1 and h3 fails: traffic from h1 to h3 gets no answer on TCP 6051 (agent)"]);
  t.deepEqual(checkLinks(agents, [{ from: "h3", to: "h1" }]), [], "the status has it already");
  t.like(checkLinks(agents.slice(1), []), [{ check: "links", status: "ok" }]);
});

test("29.3 doctor neither starts nor removes a member of etcd behind a failed link", (t) => {
  const links = FailedLinks.fromPartial({ links: [{ from: "h1", to: "h2", failures: [{ kind: "etcd", port: 6052, symptom: "silent" }] }] });
  const members = ["h2", "h3"].map((host) => ({ address: `https://${host}:6052`, alarms: [], error: "no answer" }));
  const [behindLink, other] = checkEtcdMembers(members, true, links);
  t.is(behindLink.remedy, "Repair that link: see docs/recover/failed-links.md.");
  t.regex(other.remedy, /Start the member/);
});

test("an invalid response of an agent has no results", (t) => {
  for (const text of ["", "null", "{}", "[null]", '[{"host":1}]', '[{"host":"h","failures":7}]']) t.deepEqual(parseLinkResults(text), []);
});

test("a viewer or a master may have an agent test its links, and a framework or another agent may not", (t) => {
  const authorize = (kind, path) => () => new AgentAccess({ policy: {} }).authorizePathTest({ kind, principal: "caller" }, path);
  for (const kind of ["viewer", "master"]) t.notThrows(authorize(kind, LINKS_ENDPOINT));
  for (const kind of ["framework", "agent"]) t.throws(authorize(kind, LINKS_ENDPOINT));
  t.throws(authorize("master", "/network/connections"));
});
