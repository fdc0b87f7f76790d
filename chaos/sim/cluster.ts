/** All of a cluster in one process: the product's masters and agents, and everything around them simulated. */
import { defaultSuspicionSettings } from "../../src/core/election/suspicion.ts";
import { defaultMasterSettings } from "../../src/core/master/step/settings.ts";
import { defaultMasterOptions } from "../../src/master/options.ts";
import type { HistoryEvent, Unrecorded } from "../history/event.ts";
import { AgentHost } from "./actors/agents.ts";
import { BuiltInFrameworks } from "./built-in/frameworks.ts";
import { Chance } from "./world/chance.ts";
import { CommandLine } from "./actors/command-line.ts";
import { SimFramework } from "./actors/frameworks.ts";
import { zoneOf } from "./hosts/plan.ts";
import { ReachabilityRecorder } from "./hosts/reachability.ts";
import { SMALL_SESSION_QUEUE } from "./actors/knock-watch.ts";
import { MasterNode } from "./actors/masters.ts";
import { Meddling } from "./actors/meddling.ts";
import { isDiskFault } from "../history/disk-faults.ts";
import { Network } from "./world/network.ts";
import { healAt, type Plan } from "./plan.ts";
import { SimStoreServer } from "./world/store.ts";
import { VirtualTime } from "./world/virtual-time.ts";
import { Watcher } from "./actors/watchers.ts";
import { hasSecondDisks } from "./disks/plan.ts";
import { SECOND_DISK } from "./world/disk.ts";

const AGENT_RESOURCES = "cpus:4;mem:4096";
/** The same room for tasks, and some for their executors and volumes. */
const WITH_EXECUTORS = "cpus:4.4;mem:4096;disk:1024";
const WITH_BUILT_IN = "cpus:6;mem:4096;disk:2048;ports:[31000-31007]";
/** Each set reserves 256 MiB of headroom, and kept volumes and those that a restore has forgotten stay until the end. */
const WITH_COPIES = "cpus:6;mem:4096;disk:4096;ports:[31000-31007]";
/** So much history is kept: more than the last leader leads, who has to see to what others left. */
export const COMPACT_AFTER_MS = 200_000;
const SMALL_BATCHES = { batchLimit: { defaultRows: 1, maxRows: 7, retryAfterMs: 3_000 }, pacing: { intervalMs: 40, burst: 1 }, sessionQueue: SMALL_SESSION_QUEUE };
/** Twenty seconds and ten more, as with gRPC's keep-alives. */
const KEEPALIVE_MS = 30_000;

export class SimCluster {
  readonly plan: Plan;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly server: SimStoreServer;
  readonly masters: readonly MasterNode[];
  readonly agents: readonly AgentHost[];
  readonly frameworks: readonly SimFramework[];
  readonly builtIn: BuiltInFrameworks | undefined;
  readonly meddling: Meddling;
  readonly watchers: readonly Watcher[];
  readonly commandLine: CommandLine;
  readonly history: HistoryEvent[] = [];
  readonly #reachability: ReachabilityRecorder | undefined;
  readonly write = (event: Unrecorded): void => {
    const { revision, epoch, op } = event;
    // Who can be read now has its revisions from the store as it is now, whoever wrote last.
    const at = revision === undefined ? {} : { revision: this.server.revisions.of(revision, op === "read" ? undefined : epoch) };
    this.history.push({ ...event, ...at, seq: this.history.length, t: event.t ?? this.time.now } as HistoryEvent);
    this.meddling.saw(event);
    if (op === "fault") this.#reachability?.sample();
  };

  constructor(plan: Plan) {
    const { seed, latencyMs, distanceMs, storeMs, heartbeatMs } = plan;
    const { write } = this;
    this.plan = plan;
    this.time = new VirtualTime(new Chance(seed, "ties").random);
    this.meddling = new Meddling(this.time);
    this.network = new Network(this.time, new Chance(seed, "network"), { latencyMs, distanceMs, keepaliveMs: KEEPALIVE_MS });
    this.server = new SimStoreServer(this.time, new Chance(seed, "store"), storeMs / 2, write);
    const { time, network, server } = this;
    const machine = {
      ...defaultMasterSettings,
      agentPingTimeoutMs: plan.agentPingTimeoutMs,
      agentPingIntervalMs: plan.agentPingTimeoutMs / 5,
      offerTimeoutMs: plan.offerTimeoutMs,
      historyPerFramework: plan.historySlots ?? defaultMasterSettings.historyPerFramework,
    };
    const initialFormat = plan.oldFormat === true ? 1 : defaultMasterOptions.initialFormat;
    const mastersWorld = { seed, time, network, server, write, options: { ...(plan.smallBatches && SMALL_BATCHES), machine, initialFormat, heartbeatMs, compactAfterMs: COMPACT_AFTER_MS, canaryMs: Math.max(defaultMasterOptions.canaryMs, 4 * heartbeatMs), suspicion: { ...defaultSuspicionSettings, silenceMs: 4 * heartbeatMs } }, storeMs: storeMs / 2, distanceMs, abandonedLands: plan.abandonedLands, hostChecks: plan.hostChecks };
    this.masters = Array.from({ length: plan.masters }, (_, i) => new MasterNode(mastersWorld, `m${i + 1}`));
    const addresses = this.masters.map(({ address }) => address);
    const hasLastingFullDisk = plan.broken?.agents.some(({ how }) => how === "diskFull") === true;
    const checksDisks = hasLastingFullDisk || hasSecondDisks(plan) || plan.faults.some(isDiskFault);
    const agentsWorld = { seed, time, network, masters: addresses, told: plan.told ?? plan.masters, write, syncMs: plan.syncMs, checksDisks, hasClusterNetwork: plan.clusterNetwork !== undefined, hasCopies: plan.builtIn?.copies !== undefined };
    const needsMore = plan.frameworks.some(({ inExecutors, grouped, volumes }) => (inExecutors ?? grouped ?? volumes) !== undefined);
    const forBuiltIn = (agentsWorld.hasCopies ? WITH_COPIES : WITH_BUILT_IN) + (hasSecondDisks(plan) ? `;disk[path ${SECOND_DISK}]:1024` : "");
    const resources = plan.builtIn !== undefined ? forBuiltIn : needsMore ? WITH_EXECUTORS : AGENT_RESOURCES;
    this.agents = Array.from({ length: plan.agents }, (_, i) => new AgentHost(agentsWorld, `a${i + 1}`, resources, zoneOf(plan, i)));
    const clientsWorld = { seed, time, network, masters: addresses, write };
    this.frameworks = plan.frameworks.map((framework) => new SimFramework({ ...clientsWorld, healAt: healAt(plan) }, framework));
    this.watchers = [new Watcher(clientsWorld, "w1", true), new Watcher(clientsWorld, "w2", false)];
    this.commandLine = new CommandLine(clientsWorld, this);
    this.#reachability = plan.hostChecks && new ReachabilityRecorder(this);
    this.builtIn = plan.builtIn && new BuiltInFrameworks(clientsWorld, this, plan.builtIn);
  }

  start(): void {
    this.server.keepBackups();
    this.masters.forEach((master, i) => this.time.after(i * 20, () => master.start()));
    this.agents.forEach((agent) => this.time.after(100, () => agent.start()));
    this.frameworks.forEach((framework) => this.time.after(200, () => framework.start()));
    for (const watcher of this.watchers) this.time.after(300, () => watcher.start());
    this.builtIn?.start();
    this.#reachability?.start();
  }

  /** Who believes to lead, first of all who really does. */
  get leader(): MasterNode | undefined {
    return this.masters.find(({ leading, process }) => leading && process?.runs) ?? this.masters.find(({ leading }) => leading);
  }

  /** Tasks whose processes run, by task id, with their host. */
  get running(): ReadonlyMap<string, string> {
    return new Map(this.agents.flatMap(({ name, host }) => [...host.running.keys()].map((task) => [task, name] as const)));
  }
}
