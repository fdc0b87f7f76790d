/** The permissions of an agent's calls for images, with real TLS. */
import { promisify } from "node:util";
import test from "ava";
import { AgentAccess } from "../../src/api/agent-access.ts";
import { openAgentDoor } from "../../src/api/grpc/agent-operator-door.ts";
import { peerBlobReader } from "../../src/api/grpc/image-client.ts";
import type { ImageServiceOptions } from "../../src/api/grpc/image-service.ts";
import { KINDS } from "../../src/core/model/caller.ts";
import { authentication } from "../../src/security/authentication.ts";
import { identityCredentials } from "../../src/security/channel-credentials.ts";
import { Channels } from "../../src/sdk/transport/channels.ts";
import { ImageServiceClient } from "../../src/wire/gen/mesarch/v1/images.ts";
import { issueCertificate } from "../support/issue-certificate.ts";

test("only agents read blobs, and only frameworks and admins resolve tags", async (t) => {
  const own = await issueCertificate({ kind: "agent", principal: "agent" });
  const security = { tls: { material: () => own, isOptional: false }, callerOf: authentication({ isRequired: true, tokens: [] }) };
  const access = new AgentAccess({ policy: {}, facts: () => undefined, runOf: (id) => id });
  const images: ImageServiceOptions = {
    images: () => ({
      resolve: async () => "digest",
      async *readBlob() {
        yield Buffer.from("blob");
      },
    }),
    authorizeResolve: (caller) => access.authorizeResolve(caller),
    authorizeRead: (caller) => access.authorizeImageRead(caller),
  };
  await using server = await openAgentDoor({
    host: "127.0.0.1",
    port: 0,
    logs: { read: async function* () {} },
    drills: undefined,
    security,
    images,
  });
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
