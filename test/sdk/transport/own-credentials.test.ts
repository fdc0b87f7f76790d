/** Client authentication to agents. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { saveIdentity } from "../../../src/security/identity-file.ts";
import { HttpClient } from "../../../src/sdk/transport/http-client.ts";
import { agentHttp, ownCredentials } from "../../../src/sdk/transport/own-credentials.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { issueCertificate } from "../../support/issue-certificate.ts";

test("a client authenticates to an agent over HTTPS with its loaded identity, even after the file is deleted", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "own-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const identity = join(folder, "identity.pem");
  const { key, cert: chain, ca: authorities } = await issueCertificate({ kind: "operator", principal: "bob" });
  await saveIdentity(identity, { key, chain, authorities });
  const agent = await issueCertificate({ kind: "agent", principal: "a1" });
  const { port, close } = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    daemon: "slave(1)",
    routes: [{ path: "/who", handle: (exchange) => exchange.answer(200, exchange.caller.principal) }],
    log: new TelemetryRecorder().log,
    security: { tls: { material: () => agent, isOptional: false }, callerOf: authentication({ isRequired: true }) },
  });
  t.teardown(close);
  const own = ownCredentials({ masters: "127.0.0.1:1", identity });
  rmSync(folder, { recursive: true });
  const address = `127.0.0.1:${port}`;
  using client = new HttpClient(await agentHttp(address, own));
  t.is((await client.request(address, { path: "/who", silenceMs: 10_000 })).text, "bob");
});
