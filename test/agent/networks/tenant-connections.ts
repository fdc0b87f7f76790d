/** The places where an agent connects for a tenant. It runs in a network namespace: see isolation-site.ts. */
import { ChannelCredentials } from "@grpc/grpc-js";
import { HostChecks } from "../../../src/agent/health-checks/checks.ts";
import { Sources } from "../../../src/agent/images/sources.ts";
import { peerBlobReader } from "../../../src/api/grpc/image-client.ts";
import { outsideContainers } from "../../../src/api/grpc/outside-containers.ts";
import type { NetworkIdentity } from "../../../src/core/model/network/network-policy.ts";
import { systemClock as clock } from "../../../src/util/async/clock.ts";
import type { TenantConnections } from "../../../src/util/net/connect.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { REGISTRY_PORT } from "./redirecting-registry.ts";

const signal = (): AbortSignal => AbortSignal.timeout(WAIT_TIMEOUT_MS);

/** Each place resolves when it has tried to reach the registry at `host`, with a description of the outcome. */
export function places(connections: TenantConnections, tenant: NetworkIdentity | undefined, host: string): Record<string, () => Promise<string>> {
  const [own, target] = ["127.0.0.1", host].map((each) => `${each}:${REGISTRY_PORT}`);
  const sources = (options = {}) => new Sources({ stallMs: WAIT_TIMEOUT_MS, plainRegistries: [own, target], connections, ...options });
  const resolve = (name: string, from = sources()) => from.resolve(from.parse(name), undefined, signal(), tenant).then(() => "ok");
  const checks = new HostChecks({ clock, connections });
  const check = async (probe) => {
    const result = await checks.run({ ...probe, ...(tenant && { tenant: { identity: tenant, ownPort: REGISTRY_PORT } }) }, WAIT_TIMEOUT_MS, signal());
    return result.reason ?? "ok";
  };
  return {
    tag: () => resolve(`${target}/app:1`),
    redirect: () => resolve(`${own}/redirect/${host}:1`),
    mappedAddress: () => resolve(`${own}/redirect/mapped/${host}:1`),
    tokenRealm: () => resolve(`${own}/realm/${host}:1`),
    redirectOfDefaultRegistry: () => resolve(`redirect/${host}:1`, sources({ registry: `http://${own}` })),
    httpCheck: () => check({ kind: "http", url: `http://${own}/v2/redirect/${host}/` }),
    tcpCheck: () => check({ kind: "tcp", host, port: REGISTRY_PORT }),
    defaultRegistry: () => resolve("app:1", sources({ registry: `http://${target}` })),
    // A pause before a retry ends the attempt.
    pull: async () => {
      const aborted = new AbortController();
      const pausing = {
        ...clock,
        after: (ms, callback) => (ms < 5_000 && aborted.abort(new Error("refuses connections")), clock.after(ms, callback)),
      };
      const source = await sources({ clock: pausing }).open(
        sources().parse(`${own}/redirect/${host}:1`),
        undefined,
        undefined,
        tenant?.owner,
        tenant,
      );
      await source.document(undefined, aborted.signal);
      return source.isIsolated === true ? "ok" : "not marked as isolated";
    },
    peer: async () => {
      const read = peerBlobReader(outsideContainers(ChannelCredentials.createInsecure(), connections));
      return String(await Array.fromAsync(read(target, { image: "", proof: "", agentProof: "", digest: "", offset: 0 }, signal())));
    },
  };
}
