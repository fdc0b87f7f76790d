/** The permissions and limits of an agent's calls for images, with real TLS. */
import { promisify } from "node:util";
import test from "ava";
import { AgentAccess } from "../../../src/api/agent/agent-access.ts";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { peerBlobReader } from "../../../src/api/grpc/image-client.ts";
import type { ImageServiceOptions } from "../../../src/api/grpc/image-service.ts";
import { KINDS } from "../../../src/core/model/access/caller.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { ImageServiceClient } from "../../../src/wire/gen/mesarch/v1/images.ts";
import { eventually } from "../../support/time/eventually.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";

async function openServer(resolve) {
  const own = await issueCertificate({ kind: "agent", principal: "agent" });
  const security = { tls: { material: () => own, isOptional: false }, callerOf: authentication({ isRequired: true, tokens: [] }) };
  const access = new AgentAccess({ policy: {}, facts: () => undefined, runOf: (id) => id });
  const images: ImageServiceOptions = {
    images: () => ({
      resolve,
      async *readBlob() {
        yield Buffer.from("blob");
      },
    }),
    isServices: (principal) => principal === "services",
    authorizeResolve: (caller) => access.authorizeResolve(caller),
    authorizeRead: (caller) => access.authorizeImageRead(caller),
  };
  return openAgentDoor({
    host: "127.0.0.1",
    port: 0,
    logs: { read: async function* () {} },
    drills: undefined,
    security,
    images,
  });
}

test("only agents read blobs, and only frameworks and admins resolve tags", async (t) => {
  await using server = await openServer(async () => "digest");
  const address = `127.0.0.1:${server.port}`;
  const allowed = { read: [] as string[], resolve: [] as string[] };
  for (const kind of KINDS) {
    const material = await issueCertificate({ kind, principal: kind });
    const credentials = identityCredentials({ material: () => material, server: "agent" });
    const parts = peerBlobReader(credentials)(address, { image: "", proof: "", digest: "", offset: 0 }, new AbortController().signal);
    if (String(await Array.fromAsync(parts, (part) => Buffer.from(part)).catch(() => "")) === "blob") allowed.read.push(kind);
    using channels = new Channels(credentials);
    const client = channels.client(ImageServiceClient, address);
    const answer = await promisify(client.resolveImage.bind(client))({ reference: "web" }).catch(() => undefined);
    if ((answer as { digest?: string } | undefined)?.digest === "digest") allowed.resolve.push(kind);
  }
  t.deepEqual(allowed, { read: ["agent"], resolve: ["framework", "admin"] });
});

test("25.7 a tag is resolved with the caller's identity, and only the services framework may name another", async (t) => {
  await using server = await openServer(async ({ tenant }) => JSON.stringify(tenant ?? "host"));
  const identityOf = async (kind, principal, request) => {
    const material = await issueCertificate({ kind, principal });
    using channels = new Channels(identityCredentials({ material: () => material, server: "agent" }));
    const client = channels.client(ImageServiceClient, `127.0.0.1:${server.port}`);
    return JSON.parse((await promisify(client.resolveImage.bind(client))({ reference: "web", ...request })).digest);
  };
  const named = { owner: "ads", project: "/shop" };
  t.deepEqual(await identityOf("framework", "services", named), { owner: "ads", groups: ["/shop"] });
  t.deepEqual(await identityOf("framework", "services", {}), { owner: "services", groups: [] });
  t.deepEqual(await identityOf("framework", "bob", named), { owner: "bob", groups: [] });
  t.is(await identityOf("admin", "root", {}), "host");
});

test("tenants whose registries hang leave room for the services framework", async (t) => {
  let registry = Promise.withResolvers<string>();
  let handled = 0;
  await using server = await openServer(async ({ reference }) => {
    handled += 1;
    return reference === "slow" ? registry.promise : "digest";
  });
  using connections = new DisposableStack();
  const resolverOf = async (principal) => {
    const material = await issueCertificate({ kind: "framework", principal });
    const channels = connections.use(new Channels(identityCredentials({ material: () => material, server: "agent" })));
    const client = channels.client(ImageServiceClient, `127.0.0.1:${server.port}`);
    return promisify(client.resolveImage.bind(client));
  };
  const calls: Promise<unknown>[] = [];
  for (const resolve of await Promise.all(["a", "b", "c", "d"].map(resolverOf))) {
    for (let count = 0; count < 32; count += 1) calls.push(resolve({ reference: "slow" }).catch(() => (handled += 1)));
  }
  await eventually("all calls to be admitted or refused", () => handled === calls.length);
  const services = await resolverOf("services");
  const answer = await services({ reference: "web" }).catch(String);
  registry.resolve("late");
  await Promise.all(calls);
  t.like(answer, { digest: "digest" });

  registry = Promise.withResolvers<string>();
  handled = 0;
  const ofTenants = Array.from({ length: 48 }, () => services({ reference: "slow" }).catch(() => (handled += 1)));
  await eventually("the calls for three tenants", () => handled === ofTenants.length);
  const ofFourth = await services({ reference: "web" }).catch(String);
  registry.resolve("late");
  await Promise.all(ofTenants);
  t.like(ofFourth, { digest: "digest" }, "they do not shut out another tenant of that framework");
});
