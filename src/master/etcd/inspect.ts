/** Reads the state and settings of one etcd member, for `mesarch doctor`. It changes nothing. */
import { scaled } from "../../util/async/timeout.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { ANSWER_MAX_MS, Endpoint } from "./endpoint.ts";
import { storeError } from "./faults.ts";
import { HEAD, KeySpace } from "./keys.ts";
import { readMemberMetrics } from "./member-metrics.ts";
import { compileEtcdOptions, type EtcdOptions } from "./options.ts";
import { isWaitingMember } from "./outage-advice.ts";
import { askStatus, type MemberStatus } from "./status.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

export interface MemberReport {
  readonly address: string;
  /** Undefined if the member cannot be reached. `error` then has the reason. */
  readonly status: MemberStatus | undefined;
  readonly error?: string;
  /** The same reason, as Node or gRPC reports it. */
  readonly rawError?: string;
  /** It accepts connections, although it does not answer. */
  readonly isWaiting?: boolean;
  /** The number of voting members of its cluster. Undefined without a quorum. */
  readonly voters?: number | undefined;
  /** Such as NOSPACE. */
  readonly alarms: readonly string[];
  /** etcd's own samples, by name and labels. Empty if `/metrics` cannot be read. */
  readonly metrics: ReadonlyMap<string, number>;
  /** Whether its `--max-txn-ops` allows the largest batch (3.19). Undefined if that could not be determined. */
  readonly acceptsLargeBatches?: boolean | undefined;
}

export async function inspectMember(address: string, options: EtcdOptions): Promise<MemberReport> {
  const endpoint = new Endpoint(address, compileEtcdOptions(options), {
    onStatus: () => {},
    healthyLeader: () => undefined,
    appliedIndexOf: () => 0,
  });
  const { etcd } = endpoint;
  try {
    const status = await askStatus(etcd, callTimeout(ANSWER_MAX_MS));
    const timeout = callTimeout(ANSWER_MAX_MS);
    const [members, alarms, metrics, acceptsLargeBatches] = await Promise.all([
      etcd.cluster.memberList({}, timeout).catch(() => undefined),
      etcd.maintenance.alarm({ action: "Get" }, timeout).catch(() => undefined),
      readMemberMetrics(address, options.tls, scaled(ANSWER_MAX_MS)).catch(() => new Map<string, number>()),
      probeOperationLimit(endpoint, new KeySpace(options.prefix)),
    ]);
    const voters = members?.members.filter(({ isLearner }) => !isLearner).length;
    const alarmNames = alarms?.alarms.map(({ alarm }) => String(alarm).toUpperCase()) ?? [];
    return { address, status, voters, alarms: alarmNames, metrics, acceptsLargeBatches };
  } catch (error) {
    const rawError = String(error);
    const isWaiting = await isWaitingMember({ endpoint: address, error: rawError });
    return { address, status: undefined, error: storeError("status", address, error).message, rawError, isWaiting, alarms: [], metrics: new Map() };
  } finally {
    endpoint.close();
  }
}

/** etcd does not report its limit, but it also counts the operations of a branch that is not taken. So this reads and writes nothing. */
async function probeOperationLimit({ etcd }: Endpoint, keys: KeySpace): Promise<boolean | undefined> {
  const read = { request_range: { key: keys.key(HEAD), serializable: true } };
  // A batch also writes the head.
  const failure = Array.from({ length: limits.largeBatchRows + 1 }, () => read);
  try {
    await etcd.kv.txn({ compare: [], success: [], failure }, callTimeout(ANSWER_MAX_MS));
    return true;
  } catch (error) {
    return String(error).includes("too many operations") ? false : undefined;
  }
}
