/** Reads the Prometheus metrics of an etcd member. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { get as secureGet } from "node:https";
import { withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { readBody } from "../../util/net/read-body.ts";
import type { EtcdTls } from "./options.ts";

export const QUOTA_METRIC = "etcd_server_quota_backend_bytes";
/** A member's page has a few hundred kilobytes. */
const MAX_BYTES = 4 * 1024 * 1024;
const WANTED_SAMPLES = /^(etcd_(?:disk_wal_fsync_duration_seconds|server_quota_backend_bytes)\S*) (\S+)$/gm;

/** Returns the samples of the storage quota and the fsync latency, by name and labels. Rejects if the page cannot be read. */
export async function readMemberMetrics(address: string, tls: EtcdTls | undefined, timeoutMs: number): Promise<Map<string, number>> {
  using deadline = withDeadline(undefined, timeoutMs);
  const url = `${address}/metrics`;
  const options = { agent: false, signal: deadline.signal, ca: pem(tls?.ca), cert: pem(tls?.certificate), key: pem(tls?.key) };
  const request = (url.startsWith("https:") ? secureGet : get)(url, options).on("error", () => {});
  const [response] = (await once(request, "response")) as [IncomingMessage];
  const { bytes, isTruncated } = await readBody(response, MAX_BYTES);
  if (isTruncated) throw new MesarchError("exhausted", `${url} is larger than ${MAX_BYTES} bytes`);
  const samples = bytes.toString().matchAll(WANTED_SAMPLES);
  return new Map(samples.map(([, name, value]) => [name!, Number(value)]));
}

function pem(bytes: Uint8Array | undefined): Buffer | undefined {
  return bytes && Buffer.from(bytes);
}
