/** Runs the transport contract over gRPC, against a master's real gRPC server. */
import type { ChannelCredentials } from "@grpc/grpc-js";
import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import type { BoundServer } from "../../../src/api/grpc/listen.ts";
import { openMasterDoors } from "../../../src/api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../../src/api/grpc/peer-links.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { identityCredentials } from "../../../src/security/channel-credentials.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { GrpcTransport } from "../../../src/sdk/transport/grpc-transport.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { ScriptedApi, type ServingMaster, transportContract, type TransportWorld } from "../../contracts/transport-contract.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";

class GrpcWorld implements TransportWorld {
  readonly transport: GrpcTransport;
  readonly #security: ServerSecurity | undefined;
  readonly #servers: BoundServer[] = [];

  constructor(credentials?: ChannelCredentials, security?: ServerSecurity) {
    this.transport = new GrpcTransport(new Channels(credentials));
    this.#security = security;
  }

  async serve(address = "127.0.0.1:0"): Promise<ServingMaster> {
    const api = new ScriptedApi();
    const peers = new GrpcPeerLinks(systemClock);
    const { log } = new TelemetryRecorder();
    const server = await openMasterDoors({ listen: address, peers, log, security: this.#security, doors: () => api as never });
    this.#servers.push(server);
    return { address: `127.0.0.1:${server.port}`, api, kill: server.close };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.transport[Symbol.dispose]();
    for (const server of this.#servers) server.close();
  }
}

const master = await issueCertificate({ kind: "master", principal: "m1" });
const framework = await issueCertificate({ kind: "framework", principal: "ads" });
const security = { tls: { material: () => master, isOptional: false }, callerOf: authentication({ isRequired: true }) };

transportContract(test, "gRPC", () => new GrpcWorld());
transportContract(test, "gRPC over TLS", () => new GrpcWorld(identityCredentials({ material: () => framework, server: "master" }), security));

test("the first watch of an unreachable master fails with the reason, and the next one waits instead of failing immediately", async (t) => {
  await using world = new GrpcWorld();
  const { address, kill } = await world.serve();
  kill();
  const watchUntilEnd = () => new Promise((onEnd) => world.transport.watch(address, { onItem: () => {}, onEnd }));
  const first = await watchUntilEnd();
  t.like(first, { broke: true });
  const start = performance.now();
  t.deepEqual(await watchUntilEnd(), first);
  t.true(performance.now() - start > 500);
});
