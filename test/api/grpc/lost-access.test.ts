/** Open gRPC streams and connections of callers that lose access (1.7). */
import { type ChannelCredentials, credentials, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { requirePermission } from "../../../src/api/permission.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { requireCaller, endOnLostAccess } from "../../../src/api/grpc/authentication.ts";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import { readCredentials } from "../../../src/security/guests.ts";
import type { Checked } from "../../../src/core/model/checked.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import { ClusterServiceClient, ClusterServiceService, LeaderView } from "../../../src/wire/gen/mesarch/v1/cluster.ts";
import { eventually } from "../../support/time/eventually.ts";
import { issueCertificate, newAuthority } from "../../support/issue-certificate.ts";

function valueOf<T>(checked: Checked<T>): T {
  if (!checked.ok) throw new Error(checked.error);
  return checked.value;
}

const basic = (login: string): string => `Basic ${Buffer.from(login).toString("base64")}`;

/** Starts a server whose streams stay open. Returns a function that makes a client of it. */
async function serve(t: ExecutionContext, security: ServerSecurity, policy = {}) {
  const watch = (stream): void => {
    stream.on("error", () => {});
    requirePermission(policy, requireCaller(stream), "viewLog");
    stream.write(LeaderView.fromPartial({ master: requireCaller(stream).principal }));
    endOnLostAccess(stream);
  };
  const server = await openServer("127.0.0.1:0", security, (grpc) => grpc.addService(ClusterServiceService, { watch }));
  t.teardown(() => server.close());
  return (channel: ChannelCredentials = credentials.createInsecure()) => {
    const client = new ClusterServiceClient(`127.0.0.1:${server.port}`, channel, { "grpc.use_local_subchannel_pool": 1 });
    t.teardown(() => client.close());
    return async (authorization?: string) => {
      const metadata = new Metadata();
      if (authorization !== undefined) metadata.set("authorization", authorization);
      const stream = client.watch({}, metadata);
      const ended = new Promise<ServiceError>((resolve) => stream.on("error", resolve));
      const first = await Promise.race([ended, new Promise<LeaderView>((resolve) => stream.once("data", resolve))]);
      const isOpen = async (): Promise<boolean> => (stream.cancel(), (await ended).code === status.CANCELLED);
      return { principal: "master" in first ? first.master : undefined, ended, isOpen };
    };
  };
}

test("1.7: a stream ends when its principal's rights change, but not when its password does", async (t) => {
  const file = (kind: string, secret: string) =>
    valueOf(
      readCredentials({
        credentials: [
          { principal: "ann", secret: "a", kind },
          { principal: "bob", secret, kind: "operator" },
        ],
      }),
    );
  let known = file("admin", "b");
  const open = (await serve(t, { callerOf: authentication({ isRequired: true, credentials: () => known }) }))();
  const [bob, ann] = [await open(basic("bob:b")), await open(basic("ann:a"))];
  known = file("operator", "new");
  t.like(await ann.ended, { code: status.UNAVAILABLE, details: "the rights of principal 'ann' have changed; connect again" });
  t.true(await bob.isOpen());
  t.is((await open(basic("ann:a"))).principal, "ann");
});

test("1.7: a stream ends when its token is no longer accepted, and the audit log records it", async (t) => {
  const valid = new Set(["ann", "bob"]);
  const read = async (principal: string) => {
    if (!valid.has(principal)) throw new MesarchError("unauthenticated", "it is not signed by a known key");
    return { kind: "admin", principal } as const;
  };
  const audited: unknown[] = [];
  const audit: ServerSecurity["audit"] =
    ({ principal }) =>
    (_what, _on, code) =>
      void audited.push([principal, code]);
  const open = (await serve(t, { callerOf: authentication({ isRequired: true, tokens: [read] }), audit }))();
  const [bob, ann] = [await open("Bearer bob"), await open("Bearer ann")];
  valid.delete("ann");
  t.like(await ann.ended, { code: status.UNAUTHENTICATED, details: "it is not signed by a known key" });
  t.deepEqual(audited, [["ann", 401]]);
  t.is((await open("Bearer ann")).principal, undefined);
  t.true(await bob.isOpen());
});

test("1.7: reloaded ACLs end the streams that they forbid, and no others", async (t) => {
  const tokens = [async (principal: string) => ({ kind: "admin", principal }) as const];
  const policy = { acls: valueOf(readAcls({ permissive: true })) };
  const open = (await serve(t, { callerOf: authentication({ isRequired: true, tokens }) }, policy))();
  const [bob, ann] = [await open("Bearer bob"), await open("Bearer ann")];
  policy.acls = valueOf(readAcls({ access_mesos_logs: [{ principals: { values: ["ann"] }, logs: { type: "NONE" } }] }));
  t.like(await ann.ended, { code: status.PERMISSION_DENIED });
  t.true(await bob.isOpen());
});

test("1.7: removing a CA ends the connections that depend on it, and the client continues with its new certificate", async (t) => {
  const other = await newAuthority();
  const own = await issueCertificate({ kind: "master", principal: "m" });
  let material = { ...own, ca: own.ca + other.trusted };
  const tls = { material: () => material, isOptional: false };
  const connect = await serve(t, { tls, callerOf: authentication({ isRequired: true, material: () => material }) });
  const bobs = await issueCertificate({ kind: "admin", principal: "bob" });
  let anns = { ...(await issueCertificate({ kind: "admin", principal: "ann" }, Date.now(), other)), ca: own.ca };
  const asAnn = connect(identityCredentials({ material: () => anns, server: "master" }));
  const [bob, ann] = [await connect(identityCredentials({ material: () => bobs, server: "master" }))(), await asAnn()];
  t.is(ann.principal, "ann");
  anns = await issueCertificate({ kind: "admin", principal: "ann again" });
  material = own;
  t.like(await ann.ended, {
    code: status.UNAVAILABLE,
    details: "the CA of this connection's client certificate is no longer trusted; connect again",
  });
  t.is(await eventually("a new connection", async () => (await asAnn()).principal), "ann again");
  t.true(await bob.isOpen());
});

test("1.7: a certificate that expires on an open connection is no longer accepted", async (t) => {
  const [own, anns] = [await issueCertificate({ kind: "master", principal: "m" }), await issueCertificate({ kind: "admin", principal: "ann" })];
  let aheadMs = 0;
  const clock = { ...systemClock, wall: () => Date.now() + aheadMs };
  const connect = await serve(t, { tls: { material: () => own, isOptional: false }, callerOf: authentication({ isRequired: true, clock }) });
  const open = connect(identityCredentials({ material: () => anns, server: "master" }));
  const ann = await open();
  t.is(ann.principal, "ann");
  aheadMs = 31 * 86_400_000;
  t.like(await ann.ended, { code: status.UNAVAILABLE, details: "the client certificate of this connection has expired; connect again" });
  t.is((await open()).principal, undefined);
});
