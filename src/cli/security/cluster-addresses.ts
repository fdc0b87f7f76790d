/** Reads the addresses of a cluster's daemons from its stored state, for single-host.ts. */
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { CANDIDATES, KeySpace } from "../../master/etcd/keys.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { abortable } from "../../util/async/abort.ts";
import { AgentRecord, CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { EtcdConfig } from "../config/etcd-options.ts";
import { etcdAccess } from "../daemons/etcd-access.ts";

/** A daemon that starts before the masters waits this long for them. */
const MASTERS_TIMEOUT_MS = 2_000;
const AGENT_ROWS = "a/";

/** Returns the addresses of the running masters, of the agents that are not gone, and of etcd's members. */
export async function addressesInEtcd(config: EtcdConfig, signal: AbortSignal): Promise<string[]> {
  const { endpoints, tls } = await etcdAccess(config);
  const keys = new KeySpace(config.etcdPrefix);
  const readFrom = async (endpoint: string): Promise<string[]> => {
    using admin = new EtcdAdmin(endpoint, tls);
    const reading = Promise.all([admin.values(keys.below(CANDIDATES)), admin.values(keys.below(AGENT_ROWS)), admin.members()]);
    const [candidates, agents, members] = await abortable(reading, signal);
    return [
      ...candidates.map((value) => CandidateRecord.decode(value).address),
      ...agents.map((value) => AgentRecord.decode(value)).flatMap(addressUnlessGone),
      // A single member is the one that has responded on loopback, whatever it calls itself.
      ...(members.length > 1 ? members.map(({ peerUrl }) => new URL(peerUrl).host) : []),
    ];
  };
  return Promise.any(endpoints.map(readFrom));
}

/** Returns the addresses of the running masters, and of the agents that are not gone. */
export async function addressesAtMasters(masters: readonly string[], signal: AbortSignal): Promise<string[]> {
  using operator = new OperatorClient({ masters, timeoutMs: MASTERS_TIMEOUT_MS });
  // Only a leader answers, because a master that is still loading the registry would list no agents.
  const options = { signal };
  const [running, agents] = await Promise.all([operator.masters(options), operator.agents(options)]);
  return [...running.map(({ address }) => address), ...agents.flatMap(({ record }) => (record === undefined ? [] : addressUnlessGone(record)))];
}

function addressUnlessGone({ address, standing }: Pick<AgentRecord, "address" | "standing">): string[] {
  return standing?.$case === "goneAt" || address === "" ? [] : [address];
}
