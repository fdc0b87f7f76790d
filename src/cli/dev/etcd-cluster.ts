import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { askStatus } from "../../master/etcd/status.ts";
import { callEtcd } from "./call-etcd.ts";
import { type EtcdBinary, findEtcd } from "./etcd-binary.ts";
import { etcdEnv, etcdFlags, type EtcdTuning } from "./etcd-flags.ts";
import { EtcdMember } from "./etcd-member.ts";
import { freePorts } from "./free-ports.ts";
import { discardPeerCertificate } from "./peer-certificate.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";

export interface EtcdClusterOptions extends EtcdTuning {
  /** Members to run, 3 if not said. Fixed for the life of a data directory. */
  readonly members?: number;
  /** Kept after `dispose`. Without it a temporary directory is used and removed. */
  readonly dataDir?: string;
  /** The etcd program; else `$MESARCH_ETCD`, else PATH. */
  readonly binary?: string;
  /** Size at which the store refuses writes; etcd's own default if not said. */
  readonly quotaBackendBytes?: number;
  /** How long the members may take to become healthy; 30 s if not said. */
  readonly startTimeoutMs?: number;
  /** Ports that new members must not take, because other processes are about to listen on them. */
  readonly reservedPorts?: readonly number[];
  /** Called when the members' processes exist, before they are healthy. */
  readonly onStart?: (cluster: EtcdCluster) => void;
}

interface Ports {
  readonly client: number;
  readonly peer: number;
  /** Absent in the data of earlier releases, whose members connect to each other without TLS. */
  readonly hasPeerTls?: true;
  /** The peer port of such a member. It stays open until the stored membership names the new one. */
  readonly formerPeer?: number;
}

const PORTS_FILE = "ports.json";
const HEALTH_POLL_MS = 20;
const START_ATTEMPTS_MAX = 3;

/**
 * A real etcd cluster of this machine's own, on loopback ports: for development and for tests, not for production.
 * Each member keeps its data in `<dir>/<name>` and its log in `<dir>/<name>.log`.
 */
export class EtcdCluster implements AsyncDisposable {
  readonly version: string;
  readonly directory: string;
  readonly members: readonly EtcdMember[];
  /** The client and peer ports of all members. */
  readonly ports: readonly number[];
  readonly #temporary: boolean;
  readonly #startTimeoutMs: number;

  private constructor(version: string, directory: string, ports: readonly Ports[], members: readonly EtcdMember[], options: EtcdClusterOptions) {
    this.version = version;
    this.directory = directory;
    this.members = members;
    this.ports = ports.flatMap(({ client, peer }) => [client, peer]);
    this.#temporary = options.dataDir === undefined;
    this.#startTimeoutMs = options.startTimeoutMs ?? 30_000;
  }

  /** Starts all members and resolves when each is healthy. Throws an Error with the end of the log of one that is not. */
  static async start(options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await EtcdCluster.#startOnce(options);
      } catch (error) {
        // Somebody may take a free port before etcd does; with kept data the ports are fixed.
        const portTaken = error instanceof Error && error.message.includes("address already in use");
        if (!portTaken || options.dataDir !== undefined || attempt === START_ATTEMPTS_MAX) throw error;
      }
    }
  }

  static async #startOnce(options: EtcdClusterOptions): Promise<EtcdCluster> {
    const binary = await findEtcd(options.binary);
    const directory = options.dataDir ?? (await mkdtemp(join(tmpdir(), "mesarch-etcd-")));
    await makeDirectory(directory, 0o755);
    const ports = await clusterPorts(directory, options.members ?? 3, options.reservedPorts);
    const members = ports.map((_, index) => describeMember(index, ports, directory, binary, options));
    const cluster = new EtcdCluster(binary.version, directory, ports, members, options);
    try {
      for (const { name } of members) await discardPeerCertificate(join(directory, name));
      members.forEach((member) => member.start());
      options.onStart?.(cluster);
      await Promise.all(members.map((member) => cluster.#untilHealthy(member)));
      if (ports.every(({ formerPeer }) => formerPeer === undefined)) return cluster;
      await cluster.#updatePeerUrls(ports);
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    // The restart closes the former peer ports.
    await cluster[Symbol.asyncDispose]();
    await savePorts(
      directory,
      ports.map(({ formerPeer: _, ...current }) => current),
    );
    return EtcdCluster.#startOnce(options);
  }

  /** Idempotent, so that the next start completes an interrupted one. */
  async #updatePeerUrls(ports: readonly Ports[]): Promise<void> {
    for (const [index, { endpoint }] of this.members.entries()) {
      await callEtcd(endpoint, this.#startTimeoutMs, async ({ cluster }, options) => {
        const { header } = await cluster.memberList({}, options);
        await cluster.memberUpdate({ ID: header.member_id, peerURLs: [peerUrl(ports[index]!.peer)] }, options);
      });
    }
    // A health check is a linearizable read, so each member has then applied all updates.
    await Promise.all(this.members.map((member) => this.#untilHealthy(member)));
  }

  /** Client URLs, one per member, in order. */
  get endpoints(): readonly string[] {
    return this.members.map((member) => member.endpoint);
  }

  /** SIGKILL: sockets close, data stays. */
  async kill(index: number): Promise<void> {
    await this.#member(index).end("SIGKILL");
  }

  /** SIGSTOP: the member is silent, its sockets stay open. */
  async pause(index: number): Promise<void> {
    this.#member(index).pause();
  }

  async resume(index: number): Promise<void> {
    this.#member(index).resume();
  }

  /** Starts a member that is down, on its old data, and waits until it is healthy. */
  async restart(index: number): Promise<void> {
    this.#member(index).start();
    await this.#untilHealthy(this.#member(index));
  }

  /** Index of the member that leads the cluster now, by its own word; undefined during an election. */
  async leader(): Promise<number | undefined> {
    const leads = await Promise.all(this.members.map(async (member) => member.running && (await saysItLeads(member.endpoint))));
    const index = leads.indexOf(true);
    return index < 0 ? undefined : index;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Temporary data needs no orderly end.
    await Promise.all(this.members.map((member) => (this.#temporary ? member.end("SIGKILL") : member.stop())));
    if (this.#temporary) await rm(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  #member(index: number): EtcdMember {
    const member = this.members[index];
    if (member === undefined) throw new RangeError(`no etcd member ${index}: there are ${this.members.length}`);
    return member;
  }

  async #untilHealthy(member: EtcdMember): Promise<void> {
    const deadline = performance.now() + this.#startTimeoutMs;
    while (!(await member.healthy())) {
      if (!member.running) throw new Error(`etcd member ${member.name} ended at start:\n${await member.logTail()}`);
      if (performance.now() > deadline) {
        throw new Error(`etcd member ${member.name} not healthy after ${this.#startTimeoutMs} ms:\n${await member.logTail()}`);
      }
      await delay(HEALTH_POLL_MS);
    }
  }
}

function describeMember(index: number, ports: readonly Ports[], directory: string, binary: EtcdBinary, options: EtcdClusterOptions): EtcdMember {
  const places = ports.map(({ client, peer, formerPeer }, i) => ({
    name: `etcd-${i}`,
    client: `http://127.0.0.1:${client}`,
    peer: peerUrl(peer),
    formerPeer: formerPeer === undefined ? undefined : `http://127.0.0.1:${formerPeer}`,
  }));
  const own = places[index]!;
  const { quotaBackendBytes: quota } = options;
  const args = [...etcdFlags(own, places, join(directory, own.name), options), ...(quota === undefined ? [] : [`--quota-backend-bytes=${quota}`])];
  // etcd takes settings from ETCD_*.
  const env = { ...withoutSettings(process.env, "ETCD_"), ...etcdEnv(binary) };
  return new EtcdMember(own.client, { binary: binary.path, name: own.name, args, env, logFile: join(directory, `${own.name}.log`) });
}

/** Members find each other by port, so the ports belong to the data. */
async function clusterPorts(directory: string, members: number, reserved?: readonly number[]): Promise<Ports[]> {
  const file = join(directory, PORTS_FILE);
  const text = await readFile(file, "utf8").catch(() => undefined);
  if (text !== undefined) {
    const ports = JSON.parse(text) as Ports[];
    if (ports.length !== members) throw new Error(`${file} is for ${ports.length} members, not ${members}: use another data directory`);
    // A single member never connects to its stored peer URL.
    if (members === 1 || ports.every(({ hasPeerTls }) => hasPeerTls)) return ports;
    const free = await freePorts(members, [...(reserved ?? []), ...ports.flatMap(({ client, peer }) => [client, peer])]);
    return savePorts(
      directory,
      ports.map(({ client, peer }, i) => ({ client, peer: free[i]!, hasPeerTls: true, formerPeer: peer })),
    );
  }
  const free = await freePorts(members * 2, reserved);
  return savePorts(
    directory,
    Array.from({ length: members }, (_, i) => ({ client: free[2 * i]!, peer: free[2 * i + 1]!, hasPeerTls: true })),
  );
}

async function savePorts(directory: string, ports: Ports[]): Promise<Ports[]> {
  await replaceFile(join(directory, PORTS_FILE), JSON.stringify(ports));
  return ports;
}

function peerUrl(port: number): string {
  return `https://127.0.0.1:${port}`;
}

async function saysItLeads(endpoint: string): Promise<boolean> {
  const status = await callEtcd(endpoint, 1_000, askStatus).catch(() => undefined);
  return status?.isLeader === true;
}
