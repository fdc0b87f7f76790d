/** Calls one member of a local etcd over gRPC. Its JSON gateway is disabled, because web pages could use it. */
import { openEtcd } from "../../master/etcd/endpoint.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

export type EtcdCall<T> = (etcd: ReturnType<typeof openEtcd>, options: ReturnType<typeof callTimeout>) => Promise<T>;

export async function callEtcd<T>(endpoint: string, timeoutMs: number, call: EtcdCall<T>): Promise<T> {
  const etcd = openEtcd(endpoint, undefined);
  try {
    return await call(etcd, callTimeout(timeoutMs));
  } finally {
    etcd.close();
  }
}
