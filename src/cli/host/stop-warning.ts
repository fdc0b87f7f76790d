/** Finds out what the cluster loses if daemons of this host stop. It asks etcd, so it needs neither a login nor a leader. */
import { readCandidates } from "../../master/etcd/candidates.ts";
import { EtcdClient } from "../../master/etcd/client.ts";
import { KeySpace } from "../../master/etcd/keys.ts";
import { compileEtcdOptions, type EtcdOptions } from "../../master/etcd/options.ts";
import { abortable, timeoutSignal } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";
import { CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { lossWarning } from "../spare-masters.ts";
import { ownEtcd } from "./etcd-member.ts";
import { readText } from "./files.ts";
import type { Host } from "./host.ts";
import type { HostDaemon } from "./layout.ts";
import { listMembers } from "./members.ts";

/** The stop must not wait for its warning, least of all while other hosts are silent. */
const TIMEOUT_MS = 2_000;
const PROBE_MS = 1_000;

/** Never rejects: a cluster that cannot be examined must not keep its operator from stopping a daemon. */
export async function stopWarning(host: Host, daemons: readonly HostDaemon[]): Promise<string | undefined> {
  const stopped = daemons.filter((daemon) => daemon === "etcd" || daemon === "master");
  if (stopped.length === 0) return undefined;
  const signal = timeoutSignal(scaled(TIMEOUT_MS));
  return await abortable(examine(host, stopped, signal), signal).catch(() => undefined);
}

async function examine(host: Host, stopped: readonly HostDaemon[], signal: AbortSignal): Promise<string | undefined> {
  const { name } = host.record;
  const own = await ownEtcd(host);
  const others = (await readText(host.paths.etcdMembers))?.match(/\S+/g) ?? [];
  const members = await listMembers({ ...own, endpoints: [...new Set([...own.endpoints, ...others])] }, scaled(PROBE_MS));
  const voters = members.filter(({ state }) => state !== "learner");
  const healthy = voters.filter(({ state }) => state === "leader" || state === "follower");
  if (healthy.length === 0) return undefined;
  const masters = await runningMasters({ ...own, endpoints: healthy.map(({ clientUrl }) => clientUrl) }, signal);
  const loss = {
    masters: stopped.includes("master") && masters.has(name) ? 1 : 0,
    members: stopped.includes("etcd") && healthy.some((member) => member.name === name) ? 1 : 0,
  };
  const redundancy = { masters: masters.size, members: voters.length, healthyMembers: healthy.length };
  return lossWarning(`stopping ${stopped.join(" and ")} on ${name}`, redundancy, loss);
}

/** A master that has crashed counts until its lease has expired, which takes seconds. */
async function runningMasters(etcd: EtcdOptions, signal: AbortSignal): Promise<Set<string>> {
  const config = compileEtcdOptions(etcd);
  const client = new EtcdClient(config);
  const { candidates } = await readCandidates(client, new KeySpace(config.prefix), signal).finally(() => client.close());
  return new Set(candidates.map(({ value }) => CandidateRecord.decode(value).master));
}
