/** Composition root of a master process: the store, servers, peer links, telemetry and the master itself. */
import { systemClock } from "../../util/async/clock.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { DrillProcess } from "../../api/host/drill-process.ts";
import { OwnProcess } from "../../api/host/own-process.ts";
import { connectStore } from "../etcd/store.ts";
import type { EtcdOptions, EtcdTls } from "../etcd/options.ts";
import { openMasterDoors } from "../../api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../api/grpc/peer-links.ts";
import { whoElseAnswers } from "../../api/grpc/own-door.ts";
import { openMasterHttp } from "../../api/http/master-server.ts";
import { Master } from "../../master/master.ts";
import type { OwnFacts } from "../../master/reporting/mesos-report.ts";
import type { MasterOptions } from "../../master/options.ts";
import { loadUiFiles } from "../../api/host/ui-files.ts";
import { UI_PATH } from "../../core/model/browser/browser-api.ts";
import { hostPort, httpText, splitListenAddress } from "../../core/model/network/host-port.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { agentTlsOptions, identityCredentials, masterTlsOptions } from "../../security/channel-credentials.ts";
import { forwardedUsers } from "../../security/forwarded-users.ts";
import type { MasterSecurity } from "./security.ts";
import type { ZooKeeperAccess } from "../../core/model/zookeeper-url.ts";
import type { StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { EtcdTroubles } from "./etcd-troubles.ts";
import { audited } from "../../security/audit-log.ts";
import { openOnPort, type PortRequest } from "../../api/http/open-on-port.ts";
import { LibprocessPeers } from "../../api/http/libprocess-peers.ts";
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";
import { type Publication, publishLeader } from "./publish-leader.ts";
import { tuneHeap } from "../../util/heap/tune-heap.ts";
import { useAuthority } from "./use-authority.ts";
import type { Readiness } from "../../core/model/readiness.ts";
import { masterReadiness } from "../reporting/readiness.ts";
import { TcpHostProber } from "../../api/host/tcp-host-prober.ts";
import { expiredAgents } from "../../util/net/expired-agents.ts";
import { openLinkProbes } from "./link-probes.ts";
import { exportEntries, masterReporter } from "./change-history.ts";

export interface MasterProcessOptions {
  readonly master: Omit<MasterOptions, "address"> & {
    /** The host at which others reach this master. Default: the listen address. */
    readonly advertiseHost?: string;
  };
  /** The host:port of the gRPC server. Port 0 picks a free port. */
  readonly listen: string;
  /** If absent, the HTTP API is disabled. */
  readonly http?: PortRequest & {
    /** The hostname and IP address advertised for the HTTP API, with the port that it listens on. */
    readonly hostname: string;
    readonly ip: string;
    /** Whether requests for the leader are proxied to it. */
    readonly relay: boolean;
    /** The built web UI. Default: that of this package. */
    readonly uiDirectory?: string | undefined;
  };
  readonly etcd: EtcdOptions;
  /** If absent, connections use neither TLS nor authentication. */
  readonly security?: MasterSecurity | undefined;
  /** Records changes and denied requests. If absent, nothing is audited. */
  readonly audit?: ServerSecurity["audit"];
  /** The ZooKeeper location at which the leader is published for Mesos clients, if any. Requires `http`. */
  readonly zooKeeper?: ZooKeeperAccess | undefined;
  /** Whether operators may crash or hang this process in a drill. Default false. */
  readonly allowDrills?: boolean;
  /** The command line of `mesarch`, which runs the drills of the web UI. */
  readonly program?: readonly string[];
  /** Information about this process that the Mesos API reports. */
  readonly mesos?: OwnFacts;
  /** Called before the master starts, and so before it answers any call. */
  readonly onCreated?: (master: Master) => void;
}

export interface RunningMaster {
  readonly address: string;
  /** Undefined if the HTTP API is disabled. */
  readonly httpPort: number | undefined;
  readonly master: Master;
  /** Probes this master's advertised address. Resolves with a description if it leads to a different server. */
  probeAdvertisedAddress(signal: AbortSignal): Promise<string | undefined>;
  /** Rejects if the master fails fatally. */
  readonly done: Promise<void>;
  renewTls(tls: EtcdTls): void;
  /** Publishes the leader at this ZooKeeper location from now on. */
  publishAt(url: ZooKeeperAccess): void;
  /** How each etcd member last failed. */
  readonly etcdErrors: EtcdTroubles;
  /** Hands over the leadership, then stops. */
  stop(): Promise<void>;
}

/** Some flags follow the registry, so they are read for each request. */
function withPortFlag(facts: OwnFacts, port: number): OwnFacts {
  return {
    ...facts,
    get flags() {
      return [...facts.flags, { name: "port", value: String(port) }];
    },
  };
}

/** Starts a master and resolves once its servers are listening. Rejects if a port is in use or the options are invalid. */
export async function startMaster(options: MasterProcessOptions, telemetry: Telemetry): Promise<RunningMaster> {
  // Invalid etcd options are rejected first, before anything is opened that would keep the process alive.
  const etcdErrors = new EtcdTroubles(options.etcd.endpoints, systemClock);
  const onStoreError = (error: StoreUnavailable): void => {
    etcdErrors.heard(error);
    options.etcd.onTrouble?.(error);
  };
  const onMembers = (endpoints: readonly string[]): void => {
    etcdErrors.setMembers(endpoints);
    options.etcd.onMembers?.(endpoints);
  };
  const store = connectStore({ ...options.etcd, onTrouble: onStoreError, ...(options.etcd.onMembers && { onMembers }) });
  const { security, audit } = options;
  const credentials = security?.material && identityCredentials({ log: telemetry.log, material: security.material, server: "master", isOptional: () => !security.isRequired });
  const peers = new GrpcPeerLinks(systemClock, credentials, telemetry.log);
  const identifyUser = security && forwardedUsers(security.server);
  let master: Master | undefined;
  const reporter = masterReporter(() => master, credentials, telemetry);
  const serverSecurity = audited(security?.server, audit, reporter.report);
  let publication: Publication | undefined;
  const libprocessPeers = new LibprocessPeers(telemetry.log);
  const clientWarnings = (): Warning[] => [publication?.conflict() ?? [], libprocessPeers.warnings()].flat();
  const readiness = (): Readiness => masterReadiness(master?.condition);
  // Bind the port before the first request to the store: holding the port is what entitles a process to this address (2.14).
  const servers: { readonly port: number; close(): void }[] = [];
  const close = async (): Promise<void> => {
    for (const server of servers) server.close();
    reporter[Symbol.dispose]();
    await store[Symbol.asyncDispose]();
  };
  try {
    servers.push(await openMasterDoors({ listen: options.listen, peers, log: telemetry.log, security: serverSecurity, identities: security?.authority, sessions: security?.sessions, identifyUser, readiness, doors: () => master }));
    const { http: wanted } = options;
    if (wanted !== undefined) {
      const httpOptions = {
        hostname: wanted.hostname,
        relay: wanted.relay,
        log: telemetry.log,
        security: serverSecurity,
        identities: security?.authority,
        sessions: security?.sessions,
        uiFiles: loadUiFiles(wanted.uiDirectory),
        drillRunner: options.program && new DrillProcess(options.program, () => security?.material?.()?.ca),
        toAgent: security?.material && agentTlsOptions(security.material),
        toMaster: security?.material && masterTlsOptions(security.material),
        services: () => master,
        readiness,
        libprocessPeers,
      };
      servers.push(await openOnPort(wanted, (listen) => openMasterHttp({ ...httpOptions, listen }), telemetry.log));
    }
  } catch (error) {
    await close();
    throw error;
  }
  const [grpcServer, httpServer] = servers;
  const host = options.master.advertiseHost ?? splitListenAddress(options.listen).host;
  const address = hostPort(host, grpcServer!.port);
  const http = httpServer && { hostname: options.http!.hostname, ip: options.http!.ip, port: httpServer.port };
  const mesos = options.mesos && http ? withPortFlag(options.mesos, http.port) : options.mesos;
  const drills = options.allowDrills === true ? new OwnProcess(telemetry.log) : undefined;
  const uiUrl = http && `${security?.material === undefined ? "http" : "https"}://${httpText(http)}${UI_PATH}`;
  let etcdTls = options.etcd.tls;
  const linkProbes = openLinkProbes(() => etcdTls, security?.material && agentTlsOptions(security.material));
  master = new Master(
    { ...options.master, address, http, uiUrl, clientWarnings, onChanges: (entries) => exportEntries(entries, audit, telemetry) },
    { store, peers, hostProber: new TcpHostProber(), linkProbes, clock: systemClock, random: systemRandom, telemetry, drills, storeTrouble: () => etcdErrors.describe(store.commitStall()), etcdMembers: () => store.members(), expiredAgents, mesos, seal: security?.seal, revocationSigner: security?.revocationSigner, completeCredentials: security?.authority?.completePage.bind(security.authority) },
  );
  const running = master;
  options.onCreated?.(running);
  security?.useRevocations?.(() => running.revocations.current);
  security?.useEndedSessions?.(() => running.revocations.endedSessions);
  if (security?.authority !== undefined) useAuthority(security.authority, running, credentials);
  const tuning = tuneHeap("master", () => running.taskCount, undefined, () => !running.hasLoaded);
  running.start();
  publication = http && options.zooKeeper && publishLeader(options.zooKeeper, http, running.views, telemetry.log);
  return {
    address,
    httpPort: http?.port,
    master,
    probeAdvertisedAddress: async (signal) => {
      await security?.authority?.ready;
      return whoElseAnswers(address, options.master.name, signal, credentials);
    },
    done: master.done,
    etcdErrors,
    renewTls: (tls) => store.renewTls((etcdTls = tls)),
    publishAt: (url) => publication?.moveTo(url),
    async stop() {
      await running.stop();
      tuning[Symbol.dispose]();
      linkProbes[Symbol.dispose]();
      security?.[Symbol.dispose]();
      await Promise.all([publication?.stop(), close()]);
    },
  };
}
