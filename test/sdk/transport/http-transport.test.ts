/** Runs the transport contract over HTTP, against a master's real HTTP server. */
import test from "ava";
import { openMasterHttp } from "../../../src/api/http/master-server.ts";
import type { HttpServer } from "../../../src/api/http/server.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { parseHostPort } from "../../../src/core/model/network/host-port.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import type { HttpClientOptions } from "../../../src/sdk/transport/http-client.ts";
import { HttpTransport } from "../../../src/sdk/transport/http-transport.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { ScriptedApi, type ServingMaster, transportContract, type TransportWorld } from "../../contracts/transport-contract.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";

const master = await issueCertificate({ kind: "master", principal: "m1" });
const framework = await issueCertificate({ kind: "framework", principal: "ads" });
const password = { principal: "web", secret: "hidden" };

class HttpWorld implements TransportWorld {
  readonly transport: HttpTransport;
  readonly #security: ServerSecurity | undefined;
  readonly #servers: HttpServer[] = [];

  constructor(options: HttpClientOptions = {}, security?: ServerSecurity) {
    this.transport = new HttpTransport(options);
    this.#security = security;
  }

  async serve(address = "127.0.0.1:0"): Promise<ServingMaster> {
    const api = new ScriptedApi();
    const views = { ...api.views, view: { leading: true }, leader: { master: "m1" } };
    const { log } = new TelemetryRecorder();
    const listen = parseHostPort(address) ?? { host: "127.0.0.1", port: 0 };
    const services = () => ({ schedulers: api.schedulers, views }) as never;
    const server = await openMasterHttp({ listen, hostname: "127.0.0.1", relay: false, log, services, security: this.#security });
    this.#servers.push(server);
    return { address: `127.0.0.1:${server.port}`, api, kill: server.close };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.transport[Symbol.dispose]();
    for (const server of this.#servers) server.close();
  }
}

transportContract(test, "HTTP", () => new HttpWorld());

/** Every connection must authenticate. */
const callerOf = authentication({
  isRequired: true,
  credentials: () => new Map([[password.principal, { secret: password.secret, grant: { kind: "framework", principal: password.principal } }]]),
});
const authorization = `Basic ${Buffer.from(`${password.principal}:${password.secret}`).toString("base64")}`;

transportContract(test, "HTTP with a password", () => new HttpWorld({ authorization }, { callerOf }));
transportContract(
  test,
  "HTTPS with a certificate",
  () => new HttpWorld({ server: "master", material: () => framework }, { callerOf, tls: { material: () => master, isOptional: false } }),
);
