/**
 * An agent's work directory:
 *
 *     <work dir>
 *     ├── epoch               two slots, written in turn: highest epoch obeyed, number of starts
 *     ├── journal             every record since it was last written anew
 *     ├── journal.new         being written
 *     ├── reserve             room that is given up when the disk is full
 *     ├── space-reserve       the space that is promised to plain volumes and etcd: see agent/space
 *     ├── disk-check          written every few seconds, to prove that the disk works: see process-history.ts
 *     ├── duplicate, reclaim  a final refusal, and an operator's request to overrule it: see refusal-file.ts
 *     ├── lock                held by the agent that uses the directory
 *     ├── masters             those that masters named, for the next start
 *     ├── identity.pem        its certificate and key, if it got them by a token
 *     ├── revocations         its copy of the revoked tokens and identities
 *     ├── cluster-network     its subnet, and the routes to the other agents
 *     ├── network-policies    whom its containers admit on an isolated network
 *     ├── network-users       the further Unix users of its tasks, which have the identities of their owners there
 *     ├── network-rules/      the rules of that isolation, which a watcher loads again after a reload of the firewall
 *     ├── host-access         who may reach private ports, if the cluster restricts that
 *     ├── executor-key        makes the tokens of executors, if they have some
 *     ├── http-port           where it served HTTP, if it may choose
 *     ├── owners/<run id>     whose the sandbox of a forgotten task is, where anybody is asked who it is
 *     ├── log-times           when the logs in each sandbox grew: see agent/sandboxes/log-times.ts
 *     ├── output-export       how much of each run's output the collector has: see agent/sandboxes/export
 *     ├── quotas/<run id>     the project by whose quota its sandbox is held to its disk
 *     ├── disks/<run id>      the file system of its sandbox, if that has one of its own
 *     ├── fetched             files that were fetched for tasks, kept for others until the agent ends
 *     ├── runs/<run id>       marks of the task's monitor; the adapter that runs things knows more
 *     ├── launched/<run id>   the same, of containers that operators launched
 *     ├── runs/spare-*        directories for future runs, also in launched
 *     ├── runtime-trial       an empty container, while the agent tests its runtime
 *     ├── images              a containerd of its own, if the host has none
 *     ├── dns                 the state of the DNS forwarder, and its Unbound
 *     ├── networks/<run id>   the network namespace of a run that has one, and what it joined
 *     ├── ipc/<run id>        the IPC namespace and /dev/shm that the tasks of a group share
 *     ├── volumes/<name>      named volumes of Docker containers, until an operator removes them
 *     ├── volumes/roles       persistent volumes, with their records in volumes/.state: see agent/volumes/layout.ts
 *     └── sandboxes/<run id>
 *         ├── stdout, stderr  the task's output, and older parts of it: see agent/util/log-parts.ts
 *         ├── .agent-authorities.pem  of an executor: by which it knows this agent
 *         └── …               what the task itself writes
 */
import { join } from "node:path";

export interface WorkPaths {
  readonly root: string;
  readonly epoch: string;
  readonly journal: string;
  readonly newJournal: string;
  readonly reserve: string;
  readonly diskCheck: string;
  readonly duplicate: string;
  readonly reclaim: string;
  readonly masters: string;
  readonly httpPort: string;
  readonly identity: string;
  readonly revocations: string;
  readonly clusterNetwork: string;
  readonly hostAccess: string;
  readonly executorKey: string;
  readonly owners: string;
  readonly logTimes: string;
  readonly outputExport: string;
  readonly quotas: string;
  readonly disks: string;
  readonly fetched: string;
  readonly runs: string;
  readonly launched: string;
  readonly runtimeTrial: string;
  readonly networks: string;
  readonly networkPolicies: string;
  readonly networkRules: string;
  readonly networkUsers: string;
  readonly ipc: string;
  readonly images: string;
  readonly dns: string;
  readonly unbound: string;
  readonly volumes: string;
  readonly sandboxes: string;
  sandbox(runId: string): string;
}

export function workPaths(root: string): WorkPaths {
  const sandboxes = join(root, "sandboxes");
  return {
    root,
    epoch: join(root, "epoch"),
    journal: join(root, "journal"),
    newJournal: join(root, "journal.new"),
    reserve: join(root, "reserve"),
    diskCheck: join(root, "disk-check"),
    duplicate: join(root, "duplicate"),
    reclaim: join(root, "reclaim"),
    masters: join(root, "masters"),
    httpPort: join(root, "http-port"),
    identity: join(root, "identity.pem"),
    revocations: join(root, "revocations"),
    clusterNetwork: join(root, "cluster-network"),
    hostAccess: join(root, "host-access"),
    executorKey: join(root, "executor-key"),
    owners: join(root, "owners"),
    logTimes: join(root, "log-times"),
    outputExport: join(root, "output-export"),
    quotas: join(root, "quotas"),
    disks: join(root, "disks"),
    fetched: join(root, "fetched"),
    runs: join(root, "runs"),
    launched: join(root, "launched"),
    runtimeTrial: join(root, "runtime-trial"),
    networks: join(root, "networks"),
    networkPolicies: join(root, "network-policies"),
    networkRules: join(root, "network-rules"),
    networkUsers: join(root, "network-users"),
    ipc: join(root, "ipc"),
    images: join(root, "images"),
    dns: join(root, "dns"),
    unbound: join(root, "dns/unbound"),
    volumes: join(root, "volumes"),
    sandboxes,
    sandbox: (runId) => join(sandboxes, runId),
  };
}
