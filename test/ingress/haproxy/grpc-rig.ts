/** An ingress whose route `a.test` leads to a gRPC server on loopback, and a client of that route. */
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import { LOOPBACK, openRig, service } from "./rig.ts";

export const same = (bytes) => bytes;

export async function openGrpcRig(t, port, features = {}) {
  const rig = await openRig(t);
  const [pool] = service(["a.test"], { id: randomBytes(16).toString("hex"), address: LOOPBACK, port }).pools;
  await rig.apply({ api: { pools: [{ ...pool, httpRoutes: [{ ...pool.httpRoutes[0], h2c: true, ...features }] }] } });
  const options = { "grpc.default_authority": "a.test", "grpc.enable_http_proxy": 0 };
  const client = new grpc.Client(`${LOOPBACK}:${rig.options.httpPort}`, grpc.credentials.createInsecure(), options);
  t.teardown(() => client.close());
  const unary = (path, headers = {}) =>
    promisify(client.makeUnaryRequest).call(client, path, same, String, Buffer.from("x"), grpc.Metadata.fromHttp2Headers(headers));
  return { rig, client, unary };
}
