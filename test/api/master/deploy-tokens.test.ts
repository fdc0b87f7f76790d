/** The masters' authorization of deploy tokens. */
import test from "ava";
import { Delegation } from "../../../src/api/master/delegation.ts";
import { denial } from "../../../src/core/authorization/policy.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { type Action, rules } from "../../../src/core/authorization/rules.ts";
import { type Grant, grantText, readGrant } from "../../../src/core/model/access/caller.ts";
import { launchRequestOf } from "../../../src/frameworks/services/launch/task-info.ts";
import { type User, Users } from "../../../src/sdk/delegation/users.ts";
import type { AuthorizeRequest } from "../../../src/wire/gen/mesarch/v1/delegation.ts";
import { definitions } from "../../frameworks/services/definitions.ts";

const DEPLOYER: Grant = { kind: "deployer", principal: "bob", project: { id: "/shop", owner: "bob" } };
const launchIn = (role: string) => launchRequestOf(definitions({ id: "web", cmd: "serve", role }).apps[0]!);

/** `recorded` receives the rights that the master stores. */
function authenticate(acceptsDeployers: boolean, owner: Grant | undefined, recorded: unknown[] = []): Promise<User> {
  const policy = { trustedFrameworks: new Map([["services", "services"]]) };
  const operators = { call: async (request: unknown) => void recorded.push(request) };
  const delegation = new Delegation(
    policy,
    operators as never,
    () => undefined,
    () => owner && { grant: grantText(owner), credentialId: "", parents: [], stamp: 0, hasPassword: false },
  );
  const authorize = (request: AuthorizeRequest) => delegation.authorize(request, { kind: "framework", principal: "services" }, async () => DEPLOYER);
  return new Users({ operator: { authorize }, acceptsDeployers }).authenticate({ authorization: "Bearer token" });
}

test("a deployer may only ask who leads, even under permissive ACLs and with the owner's name", (t) => {
  const target = { owner: "bob", onBehalfOf: "bob", roles: ["*"], user: "nobody" };
  for (const policy of [{}, { acls: readAcls({ permissive: true }) }]) {
    t.deepEqual(
      (Object.keys(rules) as Action[]).filter((action) => denial(policy, DEPLOYER, action, target) === undefined),
      ["watchLeader"],
    );
  }
});

test("a grant keeps its project, which cannot be the root", (t) => {
  t.deepEqual(readGrant(grantText(DEPLOYER)), DEPLOYER);
  t.is(readGrant(grantText({ ...DEPLOYER, project: { id: "/", owner: "bob" } }))!.project, undefined);
});

test("a framework that does not ask for deployers, such as cron or an earlier release, cannot authenticate one", async (t) => {
  await t.throwsAsync(authenticate(false, { kind: "admin", principal: "bob" }), { code: "unauthenticated" });
});

test("a deployer's launch is judged by the owner's recorded rights, and changes none", async (t) => {
  const recorded: unknown[] = [];
  const user = await authenticate(true, { kind: "framework", principal: "bob" }, recorded);
  t.like(user, { principal: "deployer:bob", project: DEPLOYER.project });
  t.deepEqual(await user.may("view", [{ owner: { principal: "bob" } }]), [false]);
  await user.authorizeLaunch(launchIn("bob"));
  await t.throwsAsync(user.authorizeLaunch(launchIn("ads")), { code: "refused", message: /may not use the role ads: its roles are / });
  t.deepEqual(recorded, []);
  const revoked = await authenticate(true, undefined);
  await t.throwsAsync(revoked.authorizeLaunch(launchIn("bob")), { code: "refused", message: /'bob' has no rights/ });
});
