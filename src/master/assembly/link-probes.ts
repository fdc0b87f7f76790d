/** The connections with which a master tests links. */
import { once } from "node:events";
import { get as plainGet, type IncomingMessage } from "node:http";
import { get as secureGet } from "node:https";
import { createSecureContext } from "node:tls";
import { TcpLinkProber } from "../../api/host/tcp-link-prober.ts";
import type { AgentTlsProvider } from "../../core/interfaces/server-security.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import { LINKS_ENDPOINT, parseLinkResults } from "../../core/model/network/links.ts";
import { withDeadline } from "../../util/async/abort.ts";
import { memoized } from "../../util/base/memoized.ts";
import { readBody } from "../../util/net/read-body.ts";
import type { LinkResult } from "../../wire/gen/mesarch/v1/links.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { EtcdTls } from "../etcd/options.ts";
import type { LinkProbes } from "../links/link-watch.ts";

const ASK_TIMEOUT_MS = 8_000;
const MAX_REPLY_BYTES = 16 * 1024;

const contextOf = memoized(({ ca, certificate, key }: EtcdTls) =>
  createSecureContext({ ca: Buffer.from(ca), cert: certificate && Buffer.from(certificate), key: key && Buffer.from(key) }),
);

export function openLinkProbes(etcdTls: () => EtcdTls | undefined, toAgent: AgentTlsProvider | undefined): LinkProbes & Disposable {
  const prober = new TcpLinkProber();
  const probe: LinkProbes["probe"] = async ({ host }, { kind, port }) => {
    const tls = kind === "etcd" || kind === "etcdPeer" ? etcdTls() : undefined;
    return prober.probe(host, port, tls && contextOf(tls));
  };
  return {
    // A certificate may be unusable while it is being replaced.
    probe: (target, port) => probe(target, port).catch(() => "unknown"),
    askAgent: (agent) => askAgent(agent, toAgent).catch(() => []),
    [Symbol.dispose]: () => prober[Symbol.dispose](),
  };
}

async function askAgent({ address, info, principal }: AgentRecord, toAgent: AgentTlsProvider | undefined): Promise<LinkResult[]> {
  if (!info?.port) return [];
  using deadline = withDeadline(undefined, ASK_TIMEOUT_MS);
  const options = { host: hostOf(address), port: info.port, path: LINKS_ENDPOINT, agent: false, signal: deadline.signal };
  const tls = principal === undefined ? undefined : toAgent?.(true, principal);
  if (tls === undefined && principal !== undefined) return [];
  const request = (tls === undefined ? plainGet(options) : secureGet({ ...options, ...tls })).on("error", () => {});
  const [response] = (await once(request, "response", { signal: deadline.signal })) as [IncomingMessage];
  return parseLinkResults((await readBody(response, MAX_REPLY_BYTES)).bytes.toString());
}
