/** Runs all checks of `mesarch doctor`. A part that cannot be examined becomes a finding, and the others still run. */
import { existsSync } from "node:fs";
import { ETCD_DIRECTORY } from "../../core/model/problems/cluster.ts";
import { workloadProblems } from "../../core/model/problems/workloads.ts";
import { findCorruption } from "../../master/etcd/corruption.ts";
import { inspectMember } from "../../master/etcd/inspect.ts";
import type { Client } from "../client.ts";
import { list, type Values } from "../config/declare.ts";
import { etcdAccess } from "../daemons/etcd-access.ts";
import { frameworkApi } from "../framework-api.ts";
import { hostPaths } from "../host/layout.ts";
import { readMtuProbing } from "../host/mtu-probing.ts";
import { protectionIn, readWorkloads, type Workloads } from "../workload-health.ts";
import { examineAccess } from "./access-checks.ts";
import { examineCloudMetadata } from "./cloud-metadata-checks.ts";
import { checkCluster } from "./cluster-checks.ts";
import { type ClusterReading, readCluster } from "./cluster-access.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { checkCorruption } from "./corruption-checks.ts";
import { readDaemonFlags } from "./daemon-flags.ts";
import { examineDataDefaults } from "./data-default-checks.ts";
import { checkDistance, readElectionTimeout } from "./distance-checks.ts";
import { checkEtcdMembers } from "./etcd-checks.ts";
import { examineExposure } from "./exposure-checks.ts";
import { failure, type Finding, skipped } from "./finding.ts";
import { checkConnectionTracking, checkFirewall } from "./firewall-checks.ts";
import { checkHost } from "./host-checks.ts";
import { readHostFacts } from "./host-facts.ts";
import { checkJwts } from "./jwt-checks.ts";
import { type LocalDaemons, localOptions, readLocalDaemons } from "./local-daemons.ts";
import { checkMtuProbing } from "./mtu-checks.ts";
import { checkServiceNames } from "./name-checks.ts";
import { checkTelemetryNamespace } from "./namespace-checks.ts";
import { checkMasterSettings } from "./settings-checks.ts";
import { checkTenantIsolation } from "./tenant-checks.ts";
import { examineNetwork } from "./network-checks.ts";
import { workloadFindings } from "./problem-findings.ts";
import { examineProtections } from "./protection-checks.ts";
import { checkVolumes } from "./volume-checks.ts";
import { examineLinks } from "./link-checks.ts";

export const examineOptions = {
  ...localOptions,
  directories: list({
    doc: `Directories whose disks are measured, besides the agent's work directory; default: ${ETCD_DIRECTORY} on a master's host, if it exists`,
    placeholder: "paths",
  }),
};

export interface Examination {
  readonly sections: Readonly<Record<"host" | "etcd" | "cluster", readonly Finding[]>>;
  readonly daemons: LocalDaemons;
  /** Undefined if no master answered. */
  readonly cluster: ClusterFacts | undefined;
}

export async function examine(client: Client, options: Values<typeof examineOptions>): Promise<Examination> {
  const daemons = await readLocalDaemons(options);
  const directories = options.directories ?? (daemons.master !== undefined && existsSync(ETCD_DIRECTORY) ? [ETCD_DIRECTORY] : []);
  client.note("checking this host, etcd and the cluster");
  const reading = readCluster(client, daemons);
  const [host, etcd, cluster] = await Promise.all([
    readHostFacts(daemons, directories),
    examineEtcd(daemons, options.masterConfig, reading),
    reading,
  ]);
  const { facts } = cluster;
  const flags = await readDaemonFlags(client.operator, facts, daemons);
  const network = await examineNetwork(client.operator, facts);
  const links = await examineLinks(client.operator, facts, daemons.agent);
  const access = await examineAccess(client.operator, facts);
  const workloads: Workloads = facts === undefined ? {} : await readWorkloads(client);
  const dataDefaults = workloads.services === undefined ? [] : await examineDataDefaults(frameworkApi(client, "services"));
  const firewall = [...(await checkFirewall(daemons.agent, hostPaths("/"))), ...(await checkConnectionTracking())];
  const mtuProbing = checkMtuProbing(await readMtuProbing());
  const now = Date.now();
  return {
    sections: {
      host: [...daemons.findings, ...checkHost(host, now), ...firewall, ...mtuProbing, ...(await checkServiceNames(daemons.agent))],
      etcd,
      cluster: [
        ...(facts === undefined ? cluster.findings : checkCluster(facts, now)),
        ...links,
        ...network,
        ...access,
        ...checkTenantIsolation(flags),
        ...checkJwts(flags, facts?.status.jwtWarning),
        ...checkMasterSettings(flags, facts?.masters.map(({ name }) => name) ?? []),
        ...checkDistance(facts?.masters ?? [], flags, await readElectionTimeout(hostPaths("/").config("etcd"))),
        ...checkTelemetryNamespace(facts?.status, flags),
        ...workloadFindings("services", workloadProblems("service", workloads.services)),
        ...(await examineProtections(frameworkApi(client, "services"), facts, workloads.services)),
        ...workloadFindings("jobs", workloadProblems("job", workloads.jobs)),
        ...checkVolumes(protectionIn(workloads), now),
        ...(await examineExposure(client.operator, facts)),
        ...dataDefaults,
        ...(await examineCloudMetadata(
          facts,
          workloads.services && frameworkApi(client, "services"),
          workloads.jobs && frameworkApi(client, "cron"),
        )),
      ],
    },
    daemons,
    cluster: facts,
  };
}

async function examineEtcd(
  { master, configured }: LocalDaemons,
  configFile: string | undefined,
  reading: Promise<ClusterReading>,
): Promise<Finding[]> {
  if (master === undefined && configured.master) return [skipped("etcd-members", "the master's configuration was not read", "See the check config.")];
  if (master === undefined) return [skipped("etcd-members", "no master is configured on this host", "Run this command on a master's host, too.")];
  const access = await etcdAccess(master).catch((error: Error) => error);
  if (access instanceof Error) return [skipped("etcd-members", access.message, "Run this command as root.")];
  const members = await Promise.all(access.endpoints.map((address) => inspectMember(address, access)));
  const { facts } = await reading;
  const findings = checkEtcdMembers(members, master.etcdCert !== undefined, facts?.status.faults?.links);
  if (!members.some(({ alarms }) => alarms.includes("CORRUPT"))) return findings;
  const corruption = await findCorruption(access).catch((error: Error) => error);
  if (corruption instanceof Error) {
    const message = `etcd reports corrupt data, and its members cannot be compared: ${corruption.message}`;
    return [failure("etcd-space", message, "Replace no member yet. Start all members, and repeat this command."), ...findings];
  }
  return corruption === undefined ? findings : [checkCorruption(corruption, { isManaged: master.etcdCaKey !== undefined, configFile }), ...findings];
}
