import test from "ava";
import { identityOf, MAX_PEERS } from "../../../../../src/core/model/network/network-policy.ts";
import { differences } from "../../../../../src/frameworks/services/definitions/difference.ts";
import { privilegesOf } from "../../../../../src/frameworks/services/definitions/privileges.ts";
import { readDefinitions } from "../../../../../src/frameworks/services/definitions/read-definitions.ts";
import { writeApp } from "../../../../../src/frameworks/services/definitions/write-app.ts";
import { documentOf } from "../../../../../src/frameworks/common/documents/document.ts";
import { admits, identityOfMember, networkPolicies } from "../../../../../src/frameworks/services/features/isolation/policies.ts";
import { app } from "../../definitions.ts";

const contained = (id: string, fields = {}) => app({ id, networks: [{ name: "cluster" }], ...fields });
const member = (owner: string, id: string, fields = {}, tenant?: string) => ({ owner, tenant, app: contained(id, fields) });

/** The other members that may connect to each service. */
function clientsOf(members) {
  return Object.fromEntries(
    Array.from(networkPolicies(members), ([id, policy]) => [
      id,
      members.filter((each) => each.app.id !== id && admits(policy, identityOfMember(each))).map((each) => each.app.id),
    ]),
  );
}

test("services reach each other if they have the same owner and share a group", (t) => {
  const members = [
    member("ann", "/shop/proxy", { networkGroups: ["front"] }),
    member("ann", "/shop/app", { networkGroups: ["front", "back"] }),
    member("ann", "/shop/db", { networkGroups: ["back"] }),
    member("ann", "/blog/web"),
    member("ann", "/blog/db"),
    member("bob", "/spy/a", { networkGroups: ["back", "/blog"] }),
  ];
  t.deepEqual(clientsOf(members), {
    "/shop/proxy": ["/shop/app"],
    "/shop/app": ["/shop/proxy", "/shop/db"],
    "/shop/db": ["/shop/app"],
    "/blog/web": ["/blog/db"],
    "/blog/db": ["/blog/web"],
    "/spy/a": [],
  });
});

test("allowFrom admits a group, another owner's group, an owner, or everything, in one direction", (t) => {
  const members = [
    member("ann", "/a/db", { allowFrom: ["/reports"] }),
    member("ann", "/b/db", { allowFrom: [{ owner: "bob", group: "/x" }] }),
    member("ann", "/c/db", { allowFrom: [{ owner: "bob" }] }),
    member("ann", "/d/db", { allowFrom: ["*"] }),
    member("ann", "/reports/job", { networkGroups: ["/reports", "other"] }),
    member("bob", "/x/web"),
    member("bob", "/y/web", { networkGroups: ["/reports", "y"] }),
    member("bob", "/z/plain", { networks: [{ mode: "host" }] }),
  ];
  const clients = clientsOf(members);
  t.deepEqual(clients["/a/db"], ["/reports/job"]);
  t.deepEqual(clients["/b/db"], ["/x/web"]);
  t.deepEqual(clients["/c/db"], ["/x/web", "/y/web", "/z/plain"]);
  t.is(clients["/d/db"].length, members.length - 1);
  t.deepEqual([clients["/reports/job"], clients["/x/web"], clients["/z/plain"]], [[], ["/z/plain"], undefined]);
  t.true(admits(networkPolicies(members).get("/c/db"), identityOf("bob", ["/"])));
});

test("an admin's service in a tenant's project is in that tenant's groups", (t) => {
  const members = [member("ann", "/shop/db"), member("admin", "/shop/tool", {}, "ann"), member("admin", "/own/web")];
  t.deepEqual(clientsOf(members), { "/shop/db": ["/shop/tool"], "/shop/tool": ["/shop/db"], "/own/web": [] });
});

test("an admitted owner with too many groups displaces no other client", (t) => {
  const db = member("ann", "/shop/db", { allowFrom: [{ owner: "bob" }, { owner: "cy" }] });
  const others = [member("ann", "/shop/web", { networkGroups: ["/shop", "front"] }), member("cy", "/cy/web")];
  const flood = Array.from({ length: 600 }, (_, i) => member("bob", `/bob${i}/web`));
  const policy = networkPolicies([...flood, db, ...others]).get("/shop/db");
  t.is(policy.peers.length, MAX_PEERS);
  for (const other of others) t.true(admits(policy, identityOfMember(other)), other.app.id);
  t.deepEqual(networkPolicies([...others, db, ...flood.toReversed()]).get("/shop/db"), policy);
});

test("the fields are normalized, and can be read again", (t) => {
  const read = contained("/shop/db", { networkGroups: ["b", "/shop", "b"], allowFrom: ["/reports", { owner: "bob" }, "*"], outbound: false });
  t.like(read, { networkGroups: ["/shop", "b"], allowFrom: [{ group: "/reports" }, { owner: "bob" }, "*"], outbound: false });
  t.deepEqual(differences(app(JSON.parse(JSON.stringify(writeApp(read)))), read), []);
});

test("a field that could admit more than was meant is refused", (t) => {
  const clients = [{}, { owner: "bob", groups: ["a"] }, { owner: "bob", group: null }, { owner: "" }, "/Shop", "/shop/", "a b"];
  for (const client of clients) t.throws(() => contained("/db", { allowFrom: [client] }), { code: "invalid" }, JSON.stringify(client));
  t.throws(() => contained("/db", { networkGroups: [] }), { message: /is empty/ });
});

test("networkGroups causes a warning on the host's network", (t) => {
  const { warnings } = readDefinitions(documentOf({ id: "web", cmd: "serve", networkGroups: ["a"] }));
  t.like(warnings, [{ field: "networkGroups" }]);
});

test("groups and clients outside a project are privileges", (t) => {
  const gained = (id: string, fields, project = "/shop") =>
    privilegesOf(contained(id, fields), project).filter((each) => /group|connections/.test(each));
  t.deepEqual(gained("/shop/db", { networkGroups: ["/shop", "/shop/a", "shop_back"], allowFrom: ["shop_front"], outbound: false }), []);
  for (const group of ["/", "/shopping", "proxy", "blog_back", "shop_two_back"]) {
    t.deepEqual(gained("/shop/db", { networkGroups: [group] }), [`the network group ${group}`]);
    t.deepEqual(gained("/shop/db", { allowFrom: [group] }), [`connections from ${group} to /shop/db`]);
  }
  for (const client of ["*", { owner: "bob" }, { owner: "bob", group: "/shop" }]) t.is(gained("/shop/db", { allowFrom: [client] }).length, 1);
  t.deepEqual(gained("/web", {}, "/web"), ["the network group /"]);
});
