/** The agents and the framework of the warm-up. Their messages pass through the codecs, so that these are compiled too. */
import type { AgentSessions, AgentStreamHandle, BatchFence } from "../../api/master/agent-sessions.ts";
import type { EventSink, SchedulerSessions } from "../../api/master/scheduler-sessions.ts";
import { ITSELF } from "../../core/model/access/caller.ts";
import { Digest } from "../../core/model/digest.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import type { Tables } from "../../core/registry/tables.ts";
import { encoded } from "../../wire/encoded.ts";
import { AgentMessage, type Launch, MasterBatch, type MasterMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import { NumberedCall, SchedulerEvents } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { type Offer, TaskInfo, type TaskState, type TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, type Event } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { OLDEST_PEER_RELEASE } from "../../core/model/releases.ts";

const FRAMEWORK = { value: "warm-up" };

export class WarmUpAgent {
  /** The latest launch that the leader sent. */
  launch: Launch | undefined;
  readonly #name: string;
  readonly #tables: Tables;
  readonly #stream: AgentStreamHandle;
  readonly #incarnation: { starts: number; nonce: string };
  #agentId = "";
  #fence: BatchFence = { clusterId: "", epoch: undefined, session: 0 };

  constructor(name: string, sessions: AgentSessions, tables: Tables) {
    this.#name = name;
    this.#tables = tables;
    this.#incarnation = { starts: 1, nonce: name };
    this.#stream = sessions.open({ send: (message, fence) => this.#receive(message, fence), close: () => {} }, ITSELF);
    const greeting = { protocol: 1, agentId: "", incarnation: this.#incarnation, clusterId: "", storedEpoch: undefined, address: `${name}:1` };
    this.#send({ $case: "greeting", value: greeting });
  }

  /** The first report registers the agent. Later ones carry only a digest, as after a failover. */
  report(): void {
    const isNew = this.#agentId === "";
    const resources = Resources.parse("cpus:4;mem:4096;ports:[31000-32000]");
    const digest = isNew ? new Digest() : this.#tables.agentIndex(this.#agentId).digest;
    const report = {
      agentId: this.#agentId,
      clusterId: this.#fence.clusterId,
      incarnation: this.#incarnation,
      info: { hostname: this.#name, port: 1, resources: resources.ok ? resources.value.toMesos() : [], attributes: [] },
      address: `${this.#name}:1`,
      registrationNonce: this.#name,
      version: OLDEST_PEER_RELEASE,
      storedEpoch: this.#fence.epoch,
      actedOn: this.#fence.mark,
      tasks: { count: digest.count, sum: digest.sumText },
      listed: isNew,
      held: [],
    };
    this.#send({ $case: "report", value: report });
  }

  takeLaunch(): Launch | undefined {
    const { launch } = this;
    this.launch = undefined;
    return launch;
  }

  update({ launchId, task }: Launch, state: TaskState, seq: number): void {
    const status = { taskId: task?.taskId, agentId: task?.agentId, state, source: 1 as const, uuid: new Uint8Array(16).fill(seq), timestamp: 1 };
    this.#send({ $case: "update", value: { launchId, seq, status, latestState: state, traceparent: "" } });
  }

  forget({ launchId }: Launch): void {
    this.#send({ $case: "forgotten", value: { launchIds: [launchId] } });
  }

  #send(body: AgentMessage["body"]): void {
    const bytes = encoded(AgentMessage, { session: this.#fence.session, body });
    void this.#stream.messages([AgentMessage.decode(bytes)], bytes.length);
  }

  #receive(message: MasterMessage, fence: BatchFence): void {
    encoded(MasterBatch, { ...fence, messages: [message] });
    this.#fence = fence;
    if (message.body?.$case === "confirm") this.#agentId = message.body.value.agentId;
    else if (message.body?.$case === "launch") this.launch = message.body.value;
  }
}

export class WarmUpFramework {
  readonly #sessions: SchedulerSessions;
  readonly #offers: Offer[] = [];
  readonly #unacknowledged: TaskStatus[] = [];
  #subscription: string | undefined;
  #launches = 0;

  constructor(sessions: SchedulerSessions) {
    this.#sessions = sessions;
  }

  subscribe(): void {
    this.#offers.length = 0;
    const frameworkInfo = { id: FRAMEWORK, user: "u", name: "n", roles: ["*"], failoverTimeout: 60, capabilities: [{ type: 6 }] };
    const sink: EventSink = { event: (event) => this.#receive(event), notLeading: () => {}, close: () => {}, abort: () => {} };
    const call = decodedCall({ type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo } });
    this.#subscription = this.#sessions.subscribe({ call }, ITSELF, sink, 0).id;
  }

  reconcile(): void {
    this.#call({ type: Call_Type.RECONCILE, reconcile: { tasks: [] } });
  }

  takeOffers(): Offer[] {
    return this.#offers.splice(0);
  }

  launch({ id, agentId }: Offer): void {
    const taskInfo = TaskInfo.fromPartial({
      name: "t",
      taskId: { value: `t${(this.#launches += 1)}` },
      agentId,
      resources: [{ name: "cpus", type: 0, scalar: { value: 0.1 } }],
      command: { shell: true, value: "true" },
    } as object);
    const operations = [{ type: 1, launch: { taskInfos: [taskInfo] } }];
    this.#call({ type: Call_Type.ACCEPT, accept: { offerIds: [id], operations, filters: { refuseSeconds: 5 } } });
  }

  acknowledge(): void {
    for (const { agentId, taskId, uuid } of this.#unacknowledged.splice(0)) {
      this.#call({ type: Call_Type.ACKNOWLEDGE, acknowledge: { agentId, taskId, uuid } });
    }
  }

  #call(call: object): void {
    this.#sessions.call({ call: decodedCall(call), subscription: this.#subscription, traceparent: "" }, ITSELF, 0, () => {});
  }

  #receive(event: Event): void {
    encoded(SchedulerEvents, { items: [{ item: { $case: "event", value: event } }] });
    this.#offers.push(...(event.offers?.offers ?? []));
    const status = event.update?.status;
    if (status?.uuid !== undefined && status.uuid.length > 0) this.#unacknowledged.push(status);
  }
}

function decodedCall(fields: object): Call {
  const call = Call.fromPartial({ ...fields, frameworkId: FRAMEWORK } as object);
  return NumberedCall.decode(encoded(NumberedCall, { number: 1, call, traceparent: "" })).call!;
}
