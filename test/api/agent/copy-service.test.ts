/** The gRPC transport between agents, with real TLS. */
import { createHash, randomBytes } from "node:crypto";
import test, { type ExecutionContext } from "ava";
import { AgentAccess } from "../../../src/api/agent/agent-access.ts";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { GrpcCopyTransport } from "../../../src/api/grpc/copy-client.ts";
import type { Policy } from "../../../src/core/authorization/policy.ts";
import { endOfGeneration } from "../../../src/core/copies/ancestry.ts";
import type { CopySource, FetchAnswer, FetchRequest, RenewRequest } from "../../../src/core/interfaces/copy-transport.ts";
import type { ServerSecurity, TlsMaterial } from "../../../src/core/interfaces/server-security.ts";
import type { AccessError } from "../../../src/core/model/access/access.ts";
import { type Kind, KINDS } from "../../../src/core/model/access/caller.ts";
import { COPY_LIMITS } from "../../../src/core/model/volumes/copy-labels.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { eventually } from "../../support/time/eventually.ts";
import { issueCertificate, newAuthority } from "../../support/issue-certificate.ts";

const NEVER = new AbortController().signal;
const MEBIBYTE = 1024 * 1024;
/** It has every field, because the wire silently drops one that copies.proto lacks. */
const ANSWER: Required<FetchAnswer> = {
  set: {
    state: { lineage: "l", generation: 1_700_000_000_000, role: "writer" },
    snapshots: ["1-2"],
    began: "1-1",
    ancestry: ["1-1", endOfGeneration(1_700_000_000_000)],
    growingBytes: 5_000,
  },
  problem: { code: "outdated", message: "behind", isRolledBack: true },
  snapshot: "1-2",
  parent: "1-1",
  waitsFor: "host",
};
const certificateOf = (kind: Kind): Promise<TlsMaterial> => issueCertificate({ kind, principal: kind });
const agentCertificate = await certificateOf("agent");

interface Setup {
  /** Without one, the server has no security. */
  readonly certificate?: TlsMaterial | undefined;
  readonly policy?: Policy;
  readonly data?: (signal: AbortSignal) => AsyncIterable<Uint8Array>;
  readonly recheck?: () => AccessError | undefined;
}

async function serve(t: ExecutionContext, { certificate, policy = {}, data = async function* () {}, recheck }: Setup) {
  const received: (FetchRequest | RenewRequest)[] = [];
  const source: CopySource = {
    fetch: (request, receive, signal) => (received.push(request), receive(ANSWER, data(signal))),
    renew: async (request) => (received.push(request), { token: `after ${request.token}`, againMs: 5 }),
  };
  const identify = authentication({ isRequired: true, tokens: [] });
  const security: ServerSecurity | undefined = certificate && {
    tls: { material: () => certificate, isOptional: false },
    callerOf: async (presented) => ({ ...(await identify(presented)), ...(recheck && { recheck }) }),
  };
  const access = new AgentAccess({ policy, facts: () => undefined, runOf: (id) => id });
  const copies = { source: () => source, authorize: access.authorizeCopies.bind(access) };
  const server = await openAgentDoor({ host: "127.0.0.1", port: 0, logs: { read: async function* () {} }, drills: undefined, security, copies });
  t.teardown(() => server[Symbol.asyncDispose]());
  const set = { agentId: "a", address: `127.0.0.1:${server.port}`, volumeId: "v" };
  const common = { source: set, target: set, ownership: { role: "db", principal: "", owner: "" }, lineage: "l", generation: 1_700_000_000_000 };
  const fetch: FetchRequest = { ...common, purpose: "round", snapshots: [], reached: "1-1", needsAll: true, project: "shop" };
  return { received, fetch, renew: { ...common, leaseSerial: 1_700_000_000_001, token: "t" } };
}

function client(t: ExecutionContext, material: TlsMaterial | undefined): GrpcCopyTransport {
  const transport = new GrpcCopyTransport(material && identityCredentials({ material: () => material, server: "agent" }));
  t.teardown(() => transport[Symbol.dispose]());
  return transport;
}

async function digestOf(_: FetchAnswer, data: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of data) hash.update(chunk);
  return hash.digest("hex");
}

for (const certificate of [agentCertificate, undefined]) {
  test(`an agent fetches and renews, ${certificate ? "with" : "without"} security (21.1)`, async (t) => {
    const bytes = randomBytes(5 * MEBIBYTE);
    const { fetch, renew, received } = await serve(t, {
      certificate,
      data: async function* () {
        yield* [new Uint8Array(), bytes.subarray(0, 7), bytes.subarray(7)];
      },
    });
    const transport = client(t, certificate);
    const snapshots = Array.from({ length: COPY_LIMITS.snapshots }, (_, i) => `1700000000000-${1_700_000_000_000 + i}`);
    const [answer, digest] = await transport.fetch({ ...fetch, snapshots }, async (...given) => [given[0], await digestOf(...given)], NEVER);
    t.like(answer, ANSWER);
    t.is(digest, createHash("sha256").update(bytes).digest("hex"));
    t.like(await transport.renew(renew, NEVER), { token: "after t", againMs: 5 });
    t.like(received, [{ ...fetch, snapshots, leaseSerial: undefined, caller: certificate && "agent" }, renew]);
  });
}

test("no caller but an agent of this cluster reaches the source (21.1)", async (t) => {
  const { fetch, renew, received } = await serve(t, { certificate: agentCertificate });
  const foreign = await issueCertificate({ kind: "agent", principal: "agent" }, Date.now(), await newAuthority());
  const others = await Promise.all(KINDS.filter((kind) => kind !== "agent" && kind !== "executor").map(certificateOf));
  for (const material of [...others, { ...foreign, ca: agentCertificate.ca }, { ...agentCertificate, key: "", cert: "" }, undefined]) {
    const expected = others.includes(material!) ? { message: /only an agent may/ } : { code: "unavailable" };
    await t.throwsAsync(client(t, material).fetch(fetch, digestOf, NEVER), expected);
    await t.throwsAsync(client(t, material).renew(renew, NEVER), expected);
  }
  t.deepEqual(received, []);
});

test("without authentication, ACLs that close the sandboxes close the snapshots too (21.1)", async (t) => {
  const { fetch } = await serve(t, { policy: { acls: { permissive: false, entries: {} } } });
  await t.throwsAsync(client(t, undefined).fetch(fetch, digestOf, NEVER), { message: /ACLs forbid/ });
});

test("an agent sends nothing to a server that is not an agent (21.1)", async (t) => {
  const { fetch, received } = await serve(t, { certificate: await certificateOf("framework") });
  await t.throwsAsync(client(t, agentCertificate).fetch(fetch, digestOf, NEVER), { message: /certificate of another kind/ });
  t.deepEqual(received, []);
});

test("an invalid request is refused before it reaches the source (21.1)", async (t) => {
  const { fetch, received } = await serve(t, {});
  for (const invalid of [{ snapshots: ["../1"] }, { generation: 0.5 }, { purpose: "take" }, { ownership: undefined }]) {
    await t.throwsAsync(client(t, undefined).fetch({ ...fetch, ...invalid } as FetchRequest, digestOf, NEVER), { message: /no valid/ });
  }
  t.deepEqual(received, []);
});

test("a transfer that breaks off rejects, and does not just end (21.3)", async (t) => {
  const { fetch } = await serve(t, {
    data: async function* () {
      yield new Uint8Array(10);
      throw new MesarchError("unavailable", "the disk has failed");
    },
  });
  await t.throwsAsync(client(t, undefined).fetch(fetch, digestOf, NEVER), { code: "unavailable", message: /the disk has failed/ });
});

test("a receiver that does not read stops the source, while renewals pass; its abort ends the transfer (21.3)", async (t) => {
  let [sentBytes, hasEnded] = [0, false];
  const { fetch, renew } = await serve(t, {
    data: async function* () {
      try {
        for (; ; sentBytes += MEBIBYTE) yield new Uint8Array(MEBIBYTE);
      } finally {
        hasEnded = true;
      }
    },
  });
  const [transport, stop] = [client(t, undefined), new AbortController()];
  const receive = async (answer: FetchAnswer, data: AsyncIterable<Uint8Array>): Promise<string> => {
    for (let i = 0; i < 200; i++) await transport.renew(renew, NEVER);
    stop.abort();
    return digestOf(answer, data);
  };
  await t.throwsAsync(transport.fetch(fetch, receive, stop.signal), { code: "unavailable" });
  await eventually("the end of the source's stream", () => hasEnded);
  t.true(sentBytes <= 8 * MEBIBYTE, `${sentBytes} bytes`);
});

test("a transfer ends when its caller is revoked (21.1)", async (t) => {
  let denial: AccessError | undefined;
  const { fetch } = await serve(t, {
    certificate: agentCertificate,
    recheck: () => denial,
    data: async function* (signal) {
      denial = { code: "unauthenticated", message: "its certificate was revoked" };
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      yield new Uint8Array(1);
    },
  });
  await t.throwsAsync(client(t, agentCertificate).fetch(fetch, digestOf, NEVER), { message: /revoked/ });
});
