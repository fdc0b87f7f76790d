/** A real agent machine in a `Scenario`. Its messages and its changes on disk wait in queues, so a test decides what happens when. */
import type { Output } from "../../../../src/core/agent/output.ts";
import type { AgentState } from "../../../../src/core/agent/state.ts";
import { ANONYMOUS } from "../../../../src/core/model/access/caller.ts";
import { volumeKey } from "../../../../src/core/model/volumes/volume-spec.ts";
import type { Input } from "../../../../src/core/master/step/input.ts";
import { AgentMessage, MasterMessage } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { JournalRecord } from "../../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { AgentWorld } from "../../agent/agent-world.ts";
import { AgentDouble } from "./agent-double.ts";
import type { Scenario } from "./scenario.ts";

type VolumeWork = Extract<Output, { kind: "changeVolumes" }>;

export class LiveAgent extends AgentDouble {
  readonly world = new AgentWorld();
  /** The contents of each volume, by `volumeKey`. It survives restarts. */
  readonly disk = new Map<string, string[]>();
  /** Changes on disk that this process has asked for and that have not been made. */
  volumeWork: VolumeWork[] = [];
  /** The ids of the runs that are alive. */
  readonly running = new Set<string>();
  /** Called when a run starts. */
  onStart: (start: Extract<Output, { kind: "start" }>) => void = () => {};
  readonly #scenario: Scenario;
  #toAgent: MasterMessage[] = [];
  #toMaster: AgentMessage[] = [];
  /** The leader that the link leads to. Undefined without a link. */
  #leader: Scenario["machine"] | undefined;

  constructor(scenario: Scenario, resources = "cpus:4;mem:4096;disk:1000;ports:[1000-1009]") {
    super(scenario);
    this.#scenario = scenario;
    this.world.resources = resources;
    this.world.restart();
  }

  get state(): Readonly<AgentState> {
    return this.world.machine.state;
  }

  override connect(): void {
    this.disconnect();
    this.session = this.#scenario.newSession(this);
    this.#leader = this.#scenario.machine;
    this.world.step({ kind: "linkOpened", link: this.session });
    this.#collect();
  }

  /** Messages in flight are lost. */
  override disconnect(): void {
    const leader = this.#leader;
    this.closed();
    if (leader === this.#scenario.machine) this.#scenario.step({ kind: "agentClosed", session: this.session });
  }

  override closed(): void {
    [this.#toAgent, this.#toMaster, this.#leader] = [[], [], undefined];
    this.world.step({ kind: "linkClosed", link: this.session });
    this.#collect();
  }

  /** A new process over the same journal and disk, without a link. With `compact`, the journal was replaced by its snapshot. */
  override restart(compact = false): void {
    this.disconnect();
    if (compact) this.world.journal = this.world.machine.snapshot().map((record) => JournalRecord.encode(record).finish());
    this.volumeWork = [];
    this.world.restart({}, new Map([...this.running].map((runId) => [runId, { kind: "running", pid: 1, monitored: true }])));
    this.#collect();
  }

  override hear(message: MasterMessage): void {
    this.heard.push(message.body!);
    this.#toAgent.push(MasterMessage.decode(MasterMessage.encode(message).finish()));
  }

  /** The agent receives the oldest message. Returns false if there is none. */
  receive(): boolean {
    const message = this.#toAgent.shift();
    if (message === undefined || this.#leader === undefined) return false;
    const batch = { clusterId: "c1", epoch: { ...this.#leader.state.epoch }, session: this.session, messages: [message] };
    this.world.step({ kind: "fromMaster", link: this.session, batch });
    this.id = this.state.identity.agentId;
    this.#collect();
    return true;
  }

  /** The leader receives the oldest message. Returns false if there is none. */
  send(): boolean {
    const message = this.#toMaster.shift();
    if (message === undefined || this.#leader !== this.#scenario.machine) return false;
    this.#scenario.step(inputOf(this.session, AgentMessage.decode(AgentMessage.encode(message).finish())));
    this.#scenario.settle();
    return true;
  }

  /** Makes the oldest changes on disk. Without `isReported` the agent does not learn of it, as before a crash. */
  changeDisk(isReported = true): boolean {
    const work = isReported ? this.volumeWork.shift() : this.volumeWork[0];
    if (work === undefined) return false;
    for (const volume of work.destroy) this.disk.delete(volumeKey(volume));
    for (const volume of work.create) this.disk.set(volumeKey(volume), this.disk.get(volumeKey(volume)) ?? []);
    if (isReported) this.world.step({ kind: "volumesChanged", uuid: work.uuid, warning: "" });
    this.#collect();
    return true;
  }

  /** Delivers messages in both directions until none is left. */
  exchange(): void {
    while (this.receive() || this.send());
  }

  /** The same, and makes all changes on disk. */
  flush(): void {
    do this.exchange();
    while (this.changeDisk());
  }

  /** The process of a run exits with status 0. */
  exit(runId: string): void {
    this.running.delete(runId);
    this.world.step({ kind: "runChanged", runId, state: { kind: "exited", status: 0, killed: false } });
    this.#collect();
  }

  #collect(): void {
    for (let output = this.world.outputs.shift(); output !== undefined; output = this.world.outputs.shift()) {
      if (output.kind === "say" && output.link === this.session && this.#leader !== undefined) this.#toMaster.push(output.message);
      else if (output.kind === "changeVolumes") this.volumeWork.push(output);
      else if (output.kind === "kill") this.exit(output.runId);
      else if (output.kind === "start") {
        this.onStart(output);
        this.running.add(output.runId);
        this.world.step({ kind: "runChanged", runId: output.runId, state: { kind: "running", pid: 1, monitored: true } });
      }
    }
  }
}

function inputOf(session: number, { body }: AgentMessage): Input {
  if (body?.$case === "greeting") return { kind: "agentOpened", session, caller: ANONYMOUS, greeting: body.value };
  if (body?.$case === "report") return { kind: "agentReport", session, report: body.value };
  if (body?.$case === "update") return { kind: "agentUpdate", session, update: body.value };
  if (body?.$case === "forgotten") return { kind: "agentForgot", session, launchIds: body.value.launchIds };
  if (body?.$case === "pong") return { kind: "agentPong", session, sequence: body.value.sequence };
  if (body?.$case === "operationFinished") return { kind: "agentOperationFinished", session, ...body.value };
  throw new Error(`unexpected message ${body?.$case}`);
}
