/** Composition root of a master process: store, doors, links, telemetry and the master itself. */
import { systemClock } from "../../async/clock.ts";
import { systemRandom } from "../../async/system-random.ts";
import { OwnProcess } from "../../api/own-process.ts";
import { connectStore } from "../../etcd/store.ts";
import type { EtcdOptions, EtcdTls } from "../../etcd/options.ts";
import { openMasterDoors } from "../../grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../grpc/peer-links.ts";
import { whoElseAnswers } from "../../grpc/own-door.ts";
import { openMasterHttp } from "../../http/master-door.ts";
import { Master } from "../../master/master.ts";
import type { OwnFacts } from "../../master/reporting/mesos-report.ts";
import type { MasterOptions } from "../../master/options.ts";
import { hostPort, splitListenAddress } from "../../model/host-port.ts";
import type { DoorSecurity } from "../../ports/door-security.ts";
import { identityCredentials, toMaster } from "../../identity/channel-credentials.ts";
import type { MasterSecurity } from "./security.ts";
import type { ZooKeeperAccess } from "../../model/zookeeper-url.ts";
import type { StoreUnavailable } from "../../ports/store-errors.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { EtcdTroubles } from "./etcd-troubles.ts";
import { audited } from "../../identity/audit-log.ts";
import { openOnPort, type WantedPort } from "../../http/open-on-port.ts";
import { publishLeader } from "./publish-leader.ts";
import { useAuthority } from "./use-authority.ts";

export interface MasterProcessOptions {
  readonly master: Omit<MasterOptions, "address"> & {
    /** Host by which others reach this master; default: where it listens. */
    readonly advertiseHost?: string;
  };
  /** host:port of the gRPC door; port 0 takes a free one. */
  readonly listen: string;
  /** The HTTP API; absent: there is none. */
  readonly http?: WantedPort & {
    /** Where others reach it, on the same port. */
    readonly hostname: string;
    readonly ip: string;
    /** Requests for the leader are passed on to it. */
    readonly relay: boolean;
  };
  readonly etcd: EtcdOptions;
  /** Absent: connections are plain, and nobody is asked who it is. */
  readonly security?: MasterSecurity | undefined;
  /** Where changes and refusals are kept. Absent: nowhere. */
  readonly audit?: DoorSecurity["audit"];
  /** Where clients of Mesos look for the leader; needs `http`. Absent: nowhere. */
  readonly zooKeeper?: ZooKeeperAccess | undefined;
  /** Operators may crash and hang this process. Default false. */
  readonly allowDrills?: boolean;
  /** What operators are told of this process by Mesos' API. */
  readonly mesos?: OwnFacts;
}

export interface RunningMaster {
  readonly address: string;
  /** Undefined: it does not serve HTTP. */
  readonly httpPort: number | undefined;
  readonly master: Master;
  /** At its address, if others reach somebody else there. */
  whoElseAnswers(signal: AbortSignal): Promise<string | undefined>;
  /** Rejects when the master cannot go on. */
  readonly done: Promise<void>;
  renewTls(tls: EtcdTls): void;
  /** Clients of Mesos look for the leader there from now on. */
  publishAt(url: ZooKeeperAccess): void;
  /** How each etcd member last failed. */
  readonly etcdTroubles: EtcdTroubles;
  /** Hands over, then ends. */
  stop(): Promise<void>;
}

/** Starts a master; resolves once its doors are open. Rejects when the port is taken or the options cannot be right. */
export async function startMaster(options: MasterProcessOptions, telemetry: Telemetry): Promise<RunningMaster> {
  // Refuses what cannot be right, while nothing is open yet that would keep the process.
  const troubles = new EtcdTroubles(options.etcd.endpoints, systemClock);
  const onTrouble = (error: StoreUnavailable): void => {
    troubles.heard(error);
    options.etcd.onTrouble?.(error);
  };
  const store = connectStore({ ...options.etcd, onTrouble });
  const { security, audit } = options;
  const door = audited(security?.door, audit);
  const credentials = security?.material && identityCredentials({ log: telemetry.log, material: security.material, server: "master", isOptional: () => !security.isRequired });
  const peers = new GrpcPeerLinks(systemClock, credentials, telemetry.log);
  let master: Master | undefined;
  // The port is bound before the store is asked for anything: whoever holds it is entitled to this address (2.14).
  const doors: { readonly port: number; close(): void }[] = [];
  const close = async (): Promise<void> => {
    for (const door of doors) door.close();
    await store[Symbol.asyncDispose]();
  };
  try {
    doors.push(await openMasterDoors({ listen: options.listen, peers, log: telemetry.log, security: door, identities: security?.authority, doors: () => master }));
    const { http: wanted } = options;
    if (wanted !== undefined) {
      const own = {
        hostname: wanted.hostname,
        relay: wanted.relay,
        log: telemetry.log,
        security: door,
        toMaster: security?.material && toMaster(security.material),
        services: () => master,
      };
      doors.push(await openOnPort(wanted, (listen) => openMasterHttp({ ...own, listen }), telemetry.log));
    }
  } catch (error) {
    await close();
    throw error;
  }
  const [grpcDoor, httpDoor] = doors;
  const host = options.master.advertiseHost ?? splitListenAddress(options.listen).host;
  const address = hostPort(host, grpcDoor!.port);
  const http = httpDoor && { hostname: options.http!.hostname, ip: options.http!.ip, port: httpDoor.port };
  const mesos = options.mesos && http ? { ...options.mesos, flags: [...options.mesos.flags, { name: "port", value: String(http.port) }] } : options.mesos;
  const drills = options.allowDrills === true ? new OwnProcess(telemetry.log) : undefined;
  master = new Master(
    { ...options.master, address, http },
    { store, peers, clock: systemClock, random: systemRandom, telemetry, drills, storeTrouble: () => troubles.describe(), mesos, seal: security?.seal },
  );
  const running = master;
  security?.useRevocations?.(() => running.revocations.current);
  if (security?.authority !== undefined) useAuthority(security.authority, running, credentials);
  running.start();
  const publication = http && options.zooKeeper && publishLeader(options.zooKeeper, http, running.views, telemetry.log);
  return {
    address,
    httpPort: http?.port,
    master,
    whoElseAnswers: async (signal) => {
      await security?.authority?.ready;
      return whoElseAnswers(address, options.master.name, signal, credentials);
    },
    done: master.done,
    etcdTroubles: troubles,
    renewTls: (tls) => store.renewTls(tls),
    publishAt: (url) => publication?.moveTo(url),
    async stop() {
      await running.stop();
      security?.[Symbol.dispose]();
      await Promise.all([publication?.stop(), close()]);
    },
  };
}
