/** Agents: the product's own, over a simulated disk, host and network. A host's tasks and disk outlive its agents. */
import { Agent } from "../../../src/agent/agent.ts";
import { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import { type Epoch, epochText, NO_EPOCH } from "../../../src/util/base/epoch.ts";
import { defaultAgentTimings } from "../../../src/core/agent/settings.ts";
import { instructionOf } from "../../../src/core/model/volumes/copy-labels.ts";
import { guestInstructionOf } from "../../../src/core/model/volumes/guest-label.ts";
import { allocatedPortsOf, type PortRange } from "../../../src/core/model/network/private-ports.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { stateName } from "../../../src/core/model/task-state.ts";
import type { TaskStateName } from "../../../src/sdk/index.ts";
import type { JournalRecord, TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import type { MachineIdentity } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { AgentInfo, type DomainInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Unrecorded } from "../../history/event.ts";
import { reservedAmountsOf } from "../../history/reservations.ts";
import { Chance } from "../world/chance.ts";
import { SimChecks } from "../world/checks.ts";
import { SimContainers, SimHost } from "../world/containers.ts";
import type { HostData } from "../copies/host-data.ts";
import { SimImages } from "../copies/images.ts";
import { SimLeases } from "../copies/leases.ts";
import { SimCopyTransport } from "../copies/transport.ts";
import { SimDisk, SimDisks } from "../world/disk.ts";
import { SimMasterDialer } from "../world/master-dialer.ts";
import type { Network } from "../world/network.ts";
import type { HostTables } from "../stable/host-tables.ts";
import { silentTelemetry } from "../world/telemetry.ts";
import { SimProcess, type VirtualTime } from "../world/virtual-time.ts";
import { SimVolumes } from "../world/volumes.ts";
import { NetworkMember } from "../../../src/agent/network-member.ts";
import { SimNetworkHost } from "../world/network-host.ts";

export interface AgentsWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly masters: readonly string[];
  /** Of so many of them an agent is told when its host is first set up. */
  readonly told: number;
  readonly write: (event: Unrecorded) => void;
  readonly syncMs: number;
  readonly hasClusterNetwork?: boolean;
  readonly hasCopies?: boolean;
  readonly checksDisks?: boolean;
}

/** A supervisor starts an agent that was sent away again after this. */
const RESTART_MS = 2_000;
const DISK_CHECK_MS = 3_000;
/** How often somebody has seen by then why it ended, and set the host up anew. */
const SET_UP_ANEW = 0.7;

export class AgentHost {
  readonly name: string;
  readonly disk: SimDisk;
  readonly disks: SimDisks;
  readonly host: SimHost;
  machine: MachineIdentity;
  /** Only in plans with stable addresses. It is set before the first start. */
  tables: HostTables | undefined;
  readonly #world: AgentsWorld;
  readonly #resources: Resources;
  readonly #domain: DomainInfo | undefined;
  readonly #tasks = new Map<string, string>();
  /** The last one of each task. */
  readonly #launches = new Map<string, string>();
  /** By the task id of a guest. */
  readonly #holders = new Map<string, string>();
  /** By task id. */
  readonly #ports = new Map<string, readonly PortRange[]>();
  /** By port: the last task that has started with it. */
  readonly #portUsers = new Map<number, string>();
  readonly #volumes: SimVolumes;
  readonly #leases: SimLeases;
  /** The uuids of the operations that its journal has held. */
  readonly #operations = new Set<string>();
  readonly #chance: Chance;
  readonly #networkHost: SimNetworkHost | undefined;
  #process: SimProcess | undefined;
  #agent: Agent | undefined;
  #boots = 1;
  #isOff: boolean = false;
  #starts = 0;
  #told: readonly string[];
  /** What its disk has of the masters that others named. */
  #knownMasters: readonly string[] = [];
  /** Its agent was sent away for good, and not started since. */
  #sentAway = false;
  #cancelRestart = (): void => {};
  /** The epoch it has answered last, or had stored when it started. */
  #obeyed: Epoch = NO_EPOCH;

  constructor(world: AgentsWorld, name: string, resources: string, zone?: string) {
    const { seed, time, write, syncMs } = world;
    this.#world = world;
    this.name = name;
    this.machine = { name, address: `${name}:6051`, fingerprint: name };
    this.#domain = zone === undefined ? undefined : { faultDomain: { region: { name: "r1" }, zone: { name: zone } } };
    this.#told = world.masters.slice(0, world.told);
    this.disk = new SimDisk(time, new Chance(seed, `disk/${name}`), syncMs);
    this.disks = new SimDisks(this.disk);
    this.#volumes = new SimVolumes(name, this.disks, new Chance(seed, `volumes/${name}`), write, world.hasCopies === true);
    this.host = new SimHost({
      seed,
      name,
      time,
      chance: new Chance(seed, `host/${name}`),
      write,
      launchOf: (task) => this.#launches.get(task) ?? "",
      onTaskStarted: (runId, task, environment) => {
        this.#volumes.taskStarted(runId, task, environment);
        this.#leases.runStarted(runId);
        this.#takePorts(task);
        if (this.#holders.has(task)) this.#say("guestStart", { task, holder: this.#holders.get(task), host: name });
      },
      onTaskEnded: (task) => {
        this.data?.taskEnded(task);
        if (this.#holders.has(task)) this.#say("guestEnd", { task });
      },
    });
    this.#leases = new SimLeases(time, this.host, (runId, event) => this.#say(event, { task: this.#tasks.get(runId), host: name }));
    this.#chance = new Chance(seed, `care/${name}`);
    this.#networkHost = world.hasClusterNetwork === true ? new SimNetworkHost(name) : undefined;
    const parsed = Resources.parse(resources);
    if (!parsed.ok) throw new Error(parsed.error);
    this.#resources = parsed.value;
  }

  get process(): SimProcess | undefined {
    return this.#process?.alive ? this.#process : undefined;
  }

  /** Only in plans with copies. */
  get data(): HostData | undefined {
    return this.#volumes.copied;
  }

  /** Whether the host has no power. */
  get isOff(): boolean {
    return this.#isOff;
  }

  /** The registry's name for it; empty before it is known. */
  /** Whether its host may be set up anew now, so that it registers as another agent. */
  mayBeNew = true;

  get id(): string {
    return this.#agent?.state.identity.agentId ?? "";
  }

  /** These two are about its latest process. */
  get wasConfirmed(): boolean {
    return this.#agent?.state.confirmedOnce === true;
  }

  get isDuplicate(): boolean {
    return this.#agent?.left?.reason === "duplicate";
  }

  /** Another machine with a copy of the work directory. What its agent does is not part of the history. */
  clone(name: string): AgentHost {
    const clone = new AgentHost({ ...this.#world, write: () => {} }, name, this.#resources.toString());
    const { journal, epoch, starts, history } = this.disk;
    Object.assign(clone.disk, { journal: [...journal], epoch, starts, history: structuredClone(history) });
    return clone;
  }

  /** The agent process starts over what its predecessors left, or on a host that was set up anew after it was sent away. */
  start(): void {
    if (this.process !== undefined) return;
    this.#cancelRestart();
    if (this.#sentAway && this.mayBeNew && this.#chance.happens(SET_UP_ANEW)) this.#setUpAnew();
    this.#sentAway = false;
    this.#isOff = false;
    this.#starts += 1;
    const { seed, time, network } = this.#world;
    const process = new SimProcess(time, `agent/${this.name}`, this.name);
    this.#process = process;
    const address = `${this.name}:6051`;
    network.listen(address, process, (wire) => wire.close());
    const checkpoint = this.disk.open(process, (records) => this.#appended(records));
    this.#obeyed = checkpoint.epoch;
    const random = new Chance(seed, `agent/${this.name}/${this.#starts}`).random;
    this.#say("agentStarted", { agent: this.id || this.name, starts: checkpoint.starts });
    const containers = new SimContainers(this.host, process, this.disk, (order, launch) => this.#say("agentOrdered", { agent: this.id || this.name, order, launch }, this.#epoch));
    const telemetry = silentTelemetry(`agent/${this.name}`, this.#world.write);
    const transport = new SimCopyTransport(network, process);
    const incarnation = { starts: checkpoint.starts, nonce: random.hex(8) };
    const history = { processes: [...this.disk.history] };
    const [own, startedAt] = [{ ...incarnation, diskChecks: 0 }, time.now];
    this.disk.history.push(own);
    void Agent.start(
      {
        ...defaultAgentTimings,
        info: AgentInfo.fromPartial({ hostname: this.name, port: 5051, resources: this.#resources.toMesos(), domain: this.#domain }),
        resources: this.#resources,
        address,
        ip: "10.0.0.1",
        bootId: `${this.name}.${this.#boots}`,
        incarnation,
        history,
      },
      this.#told,
      {
        checkpoint,
        containers,
        diskProbe: this.#world.checksDisks === true ? this.disks.probe(process) : undefined,
        ownMachine: () => this.machine,
        // The checks are counted when a pong needs them, which saves a timer.
        diskChecks: () => (own.diskChecks = Math.floor((time.now - startedAt) / DISK_CHECK_MS)),
        ...this.#volumes.open(process),
        provisioner: this.#provisioner(process),
        copies: this.data && { store: this.data.open(process), transport, watchdog: this.#leases.open(process) },
        checks: new SimChecks({ time, process, disk: this.disk, host: this.host, chance: new Chance(seed, `checks/${this.name}/${this.#starts}`) }),
        fetcher: { fetch: async () => {} },
        sandboxes: { path: (launchId) => `/sandbox/${launchId}`, showTask: async () => {}, forgotten: async () => {}, collect: async () => {} },
        dialer: new SimMasterDialer(network, process, (epoch) => {
          this.#obeyed = epoch;
          this.#say("agentObeys", { agent: this.id || this.name }, this.#epoch);
        }),
        knownMasters: { addresses: this.#knownMasters, keep: (addresses) => (this.#knownMasters = addresses) },
        clock: process.clock,
        random,
        telemetry,
        network: this.#networkHost && new NetworkMember(this.#networkHost.open(process), process.clock, telemetry.log),
      },
    ).then(
      (agent) => {
        if (!process.alive) return;
        this.#agent = agent;
        if (agent.copies !== undefined) transport.serve(agent.copies);
        const hasPendingEvents = (runId: string): boolean =>
          [...(agent.state.runs.get(runId)?.members.values() ?? [])].some(({ ended, given, killGraceMs }) => !ended && (given === false || killGraceMs !== undefined));
        this.host.door = { process, sessions: agent.executors, hasPendingEvents };
        process.onDeath(() => (this.host.door = undefined));
        agent.done.then(
          () => process.alive && this.#ended(agent),
          (error: unknown) => {
            if (process.alive && this.isDuplicate) this.#say("agentTakenForClone", { agent: this.id });
            if (process.alive) this.#say("complaint", { of: `agent/${this.name}`, message: `ended: ${String(error)}` });
            this.kill();
          },
        );
      },
      (error: unknown) => process.alive && this.#say("complaint", { of: `agent/${this.name}`, message: `did not start: ${String(error)}` }),
    );
  }

  taskOf(runId: string): string {
    return this.#tasks.get(runId) ?? "";
  }

  recordReservations(): void {
    const reserved = reservedAmountsOf(this.#agent?.state.reservations.reserved.toMesos({ reservations: "refined" }) ?? []);
    this.#say("agentReservations", { agent: this.id, reserved, stored: this.#volumes.stored });
  }

  recordRoutes(): void {
    if (this.#networkHost === undefined) return;
    const { subnet, routes = [], labelKey, publicKeys = [] } = this.#networkHost.membership ?? {};
    const keys = { labelKey, publicKey: this.#networkHost.publicKey, publicKeys: [...publicKeys] };
    this.#say("agentRoutes", { agent: this.id, subnet, routes: [...routes], ...keys });
  }

  /** SIGKILL to the agent alone. */
  kill(): void {
    this.#cancelRestart();
    this.#process?.kill();
  }

  /** The host loses its power: everything on it ends, what was not synced is lost. */
  powerOff(): void {
    this.kill();
    this.host.reboot();
    this.#leases.reboot();
    this.tables?.reboot();
    this.#isOff = true;
    this.#boots += 1;
  }

  #provisioner(process: SimProcess): Provisioner | undefined {
    if (this.tables !== undefined) return new Provisioner({ isolation: new Set(), ...this.tables.open(process, () => this.id) });
    return this.data && new SimImages(process.clock, (reference) => this.#say("imagePulled", { host: this.name, reference }));
  }

  #ended({ left }: Agent): void {
    this.kill();
    this.#sentAway = left?.reason === "gone";
    if (!this.#sentAway) return;
    if (this.#networkHost !== undefined) this.#networkHost.membership = undefined;
    this.#say("agentSentAway", { agent: this.id });
    this.#cancelRestart = this.#world.time.after(this.#chance.tailed(RESTART_MS), () => this.start());
  }

  /** With an empty work directory, so that what starts is another agent. */
  #setUpAnew(): void {
    this.#say("agentSetUp", { agent: this.id });
    this.disk.clear();
    this.#volumes.clear();
    // The holds were in the journal (28.5).
    this.#portUsers.clear();
    this.#knownMasters = [];
    // The one that it was told of before may be gone for good.
    this.#told = this.#world.masters;
    this.host.clear();
    this.#agent = undefined;
  }

  get #epoch(): string {
    return epochText(this.#obeyed);
  }

  #appended(records: readonly JournalRecord[]): void {
    const agent = this.id || this.name;
    for (const { record, pastOperations } of records) {
      const journal = record?.$case === "operations" ? record.value : pastOperations;
      for (const { uuid } of record?.$case === "operation" ? [record.value] : (journal?.operations ?? [])) {
        if (!this.#operations.has(uuid)) this.#say("agentOperation", { agent, uuid });
        this.#operations.add(uuid);
      }
      // Known by its id from here on.
      if (record?.$case === "identity" && record.value.agentId !== "") this.#say("agentObeys", { agent: record.value.agentId }, this.#epoch);
      else if (record?.$case === "accepted" || record?.$case === "joined") this.#accepted(record.value);
      if (record === undefined || !("launchId" in record.value) || !this.#tasks.has(record.value.launchId)) continue;
      const { launchId: launch } = record.value;
      if (record.$case === "update") {
        const { seq: number, status, replaces } = record.value;
        const state = stateName(status?.state ?? TaskState.TASK_STAGING) as TaskStateName;
        this.#say("agentUpdate", { agent, launch, task: this.#tasks.get(launch)!, state, uuid: hex(status?.uuid), number, replaces });
      } else if (record.$case === "acknowledged") {
        this.#say("agentAcknowledged", { agent, launch, uuid: hex(record.value.uuid) });
      } else if (record.$case === "forgotten") this.#say("agentForgot", { agent, launch });
    }
  }

  /** An executor is a launch without a task, and no framework hears its updates. */
  #accepted({ launchId, task }: TaskAccepted): void {
    const id = task?.taskId?.value;
    if (id === undefined) return;
    const instruction = this.#tasks.has(launchId) ? undefined : instructionOf(task);
    if (instruction?.ok === true) this.#say("copyTask", { task: id, host: this.name, instruction: instruction.value });
    const holder = this.#tasks.has(launchId) ? undefined : guestInstructionOf(task)?.holder;
    if (holder !== undefined) {
      this.#holders.set(id, holder);
      this.#say("guestTask", { task: id, holder });
    }
    this.#ports.set(id, allocatedPortsOf([task!]));
    this.#tasks.set(launchId, id);
    this.#launches.set(id, launchId);
  }

  #takePorts(task: string): void {
    for (const { begin, end } of this.#ports.get(task) ?? []) {
      for (let port = begin; port <= end; port++) {
        const earlierTask = this.#portUsers.get(port);
        if (earlierTask !== undefined) this.#say("addressReused", { task, address: `${this.name}:${port}`, earlierTask });
        this.#portUsers.set(port, task);
      }
    }
  }

  #say(op: string, value: object, epoch?: string): void {
    this.#world.write({ actor: `agent/${this.name}`, kind: "observe", op, value, ...(epoch !== undefined && { epoch }) } as unknown as Unrecorded);
  }
}

function hex(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString("hex");
}
