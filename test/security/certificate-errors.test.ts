/** A rejected certificate is reported with its cause, on either side of a connection. */
import test, { type ExecutionContext } from "ava";
import { systemClock } from "../../src/util/async/clock.ts";
import { GrpcMasterDialer } from "../../src/api/grpc/agent-link.ts";
import { openServer } from "../../src/api/grpc/listen.ts";
import { GrpcPeerLinks } from "../../src/api/grpc/peer-links.ts";
import { authentication } from "../../src/security/authentication.ts";
import { Authority } from "../../src/security/authority.ts";
import { makeRequest } from "../../src/security/certificates.ts";
import { identityCredentials } from "../../src/security/channel-credentials.ts";
import type { Kind } from "../../src/core/model/access/caller.ts";
import type { TlsMaterial } from "../../src/core/interfaces/server-security.ts";
import { OperatorClient } from "../../src/sdk/index.ts";
import { ClusterServiceService } from "../../src/wire/gen/mesarch/v1/cluster.ts";
import { Collector } from "../support/collector.ts";

const DAY = 86_400_000;
const newAuthority = async (): Promise<Authority> => Authority.open(await Authority.next(undefined, "key", Date.now() - 100 * DAY), "key");
const [own, other] = [await newAuthority(), await newAuthority()];

async function material(kind: Kind, offsetDays = 0, issuer = own): Promise<TlsMaterial> {
  const { key, request } = await makeRequest();
  return { key, cert: await issuer.issue(request, { kind, principal: "x" }, [], Date.now() + offsetDays * DAY), ca: own.trusted };
}

async function serve(t: ExecutionContext, shown: TlsMaterial): Promise<string> {
  const security = { tls: { material: () => shown, isOptional: false }, callerOf: authentication({ isRequired: true }) };
  const server = await openServer("127.0.0.1:0", security, (grpc) => {
    grpc.addService({ watch: ClusterServiceService.watch }, { watch: (call: { end(): void }) => call.end() });
    new GrpcPeerLinks(systemClock).serve(grpc);
  });
  t.teardown(() => server.close());
  return `127.0.0.1:${server.port}`;
}

const cases = [
  ["an expired server certificate", material("master", -40), material("master"), /has expired by this host's clock \(compare the clocks/],
  ["a server certificate from the future", material("master", 5), material("master"), /not valid yet by this host's clock/],
  ["a server certificate of another CA", material("master", 0, other), material("master"), /another CA issued it/],
  ["a server certificate of an agent", material("agent"), material("master"), /certificate of another kind of process/],
  ["an expired client certificate", material("master"), material("master", -40), /it has expired \(the server's clock shows .*--join-token/],
  ["a client certificate from the future", material("master"), material("master", 5), /it is not valid yet .*compare the clocks/],
  ["a client certificate of another CA", material("master"), material("master", 0, other), /not issued by a CA of this cluster.*mesarch login/],
] as const;

for (const [name, server, client, cause] of cases)
  test(`agents, masters and the SDK report ${name}`, async (t) => {
    const [address, shown] = [await serve(t, await server), await client];
    const credentials = identityCredentials({ material: () => shown, server: "master" });
    using dialer = new GrpcMasterDialer({ credentials });
    t.regex(await dialer.whyNot(address), cause);

    const messages = new Collector<string>();
    using operator = new OperatorClient({ masters: [address], credentials, onNoLeader: messages.add });
    void operator.status().catch((error: Error) => messages.add(error.message));
    await messages.until("the cause in the SDK", (items) => items.some((item) => cause.test(item)));

    const warnings = new Collector<string>();
    const log = { warn: warnings.add };
    await using peers = new GrpcPeerLinks(systemClock, identityCredentials({ material: () => shown, server: "master", log }), log);
    peers.connect(new Set([address]));
    await warnings.until("a warning", ({ length }) => length > 0);
    t.regex(warnings.items[0]!, cause);
  });

test("an agent that has not joined yet does not blame the master's certificate", async (t) => {
  using dialer = new GrpcMasterDialer({ credentials: identityCredentials({ material: () => undefined, server: "master" }) });
  t.regex(await dialer.whyNot(await serve(t, await material("master"))), /this process has no certificate yet/);
});

test("a master that gets its certificate during a handshake does not blame its peer's", async (t) => {
  const shown = await material("master");
  let current: TlsMaterial | undefined;
  // The server asks for its material when the client's handshake has begun.
  const security = { tls: { material: () => (current = shown), isOptional: false }, callerOf: authentication({ isRequired: true }) };
  const server = await openServer("127.0.0.1:0", security, () => {});
  t.teardown(() => server.close());
  const warnings = new Collector<string>();
  using dialer = new GrpcMasterDialer({
    credentials: identityCredentials({ material: () => current, server: "master", log: { warn: warnings.add } }),
  });
  await dialer.whyNot(`127.0.0.1:${server.port}`);
  t.is(current, shown);
  t.deepEqual(warnings.items, []);
});
