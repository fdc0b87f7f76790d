/** Masters: the product's own, over the simulated store and network. */
import type { AgentSessions, AgentStreamHandle } from "../../../src/api/master/agent-sessions.ts";
import { SchedulerStream } from "../../../src/api/grpc/scheduler-stream.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { defaultMasterOptions, type MasterOptions } from "../../../src/master/options.ts";
import { Master } from "../../../src/master/master.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { AgentMessage, MasterBatch } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { LeaderView } from "../../../src/wire/gen/mesarch/v1/cluster.ts";
import { NumberedCall, SchedulerItem } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { recordingContacts } from "../../history/agent-contacts.ts";
import { CLONE_PREFIX } from "../clones/plan.ts";
import type { Unrecorded } from "../../history/event.ts";
import type { Link } from "../../twins/memory-store.ts";
import { Chance } from "../world/chance.ts";
import { SimHostProber } from "../hosts/prober.ts";
import { Multiplex, type StreamEnd } from "../world/multiplex.ts";
import type { Network, Wire } from "../world/network.ts";
import { watchingKnocks } from "./knock-watch.ts";
import { serveCalls, serveEvents } from "./operator-door.ts";
import { SimPeerLinks } from "../world/peer-links.ts";
import { SimStore, type SimStoreServer } from "../world/store.ts";
import { silentTelemetry } from "../world/telemetry.ts";
import { SimProcess, type VirtualTime } from "../world/virtual-time.ts";

export interface MastersWorld {
  readonly seed: number;
  readonly time: VirtualTime;
  readonly network: Network;
  readonly server: SimStoreServer;
  readonly write: (event: Unrecorded) => void;
  readonly options: Partial<MasterOptions>;
  readonly storeMs: number;
  readonly distanceMs?: number | undefined;
  readonly abandonedLands: number;
  readonly hostChecks?: true | undefined;
}

/** Doors of one master; the port says which. */
export const ports = { agents: 1, schedulers: 2, peers: 3, streams: 4, calls: 5, events: 6 } as const;
export const doorOf = (address: string, door: keyof typeof ports): string => `${address.slice(0, address.indexOf(":"))}:${ports[door]}`;

/** Why a scheduler's stream ends that its master has ended. */
export const CLOSED = "the master closed the stream";

/** A supervisor starts a master that ended by itself again after this. */
const RESTART_MS = 1_000;
const FAILED_DISK = { directory: "/var/log/mesarch", failure: "returns I/O errors" };

export class MasterNode {
  readonly name: string;
  /** The result of its disk check, for this process and later ones (2.22). */
  isDiskFailed = false;
  readonly #world: MastersWorld;
  #process: SimProcess | undefined;
  #store: SimStore | undefined;
  #master: Master | undefined;
  #starts = 0;
  #wanted = false;
  #retired = false;
  #storeLink: Link = "up";

  constructor(world: MastersWorld, name: string) {
    this.#world = world;
    this.name = name;
  }

  get address(): string {
    return `${this.name}:6050`;
  }

  get process(): SimProcess | undefined {
    return this.#process?.alive ? this.#process : undefined;
  }

  get store(): SimStore | undefined {
    return this.#store;
  }

  /** How it reaches the store, this process and those that follow it. */
  set storeLink(link: Link) {
    this.#storeLink = link;
    if (this.#store !== undefined) this.#store.link = link;
  }

  get master(): Master | undefined {
    return this.process === undefined ? undefined : this.#master;
  }

  get leading(): boolean {
    return this.master?.leading ?? false;
  }

  start(): void {
    if (this.#retired) return;
    this.#wanted = true;
    if (this.process !== undefined) return;
    const { seed, time, network, server, write, options, storeMs, distanceMs, abandonedLands, hostChecks } = this.#world;
    this.#starts += 1;
    const life = `master/${this.name}/${this.#starts}`;
    const process = new SimProcess(time, `master/${this.name}`, this.name);
    const store = new SimStore({ server, process, time, chance: new Chance(seed, `store/${life}`), latencyMs: storeMs, distanceMs, abandonedLands });
    if (this.#storeLink !== "up") store.link = this.#storeLink;
    const random = new Chance(seed, life).random;
    const peers = new SimPeerLinks(network, process, this.address, (peer) => doorOf(peer, "peers"), new Chance(seed, `peers/${life}`).random);
    const master = new Master(
      { ...defaultMasterOptions, warmUpRounds: 0, recentTasks: 4, ...options, name: this.name, address: this.address, failedDisks: () => (this.isDiskFailed ? [FAILED_DISK] : []) },
      { store, peers, ...(hostChecks && { hostProber: new SimHostProber(network, process) }), clock: process.clock, random, telemetry: silentTelemetry(`master/${this.name}`, write, (message, epoch) => this.#heard(message, epoch)) },
    );
    this.#process = process;
    this.#store = store;
    this.#master = master;
    const complain = (message: string): void => write({ actor: `master/${this.name}`, kind: "observe", op: "complaint", value: { of: this.name, message } });
    const watched = watchingKnocks(master.agents.open.bind(master.agents), () => time.now, complain);
    const recordContact = (agent: string, epoch: string): void => {
      if (!server.mistaken) write({ actor: `master/${this.name}`, kind: "observe", op: "agentContact", value: { agent }, epoch });
    };
    const openAgentStream = recordingContacts(watched, recordContact, (address) => address.startsWith(CLONE_PREFIX));
    network.listen(doorOf(this.address, "agents"), process, (wire) => serveAgent(openAgentStream, wire));
    network.listen(doorOf(this.address, "schedulers"), process, (wire) => serveScheduler(master, wire));
    network.listen(doorOf(this.address, "streams"), process, (wire) => serveStreams(master, wire));
    network.listen(doorOf(this.address, "calls"), process, (wire) => serveCalls(master, wire));
    network.listen(doorOf(this.address, "events"), process, (wire) => serveEvents(master, process, wire));
    master.start();
    master.done.then(
      () => {},
      (error: unknown) => this.#failed(process, error),
    );
  }

  /** SIGKILL. */
  kill(): void {
    this.#wanted = false;
    this.#process?.kill();
  }

  /** Killed, and not started again by anybody until it is `hired`. */
  retire(): void {
    this.kill();
    this.#retired = true;
  }

  hire(): void {
    this.#retired = false;
  }

  /** SIGTERM: hands over if it leads, then ends. */
  stop(): void {
    this.#wanted = false;
    const process = this.process;
    if (process === undefined) return;
    void this.#master?.stop().then(
      () => process.kill(),
      () => process.kill(),
    );
  }

  #heard(message: string, epoch: string | undefined): void {
    const { server, write } = this.#world;
    // A store that was set back gives out epochs anew: who leads on the wrong copy is no part of the history (9.6).
    if (server.mistaken) return;
    if (message === "leading") write({ actor: `master/${this.name}`, kind: "observe", op: "leads", value: { master: this.name }, ...(epoch !== undefined && { epoch }) });
    if (message === "leadership ended") {
      write({ actor: `master/${this.name}`, kind: "observe", op: "leadsNoMore", value: { master: this.name, why: "ended" } });
    }
  }

  #failed(process: SimProcess, error: unknown): void {
    if (!process.alive) return;
    const { write, time } = this.#world;
    write({ actor: `master/${this.name}`, kind: "observe", op: "complaint", value: { of: this.name, message: `ended: ${String(error)}` } });
    process.kill();
    time.after(RESTART_MS, () => this.#wanted && this.start());
  }
}

function serveAgent(open: AgentSessions["open"], wire: Wire): void {
  const handle: AgentStreamHandle = open({
    send: (message, fence) => wire.send(encoded(MasterBatch, { ...fence, messages: [message] })),
    close: (reason) => wire.close(reason),
  }, ANONYMOUS);
  wire.onMessage = (bytes) => void handle.messages([AgentMessage.decode(bytes)], bytes.length);
  wire.onClose = () => handle.closed();
}

function serveScheduler(master: Master, wire: StreamEnd): void {
  let ours = false;
  const stream = new SchedulerStream(
    master.schedulers,
    {
      send: (item) => wire.send(encoded(SchedulerItem, item)),
      close: () => {
        ours = true;
        wire.close(CLOSED);
      },
    },
    ANONYMOUS,
  );
  wire.onMessage = (bytes) => void stream.calls([NumberedCall.decode(bytes)], bytes.length);
  wire.onClose = () => stream.closed(ours);
}

/** All that the SDK has of a master. */
export function serveStreams(master: Master, wire: Wire): void {
  const serve = { schedulers: serveScheduler, views: serveViews };
  new Multiplex(wire, (service, stream) => serve[service as keyof typeof serve](master, stream));
}

function serveViews(master: Master, wire: StreamEnd): void {
  wire.onClose = master.views.watch({ send: (view) => wire.send(encoded(LeaderView, view)) });
}
