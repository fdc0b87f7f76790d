/** Errors on their way out: nothing that anybody said may break the reply (2.18). */
import { Client, credentials, Server, ServerCredentials, type ServiceError } from "@grpc/grpc-js";
import test from "ava";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { bindServer } from "../../../src/api/grpc/listen.ts";
import { toStatus } from "../../../src/api/grpc/status.ts";
import { grpcError } from "../../../src/sdk/errors.ts";

const path = "/test/fail";
const asIs = (bytes: Buffer): Buffer => bytes;
const texts = ["örtlich.test", "\ud800", "a\nb\0c", "100%", "x".repeat(60_000), "日本 😀"];

for (const text of texts) {
  test(`2.18 a reply with ${JSON.stringify(text.slice(0, 12))} in its status arrives`, async (t) => {
    const server = new Server();
    server.addService(
      { fail: { path, requestStream: false, responseStream: false, requestSerialize: asIs, requestDeserialize: asIs, responseSerialize: asIs, responseDeserialize: asIs } },
      { fail: (_: unknown, answer: (error: object) => void) => answer(toStatus(new MesarchError("refused", text, { remedy: text }), `${text}:6050`)) },
    );
    const door = await bindServer(server, "127.0.0.1:0", ServerCredentials.createInsecure());
    const client = new Client(`127.0.0.1:${door.port}`, credentials.createInsecure());
    t.teardown(() => {
      client.close();
      door.close();
    });
    const error = await new Promise<ServiceError>((resolve) => client.makeUnaryRequest(path, asIs, asIs, Buffer.alloc(0), (failed) => resolve(failed!)));
    const told = grpcError(error, "fail");
    t.is(told.code, "refused");
    t.true(told.message.startsWith(`fail: ${text.slice(0, 100).toWellFormed()}`));
    t.true(told.remedy!.startsWith(text.slice(0, 100).toWellFormed()));
    t.deepEqual(error.metadata.get("mesarch-leader"), []);
  });
}

test("a standby's hint names the leader's address", (t) => {
  t.deepEqual(toStatus(new MesarchError("no_leader", "no"), "xn--rtlich-vxa.test:6050").metadata!.get("mesarch-leader"), ["xn--rtlich-vxa.test:6050"]);
});
