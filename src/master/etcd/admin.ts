/** The administrative calls of etcd: membership, snapshots and disk space. Each goes to one member and is sent once. */
import type { CallOptions } from "@grpc/grpc-js";
import type { Etcd3, IAlarmMember, IHashKVResponse, IMember } from "etcd3";
import { abortable } from "../../util/async/abort.ts";
import { describeConnectionError, withoutGrpcText } from "../../util/base/connection-errors.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Row } from "../../core/interfaces/registry.ts";
import { StoreCompacted } from "../../core/interfaces/store-errors.ts";
import type { Call } from "./client.ts";
import { openEtcd } from "./endpoint.ts";
import { grpcStreamOf, poolOf } from "./etcd3-internals.ts";
import { isDenied, storeError } from "./faults.ts";
import type { KeyRange, KeySpace } from "./keys.ts";
import { loadRows } from "./load.ts";
import type { EtcdOptions, EtcdTls } from "./options.ts";
import { isWaitingMember, type MemberContact, outageAdvice } from "./outage-advice.ts";
import { askStatus, type MemberStatus } from "./status.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { startTimeout } from "../../util/async/timeout.ts";

const TIMEOUT_MS = 5_000;
const PAGE_ROWS = 200;
/** A snapshot that sends nothing for this long is cancelled. */
const SNAPSHOT_IDLE_MS = 60_000;
/** For calls that process the whole database, or wait for one that does. */
const MAINTENANCE_TIMEOUT_MS = 600_000;
/** A member reads its whole database for a checksum. */
const CHECKSUM_TIMEOUT_MS = 60_000;

type AlarmType = "NOSPACE" | "CORRUPT";

export interface EtcdMember {
  /** In decimal. */
  readonly id: string;
  /** The name and the client URL are empty until the member has started. */
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly isLearner: boolean;
}

/** A connection to one member. Calls reject with the errors of etcd3. */
export class EtcdAdmin implements Disposable {
  readonly endpoint: string;
  readonly #etcd: Etcd3;

  constructor(endpoint: string, tls: EtcdTls | undefined) {
    this.endpoint = endpoint;
    this.#etcd = openEtcd(endpoint, tls);
  }

  /** Connects to the first member that has a quorum, or with `isStale` to any that responds. Rejects with `unavailable` or `refused`. */
  static async connect({ endpoints, tls }: Pick<EtcdOptions, "endpoints" | "tls">, isStale = false): Promise<EtcdAdmin> {
    const all = endpoints.map((endpoint) => new EtcdAdmin(endpoint, tls));
    let chosen: EtcdAdmin | undefined;
    try {
      chosen = await Promise.any(all.map((admin) => admin.#check(isStale).then(() => admin)));
      return chosen;
    } catch (error) {
      const { errors } = error as AggregateError;
      if (errors.some(isDenied)) {
        throw new MesarchError("refused", "etcd does not let this user read its status", {
          remedy: "Check --etcd-cert. etcd 3.6.0 to 3.6.11 show their status only to root, so upgrade such an etcd.",
        });
      }
      const reasons = errors.map(
        (each: Error, index) =>
          `${endpoints[index]} ${each instanceof NoQuorum ? each.message : (describeConnectionError(each.message) ?? `fails (${withoutGrpcText(each.message)})`)}`,
      );
      const contacts = await Promise.all(errors.map((each: Error, index) => contactOf(endpoints[index]!, each)));
      throw new MesarchError("unavailable", `etcd is not available: ${reasons.join("; ")}`, { remedy: outageAdvice(contacts) });
    } finally {
      for (const admin of all) if (admin !== chosen) admin[Symbol.dispose]();
    }
  }

  async #check(isStale: boolean): Promise<void> {
    const { serves } = await this.status();
    if (isStale) return;
    if (!serves) throw new NoQuorum();
    // After a linearizable read, this member has applied everything that was committed before.
    await this.#etcd.kv.range({ key: Buffer.from("health"), count_only: true }, deadline()).catch((error: Error) => {
      if (!isDenied(error)) throw new NoQuorum({ cause: error });
    });
  }

  status(): Promise<MemberStatus> {
    return askStatus(this.#etcd, deadline());
  }

  async members(): Promise<EtcdMember[]> {
    return (await this.#etcd.cluster.memberList({}, deadline())).members.map(memberOf);
  }

  /** A learner does not vote, so the quorum stays the same if it never starts. Returns all members. */
  async addLearner(peerUrl: string): Promise<EtcdMember[]> {
    return (await this.#etcd.cluster.memberAdd({ peerURLs: [peerUrl], isLearner: true }, deadline())).members.map(memberOf);
  }

  /** etcd refuses this until the learner has caught up. */
  async promote(id: string): Promise<void> {
    await this.#etcd.cluster.memberPromote({ ID: id }, deadline());
  }

  async setPeerUrl(id: string, peerUrl: string): Promise<void> {
    await this.#etcd.cluster.memberUpdate({ ID: id, peerURLs: [peerUrl] }, deadline());
  }

  /** etcd refuses this if the remaining members would have no quorum. */
  async remove(id: string): Promise<void> {
    await this.#etcd.cluster.memberRemove({ ID: id }, deadline());
  }

  /** Waits until the member has applied all committed changes. */
  async position(): Promise<{ readonly memberId: string; readonly revision: string }> {
    const { header } = await this.#etcd.kv.range({ key: Buffer.from("health"), count_only: true }, callTimeout(MAINTENANCE_TIMEOUT_MS));
    return { memberId: header.member_id, revision: header.revision };
  }

  /** Discards the history before the revision on all members, and waits until this one has freed its pages, even if it is a repetition. */
  async compact(revision: string): Promise<void> {
    await this.#etcd.kv.compact({ revision, physical: true }, callTimeout(MAINTENANCE_TIMEOUT_MS)).catch((error: unknown) => {
      if (!(storeError("compact", this.endpoint, error) instanceof StoreCompacted)) throw error;
    });
  }

  async defragment(): Promise<void> {
    await this.#etcd.maintenance.defragment(callTimeout(MAINTENANCE_TIMEOUT_MS));
  }

  /** Only etcd's leader accepts this call. */
  async moveLeader(id: string): Promise<void> {
    await this.#etcd.maintenance.moveLeader({ targetID: id }, deadline());
  }

  /** Returns the ids of the members that such an alarm names. Each alarm affects the whole cluster. */
  async alarmedMembers(type: AlarmType): Promise<string[]> {
    return (await this.#alarms(type)).map(({ memberID }) => memberID);
  }

  async clearAlarms(type: AlarmType): Promise<void> {
    for (const alarm of await this.#alarms(type)) await this.#etcd.maintenance.alarm({ ...alarm, action: "Deactivate" }, deadline());
  }

  async #alarms(type: AlarmType): Promise<IAlarmMember[]> {
    const { alarms } = await this.#etcd.maintenance.alarm({ action: "Get" }, deadline());
    return alarms.filter(({ alarm }) => String(alarm).toUpperCase() === type);
  }

  /** Covers all revisions of all keys. It first waits until the member has applied all committed changes. */
  async checksum(): Promise<{ readonly memberId: string; readonly revision: number; readonly checksum: string }> {
    await this.#check(false);
    // etcd3's own method misspells the name of this call.
    const client = poolOf(this.#etcd.maintenance);
    const { header, hash } = await client.exec<IHashKVResponse>("Maintenance", "HashKV", { revision: 0 }, callTimeout(CHECKSUM_TIMEOUT_MS));
    return { memberId: header.member_id, revision: Number(header.revision), checksum: `${header.revision}/${hash}` };
  }

  /** Returns the function that releases the lock, or undefined if the lock is held. It expires by itself after `seconds`. */
  async tryLock(name: string, seconds: number): Promise<(() => Promise<unknown>) | undefined> {
    const { kv, leaseClient } = this.#etcd;
    const key = Buffer.from(name);
    const { ID: lease } = await leaseClient.leaseGrant({ TTL: seconds }, deadline());
    const release = (): Promise<unknown> => leaseClient.leaseRevoke({ ID: lease }, deadline());
    const isFree = { key, target: "Create", result: "Equal", create_revision: 0 } as const;
    const { succeeded } = await kv.txn({ compare: [isFree], success: [{ request_put: { key, value: key, lease } }], failure: [] }, deadline());
    if (succeeded) return release;
    await release();
    return undefined;
  }

  /** Yields the member's database, followed by its SHA-256 digest. */
  async *snapshot(signal: AbortSignal): AsyncGenerator<{ readonly bytes: Buffer; readonly remaining: number }> {
    const stream: SnapshotStream = grpcStreamOf(await this.#etcd.maintenance.snapshot());
    const cancel = (): void => stream.cancel();
    let stopTimeout = startTimeout(SNAPSHOT_IDLE_MS, cancel);
    signal.addEventListener("abort", cancel);
    try {
      signal.throwIfAborted();
      for await (const { blob, remaining_bytes: remaining } of stream) {
        stopTimeout();
        stopTimeout = startTimeout(SNAPSHOT_IDLE_MS, cancel);
        yield { bytes: blob, remaining: Number(remaining) };
      }
    } finally {
      stopTimeout();
      signal.removeEventListener("abort", cancel);
      cancel();
    }
  }

  /** Whether etcd's access control allows administrative calls, such as `snapshot`. It tries one that changes nothing. */
  async isAdministrator(): Promise<boolean> {
    return this.#etcd.auth.userList(deadline()).then(
      () => true,
      (error: unknown) => !isDenied(error),
    );
  }

  /** Reads the values of a range in pages, which may be of different revisions. */
  async values({ start, end }: KeyRange): Promise<Buffer[]> {
    const values: Buffer[] = [];
    for (let key = start; ;) {
      const { kvs, more } = await this.#etcd.kv.range({ key, range_end: end, limit: PAGE_ROWS }, deadline());
      values.push(...kvs.map(({ value }) => value));
      if (!more) return values;
      key = Buffer.concat([kvs.at(-1)!.key, Buffer.of(0)]);
    }
  }

  /** Reads a registry in pages, all at the revision that it returns. It needs no permission beyond these keys. */
  async loadRows(keys: KeySpace, onPage: (rows: readonly Row[]) => Promise<void>, isStale: boolean, signal: AbortSignal): Promise<number> {
    const send = <T>(call: Call<T>): Promise<T> => abortable(call(this.#etcd, callTimeout(SNAPSHOT_IDLE_MS)), signal);
    return (await loadRows({ send, isStale }, keys, onPage)).revision;
  }

  [Symbol.dispose](): void {
    this.#etcd.close();
  }
}

/** Returns undefined if the member does not respond. */
export async function probeMember(endpoint: string, tls: EtcdTls | undefined): Promise<MemberStatus | undefined> {
  using admin = new EtcdAdmin(endpoint, tls);
  return await admin.status().catch(() => undefined);
}

/** Describes the error of a call, as a phrase to follow the member's name. */
export function adminFailure(error: unknown): string {
  const { message } = error as Error;
  return describeConnectionError(message) ?? `fails (${message.replace(/^\d+ [A-Z_]+: /, "")})`;
}

async function contactOf(endpoint: string, error: Error): Promise<MemberContact> {
  const { message } = error;
  const isRunning = error instanceof NoQuorum || (await isWaitingMember({ endpoint, error: message }));
  return { endpoint, error: isRunning ? undefined : message };
}

class NoQuorum extends Error {
  constructor(options?: ErrorOptions) {
    super("has no quorum", options);
  }
}

type SnapshotStream = AsyncIterable<{ readonly blob: Buffer; readonly remaining_bytes: string }> & { cancel(): void };

function deadline(): CallOptions {
  return callTimeout(TIMEOUT_MS);
}

function memberOf({ ID: id, name, clientURLs, peerURLs, isLearner }: IMember): EtcdMember {
  return { id, name, clientUrl: clientURLs[0] ?? "", peerUrl: peerURLs[0] ?? "", isLearner };
}
